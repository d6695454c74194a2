import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import type { BenchReport } from '../../../bench/peers/report.ts'
import { program } from './program.ts'
import { run, TestTerminal } from '../../cli/test-terminal.ts'
import { fits } from '../../patterns.ts'

t.test('bench: invalid peers, options or files → an error before anything is started', async t => {
  const cases: [string[], number, RegExp][] = [
    [['--peers', 'redis,mysql'], 2, /Expected redis, etcd, nats-kv, nats-kv-flushed, dynomite, each at most once/],
    [['--peers', 'redis,redis'], 2, /each at most once/],
    [['--peers', ''], 2, /Expected/],
    [['--door', 'nats,grpc'], 2, /Expected client, nats, thread, http, each at most once/],
    [['--door', 'http', '--reads-from', 'owners'], 2, /--reads-from has no effect unless --door includes client/],
    [['--rate', '5', '--also-rate', '9'], 2, /cannot be used with option '--rate/],
    [['--quick', '--seconds', '5'], 2, /cannot be used with option '--seconds/],
    [['--quick', '--warm-hosts', '8'], 2, /cannot be used with option '--quick/],
    [['--sustained', '1', '--rounds', '3'], 2, /cannot be used with option '--rounds/],
    [['--sustained', '1', '--quick'], 2, /cannot be used with option/],
    [['--plot', '/no/such/folder/plot.svg'], 1, /\/no\/such\/folder\/plot.svg cannot be written/],
    [['--markdown', '/no/such/folder/figures.md'], 1, /figures.md cannot be written/]
  ]
  for (const [words, status, expected] of cases) {
    const terminal = new TestTerminal()
    t.equal(await run(terminal, 'bench', ...words), status, words.join(' '))
    fits(t, terminal.err, expected)
    t.equal(terminal.out, '')
    t.notMatch(terminal.err, /starting/)
  }
})

t.test('bench --peers: a temporary cluster and its peers → rows, ratios, targets, a plot and a Markdown file', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'carillon-test-'))
  t.teardown(() => rmSync(folder, { recursive: true, force: true }))
  const [plot, markdown] = [join(folder, 'plot.svg'), join(folder, 'figures.md')]
  const peers = ['--peers', 'redis,dynomite']
  const words = ['bench', ...peers, '--in-flight', '1', '--seconds', '0.2', '--rounds', '2', '--keys', '20', '--json']
  const { out, err } = await program([
    ...words,
    '--warm-hosts',
    '0.05',
    '--acks-from',
    'owners',
    '--plot',
    plot,
    '--markdown',
    markdown
  ])
  t.equal(err.match(/carillon: put, 1 in flight, warming up/g)?.length, 2, 'the hosts get a further warm-up')
  const report = JSON.parse(out) as BenchReport
  const skippedPeers = report.skipped!.map(each => each.peer)
  for (const { peer, reason } of report.skipped!) {
    t.match(reason, 'is not on the PATH')
    t.comment(`SKIPPED: ${peer}: ${reason}`)
    t.match(err, `${peer} is skipped`)
  }
  const rowNames = new Set(report.rows.map(row => `${row.system}/${row.mode}/${row.op}/${row.in_flight}`))
  for (const row of ['carillon//put', 'carillon//get', 'carillon/committed/put', 'carillon/R=1/get', 'nats//request'])
    t.ok(rowNames.has(`${row}/1`), row)
  for (const op of skippedPeers.includes('redis') ? [] : ['put', 'get'])
    for (const mode of ['shared connection', 'connection per client']) t.ok(rowNames.has(`redis/${mode}/${op}/1`), mode)
  t.same(report.rows[0]?.promised, { replicas: 3, r: 2, w: 2, durability: 'flushed' })
  for (const row of report.rows) t.equal(row.figures_of_rounds.length, 2)
  t.ok(report.ratios!.every(each => each.peer === 'redis'))
  for (const { system, operations, cpu_us_per_op } of report.rows)
    if (system === 'redis') t.ok(operations === 0 || typeof cpu_us_per_op.peer === 'number')
  t.ok(skippedPeers.includes('redis') || report.targets?.every(each => !each.why.startsWith('redis was')))
  t.ok(report.targets?.some(each => each.why === 'etcd was not part of this run'))
  t.match(readFileSync(plot, 'utf8'), 'carillon, committed')
  t.match(readFileSync(markdown, 'utf8'), '| carillon |')
})
