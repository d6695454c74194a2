import { bucketsMax } from '../../actors/ring/bucket-table.ts'
import { limits } from '../../model/limits.ts'
import { type Allowance, isLimited } from '../../model/load/use-limits.ts'
import { type UseMemory, useMemory, type UseShare } from '../../model/load/use-table.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'

/** Where the data threads count what buckets use, and the clients of each kind of port. */
export type HostUse = Readonly<Record<'buckets' | 'nats' | 'http', UseMemory>>

/** @param allowance the limits of each client */
export function hostUse(allowance: Allowance, threads: number): HostUse {
  const clients = isLimited(allowance) ? limits.ratedClientsMax : 1
  return { buckets: useMemory(bucketsMax, threads), nats: useMemory(clients, threads), http: useMemory(clients, threads) }
}

/** Call it on the thread itself. */
export function useShareOf(memory: UseMemory, thread: number): UseShare {
  // The thread may be interrupted between the two readings, which only lowers the result.
  const offsets = Array.from({ length: 3 }, () => Number(process.hrtime.bigint()) / 1e6 - systemClock.now())
  return { memory, thread, clockOffsetMs: Math.max(...offsets) }
}
