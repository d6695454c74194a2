import type { HistoryShown } from '../../model/history/figure-history.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { askHost } from '../host-questions.ts'

/** Figures of a host over time, as `/api/v1/history` shows it. */
export type HostHistoryShown = HistoryShown & { readonly host: string }

export interface HistoryQuery {
  readonly samplesMax: number
  /** Whether to return only the last few seconds, measured on request. */
  readonly isLive: boolean
}

/** @throws {StoreError} the host does not answer in time */
export async function historyOf(
  core: StoreCore,
  host: string,
  query: HistoryQuery,
  timeoutMs: number
): Promise<HostHistoryShown> {
  const { kind: _, ...shown } = await askHost(core, host, { kind: 'read-history', ...query }, 'host-history', timeoutMs)
  return shown
}
