// test: gate
import { gzipSync } from 'node:zlib'
import t from 'tap'
import { Crc64 } from '../../cli/dumps/redis/rdb-entries.ts'
import { unpackedLzf } from '../../cli/dumps/redis/rdb-reader.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import fc from '../properties.ts'
import { fits } from '../patterns.ts'
import { expiresMsOf, stopHosts, TestCluster, valuesOf } from './test-cluster.ts'
import { entry, length, listpack, rdbFile, string, ziplist } from './rdb-file.ts'
import { chunksOf, run, TestTerminal } from './test-terminal.ts'

t.afterEach(stopHosts)

async function imported(dump: Uint8Array | readonly Uint8Array[], ...flags: string[]) {
  const cluster = new TestCluster()
  const terminal = new TestTerminal(cluster, chunksOf(...(dump instanceof Uint8Array ? [dump] : dump)))
  const status = await run(terminal, 'import', '-', ...flags)
  return { cluster, status, out: terminal.out, err: terminal.err }
}

const double = (value: number) => {
  const bytes = Buffer.alloc(8)
  bytes.writeDoubleLE(value)
  return bytes
}
const expiry = (seconds: number) => {
  const bytes = Buffer.alloc(9)
  bytes[0] = 0xfc
  bytes.writeBigInt64LE(BigInt(systemClock.wallMs() + seconds * 1_000), 1)
  return bytes
}

/** Every encoding of Redis 5 to 8 that needs no large value, with the JSON that it becomes. */
const encodings: Readonly<Record<string, readonly [value: Buffer, json: unknown]>> = {
  string: [entry(0, 'string', string('"text"')), 'text'],
  int8: [entry(0, 'int8', Buffer.from([0xc0, 0xf6])), -10],
  int16: [entry(0, 'int16', Buffer.from([0xc1, 0xe8, 3])), 1_000],
  int32: [entry(0, 'int32', Buffer.from([0xc2, 0, 0, 0, 0x80])), -(2 ** 31)],
  lzf: [entry(0, 'lzf', Buffer.from([0xc3, 6, 12, 1, 0x31, 0x32, 0xe0, 1, 1])), 121_212_121_212],
  list: [entry(1, 'list', length(2), string('b'), string('a')), ['b', 'a']],
  'list-ziplist': [
    entry(10, 'list-ziplist', string(ziplist('b', [0xfe, 0xfb], [0xc0, 0, 2], [0xf0, 0xff, 0xff, 0xff], [0xf1], [0xfd]))),
    ['b', '-5', '512', '-1', '0', '12']
  ],
  quicklist: [entry(14, 'quicklist', length(2), string(ziplist('a', 'b')), string(ziplist('c'))), ['a', 'b', 'c']],
  quicklist2: [
    entry(18, 'quicklist2', length(2), length(2), string(listpack('a', [0x7f])), length(1), string('large')),
    ['a', '127', 'large']
  ],
  set: [entry(2, 'set', length(2), string('a'), string('b')), ['a', 'b']],
  intset: [entry(11, 'intset', string(Buffer.from([2, 0, 0, 0, 2, 0, 0, 0, 0xff, 0xff, 7, 0]))), ['-1', '7']],
  'set-listpack': [entry(20, 'set-listpack', string(listpack('a', [0xdf, 0xff], [0xf1, 0, 0x80]))), ['a', '-1', '-32768']],
  hash: [entry(4, 'hash', length(1), string('name'), string('Alice')), { name: 'Alice' }],
  'hash-ziplist': [entry(13, 'hash-ziplist', string(ziplist('n', [0xf2]))), { n: '1' }],
  'hash-listpack': [
    entry(16, 'hash-listpack', string(listpack('n', [1], '__proto__', 'x'))),
    JSON.parse('{"n":"1","__proto__":"x"}')
  ],
  'hash-unexpiring': [entry(25, 'hash-unexpiring', Buffer.alloc(8), string(listpack('n', 'v', [0]))), { n: 'v' }],
  zset: [
    entry(3, 'zset', length(2), string('a'), Buffer.from([254]), string('b'), Buffer.from([1, 0x31])),
    [
      ['b', 1],
      ['a', 'inf']
    ]
  ],
  zset2: [
    entry(5, 'zset2', length(3), string('c'), double(2), string('a'), double(2), string('b'), double(-0.5)),
    [
      ['b', -0.5],
      ['a', 2],
      ['c', 2]
    ]
  ],
  'zset-ziplist': [entry(12, 'zset-ziplist', string(ziplist('a', '1.5'))), [['a', 1.5]]],
  'zset-listpack': [entry(17, 'zset-listpack', string(listpack('a', [3]))), [['a', 3]]]
}

