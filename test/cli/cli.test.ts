import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { errorOf } from '../../api/requests/errors.ts'
import { until } from '../../bench/targets/waiting.ts'
import { sinkOf } from '../../cli/process-terminal.ts'
import { painted } from '../../cli/terminal.ts'
import { fault } from '../../model/fault.ts'
import { fits, including } from '../patterns.ts'
import { busyRepair, expiresMsOf, oneHostDown, putBlind, stopHosts, TestCluster, valuesOf, versionsOf } from './test-cluster.ts'
import { chunksOf, run, TestTerminal } from './test-terminal.ts'

t.afterEach(stopHosts)

const text = 'text/plain; charset=utf-8'

/** Runs `carillon watch --json`, and writes the keys once it receives events. */
async function watched(cluster: TestCluster, keys: readonly string[], ...flags: string[]) {
  const terminal = new TestTerminal(cluster)
  const running = run(terminal, 'watch', '--json', ...flags)
  await until('the watch is ready', () => terminal.err.includes('watching bucket'))
  for (const key of keys) await putBlind(cluster, key, '1')
  return { status: await running, lines: terminal.out.trimEnd().split('\n'), err: terminal.err }
}

t.test(
  'carillon get and delete: several keys → one line or JSON object each; a missing one → exit 1, after the others',
  async t => {
    const cluster = new TestCluster()
    for (const [key, value] of Object.entries({ a: '1', b: '"two"' }))
      t.equal(await run(new TestTerminal(cluster), 'put', key, value), 0)
    const both = new TestTerminal(cluster)
    t.equal(await run(both, 'get', 'b', 'a'), 0)
    t.equal(both.out, 'b\t"two"\na\t1\n')
    const receipts = new TestTerminal(cluster)
    t.equal(await run(receipts, 'get', 'b', 'a', '--receipt'), 0)
    t.equal(receipts.out, both.out)
    t.match(receipts.err, /^receipt of b: \{.*"coordinator":"test".*\}\nreceipt of a: \{.*\}\n$/)
    const json = new TestTerminal(cluster)
    t.equal(await run(json, 'get', 'a', 'never', 'b', '--json'), 1)
    fits(
      t,
      json.out
        .trim()
        .split('\n')
        .map(line => JSON.parse(line)),
      [{ message: 'found', key: 'a', value: 1 }, { message: 'not found', key: 'never' }, { value: 'two' }]
    )
    t.match(json.err, /not found in bucket default: never/)
    await run(new TestTerminal(cluster), 'put', 'a', '3')
    const concurrent = new TestTerminal(cluster)
    t.equal(await run(concurrent, 'get', 'a', 'b'), 0)
    t.match(concurrent.err, /siblings: a has 2 concurrent versions/)
    t.equal(await run(new TestTerminal(cluster), 'delete', 'a', 'b'), 0)
    const after = new TestTerminal(cluster)
    t.equal(await run(after, 'get', 'a', 'b'), 1)
    t.match(after.err, /not found in bucket default: a, b/)
  }
)

t.test(
  'carillon resolvers try: a good function → its results; one that throws → exit 1 with the reason; nothing is written',
  async t => {
    const cluster = new TestCluster()
    for (const value of ['[1]', '[2]']) await run(new TestTerminal(cluster), 'put', 'cart', value)
    await run(new TestTerminal(cluster), 'put', 'single', '[3]')
    const directory = mkdtempSync(join(tmpdir(), 'carillon-resolvers-'))
    t.teardown(() => rmSync(directory, { recursive: true }))
    const file = join(directory, 'merge.mjs')
    writeFileSync(file, 'export default values => values.flat().sort()')
    const good = new TestTerminal(cluster)
    t.equal(await run(good, 'resolvers', 'try', file), 0)
    t.match(good.out, /^cart: .* → \[1,2\]\n$/)
    const broken = join(directory, 'broken.mjs')
    writeFileSync(broken, 'export default () => { throw new Error("no idea") }')
    const bad = new TestTerminal(cluster)
    t.equal(await run(bad, 'resolvers', 'try', broken, '--json'), 1)
    fits(t, JSON.parse(bad.out), { key: 'cart', values: { length: 2 }, problem: /no idea/ })
    t.match(bad.err, /concurrent values: 1; the function has problems with 1/)
    t.equal(await run(new TestTerminal(cluster), 'resolvers', 'try', join(directory, 'missing.mjs')), 2)
    t.strictSame(await valuesOf(cluster, 'cart'), ['[2]', '[1]'])
  }
)

