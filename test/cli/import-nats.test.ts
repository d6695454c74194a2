// test: gate, own process
import assert from 'node:assert/strict'
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { LastWrites } from '../../cli/dumps/nats/last-writes.ts'
import { messageTtlMs, SequenceSet } from '../../cli/dumps/nats/nats-items.ts'
import { unpackedBlock } from '../../cli/dumps/nats/s2-block.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import fc from '../properties.ts'
import { fits } from '../patterns.ts'
import { expiresMsOf, keysOf, stopHosts, TestCluster, valuesOf } from './test-cluster.ts'
import { archive, archived, index, message, s2, tar } from './nats-backup-file.ts'
import { run, TestTerminal } from './test-terminal.ts'

t.afterEach(stopHosts)

const folder = mkdtempSync(join(tmpdir(), 'carillon-nats-backup-'))
t.teardown(() => rmSync(folder, { recursive: true, force: true }))

function writeBackup(stream: Uint8Array, notes: object): void {
  writeFileSync(join(folder, 'stream.tar.s2'), stream)
  writeFileSync(join(folder, 'backup.json'), JSON.stringify(notes))
}

async function imported(stream: Uint8Array, notes: object = {}, ...flags: string[]) {
  writeBackup(stream, notes)
  const cluster = new TestCluster()
  const terminal = new TestTerminal(cluster)
  const status = await run(terminal, 'import', folder, ...flags)
  return { cluster, status, out: terminal.out, err: terminal.err }
}

const settings = JSON.stringify({ name: 'KV_users', subjects: ['$KV.users.>'], max_age: 100e9 })
const deletes = 1n << 62n
const erased = 1n << 63n
const records = [
  message(1, 'before the stream', 'x'),
  message(2, 'a', 'old'),
  message(3, 'b', 'purged later'),
  message(4, 'c', 'x'),
  message(5, 'd', 'x', '', 0, erased),
  message(6, 'a', '{"new":true}'),
  message(7, 'c', '', 'KV-Operation: DEL'),
  message(8, 'expired', 'x', '', 101),
  message(9, 'own ttl', 'x', 'Nats-TTL: 1h30m', 101),
  message(10, 'gone', '', 'Nats-Marker-Reason: MaxAge'),
  message(3, '', '', '', 0, deletes),
  message(11, 'large', 'x'.repeat(600_000))
]
const files = {
  'meta.inf': settings,
  'meta.sum': 'x',
  'msgs/1.blk': Buffer.concat(records.slice(0, 5)),
  'msgs/2.blk': Buffer.concat(records.slice(5)),
  'msgs/index.db': index(1, 11, { a: 2, c: 2, expired: 1, 'own ttl': 1, gone: 1, large: 1, b: 1, 'before the stream': 1 })
}
const whole = s2(tar(files))
const notes = { state: { first_seq: 2 } }

t.test('import from NATS: replaced, deleted, purged, erased and expired values → only what the bucket still has', async t => {
  const { cluster, status, out, err } = await imported(whole, notes)
  t.strictSame([status, out], [1, '2 stored, 1 refused\n'])
  t.match(err, /refused: key large: the value is larger than Carillon can store/)
  t.match(err, /1 key had expired/)
  t.strictSame(await keysOf(cluster), ['users/a', 'users/own ttl'])
  t.strictSame(await valuesOf(cluster, 'a', 'users'), ['{"new":true}'])
  const secondsLeft = async (key: string) => ((await expiresMsOf(cluster, key, 'users')) - systemClock.wallMs()) / 1_000
  t.ok(Math.abs((await secondsLeft('a')) - 100) < 5)
  t.ok(Math.abs((await secondsLeft('own ttl')) - (5_400 - 101)) < 5)
  t.strictSame(await valuesOf((await imported(whole, notes, '-b', 'other')).cluster, 'a', 'other'), ['{"new":true}'])
})

t.test('import from NATS 2.10 to 2.14: a purge that only the index knows of → that key stays deleted', async t => {
  const blocks = {
    'meta.inf': settings,
    'msgs/1.blk': Buffer.concat(['kept', 'purged', 'twice', 'twice', 'new'].map((key, at) => message(at + 1, key, 'x')))
  }
  const keysWith = async (content: Buffer) => {
    const { cluster, status, err } = await imported(s2(tar({ ...blocks, 'msgs/index.db': content })))
    return status === 0 ? (await keysOf(cluster)).map(key => key.slice('users/'.length)) : err
  }
  for (const version of [1, 2, 3, 4])
    t.strictSame(
      await keysWith(index(version, 4, { kept: 1, twice: 2 })),
      ['kept', 'new', 'twice'],
      'an index older than the blocks'
    )
  t.strictSame(await keysWith(index(1, 9, { kept: 1, later: 1 })), ['kept'], 'a newer one')
  t.strictSame(await keysWith(index(1, 9, {})), [], 'all keys were purged')
  t.match(await keysWith(index(5, 5, { kept: 1 })), /its index has the unknown format 5/)
  t.match(await keysWith(index(1, 5, { kept: 1 }).subarray(0, 32)), /its index is damaged/)
})

