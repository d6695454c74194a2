import type { Ref } from '../../bus/bus.ts'
import type { CausalContext } from '../../model/causal-context.ts'
import type { Clearing } from '../../model/deletes/clearing.ts'
import { type Fault, fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import type { Durability } from '../../storage/record-store.ts'
import type { RingNews } from '../ring/ring-news.ts'
import type { HintFigures } from '../vnode/shared/hint-ledger.ts'
import type { AdoptMessage, AdoptReply, Expedite, SenderTimer } from './datacenters/adopt-protocol.ts'
import type { ListReply } from '../vnode/list-protocol.ts'
import type { PeekedList, PeekReply } from '../vnode/peek-protocol.ts'
import type { VnodeReply } from '../vnode/vnode-protocol.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import type { OptionValues } from './option-table.ts'
import type { ListSlow } from './tracing/slow-protocol.ts'

/** Quorum requirements of a request. If a number is 0 or undefined, the bucket's setting applies. */
export type QuorumOptions = OptionValues

/** Handled by the door that has changed the bucket. */
export interface BucketDescribed {
  readonly kind: 'bucket-described'
  /** Without the defaults. */
  readonly properties: Partial<BucketProperties>
}

/** Handled by the coordinator: reads a key. */
export interface GetRequest {
  readonly kind: 'get'
  readonly key: Key
  readonly options: QuorumOptions
  /** How many coordinators have forwarded the request; two at most. */
  readonly hops: number
  /**
   * The client's total timeout, in milliseconds. Together with the time left, it shows how long ago the request was sent. Earlier
   * releases leave it out.
   */
  readonly timeoutMs?: number | undefined
  /**
   * Set if a host reads for its own purposes, and only together with `timeoutMs`. The bucket's limits do not apply, so the sender
   * has to limit its pace. Doors never pass it on from a client, and earlier releases ignore it.
   */
  readonly isForHost?: true
  /** See `PutRequest`. */
  readonly isBookkeeping?: boolean | undefined
  readonly replyTo: Ref<GetReply>
}

/** Handled by the coordinator: writes a value, or changes one if the content type is `mutationType`. */
export interface PutRequest {
  readonly kind: 'put'
  readonly key: Key
  readonly value: Uint8Array
  readonly contentType: string
  /**
   * What the writer had seen. If undefined, it had seen nothing, and the value becomes a sibling of any others. In a consistent
   * bucket, it is a condition.
   */
  readonly context: CausalContext | undefined
  /** The context may come from a session of the client, not from its caller. It is then no condition. */
  readonly isContextImplied?: boolean | undefined
  /** The coordinator has made a put a set, because of the bucket's `writes`. It stays a put for a record of a later era. */
  readonly isSetImplied?: true
  /**
   * Marks the bookkeeping of jobs, and only together with `timeoutMs`. In a bucket with jobs it passes the limits, and a write that
   * is anything else is refused. Earlier releases ignore it.
   */
  readonly isBookkeeping?: boolean | undefined
  /**
   * The value comes from a backup, so limits on its size do not apply: a merge or an earlier setting may have let it exceed them.
   * Only hosts can set it, and only together with `timeoutMs`. Earlier releases ignore it.
   */
  readonly isRestore?: true
  /**
   * `create` succeeds only if the key has no live value. `set` replaces what a quorum knows. `touch` has no value, and changes only
   * the expiry; its reply has no digest if the key has no value.
   */
  readonly mode: 'put' | 'create' | 'set' | 'touch'
  /** ETag that the current value must have (`If-Match`); '' if there is no condition. */
  readonly ifMatch: string
  /** Time to live, in seconds. 0: the bucket's setting; `limits.ttlSecondsMax`: never expires; or `keepTtl`. */
  readonly ttlSeconds: number
  readonly options: QuorumOptions
  readonly hops: number
  readonly timeoutMs?: number | undefined
  readonly replyTo: Ref<PutReply>
}

/** Handled by the coordinator: deletes a key. */
export interface DeleteRequest {
  readonly kind: 'delete'
  readonly key: Key
  /** What the writer had seen. If undefined, the delete covers every version that a quorum knows now. */
  readonly context: CausalContext | undefined
  readonly ifMatch: string
  /** See `ClearRequest`. It is not sent to other threads. */
  readonly clears?: Clearing | undefined
  /** See `PutRequest`. */
  readonly isBookkeeping?: boolean | undefined
  readonly options: QuorumOptions
  readonly hops: number
  readonly timeoutMs?: number | undefined
  readonly replyTo: Ref<PutReply>
}

/**
 * Handled by the coordinator: deletes the value of a key in a consistent bucket, if it had expired by `byMs`. Comes from the eraser
 * of the same thread only.
 */
export interface EraseRequest {
  readonly kind: 'erase'
  readonly key: Key
  readonly byMs: number
  readonly replyTo: Ref<PutReply>
}

/**
 * Handled by the coordinator: deletes what a clear has found under a key, at all reachable owners. Comes from the clearer of
 * the same thread only.
 */
export interface ClearRequest {
  readonly kind: 'clear-key'
  readonly key: Key
  readonly clears: Clearing
  readonly replyTo: Ref<PutReply>
}

export type StoreRequest = GetRequest | PutRequest | DeleteRequest

/**
 * Handled by the coordinator: asks what this host's replica holds, for a client that queries the owners itself. The reply is
 * `peeked`. It is `refused` if the client must ask a coordinator instead, because the owners or the quorum have changed or the
 * data needs repair.
 * @see DeCandia et al., Dynamo (SOSP 2007), section 6.4: client-driven coordination
 */
export interface PeekRequest {
  readonly kind: 'peek'
  readonly key: Key
  readonly options: QuorumOptions
  /** Which of the client's requests for this key this is; returned with the reply. */
  readonly slot: number
  /** Whether a digest of the record is enough. */
  readonly isDigest: boolean
  /**
   * Epoch of the ring that the client used to choose the replicas. If the ring has changed, the replies cannot be combined into
   * a quorum.
   */
  readonly epoch: string
  readonly replyTo: Ref<PeekReply>
}

/**
 * Handled by the coordinator: many peeks of one client in one message, which costs little more than a single one. The reply is
 * `peeked-list`; each refusal is sent separately.
 */
export interface PeekListRequest extends Pick<PeekRequest, 'options' | 'epoch'> {
  readonly kind: 'peek-list'
  readonly asked: readonly PeekAsked[]
  readonly replyTo: Ref<PeekedList | PeekReply>
}

/** One peek of a list. */
export interface PeekAsked extends Pick<PeekRequest, 'key' | 'slot' | 'isDigest'> {
  /** Correlation id for this peek's reply. */
  readonly number: number
}

/**
 * Ignored by the coordinator. A client sends it to the host of a slow write, because the bus reports a missing host only in reply
 * to a message.
 */
export interface HostCheck {
  readonly kind: 'host-check'
  /**
   * Correlation id of the put's `replyTo`. The host check has its own, so that its refusals can be distinguished from those of the
   * put.
   */
  readonly put: number
  readonly replyTo: Ref<PutReply>
}

/** Handled by the event publisher of the coordinator's thread: a write was acknowledged. */
export interface Accepted {
  readonly kind: 'accepted'
  readonly key: Key
  readonly operation: 'put' | 'delete'
  readonly contentType: string
  readonly context: CausalContext
}

/** Consistency of a reply. `strong`: R + W > N, primaries only; `sloppy`: a fallback took part; `weak`: neither holds. */
export type Strength = 'strong' | 'sloppy' | 'weak'

/** The acknowledgement of one replica, as shown in a receipt. */
export interface Acknowledgement {
  readonly host: string
  readonly zone: string
  readonly dc: string
  readonly role: 'primary' | 'fallback'
  readonly durability: Durability
}

/** How a request was answered, for clients that ask for a receipt. */
export interface Receipt {
  readonly consistency: Strength
  readonly needed: number
  readonly acks: readonly Acknowledgement[]
  readonly coordinator: string
  readonly epoch: string
}

/** Reply to `get`. */
export interface Got {
  readonly kind: 'got'
  /** Canonical encoding of the siblings (model/siblings-codec); empty if no replica knows the key. */
  readonly siblings: Uint8Array
  readonly strength: Strength
  readonly answered: number
  readonly epoch: string
  readonly receipt: Receipt | undefined
  /** The replicas that answered had different records, so some of them may not hold the merged result. */
  readonly differed?: boolean | undefined
  /** Set for a consistent value that has an expiry: the verdict of the host that decided the read. Earlier releases ignore it. */
  readonly isExpired?: boolean | undefined
}

/** The time by which a reader hides the expired values of a reply. Its own clock does not overrule the host that has decided. */
export function expiryMsOf({ isExpired }: Got, nowMs: number): number {
  if (isExpired === undefined) return nowMs
  return isExpired ? Number.MAX_SAFE_INTEGER : 0
}

/** Reply to `put` and `delete`. */
export interface Written {
  readonly kind: 'written'
  /** Covers what the writer had seen and this write. Send it with the next write. */
  readonly context: CausalContext
  readonly strength: Strength
  readonly answered: number
  readonly epoch: string
  readonly receipt: Receipt | undefined
  /** The value after a mutation or a count, as JSON. */
  readonly value?: Uint8Array | undefined
  /** Digest of the key's record after the write, which is its ETag. Missing if the key has no value left. */
  readonly digest?: number | undefined
  /** Set after a count: when the number expires, in milliseconds since 1970; 0: never. */
  readonly expiresMs?: number | undefined
}

/** The refusal of a count before `wireOfCounts`. Doors check that too, since an earlier host would give a misleading reason. */
export const countsTooNew = Object.freeze(
  fault('bad_request', 'some hosts run a release that cannot increment plain numbers: upgrade all hosts first', {
    outcome: 'refused'
  })
)

/** Reply to any request that was not carried out. */
export interface Refused {
  readonly kind: 'refused'
  readonly fault: Fault
  readonly epoch: string
}

export type GetReply = Got | Refused
export type PutReply = Written | Refused
export type StoreReply = Got | Written | Refused

/** The hints of one data thread. */
export interface HintsListed {
  readonly kind: 'hints-listed'
  /** Pending hints by partition. `target` is the uid of the host that they are for. */
  readonly hints: readonly { readonly partition: number; readonly target: number; readonly pending: number }[]
  /** Number of keys whose latest write this thread still owes to other datacenters. */
  readonly owed?: number | undefined
  /** Version of the handover for which this thread is closed to writes, once the earlier ones have ended. */
  readonly drainedFor?: number
  /** Set while requests under an earlier ring are in flight, which may leave further hints. */
  readonly isSettling?: boolean
  /** Counts since the thread started: created = delivered + superseded + pending. */
  readonly figures: HintFigures
}

/** All messages that a coordinator handles. */
export type CoordinatorMessage =
  | StoreRequest
  | PeekRequest
  | PeekListRequest
  | HostCheck
  | EraseRequest
  | ClearRequest
  | ListReply
  | VnodeReply
  | AdoptMessage
  | AdoptReply
  | SenderTimer
  | Expedite
  /** From another datacenter: its part of an `each_quorum` read. */
  | GetReply
  /** Lists the hints on this thread. The reply is `hints-listed`. */
  | { readonly kind: 'list-hints'; readonly replyTo: Ref<HintsListed> }
  | ListSlow
  /** Asks for the properties by which this thread serves a bucket. See `wireOfServedProperties`. */
  | { readonly kind: 'describe-bucket'; readonly bucket: string; readonly replyTo: Ref<BucketDescribed> }
  | RingNews
  /**
   * Sent repeatedly by a host's coordinators while its disk is above the high-water mark. `share` is the used fraction of the
   * disk. For `blocksPuts`, see `HostRoom`; earlier releases neither send nor read it.
   */
  | { readonly kind: 'disk-full'; readonly host: string; readonly share: number; readonly blocksPuts?: boolean }
  /** From a vnode of this thread: the disk has passed one of its limits. */
  | { readonly kind: 'room-changed' }
  /** Timer of the coordinator: check for requests that are overdue. */
  | { readonly kind: 'tick' }
  /** A probe that the coordinator sends to itself through the data lane, to measure how long requests wait there. */
  | { readonly kind: 'mark'; readonly putAtMs: number }
  /** Sent by the coordinator to itself, behind the messages that may still join a list. */
  | { readonly kind: 'depart' }
  /** Timer of the coordinator: renew the subscription to the ring. */
  | { readonly kind: 'renew' }