const database = (number: number) => Buffer.from([0xfe, number])
const extras = [
  Buffer.from([0xfa]),
  string('redis-ver'),
  string('7.0.15'),
  database(0),
  Buffer.from([0xfb, 20, 1]),
  Buffer.from([0xf8, 5, 0xf9, 7, 0xf4, 1, 2, 3, 0xf5]),
  string('#!lua name=lib'),
  // Data of a module: its number, when to load it, one part of each kind.
  Buffer.from([0xf7, 0x81, 1, 2, 3, 4, 5, 6, 7, 8, 2, 1, 1, 9, 2, 9, 3, 0, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 0, 5, 1, 0x61, 0])
]
const wholeDump = rdbFile('REDIS0011', ...extras, ...Object.values(encodings).map(([value]) => value))

t.test('import of a Redis dump: every encoding, in chunks of any size and gzipped → each value as JSON', async t => {
  for (const size of [wholeDump.length, 1, 7]) {
    const chunks = Array.from({ length: Math.ceil(wholeDump.length / size) }, (_, at) =>
      wholeDump.subarray(at * size, (at + 1) * size)
    )
    const { cluster, status, out } = await imported(chunks)
    t.strictSame([status, out], [0, `${Object.keys(encodings).length} stored, 0 refused\n`])
    for (const [name, [, json]] of Object.entries(encodings))
      t.strictSame(
        (await valuesOf(cluster, name)).map(text => JSON.parse(text) as unknown),
        [json],
        name
      )
  }
  t.equal((await imported(gzipSync(wholeDump))).status, 0)
})

t.test('import of a Redis dump: CRC-64 and LZF → the published check value, and a run that overlaps itself', async t => {
  const sum = new Crc64()
  sum.add(Buffer.from('123456789'))
  t.equal(sum.text, 'e9c6d914c4b8d9ca')
  t.equal(unpackedLzf(Buffer.from([0, 0x61, 0xe0, 10, 0]), 20).toString(), 'a'.repeat(20))
})

t.test('import of a Redis dump: expiry → time left, expired keys left out; keys of the next one are not affected', async t => {
  const dump = rdbFile(
    'REDIS0009',
    expiry(100),
    entry(0, 'soon', string('x')),
    expiry(-1),
    entry(0, 'gone', string('x')),
    entry(0, 'stays', string('x'))
  )
  const { cluster, status, err } = await imported(dump)
  t.equal(status, 0)
  t.match(err, /1 key had expired/)
  t.strictSame(await valuesOf(cluster, 'gone'), [])
  t.ok(Math.abs((await expiresMsOf(cluster, 'soon')) - systemClock.wallMs() - 100_000) < 5_000)
  t.equal(await expiresMsOf(cluster, 'stays'), 0)
})

t.test(
  'import of a Redis dump: --to and --numbers → counters, sets and maps in buckets of their own, the rest in --bucket',
  async t => {
    const dump = rdbFile(
      'REDIS0011',
      entry(0, 'visits', string('17')),
      entry(0, 'zip', string('01234')),
      entry(0, 'huge', string('9007199254740993')),
      entry(2, 'tags', length(2), string('a'), string('5')),
      entry(4, 'user', length(2), string('name'), string('A'), string('logins'), string('3')),
      entry(1, 'queue', length(1), string('job'))
    )
    const { cluster, status, err } = await imported(
      dump,
      '-b',
      'rest',
      '--to',
      'counter=counts',
      '--to',
      'set=sets',
      '--to',
      'map=users',
      '--numbers'
    )
    t.equal(status, 0, err)
    t.match(err, /1 list became JSON arrays/)
    t.strictSame(await valuesOf(cluster, 'visits', 'counts'), ['17'])
    t.strictSame(
      [...(await valuesOf(cluster, 'zip', 'rest')), ...(await valuesOf(cluster, 'huge', 'rest'))],
      ['01234', '9007199254740993']
    )
    t.strictSame(await valuesOf(cluster, 'tags', 'sets'), ['["a",5]'])
    t.strictSame(await valuesOf(cluster, 'user', 'users'), ['{"logins":3,"name":"A"}'])
    t.strictSame(await valuesOf(cluster, 'queue', 'rest'), ['["job"]'])
  }
)

