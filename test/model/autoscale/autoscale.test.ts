// test: gate
import t from 'tap'
import {
  type AutoscaleMemory,
  type AutoscaleSettings,
  decide as decideWithRing,
  type Decision,
  firstMemory,
  type Observation as WholeObservation
} from '../../../model/autoscale/autoscale.ts'
import { lastOf } from '../../../model/autoscale/host-order.ts'
import type { KnownLayouts } from '../../../model/autoscale/layout.ts'
import { newHost } from '../members.ts'
import { type HostLoad, loadBetween, type LoadSample, quantile } from '../../../model/autoscale/load.ts'
import { requestCost } from '../../../model/capacity/request-cost.ts'
import fc from '../../properties.ts'
import { fits } from '../../patterns.ts'

type Observation = Omit<WholeObservation, 'ring'>

const layouts: KnownLayouts = new Map()

/** Decides for equal hosts in one zone. */
function decide(given: AutoscaleSettings, memory: AutoscaleMemory, seen: Observation): Decision {
  const members = seen.hosts.map(({ name, isWaiting }, at) =>
    newHost(name, at + 1, isWaiting ? { isWaiting, state: 'joining', standing: 'joining' } : { seat: at })
  )
  return decideWithRing(
    given,
    memory,
    { ...seen, ring: { members, shape: { partitions: 256, replicas: 3, placement: 'spread' } } },
    layouts
  )
}

const idle: HostLoad = { requestsPerSecond: 0, refusedPerSecond: 0, cpu: 0, utilization: 0, p99Ms: 0, disk: 0, diskData: 0 }
const settings: AutoscaleSettings = {
  hostsMin: 3,
  hostsMax: 9,
  targets: { utilization: 0.6, cpu: 0.6, requestsPerSecond: 0, p99Ms: 50, disk: 0.7 },
  shrinkBelow: 0.7,
  growLooks: 3,
  shrinkLooks: 10,
  cooldownMs: 30_000,
  waitMs: 300_000,
  vetoMs: 900_000
}
const lookMs = 5_000
const ready: AutoscaleMemory = {
  growing: 0,
  shrinking: 0,
  restUntilMs: 0,
  wanted: undefined,
  vetoed: { joinUntilMs: 0, leaveUntilMs: 0 }
}

const anySettings: fc.Arbitrary<AutoscaleSettings> = fc.record({
  hostsMin: fc.integer({ min: 1, max: 6 }),
  hostsMax: fc.integer({ min: 1, max: 20 }),
  targets: fc.record({
    utilization: fc.double({ min: 0.1, max: 1, noNaN: true }),
    cpu: fc.double({ min: 0.1, max: 1, noNaN: true }),
    requestsPerSecond: fc.constantFrom(0, 100, 5_000),
    p99Ms: fc.constantFrom(0, 20, 200),
    disk: fc.double({ min: 0.1, max: 1, noNaN: true })
  }),
  shrinkBelow: fc.double({ min: 0.1, max: 0.9, noNaN: true }),
  growLooks: fc.integer({ min: 1, max: 5 }),
  shrinkLooks: fc.integer({ min: 1, max: 10 }),
  cooldownMs: fc.integer({ min: 0, max: 60_000 }),
  waitMs: fc.integer({ min: 1, max: 100_000 }),
  vetoMs: fc.integer({ min: 0, max: 100_000 })
})
const anyLoad: fc.Arbitrary<HostLoad> = fc.record({
  requestsPerSecond: fc.integer({ min: 0, max: 20_000 }),
  refusedPerSecond: fc.constantFrom(0, 0, 0, 5),
  utilization: fc.double({ min: 0, max: 1, noNaN: true }),
  cpu: fc.double({ min: 0, max: 1.2, noNaN: true }),
  p99Ms: fc.integer({ min: 0, max: 500 }),
  disk: fc.double({ min: 0.2, max: 1, noNaN: true }),
  diskData: fc.constantFrom(0, 0.2)
})
const anyHosts = fc
  .array(
    fc.record({
      isUp: fc.integer({ min: 0, max: 9 }).map(one => one > 0),
      isWaiting: fc.integer({ min: 0, max: 9 }).map(one => one === 0),
      load: fc.option(anyLoad, { nil: undefined, freq: 8 })
    }),
    { maxLength: 20 }
  )
  .map(list => list.map((one, at) => ({ name: `host-${at + 1}`, ...one })))
