import type { ActorSystem } from '../../runtime/actor-system.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import type { Clock } from '../../runtime/time/clock.ts'

export const utilizationMetric = 'utilized_seconds_total'

/** What a thread has done so far. */
export interface Activity {
  /** Each reads input and writes output once, for all of its items. */
  readonly turns: number
  /** On a data thread, messages and keys; on the api thread, requests. */
  readonly items: number
  /** Time spent on work that gives way to requests. */
  readonly upkeepMs: number
}

/**
 * The overhead of a turn, in items. Unlike a time, this ratio holds on fast and slow machines. Higher: a cluster grows later.
 * Lower: it shrinks later.
 */
const overheadItems = Object.freeze({ data: 30, api: 1 })
/** If turns take longer than this explains, their items are costly, as large values and cold reads are. */
const overheadMsMax = 0.5

/**
 * Counts a thread's busy time without the overhead of its turns. A quiet thread takes a turn for each request, and a busy one
 * shares it among hundreds. So that overhead fills spare time, and only the rest follows the load.
 * @see docs/decisions/0026-autoscaler.md
 */
export function observeUtilization(
  metrics: Metrics,
  clock: Clock,
  thread: keyof typeof overheadItems,
  activity: () => Activity
): void {
  const read = () => {
    const { turns, items, upkeepMs } = activity()
    const nowMs = clock.now()
    return { turns, items, busyMs: nowMs - (clock.idleMs?.() ?? nowMs) - upkeepMs }
  }
  let last = read()
  let totalMs = 0
  const seconds = (): number => {
    const now = read()
    const [turns, items, busyMs] = [now.turns - last.turns, now.items - last.items, now.busyMs - last.busyMs]
    last = now
    const itemsShare = items / Math.max(1, items + turns * overheadItems[thread])
    totalMs += Math.max(0, busyMs * itemsShare, busyMs - turns * overheadMsMax)
    return totalMs / 1_000
  }
  const help = 'Busy time, excluding background work and the time that larger batches would save, by kind of thread'
  metrics.observe(utilizationMetric, help, seconds, { thread })
}

/** @param keys number of keys read or written so far; one message may ask for many */
export function dataActivity(system: Pick<ActorSystem, 'activity'>, keys: number): Activity {
  const { turns, messages, backgroundMs } = system.activity()
  let upkeepMs = 0
  // Long listings run in the background, but clients wait for them.
  for (const [work, ms] of backgroundMs) if (work !== 'listing') upkeepMs += ms
  return { turns, items: messages + keys, upkeepMs }
}
