import t from 'tap'
import type { BusiestOfHosts, BusyClient } from '../../ops/busiest/busiest.ts'
import type { ClusterHealth } from '../../ops/cluster/cluster-health.ts'
import { errorOf } from '../../api/requests/errors.ts'
import type { Screen } from '../../cli/text/screen.ts'
import { fault } from '../../model/fault.ts'
import { FigureHistory } from '../../model/history/figure-history.ts'
import { figuresBetween, type HostTotals, noTotals } from '../../model/history/host-totals.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { fits } from '../patterns.ts'
import { fileWorkDone } from '../file-work.ts'
import { TestCluster } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

/** Hosts that report a load, and some that hang. Time is virtual. */
class LoadedCluster extends TestCluster {
  readonly clock = new VirtualClock()
  readonly names: readonly string[]
  readonly hung = new Set<string>()
  totals: Partial<HostTotals> = {}
  busiest: Partial<BusiestOfHosts> = { clients: [], buckets: [], keys: [], silent: [] }
  /** Undefined: the hosts do not tell. */
  findings: readonly object[] | undefined = []
  health: ClusterHealth = { healthy: true, reasons: [] }

  constructor(names: readonly string[]) {
    super()
    this.names = names
  }

  override async admin(name: string, request: Readonly<Record<string, unknown>>, timeoutMs = 2_000): Promise<unknown> {
    if (name === 'cluster') {
      const hosts = this.names.map(host => ({ name: host, state: 'up', ready: !this.hung.has(host) }))
      return { cluster: 'carillon', hosts, health: this.health }
    }
    if (name === 'findings') return this.findings === undefined ? {} : { findings: this.findings }
    if (name === 'busiest') return this.busiest
    if (name !== 'history') return super.admin(name, request)
    const host = String(request['host'])
    if (this.hung.has(host)) {
      await new Promise<void>(resolve => void this.clock.after(timeoutMs, resolve))
      throw errorOf(fault('timeout', `${host} gave no answer`))
    }
    const interval = new FigureHistory(1, 10_000)
    interval.add(
      0,
      10_000,
      figuresBetween(noTotals(0), { ...noTotals(10_000), diskBytes: 100, diskUsedBytes: 40, ...this.totals })
    )
    return { host, ...interval.shown(1) }
  }
}

class ScreenTerminal extends TestTerminal {
  override readonly clock: Clock
  readonly screen: Screen | undefined
  readonly frames: string[][] = []
  press: (key: string) => void = () => {}
  isOpen = false

  constructor(cluster: LoadedCluster, size: { columns: number; rows: number } | undefined) {
    super(cluster)
    this.clock = cluster.clock
    this.screen = size && {
      ...size,
      open: onKey => {
        this.isOpen = true
        this.press = onKey
        return () => {
          this.isOpen = false
        }
      },
      draw: lines => void this.frames.push([...lines])
    }
  }
}

/** Lets virtual time pass until the condition holds. */
async function pass(clock: VirtualClock, holds: () => boolean): Promise<void> {
  for (let step = 0; step < 10_000; step++) {
    if (holds()) return
    await fileWorkDone()
    clock.advance(10)
  }
  throw new Error('not within 100 virtual seconds')
}

async function finished(clock: VirtualClock, running: Promise<number>): Promise<number> {
  let status: number | undefined
  void running.then(ended => (status = ended))
  await pass(clock, () => status !== undefined)
  return status!
}

t.test('top: no terminal, one of 3 hosts hangs → one table within 80 columns, which says so', async t => {
  const cluster = new LoadedCluster(['a', 'b', 'c'])
  cluster.hung.add('b')
  cluster.totals = { directReads: 20_000, gets: { bounds: [0.01, 0.1], counts: [500, 0, 0] }, refused: 35 }
  const terminal = new ScreenTerminal(cluster, undefined)
  t.equal(await finished(cluster.clock, run(terminal, 'top')), 0)
  const lines = terminal.out.split('\n')
  t.match(lines[0], 'carillon: 2 of 3 hosts up, 4100 gets, 0 puts, 7.0 errors a second')
  t.equal(lines[1], 'b does not answer')
  t.match(lines[4], /^b +silent +–/)
  t.match(lines[5], /^a +up +2050 +0 +9\.9 +– +3\.5 +0\.0 +40 % +0$/)
  t.ok(lines.every(line => line.length <= 80))
})

t.test('top: a screen, a host hangs meanwhile → the others are refreshed every 2 s; q ends it', async t => {
  const cluster = new LoadedCluster(['a', 'b'])
  const terminal = new ScreenTerminal(cluster, { columns: 80, rows: 24 })
  const running = run(terminal, 'top')
  const last = (): string => terminal.frames.at(-1)?.join('\n') ?? ''
  await pass(cluster.clock, () => last().includes('Nothing needs attention'))
  cluster.hung.add('b')
  await pass(cluster.clock, () => /^b +silent/m.test(last()))
  const [shown, atMs] = [terminal.frames.length, cluster.clock.now()]
  await pass(cluster.clock, () => terminal.frames.length === shown + 5)
  t.ok(cluster.clock.now() - atMs < 10_500, `5 refreshes in ${cluster.clock.now() - atMs} ms`)
  t.match(last(), /^a +up +0/m)
  cluster.hung.clear()
  await pass(cluster.clock, () => /^b +up +0/m.test(last()))
  t.ok(terminal.isOpen)
  terminal.press('q')
  t.equal(await finished(cluster.clock, running), 0)
  t.notOk(terminal.isOpen, 'the terminal is as before')
  t.ok(cluster.isClosed)
})

