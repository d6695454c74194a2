import type { Page } from 'playwright-core'
import type { ClusterShown, HostShown, RingShown } from '../../ops/cluster/cluster.ts'
import type { BusiestOfHosts } from '../../ops/busiest/busiest.ts'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import type { PlanShown } from '../../ops/plans/plan.ts'
import type { ReachOfHosts, ReachShown } from '../../ops/reach/reach.ts'
import type { WorkShown } from '../../ops/repair/work.ts'
import { bucketDefaults } from '../../model/bucket-properties.ts'
import { FigureHistory } from '../../model/history/figure-history.ts'
import { figuresBetween, noTotals } from '../../model/history/host-totals.ts'
import type { ActorDescription } from '../../runtime/actor.ts'

const hostsCount = 100
const partitions = 1_024
const dataThreads = 4
const down = 3
const cutOff = 17

const names = Array.from({ length: hostsCount }, (_, at) => `store-eu-west-1${'abc'[at % 3]}-${String(at).padStart(3, '0')}`)

function hostOf(name: string, at: number): HostShown {
  const state = at < down ? 'down' : at === down ? 'suspect' : 'up'
  return {
    name,
    uid: at + 1,
    incarnation: 1,
    state,
    dc: 'eu-west-1',
    zone: `eu-west-1${'abc'[at % 3]}`,
    weight: 1,
    pid: 1_000 + at,
    http: `https://${name}.store.example.org:7070`,
    nats: `tls://${name}.store.example.org:7420`,
    partitions: Math.floor((3 * partitions) / hostsCount),
    version: '0.2.0',
    wire: { least: 1, most: 4 },
    ready: state === 'up',
    clock_offset_ms: 2,
    clock_error_ms: 1
  }
}

const cluster: ClusterShown = {
  cluster: 'orders-production',
  cluster_id: 'c0ffee',
  epoch: '0a1b2c3d',
  datacenters: ['eu-west-1'],
  wire: 4,
  hosts: names.map(hostOf),
  plan: null,
  health: {
    healthy: false,
    reasons: names.slice(0, down + 1).map(host => ({ code: 'host_away' as const, host, detail: `${host} is down` }))
  }
}

const ring: RingShown = {
  epoch: '0a1b2c3d',
  partitions,
  replicas: 3,
  owners: Array.from({ length: partitions }, (_, partition) => [0, 1, 2].map(step => names[(partition + step) % hostsCount]!))
}

function historyOf(host: string, samples: number): HostHistoryShown {
  const history = new FigureHistory(samples, 10_000)
  const endMs = Date.now() - (Date.now() % 10_000)
  const figures = figuresBetween(noTotals(0), {
    ...noTotals(10_000),
    gets: { bounds: [0.01, 0.1], counts: [120_000, 30, 0] },
    directReads: 200_000,
    cpuSeconds: 18,
    memoryBytes: 2 ** 30,
    diskUsedBytes: 2 ** 36,
    diskBytes: 2 ** 37
  })
  for (let at = samples; at > 0; at--) history.add(endMs - at * 10_000, 10_000, figures)
  return { host, ...history.shown(samples) }
}

function actorOf(host: string, thread: string, name: string, children: readonly ActorDescription[] = []): ActorDescription {
  const hasCrashed = name === 'vnode-8'
  return {
    name,
    kind: children.length > 0 ? 'supervisor' : name.replace(/-\d+$/, ''),
    thread: `${host}.${thread}`,
    state: 'running',
    incarnation: 1,
    restarts: hasCrashed ? 2 : 0,
    mailbox: { length: 0, limit: children.length > 0 ? 0 : 4_096, handled: 1_000, refused: 0 },
    last_crash: hasCrashed ? { at: new Date().toISOString(), error: 'a fault\n  at put', message_kind: 'write' } : null,
    children
  }
}

function treeOf(host: string): ActorDescription {
  const threads = Array.from({ length: dataThreads }, (_, thread) => {
    const own = Array.from({ length: partitions / dataThreads }, (_, at) => `vnode-${at * dataThreads + thread}`)
    const vnodes = own.map(name => actorOf(host, `data-${thread}`, name))
    return actorOf(host, `data-${thread}`, `data-${thread}`, [
      actorOf(host, `data-${thread}`, 'vnodes', vnodes),
      actorOf(host, `data-${thread}`, 'coordinator')
    ])
  })
  return actorOf(host, 'main', host, threads)
}

const since = '2026-01-01T03:12:07.311Z'

/** One host reaches 40 others only through a third, and three pairs have trouble of their own. */
function reachOf(): ReachOfHosts {
  const pair = (from: number, to: number, isLink = false): ReachShown => ({
    from: names[from]!,
    to: names[to]!,
    probes: { state: isLink ? 'directly' : 'through_others', since },
    route: { state: 'open', since },
    links: isLink ? { state: 'failing', since } : null
  })
  const star = Array.from({ length: 40 }, (_, at) => [pair(cutOff, 30 + at), pair(30 + at, cutOff)]).flat()
  const pairs = [...star, pair(20, 21), pair(22, 23), pair(23, 22), pair(24, 25, true)]
  return { hosts: names.slice(down), silent: [], unreached: names.slice(0, down), pairs }
}

