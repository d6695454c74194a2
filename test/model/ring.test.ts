// test: slow, seconds 300
import t from 'tap'
import { withState, type Member } from '../../model/membership/membership.ts'
import { defaultZone, type Placement, placements, seated } from '../../model/ring/teams.ts'
import { fallbacksOf, ringOf, type Ring } from '../../model/ring/ring.ts'
import fc from '../properties.ts'
import { throwsWith } from '../patterns.ts'
import { newHost } from './members.ts'
import {
  type Dice,
  dice,
  leastMoved,
  loadsOf,
  moved,
  partitionsFor,
  quantile,
  type RandomCluster,
  randomHost,
  replicas,
  sharesOf
} from './random-clusters.ts'

const placement = 'teams'

const member = (name: string, more: Partial<Member> = {}): Member => newHost(name, 1, { zone: defaultZone, ...more })

/** 5 to 101 hosts, small clusters as often as large ones. With and without the first host, all shares are at least `shareMin`. */
function clusterOf(random: Dice, isWeighted: boolean, zones: number, placement: Placement): RandomCluster {
  for (;;) {
    const count = 4 + Math.floor(Math.exp((random(1000) / 1000) * Math.log(98)))
    const hosts: Member[] = []
    for (let at = 0; at < count; at++)
      hosts.push(
        randomHost(
          hosts,
          random,
          at,
          isWeighted,
          zones === 1 && placement === 'teams' ? defaultZone : `z${at % zones}`,
          placement
        )
      )
    hosts.unshift(...hosts.splice(random(count), 1))
    const partitions = partitionsFor([hosts, hosts.slice(1)], 4096)
    if (partitions !== undefined) return { hosts, partitions }
  }
}

interface Measured {
  readonly load: number
  readonly first: number
  readonly added: number
  readonly removed: number
  readonly share: number
}

function measured(
  t: { fail(message: string): void },
  { hosts, partitions }: RandomCluster,
  zones: number,
  placement: Placement
): Measured {
  const ring = ringOf(hosts, { partitions, replicas, placement })
  const without = ringOf(hosts.slice(1), { partitions, replicas, placement })
  const loads = loadsOf(ring)
  const shares = sharesOf(hosts, partitions)
  let load = 0
  let first = 0
  for (const [name, share] of shares) {
    load = Math.max(load, (loads.get(name)! - 1) / share)
    first = Math.max(first, ring.owners.filter(own => own[0] === name).length / (share / replicas))
  }
  const zoneOf = new Map(hosts.map(({ name, zone }) => [name, zone]))
  for (const own of ring.owners) {
    if (new Set(own).size !== replicas) t.fail(`${own} are not ${replicas} distinct hosts`)
    if (new Set(own.map(name => zoneOf.get(name))).size !== Math.min(zones, replicas)) t.fail(`${own} do not span the zones`)
  }
  return {
    load,
    first,
    added: moved(without, ring) / leastMoved(hosts.slice(1), hosts, partitions),
    removed: moved(ring, without) / Math.min(loads.get(hosts[0]!.name)!, shares.get(hosts[0]!.name)!),
    share: Math.min(...shares.values())
  }
}

for (const [weighted, zones, seed, clusters] of [
  [false, 1, 11, 100],
  [false, 2, 16, 60],
  [false, 3, 13, 60],
  [true, 1, 12, 40],
  [true, 2, 14, 40],
  [true, 3, 15, 40]
] as const) {
  for (const placement of placements)
    t.test(
      `${placement}: ${clusters} clusters of 5 to 101 hosts, ${weighted ? 'weights 1 to 8' : 'equal weights'}, ${zones} zone(s), seed ${seed} → balanced, few partitions move`,
      async t => {
        const random = dice(seed)
        const all = Array.from({ length: clusters }, () =>
          measured(t, clusterOf(random, weighted, zones, placement), zones, placement)
        )
        const load = Math.max(...all.map(each => each.load))
        const first = Math.max(...all.map(each => each.first))
        t.ok(load <= 1.1 + 1e-9, `each host holds ≤ 1.10 × its fair share + 1: ${load}`)
        t.ok(first <= 1.15, `first places ≤ 1.15 × fair: ${first}`)
        for (const [what, moves] of [
          ['join', all.map(each => each.added)],
          ['leave', all.map(each => each.removed)]
        ] as const) {
          const [median, nine, most] = [0.5, 0.9, 1].map(q => quantile(moves, q)) as [number, number, number]
          t.comment(
            `${what}: moved / least: p50 ${median.toFixed(3)}, p90 ${nine.toFixed(3)}, max ${most.toFixed(3)}; load / fair ${load.toFixed(3)}, first / fair ${first.toFixed(3)}`
          )
          t.ok(median <= 1.1, `the median change moves at most 1.10 × the least possible: ${median}`)
          // With weights in fewer zones than replicas, a few changes move more, see docs/decisions/0002-placement.md.
          t.ok(most <= (weighted && zones < 3 ? 1.5 : 1.25), `no change moves much more: ${most}`)
        }
      }
    )
}