t.test('carillon: no command → the list of commands on standard error, exit 2; --help → on standard output, exit 0', async t => {
  const bare = new TestTerminal()
  t.equal(await run(bare), 2)
  t.match(bare.err, /^Data:$/m)
  const help = new TestTerminal()
  t.equal(await run(help, '--help'), 0)
  t.same(help.out.match(/^\w+(?=:$)/gm)?.slice(1), ['Run', 'Data', 'Watch', 'Change', 'Secure', 'Debug', 'Help'])
  t.match(help.out, /^Data:\n {2}get /m)
  t.equal(help.err, '')
  const version = new TestTerminal()
  t.equal(await run(version, '--version'), 0)
  t.equal(version.out, '1.2.3\n')
})

t.test('carillon: an unknown command → a hint only for a slip of one letter, and never at a command that does harm', async t => {
  const cases: [string, RegExp][] = [
    ['stauts', /^Did you mean status\?$/],
    ['doctr', /^Did you mean doctor\?$/],
    ['user lst', /^Did you mean list\?$/],
    ['restart host-1', /service manager.*carillon wait/],
    ['stop', /service manager/],
    ['bucket create b', /exists as soon as it has a key/],
    ['bucket rest b', /^For a list of commands: carillon bucket --help$/],
    ...['reset', 'rm', 'move', 'clean', 'ping', 'constructor'].map((word): [string, RegExp] => [word, /^For a list/])
  ]
  for (const [line, hint] of cases) {
    const terminal = new TestTerminal()
    t.equal(await run(terminal, ...line.split(' ')), 2, line)
    const [error, ...hints] = terminal.err.trimEnd().split('\n')
    t.match(error, /unknown command/)
    fits(t, hints.join(), hint, line)
  }
})

t.test('carillon: del, ls, version, bucket list, bucket delete → the same as the commands that they stand for', async t => {
  const outcomeOf = async (line: string) => {
    const cluster = new TestCluster()
    await putBlind(cluster, 'ls', '"v"')
    const terminal = new TestTerminal(cluster)
    const status = await run(terminal, ...line.split(' '))
    // The size of a record differs from host to host.
    const out = terminal.out.replace(/^(default +1) +\d+/m, '$1')
    return { status, out, err: terminal.err, values: await valuesOf(cluster, 'ls') }
  }
  for (const [alias, line, status] of [
    ['del ls', 'delete ls', 0],
    ['ls --json', 'keys --json', 0],
    ['version', '--version', 0],
    ['help del', 'delete --help', 0],
    ['bucket list', 'buckets', 0],
    ['bucket delete default', 'bucket drop default', 1]
  ] as const)
    t.strictSame(await outcomeOf(alias), { ...(await outcomeOf(line)), status }, alias)
})

t.test('status: hosts that report their uptime and files → both for each host, and the sum of the sizes', async t => {
  const host = { state: 'up', version: '0', data_bytes: 2 ** 30, data_free_bytes: 0 }
  const cluster = new TestCluster(
    oneHostDown({ hosts: [260_000, 45].map((seconds, at) => ({ name: 'ab'[at], uptime_seconds: seconds, ...host })) })
  )
  const terminal = new TestTerminal(cluster)
  await run(terminal, 'status')
  t.match(terminal.out, /^files +2\.0 GiB on 2 hosts/m)
  t.match(terminal.out, /^a +up +3 days +1\.0 GiB .*\nb +up +45 seconds /m)
  t.notMatch(terminal.out, /quorum|partition|epoch/)
})

