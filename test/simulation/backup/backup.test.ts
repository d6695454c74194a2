// test: slow
import { chmodSync, mkdirSync, readdirSync, rmSync, statSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { type Key, keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { decodeSiblings, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { recordsOfPart } from '../../../ops/backup/part-records.ts'
import type { BackupDirectory } from '../../../ops/backup/backup-directory.ts'
import type { Manifest } from '../../../ops/backup/manifest.ts'
import { planPrune, prune } from '../../../ops/backup/prune.ts'
import { VerifyRun } from '../../../ops/backup/verify-run.ts'
import { MemoryHosts } from '../../api/memory-hosts.ts'
import { fits } from '../../patterns.ts'
import { servingCluster } from '../serving-cluster.ts'
import { backupDirectory, BackupOperator, keepsTombstones } from './backup-rig.ts'
import { crashesOf, place, setBucket } from '../repair/exchange-cluster.ts'

const partitions = 8
const keyAt = (index: number): Key => keyOfText('b', `k${index}`)

async function contentsOf(directory: BackupDirectory, cut: Manifest): Promise<Map<Key, string>> {
  const contents = new Map<Key, string>()
  for (const part of cut.parts)
    for await (const { key, record } of recordsOfPart(directory, part, cut.partitions))
      contents.set(key, Buffer.from(record).toString('hex'))
  return contents
}

/** The values of a key in a cut, tombstones as `†`. */
async function valuesIn(directory: BackupDirectory, cut: Manifest, key: Key): Promise<string[]> {
  const record = (await contentsOf(directory, cut)).get(key)
  if (record === undefined) return []
  return decodeSiblings(Buffer.from(record, 'hex')).versions.map(({ value, tombstone }) =>
    tombstone ? '†' : Buffer.from(value).toString()
  )
}

async function isSound(directory: BackupDirectory, cut: Manifest): Promise<boolean> {
  const run = new VerifyRun(directory, () => {})
  await run.verify([cut.id], new AbortController().signal)
  return run.damages.length === 0
}

t.test('backup of an idle cluster → every record as it is stored, and the roots on which the owners agree', async t => {
  const { cluster, client } = servingCluster({ seed: 301, hosts: 3, partitions, ...keepsTombstones })
  for (let index = 0; index < 60; index++) client.put('h1', keyAt(index), `v${index}`, undefined, { level: 'all' })
  client.put('h2', keyAt(3), 'other', undefined, { level: 'all' })
  client.delete('h3', keyAt(4), { level: 'all' })
  const directory = backupDirectory(t)
  const cut = await new BackupOperator(cluster).backUp(directory)
  t.ok(cut.parts.every(part => part.isProven))
  t.notOk(cut.isPartial)
  const contents = await contentsOf(directory, cut)
  const stored = new Map<Key, string>()
  for (const partition of cluster.machine('h1').disk.partitions())
    for (const [key, record] of cluster.machine('h1').disk.pairs(partition) ?? [])
      if (key > '\0\xff') stored.set(key, Buffer.from(record).toString('hex'))
  t.same(contents, stored)
  t.same((await valuesIn(directory, cut, keyAt(3))).sort(), ['other', 'v3'])
  t.same(await valuesIn(directory, cut, keyAt(4)), ['†'])
  t.ok(await isSound(directory, cut))
  t.same(crashesOf(cluster), [])
})

t.test('backup, and each owner has a write that the others lack → the cut contains all of them', async t => {
  const { cluster, client } = servingCluster({ seed: 302, hosts: 3, partitions })
  for (let index = 0; index < 30; index++) client.put('h1', keyAt(index), `v${index}`, undefined, { level: 'all' })
  const [common] = [...(cluster.machine('h1').disk.pairs(partitionOf(positionOf(keyAt(0)), partitions)) ?? [])].map(
    ([, record]) => record
  )
  for (const name of ['h1', 'h2', 'h3']) cluster.kill(name, false)
  const only = { h1: keyAt(100), h2: keyAt(101), h3: keyAt(102) }
  for (const [name, key] of Object.entries(only)) place(cluster.machine(name), key, common, partitions)
  place(cluster.machine('h1'), keyAt(1), undefined, partitions)
  for (const name of ['h1', 'h2', 'h3']) cluster.start(name)
  t.ok(cluster.simulation.runUntil(() => client.get('h1', keyAt(0), { level: 'all' })?.kind === 'got', 60_000, 200))
  const directory = backupDirectory(t)
  const cut = await new BackupOperator(cluster).backUp(directory)
  const contents = await contentsOf(directory, cut)
  for (const key of [...Object.values(only), keyAt(1)]) t.ok(contents.has(key), key)
  t.equal(contents.size, 33)
  t.ok(cut.parts.some(part => !part.isProven))
  t.ok(await isSound(directory, cut))
})

t.test(
  'I13: backup while two of three owners are down → the cut contains writes from hints, which are still delivered later',
  async t => {
    const { cluster, client } = servingCluster({ seed: 303, hosts: 5, partitions, isRepairing: true })
    const key = keyAt(7)
    const partition = partitionOf(positionOf(key), partitions)
    client.put('h1', key, 'before', undefined, { level: 'all' })
    const owners = cluster.machines.filter(({ disk }) => disk.pairs(partition)?.has(key)).map(({ name }) => name)
    const asker = cluster.machines.find(({ name }) => !owners.includes(name))!.name
    for (const owner of owners.slice(0, 2)) cluster.kill(owner, false)
    const isKept = () => {
      const reply = client.put(asker, key, 'sloppy')
      return reply?.kind === 'written'
    }
    t.ok(cluster.simulation.runUntil(isKept, 60_000, 500))
    // The third owner loses the record, so that only the hints have it.
    const third = owners[2]!
    cluster.kill(third, false)
    place(cluster.machine(third), key, undefined, partitions)
    cluster.start(third)
    t.ok(
      cluster.simulation.runUntil(() => client.get(third, keyAt(1))?.kind === 'got', 60_000, 500),
      'the third owner is back'
    )
    const directory = backupDirectory(t)
    const operator = new BackupOperator(cluster, asker)
    await t.rejects(operator.backUp(directory), /cannot be read, and may have the only copy of a write/)
    const cut = await operator.backUp(directory, { isPartial: true })
    t.ok(cut.isPartial)
    t.same(cut.parts[partition]!.unread, owners.slice(0, 2).sort())
    t.ok((await valuesIn(directory, cut, key)).includes('sloppy'))
    for (const owner of owners.slice(0, 2)) cluster.start(owner)
    const isBack = () => client.values(owners[0]!, key, { level: 'all' })?.includes('sloppy') === true
    t.ok(cluster.simulation.runUntil(isBack, 120_000, 500))
  }
)

t.test('backup while one of three hosts is down → every write that a quorum acknowledged, and the name of the host', async t => {
  const { cluster, client } = servingCluster({ seed: 304, hosts: 3, partitions })
  cluster.kill('h2', false)
  const keys = Array.from({ length: 20 }, (_, index) => keyAt(index))
  for (const key of keys) t.ok(cluster.simulation.runUntil(() => client.put('h1', key, 'x')?.kind === 'written', 30_000, 200))
  const directory = backupDirectory(t)
  const cut = await new BackupOperator(cluster).backUp(directory)
  t.notOk(cut.isPartial)
  t.ok(cut.parts.every(part => part.unread.join() === 'h2'))
  const contents = await contentsOf(directory, cut)
  t.ok(keys.every(key => contents.has(key)))
})

t.test('backup of a bucket with w=1 while a host is down → refused, because that host may have the only copy', async t => {
  const { cluster, client } = servingCluster({ seed: 305, hosts: 3, partitions })
  setBucket(cluster, 'quick', { w: 1 })
  cluster.clock.advance(5_000)
  t.equal(client.put('h1', keyAt(1), 'x')?.kind, 'written')
  cluster.kill('h3', false)
  cluster.clock.advance(30_000)
  const operator = new BackupOperator(cluster)
  await t.rejects(operator.backUp(backupDirectory(t)), /h3 cannot be read, and may have the only copy/)
  t.equal(operator.notes.filter(note => note.startsWith('waiting for up to 3 s: h3 cannot be read')).length, 1)
})

t.test('incremental backups → read only what changed, and each cut equals a full one', async t => {
  const { cluster, client } = servingCluster({ seed: 306, hosts: 3, partitions, ...keepsTombstones })
  for (let index = 0; index < 400; index++) client.put('h1', keyAt(index), `v${index}`, undefined, { level: 'all' })
  const directory = backupDirectory(t)
  const operator = new BackupOperator(cluster)
  const first = await operator.backUp(directory)
  const idle = await operator.backUpCounted(directory, { isIncremental: true })
  t.equal(idle.figures.unchanged, partitions)
  t.equal(idle.figures.read, 0)
  t.equal(idle.cut.parent, first.id)
  for (let round = 0; round < 3; round++) {
    client.put('h1', keyAt(round), `again${round}`, undefined, { level: 'all' })
    client.put('h2', keyAt(1000 + round), 'new', undefined, { level: 'all' })
    client.delete('h3', keyAt(50 + round), { level: 'all' })
    const erased = keyAt(60 + round)
    for (const { name, disk } of cluster.machines) {
      cluster.kill(name, false)
      disk.write([{ partition: partitionOf(positionOf(erased), partitions), key: erased, record: undefined }])
      disk.flush()
      cluster.start(name)
    }
    t.ok(cluster.simulation.runUntil(() => client.get('h1', keyAt(0), { level: 'all' })?.kind === 'got', 60_000, 200))
    const { cut, figures } = await operator.backUpCounted(directory, { isIncremental: true })
    t.ok(figures.read < 60, `${figures.read} of 400 were read`)
    t.ok(cut.parts.every(part => part.isProven))
    const full = backupDirectory(t)
    t.same(await contentsOf(directory, cut), await contentsOf(full, await operator.backUp(full)))
    t.ok(await isSound(directory, cut))
  }
  const last = await directory.manifest(undefined)
  rmSync(directory.segmentPath(last.parts[2]!.segments[0]!.hash))
  t.notOk(await isSound(directory, last))
  const healed = await operator.backUpCounted(directory, { isIncremental: true })
  t.equal(healed.figures.unchanged, partitions - 1, 'the partition of the deleted segment is read again')
  t.ok(await isSound(directory, healed.cut))
})

t.test('a backup is interrupted → no cut; resumed, it reads only the missing partitions', async t => {
  const { cluster, client } = servingCluster({ seed: 307, hosts: 3, partitions })
  for (let index = 0; index < 40; index++) client.put('h1', keyAt(index), 'x', undefined, { level: 'all' })
  const directory = backupDirectory(t)
  const operator = new BackupOperator(cluster)
  const stop = new AbortController()
  let pages = 0
  operator.before = name => {
    if (name === 'backup-page' && ++pages === 4) stop.abort()
  }
  await t.rejects(operator.backUp(directory, { inFlightMax: 1 }, stop.signal), /interrupted/)
  t.same(await directory.cuts(), [])
  const cut = await operator.backUp(directory, { isResumed: true })
  t.equal(pages, partitions, 'no partition is read twice')
  t.equal((await contentsOf(directory, cut)).size, 40)
  t.same(await directory.journals(), [])
  await t.rejects(operator.backUp(directory, { isResumed: true }), /contains no interrupted backup/)
})

t.test('backup during writes → the cut contains every write that was acknowledged before it started', async t => {
  const { cluster, client } = servingCluster({ seed: 308, hosts: 3, partitions, weather: { delayMinMs: 0.1, delayMaxMs: 20 } })
  for (let index = 0; index < 40; index++) t.equal(client.put('h1', keyAt(index), `v${index}`)?.kind, 'written')
  const directory = backupDirectory(t)
  const operator = new BackupOperator(cluster)
  let writes = 0
  operator.before = name => {
    if (name !== 'backup-page') return
    const key = keyAt(200 + writes++)
    client.put('h2', key, 'late')
  }
  const cut = await operator.backUp(directory)
  t.ok(writes >= partitions)
  const contents = await contentsOf(directory, cut)
  for (let index = 0; index < 40; index++) t.ok(contents.has(keyAt(index)), `k${index}`)
  t.ok(await isSound(directory, cut))
  t.ok(
    [...contents.values()].every(
      hex => Buffer.from(encodeSiblings(decodeSiblings(Buffer.from(hex, 'hex')))).toString('hex') === hex
    )
  )
})

t.test('backup: into a folder that all could read → every file and folder in it is private to its owner', async t => {
  const { cluster, client } = servingCluster({ seed: 431, hosts: 1, partitions })
  client.put('h1', keyAt(0), 'secret')
  const directory = backupDirectory(t)
  mkdirSync(directory.segments)
  chmodSync(directory.segments, 0o755)
  await new BackupOperator(cluster).backUp(directory)
  const names = readdirSync(directory.path, { recursive: true, encoding: 'utf8' })
  t.ok(names.some(name => name.endsWith('.seg')))
  t.strictSame(
    names.filter(name => (statSync(join(directory.path, name)).mode & 0o077) !== 0),
    []
  )
})

t.test('backup and restore: of all buckets → with the users; of one bucket, or by choice → without', async t => {
  const [from, to] = [new MemoryHosts({ hosts: ['a'] }), new MemoryHosts({ hosts: ['a'] })]
  t.teardown(() => Promise.all([from.close(), to.close()]))
  await from.admin.users.add({ user: 'shop', role: 'writer', grants: ['b'] })
  const operator = new BackupOperator(servingCluster({ seed: 432, hosts: 1, partitions }).cluster)
  const directory = backupDirectory(t)
  // Simulated hosts keep no users.
  operator.requests.users = () => from.admin.users.rowsAfter('')
  operator.requests.followedBy = () => operator.requests
  operator.requests.restoreUsers = (id, users, isDry) => to.admin.users.restore(users, id, isDry)
  t.equal((await operator.backUp(directory, { withUsers: true, bucket: 'b' })).users, undefined)
  t.equal((await operator.backUp(directory, { withUsers: false })).users, undefined)
  const cut = await directory.manifest((await operator.backUp(directory, { withUsers: true })).id)
  for (const options of [{ withUsers: false }, { withUsers: true, bucket: 'b' }, { withUsers: true, isDry: true }])
    await operator.restore(directory, cut, options)
  t.strictSame(to.users, {})
  await operator.restore(directory, cut, { withUsers: true })
  t.strictSame(to.users['shop']?.secret, from.users['shop']!.secret)
})

t.test('prune: a chain of incremental cuts → the kept ones are whole, and the next builds on them', async t => {
  const { cluster, client } = servingCluster({ seed: 320, hosts: 3, partitions, ...keepsTombstones })
  const [directory, operator] = [backupDirectory(t), new BackupOperator(cluster)]
  const cuts: Manifest[] = []
  for (const [turn, isIncremental] of [false, true, false, true, true].entries()) {
    for (let index = 0; index < 10; index++) client.put('h1', keyAt(5 * turn + index), `v${turn}`, undefined, { level: 'all' })
    cuts.push(await operator.backUp(directory, { isIncremental }))
  }
  const latest = cuts.at(-1)!
  const contents = await contentsOf(directory, latest)
  const plan = await planPrune(directory, 1)
  t.ok(plan.files.length > 0)
  await prune(directory, plan)
  t.same(await directory.cuts(), [latest.id])
  t.same(await contentsOf(directory, latest), contents)
  t.ok(await isSound(directory, latest))
  fits(t, await operator.backUpCounted(directory, { isIncremental: true }), { cut: { parent: latest.id }, figures: { read: 0 } })

  let opened = 0
  operator.before = name => {
    if (name !== 'backup-open' || ++opened !== partitions) return
    for (const folder of readdirSync(directory.segments)) rmSync(join(directory.segments, folder), { recursive: true })
  }
  await t.rejects(operator.backUp(directory, { inFlightMax: 1 }), /files of this backup were deleted while it ran/)
  t.equal((await directory.cuts()).length, 2, 'a backup that has lost files leaves no cut')
})

t.test('operator of these tests: work on files, however long → no virtual time passes', async t => {
  const { cluster } = servingCluster({ seed: 330, hosts: 1, partitions })
  const path = `${t.testdir()}/file`
  const beforeMs = cluster.clock.now()
  const work = async (): Promise<void> => {
    for (let round = 0; round < 20; round++) await writeFile(path, Buffer.alloc(100_000), { flush: true })
  }
  await new BackupOperator(cluster).during(work())
  t.equal(cluster.clock.now(), beforeMs)
})