t.test(
  'import from NATS 2.15: its archive → the last values, with the age limit of backup.json; cut short → nothing',
  async t => {
    const content = archive(
      archived(0, 'state.json', '{}'),
      archived(0, 'consumers/watch', '{}'),
      archived(2, '$KV.users.a', 'old'),
      archived(3, '$KV.users.b', 'x'),
      archived(5, '$KV.users.a', 'né', '', systemClock.wallMs() - 40_000),
      archived(6, '$KV.users.b', '', 'KV-Operation: DEL'),
      archived(7, '$KV.users.expired', 'x', '', systemClock.wallMs() - 101_000),
      archived(8, '$KV.users.large', 'x'.repeat(600_000)),
      archived(300, '$KV.users.empty', '')
    )
    const about = { config: JSON.parse(settings) as object }
    const { cluster, status, out } = await imported(s2(content), about)
    t.strictSame([status, out, await valuesOf(cluster, 'a', 'users')], [1, '2 stored, 1 refused\n', ['né']])
    const leftMs = (await expiresMsOf(cluster, 'a', 'users')) - systemClock.wallMs()
    t.ok(leftMs > 0 && leftMs <= 61_000)

    renameSync(join(folder, 'stream.tar.s2'), join(folder, 'stream.arc.s2'))
    const renamed = new TestTerminal(new TestCluster())
    await run(renamed, 'import', folder)
    rmSync(join(folder, 'stream.arc.s2'))
    t.equal(renamed.out, out, 'under the name that newer tools give it')

    fits(t, await imported(s2(content.subarray(0, -5)), about), { status: 1, out: /^0 stored/, err: /the file is incomplete/ })
    fits(t, await imported(s2(content)), { status: 1, out: /^0 stored/, err: /the settings of its bucket are in backup\.json/ })
  }
)

t.test('import from NATS: damaged, from standard input, a directory without a backup → says so, exit 1', async t => {
  const changed = Buffer.from(whole)
  changed[changed.indexOf('{"new"')]! ^= 1
  fits(t, await imported(changed), { status: 1, err: /the checksum of a compressed block does not match/ })
  fits(t, await imported(whole.subarray(0, 2_000)), { status: 1, err: /it ends in the middle of a value/ })
  fits(t, await imported(s2(tar({ 'errors.txt': 'disk gone' }))), {
    status: 1,
    err: /nats-server could not back it up: disk gone/
  })
  const piped = new TestTerminal(
    new TestCluster(),
    (async function* () {
      yield whole
    })()
  )
  t.equal(await run(piped, 'import', '-'), 1)
  t.match(piped.err, /read twice, so it cannot come from a pipe/)
  const other = new TestTerminal(new TestCluster())
  t.equal(await run(other, 'import', tmpdir()), 1)
  t.match(other.err, /is a directory: specify a file, or a directory written by/)
})

t.test('import from NATS: any bytes of the archive changed → ends by itself, with an error or with all keys', async () => {
  const cluster = new TestCluster()
  const archive = tar({ ...files, 'msgs/2.blk': Buffer.concat(records.slice(5, -1)) })
  await fc.assert(
    fc.asyncProperty(
      fc.array(fc.tuple(fc.nat(archive.length - 1), fc.nat(255)), { minLength: 1, maxLength: 4 }),
      async changes => {
        const copy = Buffer.from(archive)
        for (const [at, byte] of changes) copy[at] = byte
        writeBackup(s2(copy), {})
        const terminal = new TestTerminal(cluster)
        const status = await run(terminal, 'import', folder)
        return (status === 0 || status === 1) && !/\n {4}at /.test(terminal.err)
      }
    ),
    { numRuns: 200 }
  )
})

t.test('S2: literals, copies, runs and repeated distances → unpacked; any bytes → a block or an error', async () => {
  const letters = (text: string) => [((text.length - 1) << 2) | 0, ...Buffer.from(text)]
  // “abcd”, 4 bytes from 4 before, the same distance again for 4 and for 8 + 1 bytes, 6 bytes from 2 before.
  const block = [4 + 4 + 4 + 9 + 6, ...letters('abcd'), 0x01, 4, 0x01, 0, 0x15, 0, 1, (5 << 2) | 2, 2, 0]
  assert.equal(unpackedBlock(Buffer.from(block), 100).toString(), 'abcdabcdabcdabcdabcdadadada')
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 60 }), bytes => {
      try {
        return unpackedBlock(Buffer.from(bytes), 1_000).length <= 1_000
      } catch (error) {
        return (error as Error).name === 'DamagedDump'
      }
    })
  )
})

t.test('last writes and deleted numbers: any of them → as a Map and a Set have them', async () => {
  fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.nat(3_000), fc.integer({ min: 1, max: 2 ** 40 })), { maxLength: 4_000, size: 'max' }),
      writes => {
        const last = new LastWrites()
        const deleted = new SequenceSet()
        const expected = new Map<number, number>()
        for (const [key, sequence] of writes) {
          last.set(Buffer.from(`key ${key}`), sequence)
          deleted.add(sequence)
          expected.set(key, sequence)
        }
        for (const [key, sequence] of expected) assert.equal(last.get(Buffer.from(`key ${key}`)), sequence)
        for (const [, sequence] of writes) assert.ok(deleted.has(sequence))
        assert.equal(last.get(Buffer.from('unknown')), 0)
        assert.equal(deleted.has(2 ** 41), false)
      }
    ),
    { numRuns: 20 }
  )
})

t.test('times to live of NATS messages: seconds, durations, never → milliseconds', async t => {
  const ttl = (text: string) => messageTtlMs(`NATS/1.0\r\nNats-TTL: ${text}\r\n\r\n`)
  t.strictSame(['90', '1h1.5s', 'never', 'soon'].map(ttl), [90_000, 3_601_500, Infinity, undefined])
  t.equal(messageTtlMs('NATS/1.0\r\n\r\n'), undefined)
})
