import { createHash, randomUUID } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { BackupDirectory, cutIdOf } from '../../../ops/backup/backup-directory.ts'
import { LastBackup } from '../../../ops/backup/last-backup.ts'
import { chooseCut, nextCutId } from '../../../ops/backup/cut-choice.ts'
import type { Manifest } from '../../../ops/backup/manifest.ts'
import { planPrune, prune } from '../../../ops/backup/prune.ts'
import { silentLog } from '../../../runtime/log.ts'
import { MetricRegistry } from '../../../runtime/metrics/metrics.ts'
import { run, TestTerminal } from '../../cli/test-terminal.ts'
import { temporaryDirectory } from '../../cluster/cluster-rig.ts'
import { fits, rejectsWith } from '../../patterns.ts'

t.test('backup directory: the path is a file, or below one → refused, with the advice to name a directory', async t => {
  const folder = t.testdir({ file: 'text' })
  for (const path of [join(folder, 'file'), join(folder, 'file', 'below')])
    await rejectsWith(t, new BackupDirectory(path).prepare(), {
      message: `${path} or one of its parents is a file: specify a directory, which is created if it does not exist`
    })
  const fresh = new BackupDirectory(join(folder, 'new', 'deep'))
  await fresh.prepare()
  t.same(await fresh.cuts(), [])
})

t.test('cuts that begin in the same second → their ids sort by time', async t => {
  const beganMs = Date.UTC(2026, 0, 2, 3, 4, 5)
  const ids = Array.from({ length: 1_000 }, (_, ms) => cutIdOf(beganMs + ms))
  t.same([...ids].sort(), ids)
  for (const id of ids) t.match(id, /^20260102T030405Z-[0-9a-f]{4}$/)
  t.ok(cutIdOf(beganMs + 1_000) > ids.at(-1)!)
})

const dayOf = (day: number): Date => new Date(Date.UTC(2020, 0, day))
const hashOf = (name: string): string => createHash('sha256').update(name).digest('hex')

/** A backup whose segments contain only their names. */
async function backupOf(t: Test) {
  const directory = new BackupDirectory(temporaryDirectory(t))
  await directory.prepare()
  const put = (path: string, text = 'text'): string => {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
    return path
  }
  const pathOf = (name: string): string => directory.segmentPath(hashOf(name))
  const cut = async (day: number, names: string, more: Partial<Manifest> = {}): Promise<string> => {
    for (const name of names) put(pathOf(name), name)
    const segments = names.split('').map(name => ({ hash: hashOf(name), bytes: 1, entries: 1 }))
    const counts = { partition: 0, records: 1, tombstones: 0, bytes: 1 }
    const part = { ...counts, trees: [], segments, isProven: true, isUnchanged: false, unread: [], isPartial: false }
    const [id, began] = [cutIdOf(dayOf(day).getTime()), dayOf(day).toISOString()]
    const cluster = { cluster: 'c', cluster_id: '1', partitions: 1, replicas: 3, hosts: [], buckets: {}, bucket: null }
    const head = { version: 1, id, parent: null, began, ended: began, isPartial: false } as const
    await directory.writeManifest({ ...head, ...cluster, parts: [part], ...more })
    return id
  }
  const journal = (day: number): string => {
    const path = put(join(directory.unfinished, `${cutIdOf(dayOf(day).getTime())}.ndjson`))
    utimesSync(path, dayOf(day), dayOf(day))
    return path
  }
  const command = async (...words: string[]) => {
    const terminal = new TestTerminal()
    return { status: await run(terminal, 'backup', 'prune', directory.path, ...words), out: terminal.out, err: terminal.err }
  }
  const segments = (): string => 'abcdefgh'.replaceAll(/./g, name => (existsSync(pathOf(name)) ? name : ''))
  const files = (): string[] => readdirSync(directory.path, { recursive: true, encoding: 'utf8' }).sort()
  return { directory, put, pathOf, cut, journal, command, segments, files }
}

t.test('backup prune: cuts that share segments, leftovers and other files → only what no kept cut needs goes', async t => {
  const { directory, put, pathOf, cut, journal, command, segments, files } = await backupOf(t)
  const ids = [await cut(1, 'ab'), await cut(2, 'abc'), await cut(4, 'ad'), await cut(5, 'ade')]
  const leftovers = [journal(3), put(join(directory.segments, `unfinished-${randomUUID()}`)), put(pathOf('f'))]
  const others = [
    ...['notes', 'cuts/notes.json', 'unfinished/notes.ndjson', 'segments/unfinished-notes', 'segments/ab/notes.seg'],
    `segments/00/${hashOf('b')}.seg`
  ].map(name => put(join(directory.path, name)))
  others.push(put(join(pathOf('folder'), 'notes')))
  const before = files()
  const figures = { kept: ids.slice(2), deleted: ids.slice(0, 2), files: 5, bytes: 14 }
  t.same(JSON.parse((await command('--keep', '2', '--dry-run', '--json')).out), { dry_run: true, ...figures })
  for (const words of [[], ['--keep', '0'], ['--keep', '-1'], ['--keep', 'all']]) t.equal((await command(...words)).status, 2)
  t.same(files(), before)
  fits(t, await command('--keep', '2'), { status: 0, out: /2 backups and 5 files deleted .*, 2 backups kept\n$/ })
  t.same([await directory.cuts(), segments()], [ids.slice(2), 'ade'])
  t.same([...leftovers, ...others].filter(existsSync), others)
})