for (const placement of placements)
  t.test(
    `${placement}: 60 clusters of equal hosts, 20 joins and leaves in any order → still balanced, because free seats are reused`,
    async t => {
      const random = dice(21)
      for (let round = 0; round < 60; round++) {
        const partitions = 1024
        let hosts: Member[] = []
        const join = (name: string) => {
          const host = member(name, { uid: 0 })
          hosts = [...hosts, ...seated(hosts, [host], { replicas, placement })]
        }
        for (let at = 4 + random(80); at > 0; at--) join(`host-${round}-${at}`)
        for (let step = 0; step < 20; step++) {
          if (hosts.length > 4 && (hosts.length >= 100 || random(2) === 0)) hosts = hosts.toSpliced(random(hosts.length), 1)
          else join(`later-${round}-${step}`)
        }
        const { load, first, added, removed } = measured(t, { hosts, partitions }, 1, placement)
        if (load > 1.1 + 1e-9 || first > 1.15 || added > 1.25 || removed > 1.25) {
          t.fail(`round ${round}, ${hosts.length} hosts: load ${load}, first ${first}, join ${added}, leave ${removed}`)
        }
      }
    }
  )

t.test('40 clusters of hosts without seats → as balanced, and the median change moves ≤ 1.10 × the least possible', async t => {
  const random = dice(31)
  const all = Array.from({ length: 40 }, () => {
    const { hosts, partitions } = clusterOf(random, false, 1, 'spread')
    return measured(t, { hosts: hosts.map(host => ({ ...host, seat: undefined })), partitions }, 1, 'spread')
  })
  t.ok(all.every(({ load, first }) => load <= 1.1 + 1e-9 && first <= 1.15))
  t.ok(
    quantile(
      all.map(({ added }) => added),
      0.5
    ) <= 1.1
  )
  t.ok(
    quantile(
      all.map(({ removed }) => removed),
      0.5
    ) <= 1.1
  )
})

t.test('ring: two hosts took the same seat at the same time → both still hold about their shares', async t => {
  const hosts = Array.from({ length: 10 }, (_, at) => member(`h${at}`, { uid: at, seat: at === 9 ? 4 : at }))
  const loads = loadsOf(ringOf(hosts, { partitions: 256, replicas, placement }))
  for (const [name, load] of loads) t.ok(load <= 76.8 * 1.1 + 1 && load >= 76.8 * 0.7, `${name} holds ${load}`)
})

t.test('ring: the same members in any order, with any heartbeats and suspicions → the same ring', async () => {
  fc.assert(
    fc.property(
      fc.uniqueArray(fc.string({ minLength: 1, maxLength: 8 }), { minLength: 1, maxLength: 12 }),
      fc.infiniteStream(fc.nat(9)),
      (names, stream) => {
        const hosts = names.map((name, at) => member(name, { uid: at, weight: 1 + (at % 3), zone: `z${at % 2}` }))
        const draw = () => stream.next().value as number
        const shuffled = hosts
          .map(host => ({
            host: withState({ ...host, heartbeat: draw() }, draw() < 3 ? 'suspect' : draw() < 3 ? 'down' : 'up'),
            at: draw()
          }))
          .sort((a, b) => a.at - b.at)
          .map(({ host }) => host)
        const options = { partitions: 32, replicas, placement } as const
        return JSON.stringify(ringOf(hosts, options)) === JSON.stringify(ringOf(shuffled, options))
      }
    ),
    { numRuns: 100 }
  )
})