const anyMemory: fc.Arbitrary<AutoscaleMemory> = fc.record({
  growing: fc.nat(10),
  shrinking: fc.nat(20),
  restUntilMs: fc.nat(100_000),
  wanted: fc.option(fc.record({ hosts: fc.nat(20), from: fc.nat(20), untilMs: fc.nat(100_000) }), { nil: undefined }),
  vetoed: fc.record({ joinUntilMs: fc.nat(100_000), leaveUntilMs: fc.nat(100_000) })
})
const anyObservation: fc.Arbitrary<Observation> = fc.record({
  atMs: fc.nat(200_000),
  hosts: anyHosts,
  needed: fc.integer({ min: 1, max: 5 }),
  isMoving: fc.constantFrom(false, false, false, true),
  plan: fc.constantFrom(undefined, undefined, undefined, "an operator's plan is staged")
})

t.test(
  'autoscaler: any observation → at most one step, within the bounds, and none during a plan, a change or a veto',
  async () => {
    fc.assert(
      fc.property(anySettings, anyMemory, anyObservation, (given, memory, seen) => {
        const { step, hosts: named, memory: then } = decide(given, memory, seen)
        if (step === 'hold') return named.length === 0
        const { needed } = seen
        const hosts = seen.hosts.filter(one => !one.isWaiting)
        const waiting = seen.hosts.filter(one => one.isWaiting)
        const least = Math.max(given.hostsMin, needed)
        const isSettled = !seen.isMoving && seen.plan === undefined && hosts.every(one => one.isUp)
        const hasRested = hosts.every(one => one.load !== undefined) && seen.atMs >= memory.restUntilMs
        // A host that was requested and has started may join at once.
        const isRequested = step === 'join' && memory.wanted !== undefined && memory.wanted.hosts > hosts.length
        const isCalm = isSettled && (hasRested || isRequested)
        const { wanted } = memory
        const someJoined = wanted !== undefined && wanted.from < hosts.length && hosts.length < wanted.hosts
        const arrived = wanted === undefined || wanted.hosts === hosts.length || someJoined || isRequested
        const { joinUntilMs, leaveUntilMs } = memory.vetoed
        if (seen.atMs < (step === 'shrink' ? leaveUntilMs : joinUntilMs)) return false
        const count = then.wanted!.hosts
        const isStep = step === 'shrink' ? count === hosts.length - 1 : count >= hosts.length + Math.max(1, named.length)
        const areAmong = (list: typeof hosts) => named.length > 0 && named.every(host => list.some(({ name }) => name === host))
        const most = Math.max(given.hostsMax, least, isRequested ? memory.wanted.hosts : 0)
        const isWithin =
          step === 'shrink'
            ? count >= least && waiting.length === 0 && areAmong(hosts)
            : count <= most && (step === 'join' ? areAmong(waiting) : waiting.length === 0)
        return isCalm && arrived && isWithin && isStep && then.restUntilMs >= seen.atMs + given.cooldownMs
      }),
      { numRuns: 2_000 }
    )
  }
)

/** Runs a cluster whose hosts share the load, without hops. Each requested step is complete at the next look. */
function run(
  given: AutoscaleSettings,
  hosts: number,
  loadAt: (look: number) => number,
  looks: number
): { counts: number[]; decisions: Decision[] } {
  let count = hosts
  let memory = firstMemory(given, 0)
  const counts: number[] = []
  const decisions: Decision[] = []
  for (let look = 1; look <= looks; look++) {
    const cpu = loadAt(look) / count
    const names = Array.from({ length: count }, (_, at) => ({ name: `host-${at}`, isUp: true, load: { ...idle, cpu } }))
    const decision = decide(given, memory, { atMs: look * lookMs, hosts: names, needed: 3, isMoving: false })
    memory = decision.memory
    decisions.push(decision)
    if (decision.step === 'grow') count = memory.wanted!.hosts
    if (decision.step === 'shrink') count--
    counts.push(count)
  }
  return { counts, decisions }
}

