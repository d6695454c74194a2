import { join } from 'node:path'
import { writeAll } from '../targets/pairs.ts'
import { until } from '../targets/waiting.ts'
import type { Cells, DenseCluster } from './dense-cluster.ts'
import { compareTables, differingAmong, partitionOfName, tableKeyOf, withTables } from './tables.ts'

/** So many keys are looked up in one turn, since the load runs in the same thread. */
const lookupsMax = 5_000

export interface Step {
  readonly dense: DenseCluster
  readonly cells: Cells
  /** Begins a time limit. */
  limit(): AbortSignal
}

/**
 * A host misses writes, and no fourth host keeps hints. All restart, and so forget which keys they wrote last. They are stopped
 * as soon as `repair --wait` ends, so that later exchanges cannot make up for it.
 */
export async function repairMissed(step: Step, count: number): Promise<void> {
  const { dense, cells } = step
  const missed = dense.quietKeys(count)
  await dense.cluster.hosts.at(-1)!.stop()
  await overwrite(step, missed)
  cells['hints'] =
    (await dense.cluster.hosts[0]!.metric('hints_created_total')) + (await dense.cluster.hosts[1]!.metric('hints_created_total'))
  await dense.stop()
  cells['missed'] = await withTables(dense.directories, tables => differingAmong(tables, missed))
  const differing = new Set(missed.map(partitionOfName))
  const records = dense.keys.filter(key => differing.has(partitionOfName(key))).length
  cells['partitions'] = differing.size
  await dense.start()
  try {
    await dense.underLoad(cells, () => dense.command(['repair', '--wait'], step.limit()))
  } finally {
    cells['pass_scans'] = await scansOf(dense, 'exchange_scanned_total', records)
    cells['check_scans'] = await scansOf(dense, 'tree_scanned_total', dense.keys.length)
    cells['sent_kb'] = (await dense.cluster.metric('exchange_bytes_total{direction="out"')) / 1_024
    await dense.stop()
    await withTables(dense.directories, tables =>
      Object.assign(cells, { still_missed: differingAmong(tables, missed) }, compareTables(tables))
    )
  }
  if (cells['differing'] !== 0) throw new Error('repair --wait succeeded, but the tables differ')
}

/** What each host has read since its start, as a multiple of `records`. A dash: nothing, or its build lacks the metric. */
async function scansOf({ cluster }: DenseCluster, metric: string, records: number): Promise<string> {
  const counts = await Promise.all(cluster.hosts.map(host => host.metric(metric)))
  return counts.map(count => (count === 0 ? '–' : (count / records).toFixed(2))).join('/')
}

export async function joinHost({ dense, cells, limit }: Step): Promise<void> {
  const { cluster } = dense
  await dense.underLoad(cells, async () => {
    const signal = limit()
    const host = cluster.join(cluster.hosts[0]!.program)
    await within(signal, () => {
      host.assertRunning()
      // The new host does not answer at first.
      return cluster.allUp().catch(() => false)
    })
  })
  cells['records'] = await cluster.metric('transfer_records_total')
}

export function backUp({ dense, cells, limit }: Step, ...flags: string[]): Promise<void> {
  return dense.underLoad(cells, async () => {
    const backup = await dense.command(['backup', 'create', join(dense.folder, 'backup'), ...flags], limit())
    Object.assign(cells, {
      records: backup['records'],
      records_read: backup['records_read'],
      read_kb: Number(backup['bytes_read']) / 1_024
    })
  })
}

export async function backUpChanges(step: Step, count: number): Promise<void> {
  await overwrite(step, step.dense.quietKeys(count))
  await backUp(step, '--incremental')
}

/** Measures the time from the last delete until no table has a record of any deleted key. */
export async function purge({ dense, cells, limit }: Step, count: number): Promise<void> {
  const deleted = dense.quietKeys(count)
  await dense.withBucket(bucket => writeAll(deleted, key => bucket.delete(key), limit()))
  const left = deleted.map(tableKeyOf)
  await withTables(dense.directories, async tables => {
    const areGone = (): boolean => {
      const next = left.splice(-lookupsMax)
      left.push(...next.slice(0, next.findLastIndex(key => tables.some(table => table.doesExist(key))) + 1))
      return left.length === 0
    }
    try {
      await dense.underLoad(cells, () => within(limit(), areGone))
    } finally {
      cells['purged'] = await dense.cluster.metric('tombstones_purged_total')
    }
  })
}

function overwrite({ dense, limit }: Step, keys: readonly string[]): Promise<void> {
  return dense.withBucket(bucket => writeAll(keys, key => bucket.put(key, dense.value(), { durability: 'committed' }), limit()))
}

async function within(signal: AbortSignal, holds: () => boolean | Promise<boolean>): Promise<void> {
  await until('the step has ended', () => signal.aborted || holds(), Number.POSITIVE_INFINITY)
  signal.throwIfAborted()
}