t.test('carillon: an invalid command line → the reason with a suggestion or the valid values, exit 2, no connection', async t => {
  const cases: [string[], RegExp][] = [
    [['gett', 'a'], /unknown command 'gett'[^]*Did you mean get\?/],
    [['get'], /missing required argument 'KEY'/],
    [['put', 'a', 'b', 'c'], /too many arguments/],
    [['delete', 'a', 'b', '--context', 'c'], /--context applies to a single key/],
    [['get', 'a', '--bukket', 'b'], /unknown option '--bukket'[^]*--bucket/],
    [['get', 'a', '-r', '0'], /whole number from 1 to 16/],
    [['get', 'a', '-r', '2x'], /whole number from 1 to 16/],
    [['get', 'a', '--bucket', 'a b'], /not a valid bucket name/],
    [['get', 'a', '--consistency', 'most'], /Allowed choices are one, quorum, all/],
    [['get', 'a', '--servers', 'nats://h:7421,7422'], /"7422" is not a NATS address/],
    [['get', 'a', '--servers', 'nats://user:pw@h:1'], /"nats:\/\/…@h:1" is not a NATS address/],
    [['get', ''], /the key is empty/],
    [['get', 'k'.repeat(513)], /513 bytes, over the limit of 512/],
    [['get', '%', '--key-base64'], /is not base64/],
    [['put', 'a'], /the value is missing/],
    [['put', 'a', 'b', '--file', 'c'], /give only one/],
    [['put', 'a', 'b', '--create', '--context', 'c'], /give only one/],
    [['put', 'a', 'b', '--ttl', '1,5'], /number of seconds/],
    [['import'], /missing required argument 'FILE'/],
    [['import', '-', '--blind', '--create'], /give only one/],
    [['bucket', 'set', 'b'], /missing required argument/],
    [['bucket', 'set', 'b', 'n'], /is not a property: write PROPERTY=VALUE/],
    [['bucket', 'set', 'b', 'n=1', 'n=2'], /given twice/],
    [['bucket', 'shred', 'b'], /unknown command 'shred'/],
    [['bench', '--op', 'put,post'], /Expected put, get, mixed/],
    [['bench', '--in-flight', '1,0'], /whole numbers from 1 to 16384/],
    [['bench', '--zipf', '4'], /a number from 0 to 3/],
    [['remove'], /no host was specified[^]*--datacenter NAME/],
    [['remove', 'host-1', '--datacenter', 'dc2'], /--datacenter cannot be used with HOST/],
    [['remove', '--datacenter', 'dc2', '--wait'], /--datacenter cannot be used with HOST/],
    [['dev', '--hosts', '17'], /whole number from 1 to 16/],
    [['dev', '--autoscale', '5..3'], /MIN\.\.MAX, each from 1 to 16, such as 3\.\.6/],
    [['dev', '--base-port', '65000'], /whole number from 1 to 64621/]
  ]
  for (const [words, wanted] of cases) {
    const terminal = new TestTerminal(new TestCluster())
    t.equal(await run(terminal, ...words), 2, words.join(' ').slice(0, 60))
    fits(t, terminal.err, wanted)
    t.equal(terminal.out, '')
    t.notMatch(terminal.err, /pw/)
  }
})

t.test('put, get, delete, get → the first get prints the same bytes, the second fails with exit 1', async t => {
  const cluster = new TestCluster()
  t.equal(await run(new TestTerminal(cluster), 'put', 'a', '{"x": 1}'), 0)
  const got = new TestTerminal(cluster)
  t.equal(await run(got, 'get', 'a'), 0)
  t.equal(got.out, '{"x": 1}', 'no newline is added if the output is not a screen')
  const deleted = new TestTerminal(cluster)
  t.equal(await run(deleted, 'delete', 'a', '--json'), 0)
  fits(t, JSON.parse(deleted.out), { message: 'key deleted', key: 'a' })
  const after = new TestTerminal(cluster)
  t.equal(await run(after, 'get', 'a', '--json'), 1)
  t.strictSame(JSON.parse(after.out), { message: 'not found', key: 'a', value: null })
  t.match(after.err, /key a was not found in bucket default/)
  t.equal(await run(new TestTerminal(cluster), 'delete', 'never'), 0, 'deleting an absent key succeeds')
})

t.test(
  'set twice, then touch → one value with the new expiry; touch of a missing key → exit 1; without seconds → exit 2',
  async t => {
    const cluster = new TestCluster()
    const status = (...words: string[]) => run(new TestTerminal(cluster), ...words)
    t.same([await status('set', 'a', '1'), await status('set', 'a', '2', '--ttl', '600.5')], [0, 0])
    t.strictSame(await valuesOf(cluster, 'a'), ['2'])
    t.same([await status('touch', 'a', '0'), await status('touch', 'b', '--ttl', '5'), await status('touch', 'a')], [0, 1, 2])
    t.equal(await expiresMsOf(cluster, 'a'), 0)
  }
)