t.test('backup prune: later cuts are partial, lack a file, or hold a bucket or another cluster → the good cut stays', async t => {
  const { directory, pathOf, cut, command, segments } = await backupOf(t)
  await cut(1, 'a')
  const kept = [
    await cut(2, 'b'),
    await cut(3, 'c', { isPartial: true }),
    await cut(4, 'de'),
    await cut(5, 'f', { bucket: 'one' }),
    await cut(6, 'g', { cluster_id: '2' })
  ]
  rmSync(pathOf('e'))
  t.equal((await command('--keep', '1')).status, 0)
  t.same([await directory.cuts(), segments()], [kept, 'bcdfg'])
})

t.test('backup prune: no cut, a damaged manifest, or a backup in progress → exit status 1, and nothing is deleted', async t => {
  const { directory, put, pathOf, cut, journal, command, files } = await backupOf(t)
  const refuses = async (err: RegExp): Promise<void> => {
    const before = files()
    fits(t, await command('--keep', '1'), { status: 1, err })
    t.same(files(), before)
  }
  put(pathOf('h'))
  await refuses(/contains no complete backup/)
  await cut(1, 'a')
  await cut(2, 'b')
  const damaged = put(directory.cutPath(await cut(3, 'c')))
  await refuses(/is damaged.*Nothing was deleted/)
  rmSync(damaged)
  journal(4)
  await refuses(/a backup is running or was interrupted/)
})

t.test('backup prune: a backup begins, continues or completes after the plan → it stops before it deletes', async t => {
  for (const event of ['begins', 'continues', 'completes']) {
    const { directory, put, cut, journal, segments } = await backupOf(t)
    const stalled = journal(1)
    await cut(2, 'a')
    await cut(3, 'b')
    const plan = await planPrune(directory, 1)
    if (event === 'begins') journal(4)
    else if (event === 'continues') put(stalled)
    else await cut(4, 'a')
    await t.rejects(prune(directory, plan), /a backup started in the meantime/, event)
    t.equal(segments(), 'ab')
  }
})

t.test('time of the last backup: a restart, an older cut, a wrong clock, a disk that fails → the latest true time', async t => {
  const data = temporaryDirectory(t)
  const warnings: string[] = []
  const started = () => {
    const metrics = new MetricRegistry()
    const log = { ...silentLog, warn: (_: unknown, text: string) => void warnings.push(text) }
    const last = new LastBackup(data, { wallMs: () => 10_000 }, log, metrics)
    return { last, seconds: () => metrics.snapshot()[0]!.series[0]!.value }
  }
  const { last, seconds } = started()
  t.equal(seconds(), 0)
  await Promise.all([last.note(5_000), last.note(4_000)])
  t.same([seconds(), started().seconds()], [5, 5])
  await Promise.all([last.note(99_000), last.note(6_000)])
  t.equal(started().seconds(), 6)
  writeFileSync(join(data, 'last-backup'), 'damaged')
  t.equal(started().seconds(), 0)
  mkdirSync(join(data, 'last-backup.new'))
  await last.note(7_000)
  t.same([seconds(), warnings], [7, ['the time of the last backup cannot be saved']])
})

t.test('restore without --cut: cuts of single buckets and of two clusters → the latest that holds what is wanted', async t => {
  const { directory, cut } = await backupOf(t)
  const chosen = (bucket?: string) => chooseCut(directory, { bucket, isMirror: false, nowMs: Date.now() })
  const first = await cut(1, 'a', { bucket: 'early' })
  t.equal((await chosen()).cut.id, first)
  const [whole, late] = [await cut(2, 'b'), await cut(3, 'c', { bucket: 'late' })]
  fits(t, await chosen(), { cut: { id: whole }, warnings: [/holds only the bucket late/] })
  t.same([(await chosen('early')).cut.id, (await chosen('late')).cut.id], [whole, late])
  const other = await cut(4, 'd', { cluster_id: '2' })
  fits(t, await chosen(), { cut: { id: other }, warnings: [new RegExp(`another cluster.*--cut ${whole}`)] })
  const both = new RegExp(`--cut ${whole}; to use the most recent backup`)
  await t.rejects(chooseCut(directory, { bucket: undefined, isMirror: true, nowMs: Date.now() }), both, 'a mirror does not guess')
  const [part] = (await directory.manifest(other)).parts
  await cut(9, '', { cluster_id: '2', parts: [{ ...part!, records: 0 }] })
  await t.rejects(chosen(), both, 'nor is an empty cut taken')
})

t.test('a cut from a clock that was ahead → it displaces no other, and the next cut is the latest', async t => {
  const { directory, cut, command } = await backupOf(t)
  const aheadMs = Date.now() + 30 * 86_400_000
  const ahead = cutIdOf(aheadMs)
  await cut(1, 'a', { id: ahead, began: new Date(aheadMs).toISOString() })
  const ofEarlierRelease = await cut(2, 'b')
  const chosen = (isMirror: boolean) => chooseCut(directory, { bucket: undefined, isMirror, nowMs: Date.now() })
  fits(t, await chosen(false), { warnings: [/start time that is ahead of this machine’s clock/] })
  await t.rejects(chosen(true), /--cut/)
  fits(t, await command('--keep', '1'), { status: 0, err: /in the future/ })
  t.same(await directory.cuts(), [ofEarlierRelease, ahead])
  const id = await nextCutId(directory, dayOf(3).getTime(), () => {})
  await cut(3, 'c', { id })
  t.equal((await chosen(true)).cut.id, id)
  await command('--keep', '1')
  t.same(await directory.cuts(), [id])
})
