import t from 'tap'
import { fits } from '../patterns.ts'
import { keysOf, putBlind, stopHosts, TestCluster, valuesOf, versionsOf } from './test-cluster.ts'
import { chunksOf, run, TestTerminal } from './test-terminal.ts'

t.afterEach(stopHosts)

t.test('export: 25 pairs, listed in pages of 10 → each exported once, in this order, with counts on standard error', async t => {
  const cluster = new TestCluster()
  cluster.replies['keys'] = (ask, request) => ask({ ...request, limit: 10 })
  for (let at = 0; at < 25; at += 1) await putBlind(cluster, `k${10 + at}`, `{"at": ${at}}`)
  const terminal = new TestTerminal(cluster)
  t.equal(await run(terminal, 'export', '--in-flight', '4'), 0)
  const lines = terminal.out.trimEnd().split('\n')
  t.strictSame(
    lines,
    Array.from({ length: 25 }, (_, at) => `{"key":"k${10 + at}","value":{"at": ${at}}}`)
  )
  t.equal(terminal.err, '25 exported, 0 failed\n')
})

t.test('export, then import into an empty cluster → the same bytes under the same keys', async t => {
  const from = new TestCluster()
  await putBlind(from, 'json', '{ "spaced" : 1.0 }')
  await putBlind(from, 'text', 'not JSON', 'text/plain; charset=utf-8')
  await putBlind(from, 'über', '"😀"')
  const binary = Buffer.from([0xff, 0, 0x0a])
  await putBlind(from, binary, Buffer.from([0, 255, 10]), 'application/octet-stream')
  const terminal = new TestTerminal(from)
  t.equal(await run(terminal, 'export'), 0)
  const to = new TestCluster()
  t.equal(await run(new TestTerminal(to, chunksOf(terminal.out)), 'import', '-'), 0)
  t.strictSame(await keysOf(to), await keysOf(from))
  for (const key of ['json', 'text', 'über', binary]) {
    const shown = async (cluster: TestCluster) =>
      (await versionsOf(cluster, key)).map(({ value, contentType }) => [Buffer.from(value).toString('hex'), contentType])
    t.strictSame(await shown(to), [(await shown(from))[0]])
  }
})

t.test('export: a value never expires, but its bucket has a time to live → "ttl":0, so that an import keeps it', async t => {
  const cluster = new TestCluster()
  await putBlind(cluster, 'a', '1')
  await cluster.admin('bucket-set', { bucket: 'default', properties: { ttl: 60 } })
  const terminal = new TestTerminal(cluster)
  t.equal(await run(terminal, 'export'), 0)
  t.equal(terminal.out, '{"key":"a","value":1,"ttl":0}\n')
})

t.test('export: a key with two siblings → the newest, and a notice; with --siblings → both', async t => {
  const cluster = new TestCluster()
  await putBlind(cluster, 'a', '1')
  await putBlind(cluster, 'a', '2')
  const plain = new TestTerminal(cluster)
  t.equal(await run(plain, 'export'), 0)
  t.equal(plain.out, '{"key":"a","value":2}\n')
  t.match(plain.err, /1 exported, 0 failed; 1 had siblings, only the newest was exported \(--siblings exports all\)/)
  const whole = new TestTerminal(cluster)
  t.equal(await run(whole, 'export', '--siblings', '--json'), 0)
  t.equal(whole.out, '{"key":"a","value":2,"siblings":[{"value":2},{"value":1}]}\n')
  t.strictSame(JSON.parse(whole.err), { exported: 1, failed: 0, with_siblings: 1, coverage: 1, interrupted: false })
})

t.test('export: a bucket and a prefix → only matching pairs, each line with its bucket', async t => {
  const cluster = new TestCluster()
  await run(new TestTerminal(cluster), 'put', 'a1', '1', '--bucket', 'users')
  await run(new TestTerminal(cluster), 'put', 'b1', '1', '--bucket', 'users')
  await putBlind(cluster, 'a2', '1')
  const terminal = new TestTerminal(cluster)
  t.equal(await run(terminal, 'export', '--bucket', 'users', '--prefix', 'a'), 0)
  t.equal(terminal.out, '{"bucket":"users","key":"a1","value":1}\n')
})

t.test('export: a quarter of the partitions did not answer → the rest is exported, exit 1', async t => {
  const cluster = new TestCluster()
  cluster.replies['keys'] = async ask => ({ ...(await ask()), coverage: 0.75 })
  await putBlind(cluster, 'a', '1')
  const terminal = new TestTerminal(cluster)
  t.equal(await run(terminal, 'export'), 1)
  t.equal(terminal.out, '{"key":"a","value":1}\n')
  t.match(terminal.err, /incomplete: only 75.0 % of the partitions answered/)
})

t.test('export: interrupted → only complete lines, exit 1', async t => {
  const cluster = new TestCluster()
  cluster.replies['keys'] = (ask, request) => ask({ ...request, limit: 5 })
  for (let at = 0; at < 50; at += 1) await putBlind(cluster, `k${at}`, '1')
  const terminal = new TestTerminal(cluster)
  cluster.onRead = () => {
    if (cluster.reads === 12) terminal.interrupt()
  }
  t.equal(await run(terminal, 'export'), 1)
  const lines = terminal.out.trimEnd().split('\n')
  t.ok(lines.length < 50)
  for (const line of lines) fits(t, JSON.parse(line), { value: 1 })
  t.match(terminal.err, /interrupted: the export is incomplete/)
  t.strictSame(await valuesOf(cluster, 'k0'), ['1'])
})