t.test('put: JSON, other text and bytes → the content type fits the value, unless --content-type sets it', async t => {
  const cluster = new TestCluster()
  await run(new TestTerminal(cluster), 'put', 'a', '17')
  await run(new TestTerminal(cluster), 'put', 'b', 'hello')
  await run(new TestTerminal(cluster, chunksOf(Buffer.from([0xff]))), 'put', 'c', '-')
  await run(new TestTerminal(cluster), 'put', 'd', '17', '--content-type', 'text/x-number')
  t.strictSame(await Promise.all(['a', 'b', 'c', 'd'].map(async key => (await versionsOf(cluster, key))[0]?.contentType)), [
    'application/json',
    text,
    'application/octet-stream',
    'text/x-number'
  ])
})

t.test('put --file → stores the bytes of the file; a value over 512 KB → refused before connecting', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'carillon-cli-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  const file = join(folder, 'value.txt')
  writeFileSync(file, 'from a file\n')
  const cluster = new TestCluster()
  t.equal(await run(new TestTerminal(cluster), 'put', 'a', '--file', file), 0)
  t.strictSame(await valuesOf(cluster, 'a'), ['from a file\n'])
  const large = new TestTerminal(cluster, chunksOf(Buffer.alloc(300_000), Buffer.alloc(300_000)))
  t.equal(await run(large, 'put', 'a', '-'), 1)
  t.match(large.err, /standard input has more than 524288 bytes/)
  t.equal(large.connections.length, 0)
})

t.test(
  'get: two siblings → prints the newest and the context; --all and --json print both; a put with the context replaces both',
  async t => {
    const cluster = new TestCluster()
    await putBlind(cluster, 'a', '1')
    await putBlind(cluster, 'a', '2')
    const plain = new TestTerminal(cluster)
    t.equal(await run(plain, 'get', 'a'), 0)
    t.equal(plain.out, '2')
    const context = /--context (\S+)/.exec(plain.err)?.[1] ?? ''
    t.match(plain.err, /siblings: 2 concurrent versions/)
    const all = new TestTerminal(cluster)
    await run(all, 'get', 'a', '--all')
    t.equal(all.out, '2\n1\n')
    const json = new TestTerminal(cluster)
    await run(json, 'get', 'a', '--json')
    fits(t, JSON.parse(json.out), { message: 'found', key: 'a', value: 2, siblings: [{ value: 2 }, { value: 1 }], context })
    t.equal(await run(new TestTerminal(cluster), 'put', 'a', '3', '--context', context), 0)
    t.strictSame(await valuesOf(cluster, 'a'), ['3'])
  }
)

t.test('get --json: key and value that are not text → base64', async t => {
  const cluster = new TestCluster()
  await run(new TestTerminal(cluster, chunksOf(Buffer.from([0xff, 1]))), 'put', '_w', '-', '--key-base64')
  const terminal = new TestTerminal(cluster)
  t.equal(await run(terminal, 'get', '/w==', '--key-base64', '--json'), 0)
  fits(t, JSON.parse(terminal.out), {
    key_base64: '/w==',
    value: '/wE=',
    encoding: 'base64',
    content_type: 'application/octet-stream'
  })
})

t.test('put: a pair over the limit → one sentence with the code and the figures, exit 1', async t => {
  const terminal = new TestTerminal(new TestCluster(), chunksOf('x'.repeat(10_300)))
  t.equal(await run(terminal, 'put', 'a', '-'), 1)
  t.equal(
    terminal.err,
    'carillon: key and value are 10301 bytes, over the limit of 10240: raise pairBytesMax, or split the value (too_large, limit 10240, size 10301)\n'
  )
})

t.test('keys: a prefix, a limit and a key that is not text → the right keys, with cursor and coverage in the JSON', async t => {
  const cluster = new TestCluster()
  for (const key of ['a1', 'a2', 'a3', 'b1']) await putBlind(cluster, key, '1')
  await run(new TestTerminal(cluster), 'put', '/w==', '1', '--key-base64')
  const all = new TestTerminal(cluster)
  t.equal(await run(all, 'keys'), 0)
  t.equal(all.out, 'a1\na2\na3\nb1\nbase64:/w==\n')
  const some = new TestTerminal(cluster)
  t.equal(await run(some, 'keys', '--prefix', 'a', '--limit', '2', '--json'), 0)
  const { cursor, ...page } = JSON.parse(some.out) as { cursor: string }
  t.strictSame(page, { keys: ['a1', 'a2'], coverage: 1 })
  const rest = new TestTerminal(cluster)
  await run(rest, 'keys', '--prefix', 'a', '--cursor', cursor)
  t.equal(rest.out, 'a3\n')
  const asked = t.capture(cluster, 'admin', cluster.admin.bind(cluster))
  await run(new TestTerminal(cluster), 'keys', '--reverse', '--consistency', 'quorum')
  fits(t, asked()[0]!.args, ['keys', { reverse: true, consistency: 'quorum' }, 10_000])
})