t.test(
  'autoscaler: a constant load → it only grows or only shrinks, and reaches the targets if the bounds allow it',
  async () => {
    fc.assert(
      fc.property(fc.integer({ min: 3, max: 12 }), fc.double({ min: 0.01, max: 8, noNaN: true }), (hosts, total) => {
        const { decisions, counts } = run(settings, hosts, () => total, 400)
        const steps = new Set(decisions.filter(({ step }) => step !== 'hold').map(({ step }) => step))
        const last = counts.at(-1)!
        const isEnough = total / last <= 0.6001 || last === settings.hostsMax
        return steps.size <= 1 && isEnough && last >= 3 && last <= settings.hostsMax
      }),
      { numRuns: 200 }
    )
  }
)

t.test(
  'autoscaler: a short spike → no change; a lasting one → the hosts that it needs in one step, and they leave afterwards',
  async t => {
    t.ok(run(settings, 3, look => (look === 20 || look === 21 ? 9 : 0.9), 100).counts.every(count => count === 3))
    const { counts, decisions } = run(settings, 3, look => (look > 20 && look < 200 ? 3.2 : 0.9), 500)
    t.equal(Math.max(...counts), 6, 'a load of 3.2 cores at a target of 0.6')
    t.equal(
      counts.find(count => count > 3),
      6
    )
    t.equal(counts.at(-1), 3)
    const at = decisions.flatMap(({ step }, look) => (step === 'hold' ? [] : [look * lookMs]))
    t.ok(at.every((ms, index) => index === 0 || ms - at[index - 1]! >= settings.cooldownMs))
  }
)

t.test('autoscaler: a single resource above its target → it grows and names the resource', async t => {
  const cases: [Partial<HostLoad>, RegExp][] = [
    [{ utilization: 0.9 }, /utilization at 150 %/],
    [{ cpu: 0.7 }, /CPU at 117 %/],
    [{ p99Ms: 80 }, /p99 at 160 %/],
    [{ disk: 0.8, diskData: 0.8 }, /disk at 114 %/],
    [{ refusedPerSecond: 3 }, /refused requests at 150 %/]
  ]
  for (const [load, why] of cases) {
    const hosts = ['a', 'b', 'c'].map(name => ({ name, isUp: true, load: { ...idle, ...load } }))
    const decision = decide(settings, { ...ready, growing: 2 }, { atMs: 1, hosts, needed: 3, isMoving: false })
    t.equal(decision.step, 'grow')
    fits(t, decision.why, why)
  }
})

t.test('autoscaler: a requested host never starts → it waits, gives up, and may ask again after the cooldown', async t => {
  const hosts = ['a', 'b', 'c'].map(name => ({ name, isUp: true, load: { ...idle, cpu: 1.15 } }))
  const look = (memory: AutoscaleMemory, atMs: number) => decide(settings, memory, { atMs, hosts, needed: 3, isMoving: false })
  const asked = look({ ...ready, growing: 2 }, 1_000)
  t.same(asked.memory.wanted, { hosts: 6, from: 3, untilMs: 301_000 })
  t.match(look(asked.memory, 100_000).why, /waiting for 6 hosts, but there are only 3/)
  const late = look(asked.memory, 301_000)
  t.match(late.why, /6 hosts were requested in total, but the new ones did not start in time/)
  t.equal(look({ ...late.memory, growing: 5 }, 302_000).step, 'hold')
  t.equal(look({ ...late.memory, growing: 5 }, 340_000).step, 'grow')
})

function observed(count: number, load: Partial<HostLoad>, waiting = 0, atMs = 1): Observation {
  const hosts = Array.from({ length: count + waiting }, (_, at) => ({
    name: `h${at + 1}`,
    isUp: at < count,
    isWaiting: at >= count,
    load: { ...idle, ...load }
  }))
  return { atMs, hosts, needed: 3, isMoving: false }
}

t.test(
  'autoscaler: the size of a step → CPU counts with more hops but never with fewer, disk without, and p99 adds one host',
  async t => {
    const wanted = (count: number, load: Partial<HostLoad>) =>
      decide(settings, { ...ready, growing: 9, shrinking: 9 }, observed(count, load)).memory.wanted?.hosts
    const costAt = (hosts: number) => requestCost({ caller: 'nats', hosts, threads: 1, n: 3 })
    const fillsEight = (0.6 * (8 / 6) * costAt(6)) / costAt(8)
    t.same(
      [0.9, 1.001].map(times => wanted(6, { cpu: fillsEight * times })),
      [8, 9]
    )
    t.equal(wanted(3, { cpu: 9 }), 6, 'at most twice as many')
    t.equal(wanted(3, { disk: 0.85, diskData: 0.85 }), 4)
    t.equal(wanted(3, { p99Ms: 5_000 }), 4)
    const fitsThree = 0.7 * 0.6 * (3 / 4)
    t.same(
      [0.99, 1.01].map(times => wanted(4, { cpu: fitsThree * times })),
      [3, undefined]
    )
  }
)