t.test(
  'import of a Redis dump: several databases → one is imported, the others are named, exit 1; --database chooses',
  async t => {
    const dump = rdbFile(
      'REDIS0011',
      database(2),
      entry(0, 'a', string('2')),
      database(5),
      entry(0, 'a', string('5')),
      entry(0, 'b', string('5'))
    )
    const { cluster, status, err } = await imported(dump)
    t.equal(status, 1)
    t.match(err, /only database 2 was imported, but the dump also has 5 \(2 keys\)/)
    t.strictSame(await valuesOf(cluster, 'a'), ['2'])
    const chosen = await imported(dump, '--database', '5', '--prefix', 'a')
    t.strictSame([chosen.status, chosen.out, await valuesOf(chosen.cluster, 'a')], [0, '1 stored, 0 refused\n', ['5']])
    t.match((await imported(dump, '--database', '1')).err, /database 1 has no keys/)
  }
)

const moduleId = (name: string, version: number): Buffer => {
  const characters = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'
  const id = Array.from(name).reduce((sum, character) => (sum << 6n) | BigInt(characters.indexOf(character)), 0n)
  const bytes = Buffer.alloc(9)
  bytes[0] = 0x81
  bytes.writeBigUInt64BE((id << 10n) | BigInt(version), 1)
  return bytes
}

t.test('import of a Redis dump: what has no place here → refused with key and reason, the rest is stored, exit 1', async t => {
  const large = Buffer.alloc(600_000, 'x')
  const refusals: Readonly<Record<string, readonly [Buffer, RegExp]>> = {
    binary: [
      entry(2, 'binary', length(1), string(Buffer.from([0xff]))),
      /the set cannot be stored as JSON: a part of it is not UTF-8/
    ],
    large: [entry(1, 'large', length(2), string(large), string('x')), /over 524288 bytes/],
    many: [
      entry(2, 'many', length(9), ...Array.from({ length: 9 }, () => string(large.subarray(0, 60_000)))),
      /over 524288 bytes/
    ],
    fields: [
      entry(24, 'fields', Buffer.alloc(8), length(1), length(5), string('a'), string('b')),
      /the hash has fields that expire/
    ],
    old: [entry(9, 'old', string('x')), /in the format of Redis 2\.4/],
    filter: [entry(7, 'filter', moduleId('MBbloom--', 1), Buffer.from([2, 5, 0])), /module type MBbloom--, version 1/],
    ['k'.repeat(600)]: [entry(0, 'k'.repeat(600), string('x')), /the key has 600 bytes/]
  }
  const json = entry(7, 'json', moduleId('ReJSON-RL', 3), Buffer.from([5]), string('{"a":1}'), Buffer.from([0]))
  const dump = rdbFile('REDIS0012', ...Object.values(refusals).map(([value]) => value), json)
  const { cluster, status, out, err } = await imported(dump)
  t.strictSame([status, out], [1, `1 stored, ${Object.keys(refusals).length} refused\n`])
  t.strictSame(await valuesOf(cluster, 'json'), ['{"a":1}'])
  const lines = err.split('\n')
  for (const [key, [, why]] of Object.entries(refusals))
    fits(
      t,
      lines.find(line => line.startsWith(`refused: key ${key.slice(0, 200)}: `)),
      why,
      key.slice(0, 20)
    )
})