t.test('watch: a prefix and a limit of 2 → two events with this prefix, one a line', async t => {
  const cluster = new TestCluster()
  const { status, lines } = await watched(cluster, ['a1', 'b1', 'a2', 'a3'], '--prefix', 'a', '--limit', '2')
  t.equal(status, 0)
  t.strictSame(
    lines.map(line => JSON.parse(line, (name, value: unknown) => (name === 'context' ? typeof value : value))),
    ['a1', 'a2'].map(key => ({ bucket: 'default', key, op: 'put', content_type: 'application/json', context: 'string' }))
  )
})

t.test(
  'watch: events may be missing → a warning with bucket, period and reason on standard error, only events on standard output',
  async t => {
    const cluster = new TestCluster()
    const times = { from: new Date(Date.UTC(2026, 0, 1)), to: new Date(Date.UTC(2026, 0, 1, 0, 0, 7)) }
    const watch = cluster.watch.bind(cluster)
    cluster.watch = (bucket, stop, onReady, onGap) => {
      onGap({ bucket, ...times, why: 'connection-lost', hosts: [] })
      onGap({ bucket, ...times, why: 'host-silent', hosts: ['b', 'c'] })
      return watch(bucket, stop, onReady, onGap)
    }
    const { status, lines, err } = await watched(cluster, ['a1'], '--limit', '1')
    t.equal(status, 0)
    t.equal(lines.length, 1)
    const span = 'events of bucket default from 2026-01-01T00:00:00.000Z to 2026-01-01T00:00:07.000Z may be missing'
    t.match(err, `${span} (lost connection): read the keys again\n`)
    t.match(err, `${span} (no answer: b, c): read the keys again\n`)
  }
)

t.test('status, hosts: a slow disk or network → the table says degraded, and the state in JSON stays up', async t => {
  for (const [command, code] of [
    ['status', 'host_degraded'],
    ['hosts', 'network_slow']
  ] as const) {
    const reasons = ['a', 'b'].map(host => ({ code, host, detail: `${host} is slow` }))
    const cluster = new TestCluster(oneHostDown({ health: { healthy: false, reasons } }))
    const [text, json] = [new TestTerminal(cluster), new TestTerminal(cluster)]
    await run(text, command)
    t.match(text.out, /\na +degraded .*\nb +down /)
    await run(json, command, '--json')
    fits(t, JSON.parse(json.out), { hosts: [{ state: 'up' }, { state: 'down' }] })
  }
})

