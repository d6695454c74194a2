import t from 'tap'
import { type AutoscaleSettings, decide, type Decision, firstMemory } from '../../../model/autoscale/autoscale.ts'
import { type KnownLayouts, layoutOf } from '../../../model/autoscale/layout.ts'
import { type HostLoad, loadBetween, type LoadSample } from '../../../model/autoscale/load.ts'
import { forwardedShare } from '../../../model/capacity/request-cost.ts'
import type { Member } from '../../../model/membership/membership.ts'
import { ringOf, type RingOptions } from '../../../model/ring/ring.ts'
import { defaultZone, placements, seated } from '../../../model/ring/teams.ts'
import { fits } from '../../patterns.ts'
import fc from '../../properties.ts'
import { newHost } from '../members.ts'

const settings: AutoscaleSettings = {
  hostsMin: 3,
  hostsMax: 12,
  targets: { utilization: 0, cpu: 0.6, requestsPerSecond: 0, p99Ms: 0, disk: 0.7 },
  shrinkBelow: 0.7,
  growLooks: 1,
  shrinkLooks: 1,
  cooldownMs: 0,
  waitMs: 900_000,
  vetoMs: 0
}
const sample: LoadSample = {
  atMs: 0,
  requests: 0,
  refused: 0,
  bounds: [],
  took: [0],
  cpuSeconds: 0,
  cores: 1,
  diskBytes: 100,
  diskUsedBytes: 0
}
const loadOf = (after: Partial<LoadSample>): HostLoad => loadBetween(sample, { ...sample, atMs: 1, ...after })!

type Load = (share: number, host: Member) => Partial<HostLoad>
const idle: Load = () => ({})
/** @param copy the share of a disk that all data would take */
const stored =
  (copy: number): Load =>
  share => ({ disk: copy * share, diskData: copy * share })

/** Real prices of a hop: none, one with batches, and dearer ones. The autoscaler does not know which applies. */
const hops = [0, 0.4, 1, 2.5]

/** A ring whose changes are complete at once. */
class Scaled {
  members: Member[] = []
  /** All hosts that were ever members. */
  readonly added: Member[] = []
  atMs = 0
  isEvicting = false
  readonly shape: RingOptions
  readonly #settings: AutoscaleSettings
  readonly #layouts: KnownLayouts = new Map()
  #memory = firstMemory(settings, 0)

  /** @param zones a letter for each host; a dot if it has no zone */
  constructor(zones: string, given: Partial<AutoscaleSettings> = {}, shape: Partial<RingOptions> = {}) {
    this.#settings = { ...settings, ...given }
    this.shape = { partitions: 128, replicas: 3, placement: 'teams', ...shape }
    for (const zone of zones) this.add(zone === '.' ? defaultZone : zone)
  }

  add(zone: string, uid = this.added.length + 1): void {
    this.members.push(...seated(this.members, [newHost(`h${uid}`, uid, { zone })], this.shape))
    this.added.push(this.members.at(-1)!)
  }

  /** The CPU of a plain NATS request, at that price of a hop. */
  costAt(hop: number): number {
    return 1 + hop * forwardedShare({ caller: 'nats', hosts: this.members.length, threads: 1, n: this.shape.replicas })
  }

  look(load: Load): Decision {
    const { members, shape, isEvicting } = this
    const hosts = layoutOf(members, shape, this.#layouts).hosts.map(({ name, share }, at) => ({
      name,
      isUp: true,
      isEvicting,
      load: { ...loadOf({}), ...load(share, members[at]!) }
    }))
    const seen = { atMs: ++this.atMs, hosts, ring: { members, shape }, needed: shape.replicas, isMoving: false }
    const decision = decide(this.#settings, this.#memory, seen, this.#layouts)
    this.#memory = decision.memory
    return decision
  }

  /** Carries out steps until none follows. @returns them, such as `+abc` and `-h4` */
  settle(load: Load): string[] {
    const steps: string[] = []
    while (steps.length < 30) {
      const { step, zones, hosts } = this.look(load)
      if (step === 'hold') break
      for (const zone of zones) this.add(zone)
      this.members = this.members.filter(({ name }) => !hosts.includes(name))
      steps.push(step === 'grow' ? `+${zones.join('')}` : `-${hosts.join()}`)
    }
    return steps
  }
}

