import type { Ref } from '../../bus/bus.ts'
import type { CausalContext } from '../../model/causal-context.ts'
import type { Key } from '../../model/key.ts'
import type { ValueUpdate } from '../../model/mergeable/apply.ts'
import type { Durability } from '../../storage/record-store.ts'
import type { OtherDatacenters } from './other-datacenters.ts'
import type { ReplicaSet } from '../ring/ring-index.ts'
import type { Resolver } from '../vnode/vnode-protocol.ts'
import type { GroupNeeds } from './replica-slots.ts'
import type { RequestTrace } from './request-trace.ts'
import type { WriteCondition } from '../vnode/write-condition.ts'
import type { PutReply } from './coordinator-protocol.ts'
import type { CoordinatorContext, CoordinatorState } from './coordinator-state.ts'
import type { ClientCountedPut } from './client-counted-put.ts'
import type { RequestCourse } from './kept-request.ts'

type Detour = (state: CoordinatorState, context: CoordinatorContext, course: RequestCourse) => void

/** Continuations for writes that end without an answer to the client. undefined: the client gets the refusal. */
export interface PutDetours {
  /** The key has changed since the condition was checked. Nothing was written. */
  readonly changed?: Detour | undefined
  /** The key has many versions, and only the first owner may add more. Nothing was written. */
  readonly crowded?: Detour | undefined
  /**
   * Set in a last-write-wins bucket. One of the first W owners had a version with a later timestamp, `newerMs`, which wins over
   * the version in `written`.
   */
  readonly outstamped?:
    | ((
        newerMs: number,
        written: CausalContext,
        state: CoordinatorState,
        context: CoordinatorContext,
        course: RequestCourse
      ) => void)
    | undefined
}

/** Everything a put needs to know, from its request, its bucket and the ring. */
export interface PutTerms {
  readonly id: number
  readonly key: Key
  /** Value and content type as they are stored: see model/value-coding. */
  readonly value: Uint8Array
  readonly contentType: string
  readonly tombstone: boolean
  readonly seen: CausalContext | undefined
  readonly condition: WriteCondition | undefined
  /** Set if the write changes a mergeable value; `value` is then empty. */
  readonly update: ValueUpdate | undefined
  readonly expiresMs: number
  /** The new version is stamped with this time, or a later one. */
  readonly modifiedMs: number
  /** This host is the first owner that can be reached. */
  readonly isFirst: boolean
  readonly detours: PutDetours
  readonly set: ReplicaSet
  readonly needed: number
  readonly groups: readonly GroupNeeds[]
  readonly primariesNeeded: number
  readonly durableNeeded: number
  readonly durability: Durability
  readonly resolver: Resolver
  /** R of the bucket's reads, which decides what consistency the reply promises. */
  readonly readsNeeded: number
  /** Whether fallbacks count towards W. */
  readonly isSloppy: boolean
  readonly wantsReceipt: boolean
  /** Set if the client counts acknowledgements itself. */
  readonly direct: ClientCountedPut | undefined
  /** Set if there are other datacenters. */
  readonly others: OtherDatacenters | undefined
  readonly deadlineMs: number
  readonly startedMs: number
  /** What the request did before; undefined if the write is its first part. */
  readonly course: RequestCourse | undefined
  /** How long ago the client sent the request, and how long it waited in the mailbox. Only used for a request's first part. */
  readonly ageMs: number
  readonly queuedMs: number
  readonly trace: RequestTrace | undefined
  readonly replyTo: Ref<PutReply>
}