t.test('status, hosts, ring, bucket → a table, or JSON with --json', async t => {
  const cluster = new TestCluster({ ...oneHostDown(), ...busyRepair })
  const status = new TestTerminal(cluster)
  t.equal(await run(status, 'status'), 0)
  t.match(
    status.out,
    /carillon: needs attention, but every key can be read and written\nhosts +1 of 2 up\n[^]*HOST +STATE[^]*\na +up[^]*\nb +down/
  )
  t.match(status.out, /\nrepair +1 task running, 2 restarted after a failure; resumes\s+with\s+b\s+once\s+it\s+answers\n/)
  t.match(status.out, /\nbackground +a: backup 25 % of a thread; throttled by requests\n/)
  t.notMatch(status.out, /\u001b/, 'no colours if the output is not a screen')
  const json = new TestTerminal(cluster)
  await run(json, 'status', '--json')
  fits(t, JSON.parse(json.out), {
    cluster: 'carillon',
    healthy: false,
    reasons: [{ code: 'host_away', host: 'b', detail: 'b is down' }],
    partitions: 8,
    partitions_below_quorum: 0,
    repair: { running: 1, waiting_for_hosts: 1, lost: 2 },
    background: [{ host: 'a', work: { backup: 0.25, scrub: 0.002 }, held_back: { requests: 0.5 } }],
    hosts: [{ name: 'a' }, { name: 'b' }]
  })
  const hosts = new TestTerminal(cluster)
  await run(hosts, 'hosts', '--json')
  fits(t, JSON.parse(hosts.out), { hosts: [{ name: 'a', state: 'up' }, { name: 'b' }] })
  const ring = new TestTerminal(cluster)
  await run(ring, 'ring')
  t.match(ring.out, /8 partitions, 1 replicas each[^]*a +8 +100.0 %/)
  const asked = t.capture(cluster, 'admin', cluster.admin.bind(cluster))
  const sent = () => asked().flatMap(({ args: [name, request] }) => (name === 'bucket-set' ? [request['properties']] : []))
  const bucket = new TestTerminal(cluster)
  t.equal(await run(bucket, 'bucket', 'set', 'users', 'n=3', 'resolver=last-write-wins', '--json'), 0)
  t.strictSame(sent(), [{ n: 3, resolver: 'last-write-wins' }])
  fits(t, JSON.parse(bucket.out), { n: 3, resolver: 'last-write-wins' })
  const reset = new TestTerminal(cluster)
  t.equal(await run(reset, 'bucket', 'reset', 'users', 'ttl', '--json'), 0)
  t.strictSame(sent(), [{ ttl: null }])
  for (const words of [
    ['set', 'users', 'n=3'],
    ['reset', 'users', 'n']
  ]) {
    await run(new TestTerminal(cluster), 'bucket', ...words)
    t.equal((asked().at(-1)!.args as unknown[])[2], 6_000, 'the timeout outlasts the wait of the host for a change of n')
  }
  fits(t, JSON.parse(reset.out), { ttl: 0, resolver: 'last-write-wins' })
  const resetAll = new TestTerminal(cluster)
  t.equal(await run(resetAll, 'bucket', 'reset', 'users'), 0)
  t.match(resetAll.out, /resolver +siblings/)
  cluster.replies['explain'] = () => Promise.reject(errorOf(fault('not_found', 'there is no admin request explain')))
  const absent = new TestTerminal(cluster)
  t.equal(await run(absent, 'explain', 'a'), 1)
  t.match(absent.err, /there is no admin request explain \(not_found\)/)
})

t.test('status: a healthy cluster and one with a reason → text and JSON show the cluster’s own verdict', async t => {
  const reason = { code: 'host_unready', host: 'a', detail: 'a: gets are not answered' }
  for (const reasons of [[], [reason]]) {
    const cluster = new TestCluster(oneHostDown({ health: { healthy: reasons.length === 0, reasons } }))
    const text = new TestTerminal(cluster)
    await run(text, 'status')
    t.equal(/^carillon: healthy/m.test(text.out), reasons.length === 0)
    t.notMatch(text.out, /but every key can be read/)
    t.equal(text.out.includes(reason.detail), reasons.length > 0)
    const json = new TestTerminal(cluster)
    await run(json, 'status', '--json')
    fits(t, JSON.parse(json.out), { healthy: reasons.length === 0, reasons })
  }
})

t.test(
  'status: a clock 75 s behind → its host and the difference; clocks 10 ms apart → the difference; unknown → no line',
  async t => {
    const outOf = async (...clocks: (readonly [number, number] | undefined)[]) => {
      const hosts = clocks.map((clock, index) => ({
        name: `h${index}`,
        state: 'up',
        version: '0',
        ...(clock === undefined ? {} : { clock_offset_ms: clock[0], clock_error_ms: clock[1] })
      }))
      const cluster = new TestCluster(oneHostDown({ hosts }))
      const terminal = new TestTerminal(cluster)
      await run(terminal, 'status')
      return terminal.out
    }
    t.match(await outOf([0, 2], [-75_000, 3], [1, 2]), /^clocks +h1 is 75\.0 s behind the others$/m)
    t.match(await outOf([0, 2], [-7, 3], [4, 2]), /^clocks +at most 10 ms apart$/m)
    t.notMatch(await outOf(undefined, undefined), /clocks/)
  }
)