t.test('autoscaler: any zones and a steady load → it comes to rest, keeps each zone, and undoes no step', async () => {
  const zones = fc.oneof(fc.stringMatching(/^\.{3,9}$/), fc.stringMatching(/^[a-d]{3,9}$/), fc.stringMatching(/^(abc){1,3}$/))
  const loads = fc.record({ cpu: fc.nat(100), copy: fc.nat(150), hop: fc.constantFrom(...hops) })
  fc.assert(
    fc.property(zones, fc.constantFrom(...placements), loads, (letters, placement, { cpu, copy, hop }) => {
      const ring = new Scaled(letters, {}, { placement })
      const signs = ring
        .settle((share, host) => ({
          cpu: (cpu / 100) * share * ring.costAt(hop),
          ...stored(copy / 100)(share, host)
        }))
        .map(step => step[0])
      // If one zone had too few hosts and another too many, the latter gives some up afterwards.
      const grown = new Set(ring.added.slice(letters.length).map(({ zone }) => zone))
      const isUndone = ring.added.some(host => !ring.members.includes(host) && grown.has(host.zone))
      return (
        /^\+*-*$/.test(signs.join('')) &&
        !isUndone &&
        new Set(ring.members.map(({ zone }) => zone)).size === new Set(letters).size
      )
    }),
    { numRuns: 150 }
  )
})

t.test('autoscaler: a daily load, whatever a hop really costs → it only grows until noon, and only shrinks after it', async t => {
  const morning = Array.from({ length: 41 }, (_, at) => 0.05 + at * 0.02)
  for (const zones of ['.', '...', 'abc'])
    for (const hop of hops) {
      const ring = new Scaled(zones, { hostsMin: 1, hostsMax: 18 }, { replicas: zones.length })
      const at =
        (cpu: number): Load =>
        share => ({ cpu: cpu * share * ring.costAt(hop) })
      const signsOf = (loads: number[]) => [...new Set(loads.flatMap(cpu => ring.settle(at(cpu))).map(step => step[0]))]
      const rising = signsOf(morning)
      const isEnough = ring.look(at(morning.at(-1)!)).pressure! <= 1
      const falling = signsOf(morning.toReversed())
      t.strictSame([rising, isEnough, falling, ring.members.length], [['+'], true, ['-'], zones.length], `${zones}, hop ${hop}`)
    }
})

t.test('autoscaler: hosts with eight threads forward most requests already → a smaller step than for hosts with one', async t => {
  const [one, eight] = [1, 8].map(threads => {
    const ring = new Scaled('...')
    ring.members = ring.members.map(host => ({ ...host, threads }))
    return ring.look(() => ({ cpu: 0.82 })).zones.length
  })
  t.strictSame([one, eight], [3, 2])
})

t.test('autoscaler: room for one more host, whose hops might take all that it adds → it is still requested', async t => {
  t.equal(new Scaled('...', { hostsMax: 4 }).look(() => ({ cpu: 0.7 })).step, 'grow')
})

t.test('autoscaler: three zones → a newcomer for each zone that is short, and no leave that would fill a disk', async t => {
  t.strictSame(new Scaled('abc').settle(stored(0.8)), ['+abc'])
  t.strictSame(new Scaled('abca').settle(stored(0.8)), ['+bc'])
  t.strictSame(
    new Scaled('abc').settle((share, host) => stored(host.zone === 'b' ? 0.8 : 0.2)(share, host)),
    ['+b']
  )
  fits(t, new Scaled('abcabc').look(stored(0.8)), { step: 'hold', why: /^without h6, disk would be at 114 %/, isStuck: false })
  t.strictSame(new Scaled('abcabc').settle(stored(0.4)), ['-h6', '-h5', '-h4'])
})

