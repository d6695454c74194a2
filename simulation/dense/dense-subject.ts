import type { StoreReply, StoreRequest } from '../../actors/coordinator/coordinator-protocol.ts'
import type { Ref } from '../../bus/bus.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import { type Key, partitionOf, positionOf } from '../../model/key.ts'
import { isHintKey, keyOfHint } from '../../model/repair/hint.ts'
import type { Siblings } from '../../model/versions/siblings.ts'
import type { Random } from '../../runtime/random.ts'
import type { SeenMessage } from '../cluster/watched-system.ts'
import type { Machine, SimulatedCluster, StoreWrite } from '../cluster/simulated-cluster.ts'
import type { DenseScenario } from './dense-scenario.ts'

/** What a dense run provides to its subject. */
export interface DenseWorld {
  readonly scenario: DenseScenario
  readonly cluster: SimulatedCluster
  readonly bucket: string
  /** For the subject's own draws. */
  readonly dice: Random
  /** The key's owners in all datacenters; undefined while the ring changes, or hosts disagree on it. */
  ownersOf(key: Key): readonly Machine[] | undefined
  datacenterOf(client: string): string
  /** Whether an old disk has undone a change of the key, or of a hint for it. @param machine default: any */
  isRolledBack(key: Key, machine?: Machine, byMs?: number): boolean
  /** Notes that a value is due to expire after this time, so that held messages can wait for it. */
  expiresIn(ms: number): void
  report(invariant: string, key: Key | undefined, text: string): void
  /** Adds a line to the trace; undefined if there is none. */
  readonly say: ((line: string) => void) | undefined
}

/** One call of a client. It is not retried. */
export interface DenseCall {
  request(replyTo: Ref<StoreReply>): StoreRequest
  /** @param reply undefined if none has come in time */
  ended(reply: StoreReply | undefined): void
  /** Further calls, which are sent to the same host at the same moment. */
  readonly others?: readonly DenseCall[]
}

/** What a dense run tries on one kind of bucket, and what it checks there. */
export interface DenseSubject {
  readonly properties: Partial<BucketProperties>
  /** Starts what runs beside the clients, when their load begins. */
  begin?(): void
  /** Whether that is still at work. */
  readonly isBusy?: boolean
  /** Draws a client's next call. @returns undefined to leave the key alone */
  call(client: string, key: Key): DenseCall | undefined
  /** Sees each change of a record of the bucket, on any host. */
  wrote(write: StoreWrite): void
  /** Sees each change of what a vnode keeps for itself, such as floors and hints. */
  noted?(write: StoreWrite): void
  /** Sees each message as it is sent. */
  saw(seen: SeenMessage): void
  /** Names what background work still has to remove from a record, after the load; undefined if it may stay as it is. */
  leftoverIn(siblings: Siblings): string | undefined
  /** Checks a key in the end, when its owners are equal. @param values what a read of it has just returned */
  check(key: Key, values: readonly string[], readMs: number): void
}

/** A time to live that is longer than any run. */
export const lastingMs = 3_600_000

/** What a machine's disk holds of a key. */
export function recordOn({ disk }: Machine, key: Key, partitions: number): Uint8Array | undefined {
  return disk.pairs(partitionOf(positionOf(key), partitions))?.get(key)
}

/** The key itself, or the one that a hint is for. */
export function usersKeyOf(stored: Key): Key {
  return isHintKey(stored) ? keyOfHint(stored) : stored
}
