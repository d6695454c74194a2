// test: own process, seconds 300
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import t, { type Test } from 'tap'
import { connect } from '../../../api/client/client.ts'
import { fits, including } from '../../patterns.ts'
import { CarillonProcess } from '../carillon-process.ts'
import { ask, startCluster, temporaryDirectory } from '../cluster-rig.ts'

const keys = 200

interface Run {
  readonly status: number | null
  readonly out: string
  readonly err: string
}

async function carillon(t: Test, servers: readonly string[] | undefined, ...words: string[]): Promise<Run> {
  const command = new CarillonProcess(t, [...words, ...(servers === undefined ? [] : ['--servers', servers.join(',')])])
  const { status } = await command.ended
  return { status, out: command.out, err: command.err }
}

/** All pairs with all siblings, sorted. */
async function exported(t: Test, servers: readonly string[], bucket: string): Promise<string[]> {
  const { status, out, err } = await carillon(t, servers, 'export', '--strict', '--siblings', '--bucket', bucket)
  t.equal(status, 0, err)
  return out.trim().split('\n').sort()
}

const directory = join(temporaryDirectory(t), 'backup')

/** Contents of the source cluster, and the number of records in its last cut. */
interface Source {
  readonly before: readonly string[]
  readonly records: number
  /** Context of a read that returned three siblings. */
  readonly context: string
}
let backedUp: Source | undefined

t.test('3 hosts, a full backup, then an incremental one → it reads only changed records, and both verify', async t => {
  const source = await startCluster(t, { hosts: 3 })
  const { servers } = source
  t.equal((await carillon(t, servers, 'bucket', 'set', 'pairs', 'n=2', 'resolver=siblings')).status, 0)
  const store = await connect({ servers: servers[0]! })
  t.teardown(() => store.close())
  const bucket = store.bucket<unknown>('pairs')
  for (let from = 0; from < keys; from += 100)
    await Promise.all(
      Array.from({ length: 100 }, (_, at) => bucket.put(`k${from + at}`, { at: from + at }, { timeoutMs: 20_000 }))
    )
  await Promise.all(['x', 'y'].map(value => bucket.put('k1', value, { timeoutMs: 20_000 })))
  await bucket.putBytes(Buffer.from([0, 255, 10]), Buffer.from([1, 2, 3]), { contentType: 'image/x-test', timeoutMs: 20_000 })
  await bucket.delete('k2', { timeoutMs: 20_000 })
  const seen = await bucket.get('k1', { timeoutMs: 20_000 })
  t.equal(seen?.siblings.length, 3)

  const first = await carillon(t, servers, 'backup', directory, '--json')
  t.equal(first.status, 0, first.err)
  fits(t, JSON.parse(first.out), { parent: null, unread: [], is_partial: false })
  // The tombstone may already be gone.
  t.ok([keys, keys + 1].includes((JSON.parse(first.out) as { records: number }).records))
  await bucket.put('k3', 'changed', { context: (await bucket.get('k3'))!.context, timeoutMs: 20_000 })
  const second = await carillon(t, servers, 'backup', directory, '--incremental', '--json')
  t.equal(second.status, 0, second.err)
  const cut = JSON.parse(second.out) as { id: string; records: number; records_read: number }
  t.ok(cut.records_read < 20, `${cut.records_read} records were read for one that changed`)
  const listed = await carillon(t, undefined, 'backup', 'list', directory)
  fits(t, listed.out, including(cut.id))
  t.match(listed.out, /complete/)
  t.notMatch(listed.out, /partial/)
  const verified = await carillon(t, undefined, 'backup', 'verify', directory)
  t.equal(verified.status, 0, verified.err)
  t.match(verified.out, /2 backups, \d+ files, \d+ records, .*: no damage\n$/)
  const before = await exported(t, servers, 'pairs')
  t.equal(before.length, keys)
  await store.close()
  backedUp = { before, records: cut.records, context: seen!.context }
})