function busiest(): BusiestOfHosts {
  const load = (at: number) => ({ requests: 60_000 - at * 1_400, bytes: 2 ** 28, errors: at % 7, share: 0.2 / (at + 1) })
  const about = (at: number) => ({
    minute: load(at),
    hour: load(at),
    requests_per_minute: Array.from({ length: 60 }, (_, minute) => (minute * (at + 3) * 7) % 900)
  })
  const rows = Array.from({ length: 40 }, (_, at) => about(at))
  return {
    hosts: names.slice(down),
    silent: [],
    total: { minute: load(0), hour: load(0) },
    clients: rows.map((row, at) => ({ client: `checkout-service-${at}`, addresses: [`10.20.${at}.7`, `10.20.${at}.8`], ...row })),
    buckets: rows.slice(0, 30).map((row, at) => ({ bucket: `customer-sessions-${at}`, ...row })),
    keys: rows.map((row, at) => ({ bucket: 'customer-sessions-1', key: `session:${'0123456789abcdef'.repeat(3)}:${at}`, ...row }))
  }
}

function work(): WorkShown {
  const about = { state: 'running' as const, ready: true, fence: 1, lost: 0, runs: 3, figures: { keys: 12_000 }, totals: {} }
  const progress = { partitions: 30, compared: 12, checking: 15, differing: 3, keys_done: 400_000, keys: 1_900_000 }
  const itemsOf = (at: number) =>
    names.slice(0, 12).map((subject, other) => ({
      job: `exchange/${subject}`,
      kind: 'exchange' as const,
      subject,
      ...about,
      comparison: { ...progress, oldest_partition: 7, uncompared_ms: 90_000 },
      state: (at + other) % 5 === 0 ? ('running' as const) : ('waiting' as const)
    }))
  return { hosts: names.map((host, at) => ({ host, reached: at >= down, items: at < down ? [] : itemsOf(at) })) }
}

function plan(): { readonly plan: PlanShown } {
  const loads = names.map((host, at) => ({
    host,
    replicas_before: 30,
    replicas_after: at < 10 ? 34 : 30,
    share_before: 0.01,
    share_after: 0.011
  }))
  const changes = names.slice(40, 56).map(host => ({ change: 'leave' as const, host, stands: 'waiting' as const }))
  const steps = changes.map(({ change, host }) => ({
    change,
    host,
    replicas: 30,
    bytes: 2 ** 36,
    seconds: 900,
    quorum_margin: 1
  }))
  const pace = { seconds_expected: 14_000, bytes_per_second: 2 ** 26, rate: 'assumed' as const }
  const amount = { quorum_margin: 1, replicas_to_move: 480, bytes_to_move: 2 ** 40, bytes_are_exact: false, throttle: 0 }
  const about = { id: 1, keeper: names[5]!, by: 'operator' as const, state: 'staged' as const, waits_for: [] }
  return {
    plan: { ...about, changes, loads, steps, owners_after: ring.owners.toReversed(), ...amount, ...pace } as unknown as PlanShown
  }
}

function answerTo({ pathname, searchParams }: URL): unknown {
  const host = searchParams.get('host') ?? names[down + 1]!
  switch (pathname.replace('/api/v1/', '')) {
    case 'access':
      return { user: null, role: 'admin', reads: ['*'], writes: ['*'] }
    case 'cluster':
      return cluster
    case 'ring':
      return ring
    case 'ring/moves':
      return { moves: [], bytes: 0 }
    case 'history':
      return historyOf(host, Number(searchParams.get('samples') ?? 360))
    case 'actors':
      return { host, tree: treeOf(host) }
    case 'reach':
      return reachOf()
    case 'busiest':
      return busiest()
    case 'work':
      return work()
    case 'plan':
      return plan()
    case 'slow':
      return { requests: [], hosts: names.map(host => ({ host, reached: true, slow_request_ms: 250 })) }
    case 'log':
      return { lines: [], more: false, hosts: names.map(host => ({ host, reached: true })) }
    case 'buckets':
      return { buckets: Array.from({ length: 400 }, (_, at) => `customer-sessions-${at}`) }
    case 'bucket-list': {
      const about = { properties: bucketDefaults, own: [], size: { keys: 1_234_567_890, bytes: 2 ** 42 } }
      const buckets = Array.from({ length: 400 }, (_, at) => ({ bucket: `customer-sessions-${at}`, ...about }))
      return { buckets, defaults: bucketDefaults }
    }
    default:
      return {}
  }
}

/** Makes the console show a cluster of 100 hosts and 1,024 partitions, some of them with trouble. */
export async function showLargeCluster(page: Page): Promise<void> {
  await page.route('**/api/v1/**', async route => {
    const url = new URL(route.request().url())
    if (url.pathname.endsWith('/events')) return route.fulfill({ contentType: 'text/event-stream', body: '' })
    return route.fulfill({ json: answerTo(url) })
  })
}
