// test: gate
import { gzipSync } from 'node:zlib'
import t from 'tap'
import { fits } from '../patterns.ts'
import { stopHosts, TestCluster, valuesOf, versionsOf } from './test-cluster.ts'
import { chunksOf, run, TestTerminal } from './test-terminal.ts'

t.afterEach(stopHosts)

const mark = '\ufeff'
const pairs = [
  { key: 'zoë', value: 'crème' },
  { key: 'port', value: { open: [true, '}', ']'], note: 'a "quoted" \\ word' } },
  { key: '東京', value: '🗼' }
]
const lines = pairs.map(pair => JSON.stringify(pair))
const utf16 = (text: string, isBig = false) => {
  const bytes = Buffer.from(text, 'utf16le')
  return isBig ? bytes.swap16() : bytes
}

async function imported(chunks: AsyncIterable<Uint8Array>, ...flags: string[]) {
  const cluster = new TestCluster()
  const terminal = new TestTerminal(cluster, chunks)
  const status = await run(terminal, 'import', '-', ...flags)
  // On a busy machine an import takes long enough to show its progress.
  return { cluster, status, out: terminal.out, err: terminal.err.replaceAll(/^import: \d+ stored, \d+ refused\n/gm, '') }
}

function* cut(bytes: Uint8Array, size: number): Generator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size)
}

const forms: Readonly<Record<string, Uint8Array>> = {
  'UTF-8 with a byte order mark': Buffer.from(`${mark}${lines.join('\n')}\n`),
  CRLF: Buffer.from(`${lines.join('\r\n')}\r\n`),
  CR: Buffer.from(`${lines.join('\r')}\r`),
  'CR, the last line without one': Buffer.from(lines.join('\r')),
  'LF, then CR': Buffer.from(`${lines[0]}\n${lines[1]}\r${lines[2]}\r`),
  'CR, then CRLF': Buffer.from(`${lines[0]}\r${lines[1]}\r\n${lines[2]}\r\n`),
  'blank lines in between': Buffer.from(`\n \t\n${lines[0]}\n\u00a0\n\r\n${lines[1]}\n\u3000 \n${lines[2]}\n   `),
  'UTF-16 LE': utf16(`${mark}${lines.join('\r\n')}\r\n`),
  'UTF-16 BE': utf16(`${mark}${lines.join('\n')}\n`, true),
  'UTF-16 without a byte order mark': utf16(lines.join('\n')),
  gzip: gzipSync(lines.join('\n')),
  'two gzip files concatenated': Buffer.concat([gzipSync(`${lines[0]}\n`), gzipSync(`${lines[1]}\n${lines[2]}\n`)]),
  'gzip of UTF-16': gzipSync(utf16(`${mark}${lines.join('\r\n')}`)),
  'a JSON array on one line': Buffer.from(JSON.stringify(pairs)),
  'a JSON array over many lines': Buffer.from(`${mark}\n${JSON.stringify(pairs, null, 4)}\n`),
  'a JSON array with CRLF': Buffer.from(JSON.stringify(pairs, null, '\t').replaceAll('\n', '\r\n')),
  'a JSON array with one pair a line': Buffer.from(`[\n${lines.join(',\n')}\n]`),
  'a JSON array in UTF-16': utf16(`${mark}${JSON.stringify(pairs, null, 2)}`),
  'objects over many lines': Buffer.from(pairs.map(pair => JSON.stringify(pair, null, 2)).join('\n'))
}

for (const [form, bytes] of Object.entries(forms)) {
  t.test(`import: ${form}, in chunks of any size → every pair is stored unchanged`, async t => {
    for (const size of [bytes.length, 1, 7]) {
      const { cluster, status, out, err } = await imported(chunksOf(...cut(bytes, size)))
      t.strictSame([status, out, err], [0, '3 stored, 0 refused\n', ''])
      for (const { key, value } of pairs)
        t.strictSame(
          (await valuesOf(cluster, key)).map(text => JSON.parse(text) as unknown),
          [value]
        )
    }
  })
}

