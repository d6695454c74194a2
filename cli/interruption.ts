import type { Cancellable, Clock } from '../runtime/time/clock.ts'
import type { Terminal } from './terminal.ts'

/** Runs `work` with a signal that the first SIGINT or SIGTERM aborts, so that it can end cleanly. */
export async function interruptible<T>(terminal: Terminal, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const controller = new AbortController()
  const forget = terminal.onInterrupt(() => controller.abort())
  try {
    return await work(controller.signal)
  } finally {
    forget()
  }
}

/** As `interruptible`, for work that only prints: the signal also aborts if the output has no reader any more. */
export function whileRead<T>(terminal: Terminal, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const { closed } = terminal.output
  return interruptible(terminal, signal => work(closed === undefined ? signal : AbortSignal.any([signal, closed])))
}

interface Grace {
  readonly signal: AbortSignal
  readonly clock: Clock
  readonly ms: number
  readonly expired: () => void
}

/** Waits for work that cannot be interrupted. Calls `expired` if it still runs `ms` after the signal aborts. */
export async function withGrace<T>(work: Promise<T>, { signal, clock, ms, expired }: Grace): Promise<T> {
  let timer: Cancellable | undefined
  const onAbort = (): void => {
    timer = clock.after(ms, expired)
  }
  signal.addEventListener('abort', onAbort)
  try {
    return await work
  } finally {
    signal.removeEventListener('abort', onAbort)
    timer?.cancel()
  }
}

/** Yields `items` until the signal aborts, even while the next item is pending. */
export async function* until<T>(signal: AbortSignal, items: AsyncIterable<T>): AsyncGenerator<T> {
  const iterator = items[Symbol.asyncIterator]()
  let stop = (): void => {}
  const onAbort = (): void => stop()
  signal.addEventListener('abort', onAbort)
  try {
    while (!signal.aborted) {
      const next = await new Promise<IteratorResult<T> | undefined>((resolve, reject) => {
        stop = () => resolve(undefined)
        iterator.next().then(resolve, reject)
      })
      if (next === undefined || next.done === true) return
      yield next.value
    }
  } finally {
    signal.removeEventListener('abort', onAbort)
    // Do not wait: a generator that waits for input may never return.
    if (signal.aborted) void iterator.return?.().catch(() => {})
    else await iterator.return?.()
  }
}
