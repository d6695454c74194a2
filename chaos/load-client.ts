import { setTimeout as wait } from 'node:timers/promises'
import type { Store } from '../api/client/store.ts'
import type { ConsistencyLevel } from '../model/quorum.ts'
import type { Random } from '../runtime/random.ts'
import type { ChaosHost } from './chaos-host.ts'
import type { Ledger } from './ledger.ts'
import type { WorkloadKind } from './options.ts'
import type { Tally } from './tally.ts'

export interface Client {
  readonly name: string
  readonly number: number
  /** Number of clients of the same kind. */
  readonly clients: number
  /** Prefix of keys that only one client writes. */
  readonly side: string
  readonly store: Store
  /** The host to which a client connects if it knows only one. */
  readonly home: ChaosHost
  readonly random: Random
  readonly ledger: Ledger
  readonly tally: Tally
  /** Results of operations during which the client's own host was down or frozen. */
  readonly boundTally: Tally
  readonly keys: number
  /** Longest pause between two operations. */
  readonly pauseMs: number
  /** Consistency level of its requests; undefined: the default. */
  readonly level: ConsistencyLevel | undefined
  readonly stop: AbortSignal
  /** Violations of invariants that a client observed. */
  readonly violations: string[]
}

export const workloadBucket: Readonly<Record<WorkloadKind, string>> = Object.freeze({
  set: 'chaos-set',
  register: 'chaos-register',
  delete: 'chaos-delete',
  plain: 'chaos-plain',
  consistent: 'chaos-consistent',
  count: 'chaos-count'
})

export async function forever({ stop, random, pauseMs }: Client, step: () => Promise<void>): Promise<void> {
  while (!stop.aborted) {
    await step()
    await wait(random.below(pauseMs))
  }
}

export function workloadKey(kind: WorkloadKind, key: string): string {
  return `${workloadBucket[kind]}/${key}`
}

const written = new Map<string, number>()

export function nextId({ name }: Client): string {
  const number = (written.get(name) ?? 0) + 1
  written.set(name, number)
  return `${name}.${number}`
}