t.test('import: a value over many lines → stored on one line, its numbers and strings unchanged', async t => {
  const text =
    '[\r\n { "key": "a",\r\n "value": {\r\n "n": 1.50, "big": 12345678901234567890,\r\n "text": "two  \\\\\\" words" } } ]'
  const { cluster } = await imported(chunksOf(text))
  t.strictSame(await valuesOf(cluster, 'a'), ['{"n":1.50,"big":12345678901234567890,"text":"two  \\\\\\" words"}'])
})

t.test('import: an array of 64 MB → never more than 40 pairs in memory', async t => {
  const element = (key: string) => `  {"key": "${key}", "value": "${'x'.repeat(8_000)}"}`
  let sent = 0
  let mostAhead = 0
  const cluster = new TestCluster()
  async function* large() {
    yield Buffer.from('[\n')
    for (let at = 0; at < 8_000; at++) {
      // To save time, only the pairs at both ends have the prefix.
      const isStored = at < 200 || at >= 7_800
      mostAhead = Math.max(mostAhead, sent - cluster.reads)
      yield Buffer.from(`${at === 0 ? '' : ',\n'}${element(isStored ? 'same' : 'other')}`)
      if (isStored) sent++
    }
    yield Buffer.from('\n]')
  }
  const terminal = new TestTerminal(cluster, large())
  t.equal(await run(terminal, 'import', '-', '--in-flight', '4', '--prefix', 'same'), 0)
  t.equal(terminal.out, '400 stored, 0 refused\n')
  t.ok(mostAhead < 40, `${mostAhead} pairs ahead`)
})

t.test('import: an unsupported format → one sentence with the reason and what to do, exit 1', async t => {
  const refused: readonly (readonly [bytes: Uint8Array, text: RegExp])[] = [
    [Buffer.from('PK\u0003\u0004 and so on'), /ZIP archive.*unpack/],
    [Buffer.from([0x28, 0xb5, 0x2f, 0xfd, 0, 0, 0, 0, 0]), /zstd: import the output of/],
    [Buffer.from([0xff, 0xfe, 0, 0, 0x7b, 0, 0, 0]), /UTF-32: save it as UTF-8/],
    [gzipSync(gzipSync(lines.join('\n'))), /compressed twice/],
    [gzipSync(lines.join('\n')).subarray(0, -12), /gzip data is truncated/],
    [Buffer.concat([utf16(`${mark}{"key":"`), Buffer.from([0, 0xd8, 0x22, 0])]), /begins as UTF-16/],
    [Buffer.from(`[${lines[0]},\n{"key":"b","val`), /JSON array is not closed: the file is incomplete/]
  ]
  for (const [bytes, text] of refused) {
    const { status, err } = await imported(chunksOf(bytes))
    t.equal(status, 1)
    fits(t, err, text)
    t.match(err, /^carillon: standard input cannot be imported: [^\n]*\n$/)
  }
})

t.test('import: a table with commas, semicolons or tabs, short or long → named as CSV once, and nothing is stored', async t => {
  for (const text of ['key,value\n', 'Stock\n\n"sku";"count"\r\n"a";"{""n"":1}"\r\n', 'sku\tcount\n'.repeat(500)]) {
    const { status, out, err } = await imported(chunksOf(...cut(Buffer.from(text), 5)))
    t.strictSame([status, out], [1, '0 stored, 0 refused\n'])
    t.match(err, /^carillon: standard input cannot be imported: it is CSV[^\n]*\n$/)
  }
  const titled = await imported(chunksOf(`Stock, May\nsku, count\n${lines.join('\n')}`))
  t.equal(titled.out, '3 stored, 2 refused\n', 'pairs below a title are no table')
})

t.test('import: an empty file as a binary dump → refused as incomplete', async t => {
  for (const format of ['redis', 'nats']) fits(t, await imported(chunksOf(), '--from', format), { status: 1, err: /incomplete/ })
})

t.test('import: an empty file, in a text format or with any options → a warning, exit 0', async t => {
  const formats = ['ndjson', 'etcd'].map(format => ['--from', format])
  for (const flags of [...formats, ['--numbers'], ['--lease-ttl', '9'], ['--bucket', 'b']])
    fits(t, await imported(chunksOf(), ...flags), {
      status: 0,
      err: 'warning: standard input has no pairs, so nothing was imported\n'
    })
})

