import { crc32 } from 'node:zlib'
import t from 'tap'
import { preferenceOf } from '../../actors/ring/ring-view.ts'
import type { Member } from '../../model/membership/membership.ts'
import { ringOf } from '../../model/ring/ring.ts'
import { teamingOfSeat } from '../../model/ring/seat.ts'
import { defaultZone, formTeams, type Placement, seated } from '../../model/ring/teams.ts'
import { newHost } from './members.ts'
import { flawsOf, leastMoved, mateCountsOf, moved } from './random-clusters.ts'

const shape = { partitions: 256, replicas: 3, placement: 'teams' } as const

function hostsOf(count: number, more: (at: number) => Partial<Member> = () => ({})): Member[] {
  return Array.from({ length: count }, (_, at) => newHost(`host-${at + 1}`, at + 1, { zone: defaultZone, ...more(at) }))
}

function oneByOne(hosts: readonly Member[], placement: Placement = 'teams'): Member[] {
  const members: Member[] = []
  for (const host of hosts) members.push(...seated(members, [host], { ...shape, placement }))
  return members
}

const together = (hosts: readonly Member[]): Member[] => seated([], hosts, shape)
const matesOf = (hosts: readonly Member[]): number[] => mateCountsOf(ringOf(hosts, shape).owners)
const inTurn = (at: number) => ({ zone: `zone${1 + (at % 3)}` })

t.test('teams: 6 or 12 equal hosts, together or one by one, without zones or in three → each has two mates', async t => {
  for (const count of [6, 12]) {
    const zoneByZone = (at: number) => ({ zone: `z${Math.floor((3 * at) / count)}` })
    for (const more of [undefined, () => ({ weight: 4 }), () => ({ weight: 100 }), inTurn, zoneByZone])
      for (const launch of [together, oneByOne]) t.strictSame(matesOf(launch(hostsOf(count, more))), new Array(count).fill(2))
  }
})

t.test('teams: 5 to 24 equal hosts, without zones or in three → at most six mates on average, balanced, few moves', async t => {
  for (const more of [undefined, inTurn]) {
    for (let count = 5; count <= 24; count++) {
      const hosts = oneByOne(hostsOf(count, more))
      const [ring, fewer] = [ringOf(hosts, shape), hosts.slice(0, -1)]
      const mean = matesOf(hosts).reduce((sum, each) => sum + each) / count
      const moves = moved(ringOf(fewer, shape), ring) / leastMoved(fewer, hosts, shape.partitions)
      t.ok(mean <= 6 && moves <= 1.25, `${count} hosts: ${mean.toFixed(1)} mates, ${moves.toFixed(2)} × the least moves`)
      t.strictSame(flawsOf(ring, hosts), [])
    }
  }
})

t.test('teams: 4 to 24 equal hosts in two zones, and one joins there or in a third → balanced, few moves', async t => {
  for (let count = 4; count <= 24; count++) {
    for (const last of [count % 2, 2]) {
      const hosts = oneByOne(hostsOf(count + 1, at => inTurn(at < count ? at % 2 : last)))
      const [ring, fewer] = [ringOf(hosts, shape), hosts.slice(0, -1)]
      const moves = moved(ringOf(fewer, shape), ring) / leastMoved(fewer, hosts, shape.partitions)
      t.ok(moves <= 1.25, `${count} hosts and one in zone ${last}: ${moves.toFixed(2)} × the least moves`)
      t.strictSame(flawsOf(ring, hosts), [])
    }
  }
})

t.test('teams: eight equal hosts in two zones, then four in a third → each has two mates', async t => {
  t.strictSame(matesOf(oneByOne(hostsOf(12, at => inTurn(at < 8 ? at % 2 : 2)))), new Array(12).fill(2))
})

t.test('teams: three teams lose a host each → newcomers fill the holes, whatever spares and other datacenters have', async t => {
  const hosts = oneByOne(hostsOf(12))
  const [gone, rest] = [hosts.filter((_, at) => at % 4 === 1), hosts.filter((_, at) => at % 4 !== 1)]
  const others: Member[] = [
    { ...gone[1]!, state: 'joining', standing: 'joining', isWaiting: true },
    { ...gone[2]!, dc: 'far' }
  ]
  t.strictSame(matesOf([...rest, ...seated([...rest, ...others], hostsOf(15).slice(12), shape)]), new Array(12).fill(2))
})

