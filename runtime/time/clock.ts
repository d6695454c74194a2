/** Time as seen by the runtime: the machine's or a simulation's. */
export interface Clock {
  /** Monotonic milliseconds from an arbitrary start. */
  now(): number
  /** Milliseconds since 1970, according to this host. May jump. */
  wallMs(): number
  /**
   * Rises by the time that the machine sleeps, which `now` and timers may miss. It has an arbitrary start, and also follows jumps
   * of the wall clock. If missing, the machine never sleeps.
   */
  sleptMs?(): number
  /** Calls `run` once, after `delayMs` or slightly later. */
  after(delayMs: number, run: () => void): Cancellable
  /** Calls `run` soon: after the current work, and after events that are already waiting. */
  defer(run: () => void): void
  /** Calls `run` right after the current work, before events that are waiting. If missing, `defer` is used. */
  hurry?(run: () => void): void
  /** How long the thread has waited for events so far, in milliseconds. If missing, the thread counts as always idle. */
  idleMs?(): number
}

export interface Cancellable {
  /** Cancels the scheduled call. Has no effect if it has already run. */
  cancel(): void
  /** Sets whether a real timer keeps its thread alive, which it does at first. */
  keepAlive?(isKept: boolean): void
}

/** Time until the next multiple of `periodMs`. Periodic timers that use it are due together, so an idle thread wakes less often. */
export function untilNextMs(nowMs: number, periodMs: number): number {
  return periodMs - (nowMs % periodMs)
}

/** Waits for `ms` milliseconds. Ends early if the signal aborts. */
export function pause(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise(resolve => {
    const end = (): void => {
      timer.cancel()
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const timer = clock.after(ms, end)
    signal?.addEventListener('abort', end)
    if (signal?.aborted === true) end()
  })
}