t.test('autoscaler: the highest host is the last of its zone → another leaves, or on Kubernetes none', async t => {
  t.strictSame(new Scaled('aabbc').settle(idle), ['-h4', '-h2'])
  fits(t, new Scaled('aabbc', { stopsLastOnly: true }).look(idle), { step: 'hold', why: /^h5 is the last host of zone c/ })
})

t.test('autoscaler: a leave would give a zone a quorum → the host stays', async t => {
  const ring = new Scaled('aabb', { stopsLastOnly: true })
  ring.members = ring.members.map(host => ({ ...host, weight: host.zone === 'b' ? 8 : 1 }))
  fits(t, ring.look(idle), { step: 'hold', why: /^without h4, zone a would hold a majority/ })
})

t.test('autoscaler: the numbers of the hosts do not follow their teams → one team leaves after the other', async t => {
  for (const zones of [[defaultZone], ['a', 'b', 'c']]) {
    const ring = new Scaled('', { hostsMin: 6 })
    for (const [at, uid] of [1, 9, 2, 8, 3, 4, 5, 6, 7].entries()) ring.add(zones[at % zones.length]!, uid)
    t.strictSame(ring.settle(idle), ['-h7', '-h6', '-h5'])
    t.equal(new Set(ringOf(ring.members, ring.shape).owners.map(names => names.toSorted().join())).size, 2)
  }
})

t.test('autoscaler: refusals end with a step → its hosts stay until the traffic falls, or for a day', async t => {
  for (const [traffic, laterMs] of [
    [600, 0],
    [900, 86_400_000]
  ] as const) {
    const ring = new Scaled('abc')
    const served =
      (rate: number): Load =>
      share => ({ requestsPerSecond: rate * share })
    t.strictSame(
      ring.settle((share, host) => ({ ...served(900)(share, host), refusedPerSecond: Math.floor(share) })),
      ['+abc']
    )
    ring.atMs += laterMs
    t.equal(ring.settle(served(traffic)).length, 3)
  }
})

t.test('autoscaler: free pages, other files or records that were given away fill a disk → no host is requested', async t => {
  const withFiles = (bytes: number, free: number) => () =>
    loadOf({ diskUsedBytes: 80, files: { data_bytes: bytes, data_free_bytes: free } })
  t.equal(new Scaled('...').look(withFiles(80, 0)).step, 'grow')
  fits(t, new Scaled('...').look(withFiles(80, 45)), { step: 'hold', pressure: 0.5 })
  fits(t, new Scaled('...').look(withFiles(5, 0)), {
    step: 'hold',
    why: /^the disk of h1 is filled by files other than its data/
  })
  fits(t, Object.assign(new Scaled('...'), { isEvicting: true }).look(withFiles(80, 0)), { step: 'hold', why: /still deleting/ })
})

t.test('autoscaler: above its target → stuck at once if no step is left, and after ten minutes if hosts do not come', async t => {
  const lookAt = (zones: string, hostsMax: number) => new Scaled(zones, { hostsMax }).look(stored(0.8))
  fits(t, lookAt('abc', 3), { step: 'hold', isStuck: true, why: /already 3 hosts, the maximum; disk at 114 %/ })
  fits(t, lookAt('abc', 5), { step: 'hold', isStuck: true, why: /adding hosts up to the maximum of 5 would not help/ })
  fits(t, lookAt('abcabc', 5), { step: 'hold', isStuck: true, why: /above the maximum of 5, but without h6, disk/ })
  const ring = new Scaled('abc')
  fits(t, ring.look(stored(0.8)), { step: 'grow', isStuck: false })
  ring.atMs += 600_000
  fits(t, ring.look(stored(0.8)), { isStuck: true, why: /waiting for 6 hosts/ })
  t.equal(ring.look(stored(0.6)).isStuck, false)
})