t.test('teams: a cluster without zones moves to new hosts in three → teams across the zones', async t => {
  const hosts = oneByOne(hostsOf(12, at => (at < 6 ? {} : { zone: `z${at % 3}` })))
  t.strictSame(matesOf(hosts.slice(6)), new Array(6).fill(2))
})

t.test('teams: the first four hosts have four zones, or unequal weights in one → the owners of spread, for good', async t => {
  for (const more of [(at: number) => ({ zone: `z${at % 4}` }), (at: number) => ({ weight: at === 3 ? 2 : 1 })]) {
    const ownersWith = (placement: Placement) =>
      ringOf(oneByOne(hostsOf(7, more), placement).toSpliced(3, 1), { ...shape, placement }).owners.map(own => own.toSorted())
    t.strictSame(ownersWith('teams'), ownersWith('spread'))
  }
})

t.test('teams: a heavier host joins six → the teams stay, and the ring is balanced', async t => {
  const hosts = oneByOne(hostsOf(7, at => ({ weight: at === 6 ? 2 : 1 })))
  t.equal(teamingOfSeat(hosts[6]!.seat), 'within')
  t.strictSame(flawsOf(ringOf(hosts, shape), hosts), [])
})

t.test('teams: 12 hosts, buckets with n from 1 to 5 → no host holds more than 1.25 × the mean', async t => {
  const hosts = oneByOne(hostsOf(12))
  const lists = ringOf(hosts, shape).owners.map(own => own.map(name => hosts.findIndex(host => host.name === name)))
  for (let n = 1; n <= 5; n++) {
    const held = lists.flatMap((_, partition) => preferenceOf(lists, partition, n))
    const fullest = (Math.max(...hosts.map((_, at) => held.filter(host => host === at).length)) * hosts.length) / held.length
    t.ok(fullest <= 1.25, `n = ${n}: ${fullest}`)
  }
})

t.test('placement: the rings of stored clusters never change; without a placement they are those of 0.5.0', async t => {
  const clusters = [
    hostsOf(4),
    hostsOf(14),
    hostsOf(11, inTurn),
    hostsOf(9, at => ({ zone: `z${at % 2}`, weight: 1 + (at % 3) }))
  ]
  const digestOf = (placement: Placement | undefined): number =>
    crc32(JSON.stringify(clusters.map(hosts => ringOf(oneByOne(hosts, placement ?? 'spread'), { ...shape, placement }))))
  t.strictSame([digestOf(undefined), digestOf('spread'), digestOf('teams')], [4244668347, 4244668347, 3485725673])
  const inFewerZones = [3, 4, 5].map(replicas =>
    [2, 3].map(zones => ringOf(oneByOne(hostsOf(11, at => inTurn(at % zones))), { ...shape, replicas }))
  )
  t.equal(crc32(JSON.stringify(inFewerZones)), 2655808578)
})

t.test('teams: a fourth zone that a plan empties, or the default beside three names → teams once it is gone', async t => {
  const newcomers = hostsOf(6, at => ({ name: `new-${at}`, uid: 10 + at, zone: `rack-${at % 3}` }))
  const after = (old: readonly Member[]): Member[] => seated(old, newcomers, shape)
  const named = oneByOne(hostsOf(3, () => ({ zone: 'hall' })))
  const changes = [
    ...newcomers.map(({ uid }) => ({ kind: 'join', uid }) as const),
    ...named.map(({ uid }) => ({ kind: 'leave', uid }) as const)
  ]
  const plan = { id: 1, isCommitted: false, isPaused: false, bytesPerSecond: 0, changes }
  for (const old of [oneByOne(hostsOf(1)), oneByOne(hostsOf(3)), named.with(0, { ...named[0]!, plan })]) {
    t.strictSame(matesOf(after(old)), new Array(6).fill(2))
    t.same([formTeams([...old, ...after(old)], shape), formTeams(after(old), shape)], [false, true])
  }
  t.equal(formTeams(after(named), shape), false, 'a fourth zone that stays ends them for good')
})

t.test('teams: they are reported exactly if each of six hosts has two mates', async t => {
  for (const placement of ['teams', 'spread'] as const)
    for (const zones of [0, 1, 2, 3, 4]) {
      const hosts = oneByOne(
        hostsOf(6, at => (zones === 0 ? {} : { zone: `rack-${at % zones}` })),
        placement
      )
      const mates = Math.max(...mateCountsOf(ringOf(hosts, { ...shape, placement }).owners))
      t.equal(formTeams(hosts, { ...shape, placement }), mates === 2, `${placement} in ${zones} named zones`)
    }
})
