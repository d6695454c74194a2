import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { drive } from './peers/load.ts'
import { capacityOf } from '../model/capacity/capacity.ts'
import { capacityConstants } from '../model/capacity/capacity-constants.ts'
import { totalOf } from '../model/capacity/capacity-demand.ts'
import { capacityDefaults } from '../model/capacity/capacity-plan.ts'
import { median } from './peers/figures.ts'
import { type DeviationRow, within } from './capacity/deviation.ts'
import { tableCounts } from './capacity/table-counts.ts'
import { hasFlag } from './flag-value.ts'
import { type StoredPairs, storedPairs, valueBytes } from './targets/pairs.ts'
import { diskBytes, memoryMb } from './targets/processes.ts'
import { askTargets, say } from './targets/setting.ts'

/*
 * `node build/bench/capacity.js [--quick] [--keys 1000000] [--no-cluster] [--data DIR] [--json]`
 * Compares the estimate of `carillon capacity` with one real store, for random values and for JSON: see `tableCounts`.
 * Unless `--no-cluster` is given, a real cluster follows: three hosts, N=3, random values of 100 bytes, keys written in
 * ascending order. The table is measured when the cluster is idle. Memory excludes pages that are backed by files. It is measured
 * after random reads and a comparison of all Merkle trees. The exit status is 1 if an estimate is off by more than 15 %.
 */
const inFlight = 64
const settleMs = 3_000
const hosts = 3
const megabyte = 2 ** 20

await askTargets('Does the capacity estimate hold, on the disk and in memory?', async (bench, setting) => {
  const keys = bench.option('keys', setting.pairs)
  const report = (rows: readonly DeviationRow[]): void => {
    for (const row of rows) bench.row(row)
    if (rows.some(({ outcome }) => outcome === 'off')) process.exitCode = 1
  }
  mkdirSync(setting.data, { recursive: true })
  for (const kind of ['random', 'JSON'] as const) report(await tableCounts(setting.data, keys, kind))
  if (hasFlag('--no-cluster')) return
  const startedMs = performance.now()
  const stored = await storedPairs(setting, keys)
  const writesPerSecond = keys / ((performance.now() - startedMs) / 1_000)
  const memory = await afterWork(stored, setting.seconds * 2, setting.isQuick ? 0 : settleMs)
  const tableBytes = stored.cluster.hosts.map(({ place }) => diskBytes(join(place.data, 'table')))
  const freeBytes = (await stored.cluster.metric('data_free_bytes')) / hosts
  const savedBytes = (await stored.cluster.metric('data_saved_bytes')) / hosts
  const logBytes = stored.cluster.hosts.map(({ place }) => diskBytes(join(place.data, 'log')))
  const { host } = capacityOf(
    {
      ...capacityDefaults,
      keys,
      keyBytes: stored.keys[0]!.length,
      valueBytes,
      compressTo: 1 - savedBytes / keys / (valueBytes + capacityConstants.recordBytes.value),
      readsPerSecond: 0,
      writesPerSecond,
      rewritten: 0,
      keyOrder: 'ascending',
      // Gives each host one data thread, like the hosts of this benchmark.
      hostCpu: 2,
      hotShare: 0
    },
    hosts
  )
  const rows = [
    within('table, MB', (host.disk.table + host.disk.waiting) / megabyte, median(tableBytes) / megabyte, {
      bytes_a_pair: median(tableBytes) / keys
    }),
    within(
      'pages in use, MB',
      host.disk.table / megabyte,
      (tableBytes.reduce((sum, each) => sum + each) / hosts - freeBytes) / megabyte
    ),
    within('memory, MB', (totalOf(host.memory) - host.memory.code) / megabyte, memory.anonymousMb, {
      mapped_mb: memory.mappedMb
    })
  ]
  report(rows)
  bench.row({ what: 'log, MB', predicted_at_most: host.disk.log / megabyte, measured: Math.max(...logBytes) / megabyte })
})

async function afterWork(
  stored: StoredPairs,
  seconds: number,
  pauseMs: number
): Promise<{ readonly anonymousMb: number; readonly mappedMb: number }> {
  say('reading random keys')
  await drive(() => stored.get(), { inFlight, rate: 0, seconds })
  say('comparing the Merkle trees')
  await stored.cluster.compareReplicas()
  await wait(pauseMs)
  const medianMb = (field: 'Pss' | 'Pss_Anon'): number =>
    median(stored.cluster.hosts.map(host => memoryMb(host.pids, field) ?? Number.NaN))
  const anonymousMb = medianMb('Pss_Anon')
  // Mapped memory includes the table, so it is only an upper bound for the program's code.
  return { anonymousMb, mappedMb: medianMb('Pss') - anonymousMb }
}