t.test(
  'import of a dump of Redis 8.6, 8.8 and Valkey 9: their new types → stored or refused, and the next key is read',
  async t => {
    const lengths = (...numbers: number[]) => Buffer.concat(numbers.map(length))
    const id = Buffer.alloc(16, 0).fill(7, 7, 8)
    const node = listpack([1], [0], [1], 'job', [0], [2], [0], [0], 'ring', [4])
    const stream = (type: number, ...givenBack: Buffer[]) =>
      entry(
        type,
        'jobs',
        ...[length(1), string(id), string(node), lengths(1, 7, 0, 7, 0, 0, 0, 1)],
        // One group without consumers, then one producer with one write.
        ...[length(1), string('workers'), lengths(7, 0, 1, 0, 0), ...givenBack],
        ...[lengths(100, 100, 1), string('shop'), length(1), string('order-1'), lengths(7, 0, 1, 0)]
      )
    const jobs = '[{"id":"7-0","fields":{"job":"ring"}}]'
    const field = (expiry: number) => [length(1), string('a'), string('b'), Buffer.alloc(8, expiry)]
    const elements = [
      lengths(0, 0),
      string('long text'),
      lengths(1, 1),
      double(0),
      lengths(2, 2),
      double(0.5),
      lengths(900, 3),
      string('x')
    ]
    const attached = Buffer.from([0xf3, 1, 9, 9, 9, 9, 2, 5, 0])
    const cases: readonly (readonly [header: string, value: Buffer, stored: string | RegExp])[] = [
      ['REDIS0013', stream(26), jobs],
      ['REDIS0014', stream(27, length(1), id), jobs],
      ['REDIS0013', Buffer.concat([attached, entry(0, 'jobs', string('5'))]), '5'],
      ['REDIS0014', entry(28, 'jobs', lengths(4, 1, 900), ...elements), /key jobs: the value is a Redis array/],
      ['VALKEY080', entry(22, 'jobs', ...field(0xff)), '{"a":"b"}'],
      ['VALKEY080', entry(22, 'jobs', ...field(1)), /key jobs: the hash has fields that expire/]
    ]
    for (const [header, value, stored] of cases) {
      const { cluster, status, err } = await imported(rdbFile(header, value, entry(0, 'next', string('1'))))
      t.strictSame(await valuesOf(cluster, 'next'), ['1'])
      if (typeof stored === 'string') t.strictSame([status, await valuesOf(cluster, 'jobs')], [0, [stored]])
      else fits(t, { status, err }, { status: 1, err: stored })
    }
  }
)

t.test('import of a Redis dump: damaged, cut short, or another file of Redis → says so, exit 1', async t => {
  const flipped = Buffer.from(wholeDump)
  flipped[flipped.indexOf('Alice')]! ^= 1
  const cases: readonly (readonly [Uint8Array, RegExp])[] = [
    [flipped, /not imported completely: its checksum does not match/],
    [wholeDump.subarray(0, 300), /not imported completely: it ends in the middle of a value, after 300 bytes/],
    [
      Buffer.concat([wholeDump, Buffer.from('*1\r\n$4\r\nPING\r\n')]),
      /append-only file, and the writes after its snapshot were not/
    ],
    [rdbFile('REDIS0019', entry(60, 'new', string('x'))), /the key "new" has the unknown type 60, so no key after it was read/],
    [rdbFile('REDIS0019', Buffer.from([60, 0x3f])), /a key has the unknown type 60/],
    [rdbFile('VALKEY089', entry(25, 'new', string('x'))), /the key "new" has the unknown type 25/],
    [rdbFile('REDIS0019', Buffer.from([0xf0])), /a section of unknown type 240, so no key after it was read/],
    [rdbFile('VALKEY080', Buffer.from([0xf3])), /while slots were migrating to this server/],
    [Buffer.from('*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n'), /cannot be imported: it is a file of Redis commands/],
    [Buffer.from('file appendonly.aof.1.base.rdb seq 1 type b\n'), /lists the append-only files of Redis/]
  ]
  for (const [dump, expected] of cases) {
    const { status, err } = await imported(dump)
    t.equal(status, 1)
    fits(t, err, expected)
  }
  const wrong = await imported(Buffer.from('{"key":"a","value":1}\n'), '--database', '1')
  fits(t, wrong, { status: 2, err: /only to Redis dumps/ })
  fits(t, await imported(wholeDump, '--lease-ttl', '9'), { status: 2, err: /only to etcd exports/ })
})

t.test('import of a Redis dump: any bytes changed or cut off → ends by itself, with an error or with all keys', async () => {
  const cluster = new TestCluster()
  await fc.assert(
    fc.asyncProperty(
      fc.array(fc.tuple(fc.nat(wholeDump.length - 1), fc.nat(255)), { minLength: 1, maxLength: 4 }),
      fc.nat(wholeDump.length),
      async (changes, end) => {
        const dump = Buffer.from(wholeDump)
        for (const [at, byte] of changes) dump[at] = byte
        const terminal = new TestTerminal(cluster, chunksOf(dump.subarray(0, end === 0 ? undefined : -end)))
        const status = await run(terminal, 'import', '-', '--from', 'redis')
        // Status 1 with a stack would be a crash.
        return (status === 0 || status === 1) && !/\n {4}at /.test(terminal.err)
      }
    ),
    { numRuns: 200 }
  )
})