/** The cluster has the cut, except that k1 was overwritten. */
async function checkMirror(t: Test, servers: readonly string[], before: readonly string[]): Promise<void> {
  const store = await connect({ servers: servers[0]!, timeoutMs: 20_000 })
  t.teardown(() => store.close())
  const pairs = store.bucket<unknown>('pairs')
  await pairs.set('surplus', 1)
  const lock = await store.lock('job', { ttl: 300 })
  const feed = pairs.changes()
  await feed.ready()
  const unconfirmed = await carillon(t, servers, 'restore', directory, '--mirror')
  fits(t, unconfirmed, { status: 1, err: /would be removed: pairs surplus.*deletes 1 key and overwrites 1\?.*add --yes/s })
  t.ok(await pairs.has('surplus'))
  const words = ['restore', directory, '--mirror', '--json', '--servers', servers[0]!]
  const confirmed = new CarillonProcess(t, words, {}, Readable.from(['y\n']))
  t.equal((await confirmed.ended).status, 0, confirmed.err)
  fits(t, JSON.parse(confirmed.out), { dry_run: false, replaced: 1, removed: 1 })
  const awaited = new Set(['k1', 'surplus'])
  for await (const { key } of feed) if (awaited.delete(String(key)) && awaited.size === 0) break
  t.equal((await pairs.get('k1'))?.siblings.length, 3)
  const others = (lines: readonly string[]) => lines.filter(line => !line.includes('"k1"'))
  t.same(others(await exported(t, servers, 'pairs')), others(before))
  await t.rejects(store.lock('job', { waitMs: 0 }), 'the lock is still held')
  await lock.release()
  await store.close()
}

for (const hosts of [1, 4])
  t.test(`restored into ${hosts} hosts → the same export with all siblings, which an earlier context replaces`, async t => {
    if (backedUp === undefined) throw new Error('there is no backup: the previous test failed')
    const { before, records, context } = backedUp
    const target = await startCluster(t, { hosts })
    const restored = await carillon(t, target.servers, 'restore', directory, '--json')
    t.equal(restored.status, 0, restored.err)
    fits(t, JSON.parse(restored.out), { new: records, failed: 0, obsolete: 0, buckets_set: 1, unreached: [] })
    t.same(await exported(t, target.servers, 'pairs'), before, `${hosts} hosts`)
    fits(t, JSON.parse((await carillon(t, target.servers, 'bucket', 'get', 'pairs', '--json')).out), { n: 2 })
    const dryRun = await carillon(t, target.servers, 'restore', directory, '--dry-run')
    t.match(dryRun.out, new RegExp(`records: ${records} already present`))
    const client = await connect({ servers: target.servers[0]! })
    const merged = client.bucket<unknown>('pairs')
    await merged.put('k1', 'both', { context, timeoutMs: 20_000 })
    const found = await merged.get('k1', { timeoutMs: 20_000 })
    t.equal(found?.value, 'both')
    t.equal(found?.siblings.length, 1, 'a context from before the backup replaces all siblings')
    await client.close()
    if (hosts > 1) {
      const explained = await ask<{ preference: { found: boolean }[]; agree: boolean }>(
        target.hosts[0]!.httpPort,
        '/api/v1/explain/pairs/k7'
      )
      t.same(
        explained.preference.map(({ found: isFound }) => isFound),
        [true, true]
      )
    }
    if (hosts === 1) await checkMirror(t, target.servers, before)
    await target.stop()
  })

t.test('one bit of a backup is flipped → verify names the file, exit status 1', async t => {
  const segments = readdirSync(join(directory, 'segments'), { recursive: true, encoding: 'utf8' }).filter(name =>
    name.endsWith('.seg')
  )
  const path = join(directory, 'segments', segments[0]!)
  const content = readFileSync(path)
  content[content.length - 20]! ^= 4
  writeFileSync(path, content)
  const damaged = await carillon(t, undefined, 'backup', 'verify', directory)
  t.equal(damaged.status, 1)
  t.match(damaged.err, new RegExp(`damaged: backup .*, partition \\d+: ${path}: the checksum of`))
  t.equal((await carillon(t, undefined, 'backup', 'list', join(directory, 'nowhere'))).status, 1)
  t.notOk(existsSync(join(directory, 'nowhere')), 'listing creates nothing')
})
