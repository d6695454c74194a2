import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import type { LogLineShown, LogShown } from '../../ops/log/log.ts'
import { fits } from '../patterns.ts'
import { TestCluster } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

class TalkingCluster extends TestCluster {
  readonly asked: Readonly<Record<string, unknown>>[] = []
  readonly lines: LogLineShown[] = []
  hung = false

  say(host: string, text: string, more: Partial<LogLineShown> = {}): void {
    const id = this.lines.length + 1
    const at = new Date(Date.UTC(2026, 0, 1) + id).toISOString()
    this.lines.push({ id, at, host, level: 'info', part: 'host', text, request: null, fields: {}, ...more })
  }

  override async admin(name: string, request: Readonly<Record<string, unknown>>): Promise<unknown> {
    if (name !== 'log') return super.admin(name, request)
    this.asked.push(request)
    const hosts = ['a', 'b'].map(host => ({ host, reached: !(this.hung && host === 'b') }))
    return { lines: this.lines.toReversed(), more: false, hosts } satisfies LogShown
  }
}

t.test('carillon log: → one line for each, the newest last; a host that hangs is named on standard error', async t => {
  const cluster = new TalkingCluster()
  cluster.say('a', 'a host is down', { part: 'membership', fields: { member: 'b', incarnation: 3 } })
  cluster.say('a', 'broken\n\u001b[31m', { level: 'error', request: 'req-1' })
  cluster.hung = true
  const terminal = new TestTerminal(cluster)
  t.equal(await run(terminal, 'log', '--level', 'info', '--grep', 'o', '--since', '10m', '--part', 'host', '-n', '5'), 0)
  t.equal(
    terminal.out,
    '2026-01-01T00:00:00.001Z info  a membership: a host is down  member=b incarnation=3\n' +
      '2026-01-01T00:00:00.002Z error a host: broken \\x1b[31m  request=req-1\n'
  )
  t.match(terminal.err, 'no answer from b: those lines are missing')
  t.same(cluster.asked, [{ since: '10m', level: 'info', part: 'host', text: 'o', limit: '5' }])
})

t.test('carillon log --follow --json: → each line once, until it is interrupted', async t => {
  const cluster = new TalkingCluster()
  cluster.say('a', 'one')
  const terminal = new TestTerminal(cluster)
  const running = run(terminal, 'log', '--follow', '--json')
  await until('the command goes on', () => cluster.asked.length === 1)
  cluster.say('b', 'two')
  await until('the command goes on', () => terminal.out.includes('two'))
  terminal.interrupt()
  t.equal(await running, 0)
  fits(
    t,
    terminal.out
      .trimEnd()
      .split('\n')
      .map(line => JSON.parse(line)),
    [{ text: 'one' }, { text: 'two' }]
  )
  fits(t, cluster.asked[1], { since: /^\d+s$/ })
})

t.test('carillon log: a wrong time, level or part → refused before the cluster is asked', async t => {
  const cluster = new TalkingCluster()
  for (const words of [
    ['--since', 'monday'],
    ['--level', 'loud'],
    ['--part', 'engine'],
    ['--follow', '--until', '1m']
  ]) {
    const terminal = new TestTerminal(cluster)
    t.equal(await run(terminal, 'log', ...words), 2, words.join(' '))
    t.not(terminal.err, '')
  }
  t.same(cluster.asked, [])
})

t.test('carillon log level: → one row for hosts with the same level; PART=LEVEL changes it for a while', async t => {
  class Leveled extends TalkingCluster {
    override async admin(name: string, request: Readonly<Record<string, unknown>>): Promise<unknown> {
      this.asked.push({ name, ...request })
      const level = (host: string) => ({
        part: 'bus',
        level: host === 'b' ? 'debug' : 'info',
        changed: host === 'b',
        until: null
      })
      return { hosts: ['a', 'b', 'c'].map(host => ({ host, reached: host !== 'c' || !this.hung, levels: [level(host)] })) }
    }
  }
  const cluster = new Leveled()
  const terminal = new TestTerminal(cluster)
  t.equal(await run(terminal, 'log', 'level', 'bus=debug', 'vnode=default', '--host', 'b', '--for', '10m'), 0)
  t.same(cluster.asked, [{ name: 'log-levels-set', host: 'b', for: '10m', levels: { bus: 'debug', vnode: 'default' } }])
  t.match(terminal.out, /^bus +info +a, c$/m)
  t.match(terminal.out, /^bus +debug +the host stops +b$/m)
  cluster.hung = true
  const other = new TestTerminal(cluster)
  t.equal(await run(other, 'log', 'level'), 1)
  t.match(other.err, 'no answer from c')
  fits(t, cluster.asked[1], { name: 'log-levels-get' })
  for (const words of [['engine=debug'], ['bus'], ['bus=loud'], ['bus=info', 'bus=warn'], ['--for', '10m']])
    t.equal(await run(new TestTerminal(cluster), 'log', 'level', ...words), 2, words.join(' '))
  t.equal(cluster.asked.length, 2)
})
