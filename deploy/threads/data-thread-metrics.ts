import type { NatsBus } from '../../bus/nats-bus.ts'
import type { Metrics } from '../../runtime/metrics.ts'
import type { LmdbStore } from '../../storage/lmdb-store.ts'
import type { ThreadEndpoint } from './thread-endpoint.ts'

/** The parts of a data thread that have figures of their own. */
interface ThreadParts {
  readonly store: Pick<LmdbStore, 'figures'>
  readonly opened: LmdbStore
  readonly bus: NatsBus
  readonly clients: NatsBus
  readonly endpoint: ThreadEndpoint | undefined
}

export function observeThread(metrics: Metrics, { store, opened, bus, clients, endpoint }: ThreadParts): void {
  const figure = (name: string, help: string, read: () => number) => metrics.observe(name, help, read)
  figure('memory_table_bytes', 'Bytes written but not in the table yet', () => store.figures().memoryTableBytes)
  figure('commit_log_bytes', 'Bytes of log segments', () => store.figures().logBytes)
  figure('store_writes_total', 'Records written', () => store.figures().writes)
  figure('store_flushes_total', 'Flushes of the commit log', () => store.figures().flushes)
  figure('store_reads_total', 'Records read', () => store.figures().reads)
  figure('hot_cache_bytes', 'Bytes of the hot-value cache', () => opened.cacheFigures().bytes)
  figure('hot_cache_hits_total', 'Reads served by the hot-value cache', () => opened.cacheFigures().hits)
  figure('hot_cache_misses_total', 'Reads that missed the hot-value cache', () => opened.cacheFigures().misses)
  const links = (): number => bus.figures().directLinks + (endpoint?.connections ?? 0)
  figure('bus_direct_links', 'Connections to and from other threads and clients', links)
  figure('bus_near_links', 'Earlier name of bus_direct_links', links)
  figure('bus_messages_out_total', 'Messages sent to other threads and hosts', () => bus.figures().messagesOut)
  figure('bus_batches_out_total', 'Batches sent to other threads and hosts', () => bus.figures().batchesOut)
  figure(
    'bus_held_bytes',
    'Bytes that wait because their receivers are behind',
    () => bus.figures().heldBytes + clients.figures().heldBytes
  )
  figure('bus_refused_total', 'Messages that the bus refused', () => bus.figures().refused)
  figure('bus_malformed_total', 'Messages that could not be decoded', () => bus.figures().malformed + clients.figures().malformed)
}
