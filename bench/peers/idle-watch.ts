import { setTimeout as wait } from 'node:timers/promises'
import { loadClock } from './load.ts'
import { readStat } from './process-cpu.ts'
import type { Target } from './target.ts'

const windowMs = 100
/** Share of one core that idle processes may use together. Three replicas of five systems use some CPU even without requests. */
const idleShareMax = 0.25
const waitMsMax = 3_000

/**
 * Wait until the systems have done the work that the last round left behind: moving logs, compacting revisions, hashing trees.
 * @param msMax how long to wait at most, since a busy machine may never be idle
 */
export async function untilIdle(
  targets: readonly Pick<Target, 'processes'>[],
  stopped: () => boolean,
  msMax = waitMsMax
): Promise<void> {
  const processes = (await Promise.all(targets.map(target => target.processes()))).flat()
  if (processes.length === 0) return
  const endMs = loadClock.now() + msMax
  let fromMs = loadClock.now()
  let from = cpuMicrosecondsOf(processes)
  while (loadClock.now() < endMs && !stopped()) {
    await wait(windowMs)
    const toMs = loadClock.now()
    const to = cpuMicrosecondsOf(processes)
    if ((to - from) / 1000 <= (toMs - fromMs) * idleShareMax) return
    fromMs = toMs
    from = to
  }
}

/** When processes count as idle after a sustained load. */
export interface IdleRule {
  /** How long they must use next to no CPU. Longer than the 5 s that a log waits before it is sealed and moved. */
  readonly idleMs: number
  /** Time between two readings of CPU time. */
  readonly windowMs: number
  /** How long to wait at most. */
  readonly msMax: number
}

export const idleRule: IdleRule = { idleMs: 7_000, windowMs: 500, msMax: 180_000 }

/** How a wait for idle processes ended. */
export interface IdleWait {
  /** How long the processes went on working. */
  readonly seconds: number
  /** False if they were still working when the wait ended. */
  readonly is_reached: boolean
}

/** Detects from readings of their CPU time when processes have become idle. */
export class IdleWatch {
  readonly #rule: Pick<IdleRule, 'idleMs' | 'msMax'>
  readonly #startMs: number
  #idleFromMs: number
  #lastMs: number
  #lastUs: number

  constructor(rule: Pick<IdleRule, 'idleMs' | 'msMax'>, nowMs: number, cpuUs: number) {
    this.#rule = rule
    this.#startMs = nowMs
    this.#idleFromMs = nowMs
    this.#lastMs = nowMs
    this.#lastUs = cpuUs
  }

  /** @returns undefined while the wait goes on */
  read(nowMs: number, cpuUs: number): IdleWait | undefined {
    if ((cpuUs - this.#lastUs) / 1000 > (nowMs - this.#lastMs) * idleShareMax) this.#idleFromMs = nowMs
    this.#lastMs = nowMs
    this.#lastUs = cpuUs
    if (nowMs - this.#idleFromMs >= this.#rule.idleMs) return { seconds: this.#secondsTo(this.#idleFromMs), is_reached: true }
    return nowMs - this.#startMs >= this.#rule.msMax ? this.unfinished() : undefined
  }

  /** The result if the wait ends before the processes are idle. */
  unfinished(): IdleWait {
    return { seconds: this.#secondsTo(this.#lastMs), is_reached: false }
  }

  #secondsTo(ms: number): number {
    return Math.round((ms - this.#startMs) / 100) / 10
  }
}

/** Wait until the system has done all the work that a sustained load postponed. @returns undefined if it has no processes here */
export async function timeUntilIdle(
  target: Pick<Target, 'processes'>,
  stopped: () => boolean,
  rule: IdleRule = idleRule
): Promise<IdleWait | undefined> {
  const processes = await target.processes()
  if (processes.length === 0) return undefined
  const watch = new IdleWatch(rule, loadClock.now(), cpuMicrosecondsOf(processes))
  while (!stopped()) {
    await wait(rule.windowMs)
    const result = watch.read(loadClock.now(), cpuMicrosecondsOf(processes))
    if (result !== undefined) return result
  }
  return watch.unfinished()
}

/** CPU time that the processes have used so far. */
function cpuMicrosecondsOf(processes: readonly { readonly pid: number }[]): number {
  let sum = 0
  for (const { pid } of processes) sum += readStat(pid)?.cpuMicroseconds ?? 0
  return sum
}
