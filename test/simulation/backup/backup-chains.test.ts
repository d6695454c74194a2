import { statSync } from 'node:fs'
import { basename } from 'node:path'
import t from 'tap'
import { keyOfText } from '../../../model/key.ts'
import type { Manifest } from '../../../ops/backup/manifest.ts'
import { VerifyRun } from '../../../ops/backup/verify-run.ts'
import { rejectsWith } from '../../patterns.ts'
import { backupDirectory, BackupOperator, keepsTombstones } from './backup-rig.ts'
import { servingCluster } from '../serving-cluster.ts'

function site() {
  const { cluster, client } = servingCluster({ seed: 1, hosts: 1, partitions: 1, ...keepsTombstones })
  const set = (count: number, text: string): void => {
    for (let at = 0; at < count; at++) client.put('h1', keyOfText('b', `k${at}`), text, undefined, {}, { mode: 'set' })
  }
  return { operator: new BackupOperator(cluster), set }
}

function hashesOf({ parts }: Manifest): string[] {
  return parts.flatMap(({ segments }) => segments.map(({ hash }) => hash))
}

t.test('incremental backups: a partition starts afresh once half of it is outdated, or beyond 16 segments', async t => {
  const { operator, set } = site()
  const directory = backupDirectory(t)
  const cuts: Manifest[] = []
  const segmentsAfter = async (count: number, length = 1_000): Promise<number> => {
    set(count, `${cuts.length}`.padEnd(length))
    cuts.push(await operator.backUp(directory, { isIncremental: true }))
    return hashesOf(cuts.at(-1)!).length
  }
  const counts: number[] = []
  for (const changed of [40, 15, 15, 15]) counts.push(await segmentsAfter(changed))
  t.strictSame(counts, [1, 2, 3, 1])
  for (let count = 2; count <= 16; count++) await segmentsAfter(1)
  t.strictSame([hashesOf(cuts.at(-1)!).length, await segmentsAfter(1)], [16, 1])
  t.equal(await segmentsAfter(30, 1), 1, 'also if the change itself is small')
  t.ok(statSync(directory.segmentPath(hashesOf(cuts.at(-1)!)[0]!)).size < 15_000)
  t.strictSame(new Set(await directory.segmentHashes()), new Set(cuts.flatMap(hashesOf)), 'no file is left over')
  const check = new VerifyRun(directory, () => {})
  await check.verify(
    cuts.map(({ id }) => id),
    new AbortController().signal
  )
  t.strictSame(check.damages, [])
})

t.test('backup: the disk of its directory is full → an error that says what to do, with the code of the file system', async t => {
  const { operator, set } = site()
  const directory = backupDirectory(t)
  set(1, 'x')
  directory.writeManifest = () => Promise.reject(Object.assign(new Error('no space left on device'), { code: 'ENOSPC' }))
  const message = new RegExp(`${basename(directory.path)} is full after 1 of 1 partitions.* with --resume`)
  await rejectsWith(t, operator.backUp(directory), { code: 'ENOSPC', message })
})