t.test('import: no pairs in the file, or none with the prefix → a warning, exit 0', async t => {
  for (const text of ['', `${mark}\r\n \n`, '[]'])
    fits(t, await imported(chunksOf(text)), {
      status: 0,
      err: /^warning: standard input has no pairs, so nothing was imported\n$/
    })
  const { err } = await imported(chunksOf(lines[0]!), '--prefix', 'x', '--json')
  fits(t, JSON.parse(err), { remark: /no pairs whose key begins with "x"/ })
})

t.test('import: lines with an unknown member → stored, with one warning for each name', async t => {
  fits(t, await imported(chunksOf(`${lines[0]}\n${'{"key":"a","value":1,"TTL":60}\n'.repeat(3)}`)), {
    status: 0,
    out: '4 stored, 0 refused\n',
    err: /^warning: the member "TTL" is not imported \(first seen on line 2\)\n$/
  })
})

t.test('import: a file in Latin-1 → the reason once, then the numbers of the other lines', async t => {
  const old = Buffer.from('{"key":"a","value":1}\n{"key":"é","value":1}\n{"key":"ü","value":1}\n', 'latin1')
  const { out, err } = await imported(chunksOf(old))
  t.equal(out, '1 stored, 2 refused\n')
  t.match(err, /refused: line 2: the line is not UTF-8: save the file as UTF-8/)
  t.match(err, /the same reason as line 2: line 3\n/)
})

t.test(
  'import: pairs with a "ttl" → it overrides --ttl, 0 and -1 never expire, null uses --ttl; invalid values are refused',
  async t => {
    const text = [60, 0, -1, 80.25, null, '70'].map((ttl, at) => JSON.stringify({ key: `k${at}`, value: 1, ttl })).join('\n')
    const { cluster, status } = await imported(chunksOf(text), '--ttl', '500')
    t.equal(status, 0)
    const remaining: (number | undefined)[] = []
    for (const at of [0, 1, 2, 3, 4, 5]) {
      const { expiresMs = 0, modifiedMs } = (await versionsOf(cluster, `k${at}`))[0]!
      remaining.push(expiresMs === 0 ? 0 : Math.round((expiresMs - modifiedMs) / 1_000))
    }
    t.strictSame(remaining, [60, 0, 0, 81, 500, 70])
    for (const ttl of ['"soon"', '-5', '-0.5', '-1.5', '1e12', 'true', '{}']) {
      const { err } = await imported(chunksOf(`{"key":"k","value":1,"ttl":${ttl}}`))
      t.match(err, /refused: line 1: key k: "ttl" is [^:]*: expected the remaining time to live/)
    }
  }
)

t.test('export: a pair that expires and one that does not → only the first has a "ttl", with the remaining seconds', async t => {
  const startMs = performance.now()
  const { cluster } = await imported(chunksOf('{"key":"a","value":1,"ttl":90}\n{"key":"b","value":2}'))
  const terminal = new TestTerminal(cluster)
  t.equal(await run(terminal, 'export'), 0)
  const [a, b] = terminal.out.trimEnd().split('\n')
  const ttl = Number(/^\{"key":"a","value":1,"ttl":(\d+)\}$/.exec(a!)?.[1])
  t.ok(ttl <= 90 && ttl >= 89 - (performance.now() - startMs) / 1_000, a!)
  t.equal(b, '{"key":"b","value":2}')
})

t.test('import: a directory → one sentence', async t => {
  const terminal = new TestTerminal(new TestCluster())
  t.equal(await run(terminal, 'import', t.testdir()), 1)
  t.match(terminal.err, /^carillon: .* is a directory: specify a file, or a directory written by/)
})

t.test('import --fail-if-empty: no pairs → exit 1; one pair → exit 0', async t => {
  for (const text of ['', '[]'])
    fits(t, await imported(chunksOf(text), '--fail-if-empty'), { status: 1, err: /^carillon: standard input has no pairs/ })
  fits(t, await imported(chunksOf(lines[0]!), '--fail-if-empty'), { status: 0 })
})
