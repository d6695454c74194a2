import t from 'tap'
import { ifBucketIsUsed, type ImportItem } from '../../cli/pairs/import-item.ts'
import { PairImport } from '../../cli/pairs/import-pairs.ts'
import { fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { fits, rejectsWith } from '../patterns.ts'
import { allValuesOf, keysOf, putBlind, stopHosts, TestCluster, valuesOf, versionsOf } from './test-cluster.ts'
import { chunksOf, run, TestTerminal } from './test-terminal.ts'

t.afterEach(stopHosts)

const line = (key: string, value: unknown) => `${JSON.stringify({ key, value })}\n`

async function imported(cluster: TestCluster, text: string, ...flags: string[]) {
  const terminal = new TestTerminal(cluster, chunksOf(text))
  const status = await run(terminal, 'import', '-', ...flags)
  return { status, out: terminal.out, err: terminal.err }
}

t.test('import: 200 new pairs, --in-flight 8 → all stored, never more than 8 at once, exit 0', async t => {
  const cluster = new TestCluster()
  const text = Array.from({ length: 200 }, (_, at) => line(`k${at}`, { at })).join('')
  const { status, out, err } = await imported(cluster, text, '--in-flight', '8')
  t.equal(status, 0)
  t.equal(out, '200 stored, 0 refused\n')
  t.equal(err, '')
  t.equal((await keysOf(cluster)).length, 200)
  t.strictSame(await valuesOf(cluster, 'k7'), ['{"at":7}'])
  t.equal(cluster.mostInFlight, 8)
  t.ok(cluster.isClosed)
})

t.test('import: the same keys three times → the last value, no siblings', async t => {
  const cluster = new TestCluster()
  for (const value of [1, 2, 3]) t.equal((await imported(cluster, line('a', value) + line('b', value))).status, 0)
  t.strictSame(await valuesOf(cluster, 'a'), ['3'])
  t.strictSame(await valuesOf(cluster, 'b'), ['3'])
})

t.test('import: a key with siblings → replaced by one value', async t => {
  const cluster = new TestCluster()
  await putBlind(cluster, 'a', '1')
  await putBlind(cluster, 'a', '2')
  t.equal((await valuesOf(cluster, 'a')).length, 2)
  await imported(cluster, line('a', 3))
  t.strictSame(await valuesOf(cluster, 'a'), ['3'])
})

t.test('import: a line with "siblings" → all are stored, also twice; if its value was merged since → only that', async t => {
  const cluster = new TestCluster()
  const siblings = [{ value: 'c' }, { value_base64: 'Yg==' }, { value: 'a', ttl: 600 }]
  const text = ['c', 'abc'].map(value => `${JSON.stringify({ key: value, value, siblings })}\n`).join('')
  for (let round = 0; round < 2; round++) t.equal((await imported(cluster, text)).out, '2 stored, 0 refused\n')
  t.strictSame(await valuesOf(cluster, 'c'), ['"c"', 'b', '"a"'])
  t.same(
    (await versionsOf(cluster, 'c')).map(({ expiresMs = 0 }) => expiresMs > 0),
    [false, false, true]
  )
  t.strictSame(await valuesOf(cluster, 'abc'), ['"abc"'])
})

t.test('import: one key on many lines → written one after the other, and the last line wins', async t => {
  const cluster = new TestCluster()
  const text = Array.from({ length: 30 }, (_, at) => line(at % 2 === 0 ? 'a' : `other${at}`, at)).join('')
  t.equal((await imported(cluster, text)).status, 0)
  t.strictSame(await valuesOf(cluster, 'a'), ['28'])
})

t.test(
  'import: 500 new keys, then the same with other values → few reads at first, then one for each key, all values replaced',
  async t => {
    const cluster = new TestCluster()
    const text = (value: number) => Array.from({ length: 500 }, (_, at) => line(`k${at}`, value)).join('')
    t.equal((await imported(cluster, text(1), '--in-flight', '8')).status, 0)
    t.ok(cluster.reads < 50, `${cluster.reads} reads`)
    t.equal((await imported(cluster, text(2), '--in-flight', '8')).status, 0)
    t.ok(cluster.reads >= 500)
    for (let at = 0; at < 500; at++) t.strictSame(await valuesOf(cluster, `k${at}`), ['2'])
  }
)

t.test('import: 100 new keys, then 100 existing ones → all stored', async t => {
  const cluster = new TestCluster()
  for (let at = 100; at < 200; at++) await putBlind(cluster, `k${at}`, '1')
  const text = Array.from({ length: 200 }, (_, at) => line(`k${at}`, 2)).join('')
  const { status, out } = await imported(cluster, text, '--in-flight', '4')
  t.equal(status, 0)
  t.equal(out, '200 stored, 0 refused\n')
  for (let at = 0; at < 200; at++) t.strictSame(await valuesOf(cluster, `k${at}`), ['2'])
})

t.test('import: creating a key has an indeterminate outcome → the key is read and replaced, without siblings', async t => {
  const cluster = new TestCluster()
  cluster.refuse = (key, attempt) =>
    key === 'k150' && attempt === 1 ? fault('timeout', 'no answer', { outcome: 'indeterminate' }) : undefined
  const text = Array.from({ length: 200 }, (_, at) => line(`k${at}`, at)).join('')
  t.equal((await imported(cluster, text, '--in-flight', '4')).status, 0)
  t.strictSame(await valuesOf(cluster, 'k150'), ['150'])
})

t.test('import --blind: an existing key → a sibling, without a read', async t => {
  const cluster = new TestCluster()
  await putBlind(cluster, 'a', '1')
  t.equal((await imported(cluster, line('a', 2), '--blind')).status, 0)
  t.strictSame(await valuesOf(cluster, 'a'), ['2', '1'])
  t.equal(cluster.reads, 0)
})

t.test('import --create: an existing key and a new one → the first is refused and named, the second stored, exit 1', async t => {
  const cluster = new TestCluster()
  await putBlind(cluster, 'a', '1')
  const { status, out, err } = await imported(cluster, line('a', 2) + line('b', 2), '--create')
  t.equal(status, 1)
  t.equal(out, '1 stored, 1 refused\n')
  t.match(err, /refused: line 1: key a: the key already exists: .* \(key_exists\)/)
  t.match(err, /carillon: 1 of 2 pairs were refused/)
  t.strictSame(await valuesOf(cluster, 'a'), ['1'])
})

t.test(
  'import: invalid lines and a pair over the limit among valid ones → each reported with its line, the valid ones stored, exit 1',
  async t => {
    const cluster = new TestCluster()
    const text = `${line('a', 1)}{"key":\n\n${line('big', 'x'.repeat(11_000))}[]\n${line('b', 2)}`
    const { status, out, err } = await imported(cluster, text)
    t.equal(status, 1)
    t.equal(out, '2 stored, 3 refused\n')
    t.match(err, /refused: line 2: the line is not valid JSON/)
    t.match(
      err,
      /refused: line 4: key big: key and value are 11005 bytes, over the limit of 10240: .* \(too_large, limit 10240, size 11005\)/
    )
    t.match(err, /refused: line 5: the line is not a JSON object/)
    t.strictSame([await valuesOf(cluster, 'a'), await valuesOf(cluster, 'b')], [['1'], ['2']])
  }
)

t.test('import --json: two refused lines → each refusal and the counts as one JSON object a line', async t => {
  const { out, err } = await imported(new TestCluster(), `${line('a', 1)}nonsense\n${line('big', 'x'.repeat(11_000))}`, '--json')
  t.strictSame(JSON.parse(out), { stored: 1, refused: 2, interrupted: false })
  const [first, second] = err
    .split('\n')
    .slice(0, 2)
    .map(each => JSON.parse(each) as Record<string, unknown>)
  fits(t, first, { line: 2, code: 'bad_line' })
  fits(t, second, { line: 3, key: 'big', code: 'too_large' })
})

t.test('import: the cluster is overloaded for two attempts → stored by the third', async t => {
  const cluster = new TestCluster()
  cluster.refuse = (_, attempt) => (attempt <= 2 ? fault('overloaded', 'too much', { outcome: 'refused' }) : undefined)
  t.equal((await imported(cluster, line('a', 1))).out, '1 stored, 0 refused\n')
  t.strictSame(await valuesOf(cluster, 'a'), ['1'])
})

t.test('import: a write is stored, but its outcome indeterminate → the retry replaces it, without a sibling', async t => {
  const cluster = new TestCluster()
  cluster.refuse = (_, attempt) => (attempt === 1 ? fault('timeout', 'no answer', { outcome: 'indeterminate' }) : undefined)
  t.equal((await imported(cluster, line('a', 1))).out, '1 stored, 0 refused\n')
  t.strictSame(await valuesOf(cluster, 'a'), ['1'])
})

t.test('import: a write is given up early → retried at once, but a further line of its key and the end wait for it', async t => {
  for (const keys of [
    ['a', 'b'],
    ['a', 'b', 'a']
  ]) {
    const [cluster, clock] = [new TestCluster(), new VirtualClock()]
    const lateMs = 5_000 + limits.lateMarginMs
    const waited: boolean[] = []
    cluster.refuse = () => {
      waited.push(clock.now() >= lateMs)
      return waited.length === 1 ? fault('unavailable', 'its host is gone', { outcome: 'indeterminate' }) : undefined
    }
    async function* items(): AsyncGenerator<ImportItem> {
      for (const key of keys)
        yield {
          line: 1,
          pair: { bucket: 'default', key: Buffer.from(key), value: Buffer.from('1'), contentType: '', ttl: undefined }
        }
    }
    const work = new PairImport(
      cluster,
      { mode: 'replace', inFlightMax: 1, ttl: undefined, request: { timeoutMs: 5_000 } },
      clock,
      () => {}
    )
    const ticks = setInterval(() => clock.step())
    await work.run(items(), new AbortController().signal).finally(() => clearInterval(ticks))
    t.same(waited, [false, false, false, true].slice(0, keys.length + 1))
    t.equal(Math.round(clock.now()), lateMs)
  }
})

t.test('import --blind: a write with an indeterminate outcome → not retried, reported as refused', async t => {
  const cluster = new TestCluster()
  cluster.refuse = () => fault('timeout', 'no answer', { outcome: 'indeterminate' })
  const { status, err } = await imported(cluster, line('a', 1), '--blind')
  t.equal(status, 1)
  t.match(err, /outcome indeterminate/)
  t.strictSame(await valuesOf(cluster, 'a'), ['1'], 'stored once')
})

t.test('import: never enough replicas → refused after 5 attempts', async t => {
  const cluster = new TestCluster()
  let attempts = 0
  cluster.refuse = () => {
    attempts += 1
    return fault('quorum_unavailable', 'not enough replicas', { needed: 2, answered: 1, outcome: 'refused' })
  }
  const { err } = await imported(cluster, line('a', 1))
  t.match(err, /not enough replicas \(quorum_unavailable, needed 2, answered 1\)/)
  t.equal(attempts, 5)
})

t.test('import: interrupted while waiting for input → prints the counts, exit 1', async t => {
  const cluster = new TestCluster()
  const stored = new Promise<void>(resolve => {
    cluster.onRead = () => {
      if (cluster.reads > 0) resolve()
    }
  })
  let release: (() => void) | undefined
  async function* endless() {
    yield Buffer.from(line('a', 1) + line('b', 1))
    await new Promise<void>(resolve => {
      release = resolve
    })
  }
  const terminal = new TestTerminal(cluster, endless())
  const status = run(terminal, 'import', '-', '--in-flight', '1')
  await stored
  terminal.interrupt()
  t.equal(await status, 1)
  t.match(terminal.out, /^[12] stored, 0 refused\n$/)
  t.match(terminal.err, /interrupted after 2 pairs/)
  release?.()
})

t.test('import: flags for connection, bucket and quorum → the connection and the default bucket follow them', async t => {
  const cluster = new TestCluster()
  const puts = t.capture(cluster, 'put', cluster.put.bind(cluster))
  const terminal = new TestTerminal(cluster, chunksOf(`{"key":"a","value":1}\n{"bucket":"c","key":"a","value":2}`))
  t.equal(
    await run(
      terminal,
      'import',
      '-',
      '--bucket',
      'b',
      '--servers',
      'nats://h:1,h:2',
      '--token',
      'secret',
      '--cluster',
      'x',
      '-w',
      '1'
    ),
    0
  )
  fits(t, terminal.connections, [{ servers: ['nats://h:1', 'h:2'], token: 'secret', cluster: 'x', connectTimeoutMs: 2_000 }])
  fits(
    t,
    puts().map(({ args }) => args[3]),
    [{ replicas: 1 }, { replicas: 1 }]
  )
  t.strictSame([await valuesOf(cluster, 'a', 'b'), await valuesOf(cluster, 'a', 'c')], [['1'], ['2']])
})

t.test('import: a missing file → one sentence, exit 1, no connection', async t => {
  const terminal = new TestTerminal(new TestCluster())
  t.equal(await run(terminal, 'import', '/no/such/file.ndjson'), 1)
  t.match(terminal.err, /^carillon: ENOENT.*\n$/)
  t.equal(terminal.connections.length, 0)
})

const inLive = (key: string) => `{"bucket":"live","key":"${key}","value":"old"}\n`

t.test('import --bucket: all lines name another bucket → refused, and nothing is written; --into stores them', async t => {
  const cluster = new TestCluster()
  const text = `${inLive('a')}broken\n${inLive('b')}`
  fits(t, await imported(cluster, text, '-b', 'copy'), { status: 2, err: /such as live.*give --into copy/ })
  t.equal((await keysOf(cluster)).length, 0)
  fits(t, await imported(cluster, text + line('c', 1), '--into', 'copy'), { out: '3 stored, 1 refused\n' })
  t.strictSame(
    [(await keysOf(cluster)).length, ...(await allValuesOf(cluster, ['a', 'b', 'c'], 'copy'))],
    [3, '"old"', '"old"', '1']
  )
  fits(t, await imported(cluster, text, '-b', 'copy', '--into', 'copy'), { status: 2, err: /cannot be used with/ })
})

t.test('import --bucket: only the last line uses it, or the lines name the same bucket → all are stored', async t => {
  const cluster = new TestCluster()
  t.equal((await imported(cluster, inLive('a') + line('b', 1), '-b', 'copy')).out, '2 stored, 0 refused\n')
  t.equal((await imported(cluster, inLive('c'), '-b', 'live')).out, '1 stored, 0 refused\n')
  t.strictSame(
    [await valuesOf(cluster, 'a', 'live'), await valuesOf(cluster, 'b', 'copy'), await valuesOf(cluster, 'c', 'live')],
    [['"old"'], ['1'], ['"old"']]
  )
})

t.test('import --bucket: its first use comes after 100 MB → a file is read again, a pipe is refused', async t => {
  const pair = { key: Buffer.from('k'), value: Buffer.alloc(1024 * 1024), contentType: '', ttl: undefined }
  async function* read(): AsyncGenerator<ImportItem> {
    for (let at = 1; at <= 102; at++) yield { line: at, pair: { bucket: at === 101 ? 'copy' : 'live', ...pair } }
  }
  const seen: unknown[] = []
  for await (const item of ifBucketIsUsed(read, 'copy', true)) seen.push(item.line)
  t.strictSame(
    seen,
    Array.from({ length: 102 }, (_, at) => at + 1)
  )
  await rejectsWith(t, ifBucketIsUsed(read, 'copy', false).next(), { message: /all pairs up to line 64 name a different bucket/ })
})