t.test('a silent host → named on standard error, and as an additional member in the JSON of each command', async t => {
  const server = 'nats://10.0.0.9:7420'
  const cluster = new TestCluster()
  await putBlind(cluster, 'k', '"v"')
  const silent = [{ server, why: 'it cannot be reached' }]
  for (const words of [['status'], ['hosts'], ['ring'], ['get', 'k'], ['put', 'k', '1'], ['delete', 'k'], ['keys']]) {
    cluster.silentHosts = []
    const before = new TestTerminal(cluster)
    await run(before, ...words, '--json')
    cluster.silentHosts = silent
    const terminal = new TestTerminal(cluster)
    await run(terminal, ...words, '--json')
    const shown = JSON.parse(terminal.out) as Record<string, unknown>
    t.same(shown['silent'], silent, words.join(' '))
    t.same(new Set(Object.keys(shown)), new Set([...Object.keys(JSON.parse(before.out) as object), 'silent']))
  }
  const terminal = new TestTerminal(cluster)
  terminal.silentAtFirst = silent
  await run(terminal, 'hosts')
  t.equal(terminal.err, `no answer from ${server}: it cannot be reached\n`)
  const exported = new TestTerminal(cluster)
  exported.silentAtFirst = silent
  await run(exported, 'export', '--json')
  fits(t, JSON.parse(exported.err), { exported: 0, silent }, 'standard error stays one JSON document')
})

t.test('servers, token and cluster: flags, environment and defaults → flags take precedence, then the environment', async t => {
  const cluster = new TestCluster()
  const plain = new TestTerminal(cluster)
  await run(plain, 'hosts')
  fits(t, plain.connections, [
    {
      servers: ['nats://127.0.0.1:7420', 'nats://127.0.0.1:7421', 'nats://127.0.0.1:7422', 'nats://127.0.0.1:7423'],
      token: '',
      cluster: 'carillon'
    }
  ])
  const environment = { servers: 'nats://e:1', token: 'from-environment', cluster: 'e' }
  const configured = new TestTerminal(cluster, undefined, environment)
  await run(configured, 'hosts')
  fits(t, configured.connections, [{ servers: ['nats://e:1'], token: 'from-environment', cluster: 'e' }])
  const flagged = new TestTerminal(cluster, undefined, environment)
  await run(flagged, 'hosts', '--servers', 'nats://f:1', '--token', 'from-flag')
  fits(t, flagged.connections, [{ servers: ['nats://f:1'], token: 'from-flag', cluster: 'e' }])
  const wrong = new TestTerminal(cluster, undefined, { servers: 'http://h' })
  t.equal(await run(wrong, 'hosts'), 2)
  t.match(wrong.err, /CARILLON_SERVERS is not valid: "http:\/\/h" is not a NATS address/)
})

t.test('status: all owners joining → exit 0; the only owner down → partitions without a quorum, exit 1', async t => {
  for (const [state, status] of [
    ['joining', 0],
    ['down', 1]
  ] as const) {
    const cluster = new TestCluster(oneHostDown({ hosts: [{ name: 'a', state, version: '0' }] }))
    const terminal = new TestTerminal(cluster)
    t.equal(await run(terminal, 'status'), status)
    t.equal(terminal.out.startsWith('carillon: 100 % of the keys cannot be read or written\n'), status === 1)
  }
})

t.test('get: a value with control characters → escaped on a terminal, exact for a program', async t => {
  const cluster = new TestCluster()
  const value = 'one\r\n\u001b[32mtwo\u009b2J\r'
  await putBlind(cluster, 'a', value)
  const printed = async (columns: number, ...keys: string[]) => {
    const terminal = new TestTerminal(cluster)
    terminal.output.columns = columns
    await run(terminal, 'get', ...keys)
    return terminal.out
  }
  t.equal(await printed(0, 'a'), value)
  t.equal(await printed(80, 'a'), 'one\n\\x1b[32mtwo\\x9b2J\\x0d\n')
  t.equal(await printed(80, 'a', 'a'), 'a\tone\n\\x1b[32mtwo\\x9b2J\\x0d\n'.repeat(2))
})

t.test('any command on a terminal → control characters are escaped, colours stay, and JSON keeps its meaning', async t => {
  let shown = ''
  const write = (text: string, written: () => void): void => {
    shown = text
    written()
  }
  const sink = sinkOf({ isTTY: true, write } as never, false)
  await sink.write(`${painted(sink, 'red', 'a\tb')}\u001b]0;title\u0007\u001b[8m\r.\n`)
  t.equal(shown, '\u001b[31ma\tb\u001b[0m\\u001b]0;title\\u0007\\u001b[8m\\u000d.\n')
  await sink.write(Buffer.from(JSON.stringify(['\u009b2J\u007fé'])))
  t.equal(shown, '["\\u009b2J\\u007fé"]')
})

