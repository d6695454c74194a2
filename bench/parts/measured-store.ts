import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '../../api/client/client.ts'
import type { Store } from '../../api/client/store.ts'
import { openStore } from '../../deploy/embedded/open-store.ts'
import { partPathsIn, tableDirectory } from '../../storage/table/table.ts'
import { diskBytes } from '../targets/processes.ts'
import { TargetCluster } from '../targets/target-cluster.ts'

export const doors = ['host', 'embedded'] as const
export type Door = (typeof doors)[number]

/** With this name, the directory also suits the first host of a `TargetCluster`. The table never divides by itself. */
export const storeOptions = { name: 'host-1', pairBytesMax: 524_288, storageDivideBytes: 2 ** 50, timeoutMs: 20_000 }

export interface Backlog {
  /** Size of the memory table. */
  readonly bytes: number
  /** Records written since the start. */
  readonly writes: number
}

/** A host with its client, or an embedded store. */
export interface MeasuredStore {
  readonly store: Store
  backlog(): Promise<Backlog>
  resources(): Record<'rss_anon_mib' | 'descriptors' | 'parts' | 'table_mb', number>
  killHost(): Promise<void>
}

export function dataIn(folder: string): string {
  return join(folder, storeOptions.name)
}

export async function openMeasured(door: Door, folder: string): Promise<MeasuredStore> {
  const data = dataIn(folder)
  const environment = {
    CARILLON_PAIR_BYTES_MAX: String(storeOptions.pairBytesMax),
    CARILLON_STORAGE_DIVIDE_BYTES: String(storeOptions.storageDivideBytes)
  }
  const host =
    door === 'host' ? (await TargetCluster.start(folder, 1, undefined, undefined, '', environment)).hosts[0] : undefined
  const store = await (host
    ? connect({ servers: host.nats, timeoutMs: storeOptions.timeoutMs })
    : openStore({ data, ...storeOptions }))
  const pid = host ? (await host.cluster()).hosts[0]!.pid : process.pid
  return {
    store,
    async backlog() {
      const text = host ? await (await host.ask('/metrics')).text() : String(await store.admin('metrics'))
      return { bytes: metricIn(text, 'memory_table_bytes'), writes: metricIn(text, 'store_writes_total') }
    },
    resources: () => ({
      rss_anon_mib: Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]) / 1_024,
      descriptors: readdirSync(`/proc/${pid}/fd`).length,
      parts: partPathsIn(data).length,
      table_mb: diskBytes(tableDirectory(data)) / 1e6
    }),
    killHost: async () => host?.stop('SIGKILL')
  }
}

/** @returns NaN if the data thread has not answered in time */
function metricIn(text: string, name: string): number {
  return Number(new RegExp(`^carillon_${name}\\b.* (\\S+)$`, 'm').exec(text)?.[1])
}