t.test('autoscaler: a program starts one of three requested hosts → it is asked again while the load lasts', async t => {
  const memory = { ...ready, growing: 9, wanted: { hosts: 6, from: 3, untilMs: 300_000 } }
  t.equal(decide(settings, memory, observed(3, { cpu: 1 })).step, 'hold')
  t.equal(decide(settings, memory, observed(4, { cpu: 1 })).step, 'grow')
})

t.test('autoscaler: two of three requested hosts start → they wait a while for the third, then join without it', async t => {
  const first = decide(settings, { ...ready, wanted: { hosts: 6, from: 3, untilMs: 300_000 } }, observed(3, {}, 2))
  t.equal(first.step, 'hold')
  t.same(decide(settings, first.memory, observed(3, {}, 4, 5_000)).hosts, ['h4', 'h5', 'h6'])
  t.same(decide(settings, first.memory, observed(3, {}, 2, 60_000)).hosts, ['h4', 'h5'])
})

t.test('autoscaler: overloaded at its maximum, and hosts report too late → stuck after a cooldown', async t => {
  const look = (memory: AutoscaleMemory, atMs: number, silent: number): Decision => {
    const seen = observed(9, { cpu: 1 }, 0, atMs)
    const hosts = seen.hosts.map((host, at) => (at < silent ? { ...host, load: undefined } : host))
    return decide(settings, memory, { ...seen, hosts })
  }
  const early = look(look(ready, 1, 1).memory, 20_000, 9)
  t.strictSame([early.isStuck, look(early.memory, 40_000, 1).isStuck], [false, true])
})

t.test('autoscaler: it shrinks → the host with the highest number leaves', async t => {
  const of = (...names: string[]) => lastOf(names.map(name => ({ name })))
  t.equal(of('host-2', 'host-10', 'host-9'), 'host-10')
  t.equal(of('b', 'a'), 'b')
  t.equal(of('z', 'carillon-0'), 'carillon-0')
  t.equal(of(), undefined)
})

t.test('load: two samples → the load between them; undefined after a restart, or if no time has passed', async t => {
  const before: LoadSample = {
    atMs: 1_000,
    requests: 100,
    refused: 1,
    bounds: [0.001, 0.01, 0.1],
    took: [90, 10, 0, 0],
    cpuSeconds: 5,
    cores: 2,
    diskBytes: 100,
    diskUsedBytes: 40
  }
  const after: LoadSample = { ...before, atMs: 3_000, requests: 300, refused: 3, took: [180, 119, 1, 0], cpuSeconds: 7 }
  t.same(loadBetween(before, after), {
    requestsPerSecond: 100,
    refusedPerSecond: 1,
    cpu: 0.5,
    utilization: 0.5,
    p99Ms: 10,
    disk: 0.4,
    diskData: 0.4
  })
  t.equal(loadBetween(after, before), undefined)
  t.equal(loadBetween(after, { ...after, atMs: 4_000, requests: 5 }), undefined)
  t.equal(loadBetween(after, after), undefined)
  t.equal(quantile([1, 2], [0, 0, 0], 0.99), 0)
  t.equal(quantile([1, 2], [0, 0, 5], 0.99), 4)
})

t.test('autoscaler: a requested host lacks its zone → only the others join', async t => {
  const seen = observed(3, {}, 2, 10_000)
  const members = seen.hosts.map(({ name, isWaiting }, at) =>
    newHost(
      name,
      at + 1,
      isWaiting ? { isWaiting, state: 'joining', standing: 'joining', zone: name === 'h4' ? 'zone1' : 'z0' } : { seat: at }
    )
  )
  const ring = { members, shape: { partitions: 256, replicas: 3, placement: 'spread' } } as const
  const wanted = { hosts: 5, from: 3, untilMs: 300_000, joinAtMs: 0 }
  fits(t, decideWithRing(settings, { ...ready, wanted }, { ...seen, ring }), { step: 'join', hosts: ['h5'] })
})