t.test(
  'I19 ring: any weights and zones → N distinct hosts, or all if there are fewer, in as many zones as possible',
  async () => {
    const host = fc.record({
      weight: fc.oneof(fc.integer({ min: 1, max: 8 }), fc.double({ min: 0.01, max: 1000, noNaN: true })),
      zone: fc.constantFrom(defaultZone, 'b', 'c', 'd')
    })
    fc.assert(
      fc.property(
        fc.array(host, { maxLength: 14 }),
        fc.integer({ min: 1, max: 6 }),
        fc.constantFrom(8, 64),
        fc.constantFrom(...placements),
        fc.boolean(),
        (hosts, n, partitions, placement, haveSeats) => {
          const members: Member[] = []
          for (const [at, each] of hosts.entries()) {
            const newcomers = [member(`h${at}`, { ...each, uid: at })]
            members.push(...(haveSeats ? seated(members, newcomers, { replicas: n, placement }) : newcomers))
          }
          const zoneOf = new Map(members.map(({ name, zone }) => [name, zone]))
          const ring = ringOf(members, { partitions, replicas: n, placement })
          const distinct = Math.min(n, members.length)
          const zones = Math.min(distinct, new Set(zoneOf.values()).size)
          return (
            ring.owners.length === partitions &&
            ring.owners.every(
              own =>
                own.length === distinct &&
                new Set(own).size === distinct &&
                new Set(own.map(name => zoneOf.get(name))).size === zones
            )
          )
        }
      ),
      { numRuns: 300 }
    )
  }
)

t.test('ring: fewer hosts than N → each holds all partitions, and comes first in its share of them', async t => {
  const one = ringOf([member('a')], { partitions: 64, replicas, placement })
  t.ok(one.owners.every(own => own.length === 1 && own[0] === 'a'))
  const two = ringOf([member('a', { uid: 1 }), member('b', { uid: 2 })], { partitions: 64, replicas, placement })
  t.ok(two.owners.every(own => own.length === 2))
  t.equal(two.owners.filter(own => own[0] === 'a').length, 32)
  t.same(
    ringOf([], { partitions: 8, replicas, placement }).owners,
    Array.from({ length: 8 }, () => [])
  )
})

t.test(
  'ring: one host joins, one leaves, suspected or not → the first only in the future ring, the second only in the present one',
  async t => {
    const hosts = [
      member('a', { uid: 1 }),
      member('b', { uid: 2 }),
      withState(member('c', { uid: 3, standing: 'joining', state: 'joining' }), 'suspect'),
      withState(member('d', { uid: 4 }), 'leaving')
    ]
    const names = (ring: Ring) => [...new Set(ring.owners.flat())].sort()
    t.same(names(ringOf(hosts, { partitions: 64, replicas, placement })), ['a', 'b', 'd'])
    t.same(names(ringOf(hosts, { partitions: 64, replicas, placement, when: 'future' })), ['a', 'b', 'c'])
    const gone = [...hosts, withState(member('e', { uid: 5 }), 'left'), withState(member('f', { uid: 6 }), 'removed')]
    t.same(names(ringOf(gone, { partitions: 64, replicas, placement })), ['a', 'b', 'd'])
    t.equal(
      ringOf(gone, { partitions: 64, replicas, placement }).epoch,
      ringOf(hosts, { partitions: 64, replicas, placement }).epoch
    )
  }
)

t.test('fallbacksOf: 12 hosts → all that are not owners, once, and each host comes first for some partition', async t => {
  const hosts = Array.from({ length: 12 }, (_, at) => member(`h${at}`, { uid: at }))
  const ring = ringOf(hosts, { partitions: 256, replicas, placement })
  const firsts = new Map<string, number>()
  ring.owners.forEach((own, partition) => {
    const fallbacks = fallbacksOf(ring, hosts, partition)
    if (new Set([...own, ...fallbacks]).size !== 12 || fallbacks.length !== 9)
      t.fail(`partition ${partition}: ${own} and ${fallbacks}`)
    firsts.set(fallbacks[0]!, (firsts.get(fallbacks[0]!) ?? 0) + 1)
  })
  t.equal(firsts.size, 12)
  t.throws(() => fallbacksOf(ring, hosts, 256), RangeError)
})

t.test('ring: invalid partitions, replicas or weight → RangeError that names the value', async t => {
  throwsWith(t, () => ringOf([member('a')], { partitions: 0, replicas, placement }), { message: /partitions is 0/ })
  throwsWith(t, () => ringOf([member('a')], { partitions: 8, replicas: 1.5, placement }), { message: /replicas is 1.5/ })
  throwsWith(t, () => ringOf([member('a', { weight: 0 })], { partitions: 8, replicas, placement }), {
    message: /host a has weight 0/
  })
})
