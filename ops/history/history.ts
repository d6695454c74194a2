import { isFault } from '../../model/fault.ts'
import type { HistoryShown } from '../../model/history/figure-history.ts'
import { limits } from '../../model/limits.ts'
import { errorOf } from '../../api/client/errors.ts'
import type { StoreCore } from '../../api/client/store-core.ts'
import { wholeNumber } from '../../api/request-options.ts'
import { askHost } from '../host-questions.ts'

/** Figures of a host over time, as `/api/v1/history` shows it. */
export type HostHistoryShown = HistoryShown & { readonly host: string }

export interface HistoryQuery {
  /** Maximum number of intervals, as raw user input; undefined for all. */
  readonly samples?: string | undefined
  /** Whether to return only the last few seconds, measured on request. */
  readonly isLive?: boolean | undefined
}

/**
 * @throws {StoreError} the host does not answer in time
 */
export async function historyOf(
  core: StoreCore,
  host: string,
  { samples, isLive = false }: HistoryQuery,
  timeoutMs: number
): Promise<HostHistoryShown> {
  const { historySamplesMax } = limits
  const samplesMax = samples === undefined ? historySamplesMax : wholeNumber('samples', samples, 1, historySamplesMax)
  if (isFault(samplesMax)) throw errorOf(samplesMax)
  const question = { kind: 'read-history', samplesMax, isLive } as const
  const { kind: _, ...shown } = await askHost(core, host, question, 'host-history', timeoutMs)
  return shown
}
