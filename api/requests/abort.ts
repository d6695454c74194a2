import { fault } from '../../model/fault.ts'
import { AbortError, badRequest, type StoreError } from './errors.ts'

export interface AbortOptions {
  /** Ends the call with an `AbortError`. For a write, its `outcome` says whether the write may have happened. */
  readonly signal?: AbortSignal | undefined
}

export interface CallOptions extends AbortOptions {
  /** Default: the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined
}

type Outcome = StoreError['outcome']

const consequences = {
  refused: ' before anything was written',
  indeterminate: ': the change may have been made, or may appear later'
}

/** Calls that share a signal share one listener, since Node warns about more than ten. */
const waitingBySignal = new WeakMap<AbortSignal, Set<() => void>>()

/** @throws {BadRequest} */
export function signalOf({ signal }: AbortOptions): AbortSignal | undefined {
  if (signal === undefined || signal instanceof AbortSignal) return signal
  throw badRequest('signal is not an AbortSignal: pass the signal of an AbortController, or AbortSignal.timeout(ms)')
}

/** @param outcome undefined for a read */
export function abortError(signal: AbortSignal, outcome?: Outcome): AbortError {
  const detail = `the call was aborted${outcome === undefined ? '' : consequences[outcome]}`
  const error = new AbortError(fault('aborted', detail, outcome && { outcome }))
  error.cause = signal.reason
  return error
}

/** @throws {AbortError} */
export function checkAbort(signal: AbortSignal | undefined, outcome?: Outcome): void {
  if (signal?.aborted === true) throw abortError(signal, outcome)
}

/** @param signal has not aborted yet @returns a function that stops listening */
export function onAbort(signal: AbortSignal, run: () => void): () => void {
  const waiting = waitingBySignal.get(signal) ?? new Set()
  if (waiting.size === 0) {
    waitingBySignal.set(signal, waiting)
    signal.addEventListener('abort', tellWaiting)
  }
  waiting.add(run)
  return () => {
    if (waiting.delete(run) && waiting.size === 0) signal.removeEventListener('abort', tellWaiting)
  }
}

function tellWaiting(this: AbortSignal): void {
  for (const run of waitingBySignal.get(this) ?? []) run()
}

/**
 * Waits for the work, unless the signal aborts first. The work then ends by itself, and its result is dropped.
 * @param writes whether the work changes anything; a function says whether it may have done so yet
 * @throws {AbortError}
 */
export async function abortable<R>(
  options: AbortOptions,
  work: () => Promise<R>,
  writes: boolean | (() => boolean) = false
): Promise<R> {
  const signal = signalOf(options)
  if (signal === undefined) return work()
  checkAbort(signal, writes === false ? undefined : 'refused')
  const outcome = (): Outcome => (writes === false ? undefined : writes === true || writes() ? 'indeterminate' : 'refused')
  let stopListening!: () => void
  const aborted = new Promise<never>((_, reject) => {
    stopListening = onAbort(signal, () => reject(abortError(signal, outcome())))
  })
  try {
    return await Promise.race([aborted, work()])
  } finally {
    stopListening()
  }
}