t.test('top: 40 hosts with 30 reasons on a small screen → everything fits, trouble first, the rest is counted', async t => {
  const cluster = new LoadedCluster(Array.from({ length: 40 }, (_, at) => `a-host-with-a-long-name-${at}`))
  cluster.hung.add(cluster.names[39]!)
  const detail = 'a reason that is longer than the small screen on which it is shown'
  cluster.health = { healthy: false, reasons: Array.from({ length: 30 }, () => ({ code: 'host_away', host: null, detail })) }
  for (const rows of [24, 12, 7]) {
    const terminal = new ScreenTerminal(cluster, { columns: 80, rows })
    const running = run(terminal, 'top')
    await pass(cluster.clock, () => /silent/.test(terminal.frames.at(-1)?.join('\n') ?? ''))
    terminal.press('\u0003')
    t.equal(await finished(cluster.clock, running), 0)
    const frame = terminal.frames.at(-1)!
    t.equal(frame.length, rows)
    t.ok(frame.every(line => line.length <= 80))
    t.match(frame[frame.findIndex(line => line.startsWith('HOST')) + 1], /silent/)
    fits(t, frame.slice(-2), [/^and \d+ more hosts and \d+ more lines$/, /^b: busiest .* q: quit$/])
  }
})

t.test('top --json: → one line every refresh until it is interrupted, and a single one with --once', async t => {
  const cluster = new LoadedCluster(['a'])
  const terminal = new ScreenTerminal(cluster, { columns: 80, rows: 24 })
  const running = run(terminal, 'top', '--json')
  await pass(cluster.clock, () => terminal.written.length === 3)
  terminal.interrupt()
  t.equal(await finished(cluster.clock, running), 0)
  const shown = JSON.parse(terminal.out.split('\n')[0]!)
  fits(t, shown, { cluster: 'carillon', healthy: true, attention: [], hosts: [{ name: 'a', state: 'up', silent: false }] })
  t.equal(shown.hosts[0].figures.disk_used_bytes, 40)
  t.same(terminal.frames, [])
  const once = new ScreenTerminal(cluster, undefined)
  t.equal(await finished(cluster.clock, run(once, 'top', '--json', '--once')), 0)
  t.equal(once.written.length, 1)
})

function clientOf(client: string, requests: number, share: number, addresses: readonly string[] = []): BusyClient {
  const load = { requests, bytes: 60 * 2_048, errors: 0, share }
  return { client, addresses, minute: load, hour: load, requests_per_minute: [] }
}

t.test(
  'top --busiest: 30 clients, one with a long name, and 40 keys → the busiest within 80 columns and 24 lines; b shows the hosts',
  async t => {
    const cluster = new LoadedCluster(['a', 'b'])
    const few = Array.from({ length: 29 }, (_, at) => clientOf(`10.0.0.${at}`, 30, 0.01))
    const requests = { minute: { requests: 600, share: 0.5 }, hour: { requests: 600, share: 0.5 }, requests_per_minute: [] }
    const keys = Array.from({ length: 40 }, (_, at) => ({ ...requests, bucket: 'carts', key: `cart-${at}` }))
    const buckets = [{ ...requests, bucket: 'carts' }]
    cluster.busiest = {
      clients: [clientOf('orders'.repeat(10), 90_000, 0.71, ['10.1.2.3']), ...few],
      buckets,
      keys,
      silent: ['b']
    }
    const once = new ScreenTerminal(cluster, undefined)
    t.equal(await finished(cluster.clock, run(once, 'top', '--busiest', '--once')), 0)
    const lines = once.out.trimEnd().split('\n')
    t.match(lines[4], /^orders.+… +1500 +71 % +2\.0 KiB +0 +90\.0k$/)
    t.equal(lines.at(-1), 'not included: b')
    t.match(lines.at(-2), /^carts\/cart-39 +10 +50 % +600$/)
    t.ok(lines.every(line => line.length <= 80))
    const terminal = new ScreenTerminal(cluster, { columns: 80, rows: 24 })
    const running = run(terminal, 'top', '--busiest')
    const last = (): string => terminal.frames.at(-1)?.join('\n') ?? ''
    await pass(cluster.clock, () => /^CLIENT/m.test(last()))
    t.match(last(), /^CLIENT \(\d of 30\)[^]+^BUCKET [^]+^KEY \(\d of 40\)/m)
    t.ok(terminal.frames.at(-1)!.length <= 24)
    t.match(last(), /\nb: hosts +q: quit$/)
    terminal.press('b')
    await pass(cluster.clock, () => /^HOST/m.test(last()))
    terminal.press('q')
    t.equal(await finished(cluster.clock, running), 0)
    const json = new ScreenTerminal(cluster, undefined)
    t.equal(await finished(cluster.clock, run(json, 'top', '--busiest', '--json', '--once')), 0)
    t.equal(JSON.parse(json.out).busiest.clients.length, 30)
  }
)

t.test('top: the cluster is healthy, but has a finding or does not tell → no all-clear', async t => {
  for (const [findings, line] of [
    [[{ code: 'certificate', hosts: ['a'], detail: 'the certificate expires' }], 'a: the certificate expires'],
    [undefined, 'The hosts are healthy; carillon doctor runs more checks.']
  ] as const) {
    const cluster = new LoadedCluster(['a'])
    cluster.findings = findings
    const terminal = new ScreenTerminal(cluster, undefined)
    t.equal(await finished(cluster.clock, run(terminal, 'top')), 0)
    t.equal(terminal.out.split('\n')[1], line)
  }
})
