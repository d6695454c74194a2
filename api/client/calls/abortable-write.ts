import { abortable, checkAbort } from '../../requests/abort.ts'
import { StoreError } from '../../requests/errors.ts'
import type { AbortableCall, KeyStore } from '../../requests/store-core.ts'

/**
 * As `abortable`, for work that writes keys. It gets a store that sends no request after the abort. A write in flight is left to
 * complete, so that later writes of its session follow it.
 */
export function abortableWrite<R>(signal: AbortSignal, core: KeyStore, work: (core: KeyStore) => Promise<R>): Promise<R> {
  const call: AbortableCall = { signal, request: undefined }
  /** Writes that were begun, and not refused. */
  let writes = 0
  const write = async <W>(send: () => Promise<W>): Promise<W> => {
    checkAbort(signal, 'refused')
    writes += 1
    try {
      return await send()
    } catch (error) {
      if (error instanceof StoreError && error.outcome === 'refused') writes -= 1
      throw error
    }
  }
  const guarded: KeyStore = {
    view: core.view,
    get: (key, quorum, timeoutMs, traceparent) => (checkAbort(signal), core.get(key, quorum, timeoutMs, traceparent, call)),
    put: (put, quorum, timeoutMs, traceparent, isInSeries) =>
      write(() => core.put(put, quorum, timeoutMs, traceparent, isInSeries, call)),
    delete: (del, quorum, timeoutMs, traceparent) => write(() => core.delete(del, quorum, timeoutMs, traceparent, call))
  }
  const unsent = (): number => (call.request?.isWrite === true && call.request.isUnsent && !call.request.isResent ? 1 : 0)
  return abortable(
    { signal },
    () => work(guarded),
    () => writes > unsent()
  )
}
