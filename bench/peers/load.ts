import { Recorder, type LoadObserver, type LoadResult } from './recorder.ts'

/** One operation of the workload. */
export type Work = () => Promise<unknown>

export interface Load {
  /** Number of operations in flight in a closed loop. */
  readonly inFlight: number
  /** Operations to start per second, however long they take (open loop). 0: closed loop. */
  readonly rate: number
  readonly seconds: number
  /** Receives each operation that is counted. */
  readonly observer?: LoadObserver | undefined
}

/** The time, and a way to yield to the event loop. */
export interface LoadClock {
  /** Milliseconds, with fractions. */
  now(): number
  /** Resolves once pending input has been handled. */
  turn(): Promise<void>
}

export const loadClock: LoadClock = {
  now: () => performance.now(),
  turn: () => new Promise(resolve => setImmediate(resolve))
}

/** An open loop sleeps between its turns, since a busy loop would take a core away from the systems that it measures. */
const tickClock: LoadClock = { now: loadClock.now, turn: () => new Promise(resolve => setTimeout(resolve, 1)) }
/** Timers have a resolution of a millisecond. An operation that starts no later than this counts as on time. */
const latenessMsMax = 2

/** Maximum number of operations in flight in an open loop. At the limit, new ones start late. */
const openInFlightMax = 65_536

/**
 * Run a load. Operations still in flight when the time is up are waited for, but count only if they fail. An open loop
 * keeps their latencies, so that a stall at its end shows, too.
 */
export function drive(
  work: Work,
  load: Load,
  clock: LoadClock = load.rate > 0 ? tickClock : loadClock,
  stopped: () => boolean = () => false
): Promise<LoadResult> {
  return load.rate > 0 ? openLoop(work, load, clock, stopped) : closedLoop(work, load, clock, stopped)
}

async function closedLoop(
  work: Work,
  { inFlight, seconds, observer }: Load,
  clock: LoadClock,
  stopped: () => boolean
): Promise<LoadResult> {
  const recorder = new Recorder(observer)
  const startMs = clock.now()
  const endMs = startMs + seconds * 1000
  const worker = async () => {
    for (let startedMs = startMs; startedMs < endMs && !stopped(); ) {
      try {
        await work()
        const nowMs = clock.now()
        if (nowMs <= endMs) recorder.succeeded(nowMs - startedMs, nowMs - startMs)
        startedMs = nowMs
      } catch (error) {
        recorder.failed(error, clock.now() - startMs)
        // Yield, since an operation may fail without waiting for input, and a loop of these would block the process.
        await clock.turn()
        startedMs = clock.now()
      }
    }
  }
  await Promise.all(Array.from({ length: inFlight }, worker))
  return recorder.result(Math.min(clock.now() - startMs, seconds * 1000) / 1000)
}

/**
 * If an operation starts late, its latency counts from when it should have started, so that a stall shows in all that it delayed.
 * @see Tene: How NOT to Measure Latency (coordinated omission)
 */
async function openLoop(
  work: Work,
  { rate, seconds, observer }: Load,
  clock: LoadClock,
  stopped: () => boolean
): Promise<LoadResult> {
  const recorder = new Recorder(observer)
  const startMs = clock.now()
  const endMs = startMs + seconds * 1000
  const gapMs = 1000 / rate
  const total = Math.floor(rate * seconds)
  let started = 0
  const flight = { count: 0 }
  const ended = (fromMs: number) => {
    flight.count -= 1
    const nowMs = clock.now()
    if (nowMs <= endMs) recorder.succeeded(nowMs - fromMs, nowMs - startMs)
    else recorder.took(nowMs - fromMs)
  }
  while (clock.now() < endMs && !stopped()) {
    const nowMs = clock.now()
    while (started < total && flight.count < openInFlightMax && startMs + started * gapMs <= nowMs) {
      const dueMs = startMs + started * gapMs
      const fromMs = nowMs - dueMs > latenessMsMax ? dueMs : nowMs
      started += 1
      flight.count += 1
      work().then(
        () => ended(fromMs),
        error => {
          flight.count -= 1
          recorder.failed(error, clock.now() - startMs)
        }
      )
    }
    await clock.turn()
  }
  const tookMs = Math.min(clock.now() - startMs, seconds * 1000)
  while (flight.count > 0) await clock.turn()
  return recorder.result(tookMs / 1000)
}