t.test('an option that would have no effect → exit 2 with its name, before any connection', async t => {
  const lines = {
    'commit --within 5': '--within has no effect without --wait',
    'repair --within 5': '--within',
    'leave a --now --within 5': '--within',
    'remove a --abort --wait': '--wait has no effect with --abort',
    'audit --verify --since 1h': '--since',
    'slow r1 --slowest': '--slowest',
    'restore dir --close -b a': '--bucket',
    'restore dir --close --no-verify': '--no-verify',
    'certificates dir --user ann --san a': '--san',
    'bench --token secret': '--token has no effect without --servers',
    'bench --servers h:1 --hosts 5': '--hosts',
    'bench --rate 10 --in-flight 1': '--in-flight',
    'bench --read-share 0.9': '--read-share',
    'simulate --scenario file --minutes 1': '--minutes has no effect with --scenario',
    'simulate --replay file --faults none': '--faults has no effect with --replay',
    'simulate --seeds 1..2 --runs 9': '--runs',
    'update k {"increment":1,"id":"a"} --id b': '--id'
  }
  for (const [line, text] of Object.entries(lines)) {
    const terminal = new TestTerminal(new TestCluster())
    const status = await run(terminal, ...line.split(' '))
    fits(t, [status, terminal.err, terminal.connections.length], [2, including(`carillon: ${text}`), 0], line)
  }
})

t.test('carillon ring → names the hosts that share data: the closest six as text, and all as JSON', async t => {
  const owners = ['abc', 'ade', 'afg', 'ahi', 'iha'].map(own => own.split(''))
  const cluster = new TestCluster({ ring: () => ({ epoch: '1', partitions: 5, replicas: 3, owners }) })
  const [text, json] = [new TestTerminal(cluster), new TestTerminal(cluster)]
  await run(text, 'ring')
  t.match(text.out, /SHARES DATA WITH\na .* h, i, b, c, d, e and 2 more\nb .* a, c\n/)
  await run(json, 'ring', '--json')
  fits(t, JSON.parse(json.out), { owners, mates: { a: 'hibcdefg'.split(''), b: ['a', 'c'] } })
})

t.test('carillon ring → names the placement, which is spread if a host of an earlier release names none', async t => {
  for (const [given, shown] of [
    [{ placement: 'teams' }, 'teams'],
    [{}, 'spread']
  ] as const) {
    const ring = () => ({ epoch: '1', partitions: 1, replicas: 1, owners: [['a']], ...given })
    const terminal = new TestTerminal(new TestCluster({ ring }))
    await run(terminal, 'ring')
    fits(t, terminal.out, including(`each, placement ${shown}\n`))
  }
})

t.test('carillon explain: a replica that did not answer → its counts are shown as unknown, not as 0', async t => {
  const empty = { role: 'primary', state: 'up', found: false, dots: [], siblings: 0, tombstone: false, digest: '', bytes: 0 }
  const preference = [
    { ...empty, host: 'a', reached: true },
    { ...empty, host: 'b', reached: false }
  ]
  const explain = () => ({ partition: 1, preference, hints: [], agree: true, tombstone_waits: null })
  const terminal = new TestTerminal(new TestCluster({ explain }))
  await run(terminal, 'explain', 'cart')
  t.match(terminal.out, /^a +up +no +0 +0 *$/m)
  t.match(terminal.out, /^b +up +no answer +- +- *$/m)
})

t.test('carillon explain: no replica answered → says so, and not that they agree', async t => {
  const preference = [{ host: 'a', role: 'primary', state: 'down', reached: false, dots: [] }]
  const explain = () => ({ partition: 1, preference, hints: [], agree: true, tombstone_waits: null })
  const terminal = new TestTerminal(new TestCluster({ explain }))
  await run(terminal, 'explain', 'cart')
  t.equal(terminal.out.split('\n')[1], 'no replica answered')
})

t.test('carillon explain → says what the purge of a tombstone waits for, and nothing if there is no tombstone', async t => {
  for (const [waits, line] of [
    ['the ring is changing', 'the tombstone is not purged yet: the ring is changing'],
    ['', 'the tombstone is not purged yet: it is waiting for its turn'],
    [null, '']
  ] as const) {
    const explain = () => ({ partition: 1, preference: [], hints: [], agree: true, tombstone_waits: waits })
    const terminal = new TestTerminal(new TestCluster({ explain }))
    await run(terminal, 'explain', 'cart')
    t.equal(terminal.out.split('\n')[2], line)
  }
})
