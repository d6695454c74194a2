import type { Got, QuorumOptions, Receipt, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import { backoffMs } from '../../model/backoff.ts'
import { covers } from '../../model/causal-context.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { hash32 } from '../../model/hash.ts'
import { type Key, partitionOf, positionOf } from '../../model/key.ts'
import { anyOwner, hostNumber, type Keeper, markOf, quorum, type SeenKey, type Session } from '../../model/session/session.ts'
import { emptySiblings, type Siblings } from '../../model/versions/siblings.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { type Dot, epochOf, fallbackEpochs, uidOf } from '../../model/versions/version-vector.ts'

/** Pause before the owners are asked again, in milliseconds. It doubles each time. */
const pauseMsMin = 50
/** Maximum number of reads for one request. The pauses between them add up to 750 ms. */
const readsMax = 11

interface Owner {
  readonly name: string
  readonly uid: number
}

/** The number that identifies a datacenter in sessions. */
export function datacenterOf({ hosts }: RingView): number {
  return 1 + (hash32(Buffer.from(hosts[0]?.dc ?? '', 'utf8'), 0) % 0xfffe)
}

/** Undefined if there is only one datacenter, which saves room in tokens. */
function datacenterAmongOthers(view: RingView): number | undefined {
  return view.others === undefined ? undefined : datacenterOf(view)
}

function ownersOf({ hosts, owners, partitions }: RingView, key: Key): readonly Owner[] {
  return (owners[partitionOf(positionOf(key), partitions)] ?? []).flatMap(index => hosts[index] ?? [])
}

/**
 * One read within a session. It is retried until a reply covers what the session has seen of the key. The first attempt uses the
 * client's options, the next the bucket's own R, and the next all owners. The last two are then repeated after a pause, because a
 * host may still be delivering hints. If the first reply is sufficient, as with strict quorums, no further read is made.
 */
export class SessionRead {
  readonly #session: Session
  readonly #mark: number
  readonly #seen: SeenKey | undefined
  readonly #owners: readonly Owner[]
  readonly #datacenter: number
  readonly #view: RingView
  readonly #clientOptions: QuorumOptions
  readonly #firstOptions: QuorumOptions
  /** Owners whose answers are required. */
  readonly #requiredOwners: readonly Owner[]
  #reads = 0

  /**
   * @param isCoordinated whether a coordinator serves the first read anyway. If so, it also reports which hosts answered. A
   * client that asks the owners directly rarely needs to know that
   */
  constructor(session: Session, key: Key, asked: QuorumOptions, view: RingView, isCoordinated: boolean) {
    this.#session = session
    this.#mark = markOf(key)
    this.#seen = session.keys.get(this.#mark)
    this.#owners = ownersOf(view, key)
    this.#datacenter = datacenterOf(view)
    this.#view = view
    this.#clientOptions = asked
    this.#requiredOwners =
      this.#hasAllDots || this.#spansDatacenters ? [] : this.#owners.filter(owner => this.#mayBeSoleHolder(owner))
    const mayBeWeakAbroad = view.others !== undefined && (asked.level === 'one' || asked.replicas === 1)
    this.#firstOptions = isCoordinated || mayBeWeakAbroad || this.#requiredOwners.length > 0 ? withReceipt(asked) : asked
  }

  /** Options for the next read. */
  get options(): QuorumOptions {
    if (this.#reads === 0) return this.#firstOptions
    const { sloppy } = this.#clientOptions
    // If certain owners have to answer, ask all of them first.
    const asksAll = (this.#reads % 2 === 1) === this.#requiredOwners.length > 0
    if (asksAll) return { level: 'all', sloppy, receipt: true }
    return { level: this.#spansDatacenters ? 'each_quorum' : undefined, sloppy, receipt: true }
  }

  /**
   * Records the reply in the session if it covers what the session has seen.
   * @returns the reply for the client; undefined if another read is needed
   */
  take(got: Got): Got | undefined {
    const siblings = got.siblings.length === 0 ? emptySiblings : decodeSiblings(got.siblings)
    if (!this.#covers(got, siblings)) return undefined
    const isHeld = this.#isQuorum(got) && got.differed !== true
    this.#session.read(this.#mark, siblings, isHeld ? undefined : this.#keeperOf(got, siblings), this.#datacenter)
    return this.#clientOptions.receipt === true || got.receipt === undefined ? got : { ...got, receipt: undefined }
  }

  /** @param leftMs time until the deadline @returns milliseconds to wait before the next read; undefined if there is none */
  next(leftMs: number): number | undefined {
    this.#reads++
    if (this.#reads >= readsMax || this.#isOutOfReach) return undefined
    const pauseMs = this.#reads > 2 && this.#reads % 2 === 1 ? backoffMs((this.#reads - 3) / 2, pauseMsMin) : 0
    return pauseMs < leftMs ? pauseMs : undefined
  }

  /** Whether a refusal ends the read. On a retry, a refusal may only mean that fewer owners can be reached. */
  isFinal({ code }: Fault): boolean {
    return this.#reads === 0 || (code !== 'quorum_unavailable' && code !== 'timeout')
  }

  get failure(): Fault {
    const detail = this.#isOutOfReach
      ? 'the session has seen more writes in another datacenter or on fallback hosts than its token can track: start a new session'
      : this.#spansDatacenters
        ? 'the session was used in another datacenter, so this read needs a quorum in every datacenter: retry once all datacenters can be reached, or start a new session'
        : 'the replicas that answered are missing data that this session has already written or read: retry, or write with a higher w'
    return fault('quorum_unavailable', detail)
  }

  #covers(got: Got, { context, versions }: Siblings): boolean {
    const { receipt, strength } = got
    // The bucket's n may be below the cluster's. Hosts beyond it own nothing, and are never asked.
    const haveAllAnswered =
      this.options.level === 'all' && receipt !== undefined && receipt.acks.filter(isOwner).length >= receipt.needed
    const hasAnswered = ({ name }: Owner): boolean => haveAllAnswered || receipt?.acks.some(({ host }) => host === name) === true
    if (this.#isOutOfReach || !this.#requiredOwners.every(hasAnswered)) return false
    const needsQuorum = !this.#hasAllDots && this.#session.forgotten.isOnQuorum
    if (needsQuorum && !this.#isQuorum(got) && !this.#isWeakBucket(got)) return false
    // Only the receipt, which lists the hosts that answered, shows whether an owner has a version written elsewhere.
    if (strength !== 'strong' && receipt === undefined && versions.some(dot => this.#isFromOutsider(dot))) return false
    const seen = this.#seen
    if (seen === undefined) return true
    const isComplete = haveAllAnswered && strength !== 'sloppy'
    return seen.dots.every(dot => covers(context, dot.vnode, dot.counter) || (isComplete && this.#wasPurged(dot, seen, got)))
  }

  /**
   * Judges a dot that no owner in this datacenter knows. Owners forget a dot only after all of them have seen its delete. So if
   * one of them had it, it was purged, and what the key holds now is not older.
   */
  #wasPurged({ vnode }: Dot, { host, isAway, datacenter }: SeenKey, { siblings }: Got): boolean {
    const { hosts, others = [], lost = 0 } = this.#view
    if (isAway) return false
    const isByFallback = isFromFallback({ vnode })
    const isByOwner = !isByFallback && hosts.some(({ uid }) => uid === uidOf(vnode))
    // It may still be on its way. Even an owner here that wrote it may have lost it in a power cut, after sending it abroad.
    const mayArrive = others.length > 0 || (isByFallback && datacenter !== undefined)
    if (mayArrive && datacenter !== this.#datacenter) return isByOwner && siblings.length === 0
    if (isByOwner) return true
    // If its only copy was lost with a host, the others may have the value that it replaced.
    const mayBeLost = lost > 0 && host !== quorum && !hosts.some(({ uid }) => hostNumber(uid) === host)
    return !mayBeLost || siblings.length === 0
  }

  /** Whether a fallback or another datacenter has written the version. */
  #isFromOutsider(dot: Dot): boolean {
    const { hosts, others } = this.#view
    return isFromFallback(dot) || (others !== undefined && !hosts.some(({ uid }) => uid === uidOf(dot.vnode)))
  }

  get #hasAllDots(): boolean {
    return this.#seen?.hasAllDots === true
  }

  /** Whether the reply covers every write that a quorum of owners holds. */
  #isQuorum({ strength }: Got): boolean {
    const { level, replicas } = this.options
    if (strength !== 'strong' || (this.#spansDatacenters && level !== 'each_quorum')) return false
    return replicas === undefined ? level !== 'one' : replicas > this.#view.replicas / 2
  }

  /** In a bucket with R + W ≤ N, replies never promise that a quorum has the write. */
  #isWeakBucket({ strength, receipt }: Got): boolean {
    const { level, replicas } = this.options
    const usesBucketDefaults = level === undefined && replicas === undefined && !this.#spansDatacenters
    return strength === 'weak' && usesBucketDefaults && receipt?.acks.every(isOwner) === true
  }

  /** Whether it is impossible for a read in this datacenter to prove that it covers what the session has forgotten. */
  get #isOutOfReach(): boolean {
    const { isAway, hosts, isAnywhere } = this.#session.forgotten
    return !this.#hasAllDots && (isAway || (this.#spansDatacenters && (hosts !== 0 || isAnywhere)))
  }

  /** Whether the session has seen something in another datacenter. */
  get #spansDatacenters(): boolean {
    const { datacenter } = this.#session.forgotten
    return datacenter !== 0 && datacenter !== this.#datacenter
  }

  /** Whether this owner may be the only one with something that the session has forgotten. */
  #mayBeSoleHolder({ uid }: Owner): boolean {
    const { hosts, isAnywhere } = this.#session.forgotten
    return isAnywhere || (hosts & (1 << hostNumber(uid))) !== 0
  }

  #keeperOf({ receipt, differed, strength }: Got, { versions }: Siblings): Keeper {
    const isAway = receipt?.acks.every(isOwner) !== true && versions.some(isFromFallback)
    // A fallback, or another datacenter, may have contributed versions that no owner here has.
    const isLocal = !versions.some(dot => this.#isFromOutsider(dot))
    const isFromOwners =
      (isLocal || (receipt?.acks.every(isOwner) ?? strength === 'strong')) && this.options.level !== 'each_quorum'
    const isOnOwner = isFromOwners || (differed !== true && receipt?.acks.some(isOwner) === true)
    const datacenter = isOnOwner ? datacenterAmongOthers(this.#view) : undefined
    if (differed === true || receipt === undefined) return { host: writerOf(versions, this.#owners), isAway, datacenter }
    const first = this.#owners.find(({ name }) => receipt.acks.some(({ host }) => host === name))
    return { host: first === undefined ? anyOwner : hostNumber(first.uid), isAway, datacenter }
  }
}

/** Options for a request of a session: the receipt shows which hosts are certain to have the value. */
export function withReceipt(asked: QuorumOptions): QuorumOptions {
  return asked.receipt === true ? asked : Object.assign({}, asked, { receipt: true })
}

/** Records a write in the session. @param asked the client's options @returns the reply for the client */
export function noteWrite(
  session: Session,
  write: { readonly key: Key; readonly context: Written['context'] | undefined },
  written: Written,
  asked: QuorumOptions,
  view: RingView
): Written {
  const { context, receipt, strength } = written
  const isHeld = strength === 'strong' && asked.replicas === undefined && asked.level !== 'one'
  const keeper = isHeld ? undefined : coordinatorOf(receipt, view, write.key)
  session.wrote(markOf(write.key), write.context, context, keeper, datacenterOf(view))
  return asked.receipt === true || receipt === undefined ? written : { ...written, receipt: undefined }
}

/** The coordinator has the write, even if other hosts acknowledged it first. */
function coordinatorOf(receipt: Receipt | undefined, view: RingView, key: Key): Keeper {
  const owner = ownersOf(view, key).find(({ name }) => name === receipt?.coordinator)
  return owner === undefined
    ? { host: anyOwner, isAway: true }
    : { host: hostNumber(owner.uid), isAway: false, datacenter: datacenterAmongOthers(view) }
}

function isOwner({ role }: Receipt['acks'][number]): boolean {
  return role === 'primary'
}

/** The owner that wrote all of these versions, and therefore has them; `anyOwner` if there is no such owner. */
function writerOf(versions: Siblings['versions'], owners: readonly Owner[]): number {
  const uids = new Set(versions.map(({ vnode }) => uidOf(vnode)))
  const [uid] = uids
  const isKnown = uids.size === 1 && !versions.some(isFromFallback) && owners.some(owner => owner.uid === uid)
  return isKnown && uid !== undefined ? hostNumber(uid) : anyOwner
}

/** Whether the version was written by a fallback for all owners. */
function isFromFallback({ vnode }: { readonly vnode: number }): boolean {
  return epochOf(vnode) >= fallbackEpochs
}
