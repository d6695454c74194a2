// test: gate
import t from 'tap'
import { type HealingFacts, judgeHealing } from '../../model/moves/healing.ts'
import { barredOf } from '../../model/moves/lost-hosts.ts'
import type { Member } from '../../model/membership/membership.ts'
import { changesOf, membershipEpoch } from '../../model/moves/ring-change.ts'
import { ringOf, type RingOptions } from '../../model/ring/ring.ts'
import { seated } from '../../model/ring/teams.ts'
import { versionWithRange } from '../../model/wire-version.ts'
import { fits } from '../patterns.ts'
import { newHost } from './members.ts'

type Row = Partial<Member>

const shape = { partitions: 256, replicas: 3, placement: 'spread' } as const
const down: Row = { state: 'down' }
const newcomer: Row = { state: 'joining', standing: 'joining', isWaiting: true }
const disk = (roomBytes: number): Row => ({ healing: { afterMs: 100, disk: { dataBytes: 600, roomBytes } } })
const inZones = (zones: string): Row[] => zones.split('').map((zone, at) => ({ zone, ...(at === 0 && down) }))
const hostsOf = (rows: readonly Row[]): Member[] =>
  rows.map((row, at) => newHost(`h${at + 1}`, at + 1, { healing: { afterMs: 100 }, ...row }))

/** h1 has been down for 40 ms. The others had 600 bytes before. */
function judged(rows: readonly Row[], more: Partial<HealingFacts> = {}): string | undefined {
  const hosts = hostsOf(rows)
  const members = hosts.map(host => ({ ...host, seen: membershipEpoch(hosts) }))
  const facts = { members, shape, downMs: new Map([[1, 40]]), postponedMs: 0, replicaCounts: [3], promised: undefined }
  const outage = { uid: 1, incarnation: hosts[0]!.incarnation, dataBytes: 600 }
  const verdict = judgeHealing({ ...facts, outage, writeQuorums: new Map(), hasOtherDatacenters: false, ...more })
  if (verdict?.stands !== 'waiting') return verdict?.stands === 'blocked' ? verdict.why : verdict?.stands
  return `${verdict.keeper.name}: ${verdict.change.kind} h${verdict.change.uid} in ${verdict.leftMs}`
}

t.test('healing: settings differ, or it is postponed → the longest wait applies', async t => {
  t.equal(judged([down, {}, {}, {}]), 'h2: remove h1 in 60')
  t.equal(judged([down, {}, {}, { healing: { afterMs: 900 } }]), 'h2: remove h1 in 860')
  t.equal(judged([down, {}, {}, {}], { postponedMs: 500 }), 'h2: remove h1 in 500')
  t.equal(judged([down, {}, {}, {}].map(row => ({ ...row, healing: undefined }))), undefined)
})

t.test('healing: the hosts that are away may have the only copy → blocked', async t => {
  t.match(judged([down, {}, {}, {}, newcomer], { replicaCounts: [3, 1] }), 'n = 1')
  t.match(judged([down, {}, newcomer], { replicaCounts: [2] }), 'not a majority')
  t.match(judged([down, { ...down, standing: 'drained' }, {}, {}, {}]), '2 hosts are down')
  t.match(judged([down, { state: 'suspect' }, {}, {}, {}]), 'waiting to hear from h2')
  t.equal(judged([down, {}, {}], { replicaCounts: [2] }), 'h2: remove h1 in 60')
})

t.test('healing: the last host of a zone → only by a newcomer of that zone, unless n zones remain', async t => {
  t.equal(judged([...inZones('abc'), { ...newcomer, zone: 'b' }, { ...newcomer, zone: 'a' }]), 'h2: replace h5 in 60')
  t.match(judged([...inZones('abbcc'), { ...newcomer, zone: 'b' }]), 'whole zone is down')
  t.equal(judged(inZones('abcd')), 'h2: remove h1 in 60')
})

t.test('healing: disks → each host that gains data needs room for it', async t => {
  t.equal(judged([down, disk(400), disk(400), disk(400)]), 'h2: remove h1 in 60')
  t.match(judged([down, disk(400), disk(200), disk(400)]), 'not enough free space on h3,')
  t.match(judged(inZones('aabbcc').map(row => ({ ...row, ...disk(700) }))), 'not enough free space on h2,')
  t.match(judged([down, disk(0), disk(0), { ...newcomer, ...disk(800) }]), 'no spare host that reports enough free space')
  t.equal(judged([down, disk(0), disk(0), newcomer]), 'h2: replace h4 in 60')
  t.match(
    judged([down, disk(0), disk(0), newcomer], { downMs: new Map([[1, 100]]) }),
    'no spare host that reports enough free space'
  )
  t.equal(judged([down, disk(0), disk(0), { ...newcomer, ...disk(1_000) }]), 'h2: replace h4 in 60')
})

t.test(
  'healing: hosts gain unequal shares → each needs room for its own, and a full one that gains nothing is no obstacle',
  async t => {
    const teams = { ...shape, placement: 'teams' } as const
    const clusters: [Row[], RingOptions][] = [
      [[down, { weight: 20 }, {}, {}, {}], shape],
      [inZones('aabbccdd'), shape],
      [seated([], hostsOf(inZones('aaaaaaa')), teams), teams]
    ]
    for (const [rows, options] of clusters) {
      const hosts = hostsOf(rows)
      const [before, after] = [ringOf(hosts, options).owners, ringOf(hosts.slice(1), options).owners]
      const gainOf = (name: string) => after.filter((own, at) => own.includes(name) && !before[at]!.includes(name)).length
      const withShort = (short: string) =>
        hosts.map(({ name }, at): Row => {
          const dataBytes = 100 * before.filter(own => own.includes(name)).length
          return {
            ...rows[at],
            healing: { afterMs: 100, disk: { dataBytes, roomBytes: (name === short ? 149 : 151) * gainOf(name) } }
          }
        })
      for (const { name } of hosts.slice(1))
        t.equal(
          judged(withShort(name), { shape: options })?.split(', and')[0],
          gainOf(name) === 0 ? 'h2: remove h1 in 60' : `there is not enough free space on ${name}`
        )
    }
  }
)

t.test('healing: the host may have ended its own change unseen → blocked, except for a leave', async t => {
  const promised = { subject: 1, ticket: 1, announced: [[1, 1] as const] }
  for (const row of [{ nextWeight: 2 }, { standing: 'joining' as const }]) {
    t.match(judged([{ ...down, ...row }, {}, {}, {}], { promised }), 'may have completed')
    t.equal(judged([{ ...down, ...row }, {}, {}, {}]), 'h2: remove h1 in 60')
  }
  t.equal(judged([{ ...down, standing: 'leaving' }, {}, {}, {}], { promised }), 'h2: remove h1 in 60')
})

t.test('healing: an operator or a successor deals with the host → left to them', async t => {
  const changes = [{ kind: 'replace', uid: 4, replaced: 1, isDead: true }] as const
  const plan = { id: 2, isCommitted: false, isPaused: false, bytesPerSecond: 0, changes }
  t.match(judged([down, { plan }, {}, newcomer]), 'staged its replacement')
  t.equal(judged([down, { removing: 1 }, {}, {}]), undefined)
  t.equal(judged([down, {}, {}, { ...newcomer, name: 'h1', incarnation: 2, isWaiting: undefined }]), undefined)
})

t.test('healing: a join was announced earlier → the removal still goes first', async t => {
  const remover: Row = { removing: 1, ticket: 9, dead: [{ uid: 1, incarnation: 1, order: 'heal' }] }
  t.equal(changesOf(hostsOf([down, remover, {}, { ...newcomer, isWaiting: undefined, ticket: 2 }]))[0]?.kind, 'remove')
})

t.test('bar: a host is removed or being removed → barred, until it uses the same ring or joins again', async t => {
  t.same(barredOf(hostsOf([down, {}]), 'new'), [])
  t.same(barredOf(hostsOf([{ seen: 'old' }, { removing: 1 }]), 'new'), ['h1'])
  const declares = { dead: [{ uid: 1, incarnation: 1, order: 'replace' }] } as const
  t.same(barredOf(hostsOf([{ seen: 'old', incarnation: 1 }, declares]), 'new'), ['h1'])
  t.same(barredOf(hostsOf([{ seen: 'old', incarnation: 2 }, declares]), 'new'), [])
  t.same(barredOf(hostsOf([{ seen: 'new' }, { removing: 1 }]), 'new'), [])
  t.same(barredOf(hostsOf([{ state: 'removed' }, {}]), 'new'), ['h1'])
  t.same(barredOf(hostsOf([{ state: 'removed' }, { ...newcomer, name: 'h1' }]), 'new'), [])
})

const version = versionWithRange('0')
/** A host with `healToTwo`. */
function willing(dataBytes: number, roomBytes: number, writeQuorum = 0): Row {
  return { version, healing: { afterMs: 100, disk: { dataBytes, roomBytes }, toTwo: true, writeQuorum } }
}
const absent = { ...willing(600, 1_000), ...down }
const filling = willing(1_101, 500)

t.test('healToTwo: a survivor has grown by more than its room, or has none → the host is removed when it is due', async t => {
  t.match(
    judged([absent, willing(1_100, 500), willing(1_100, 500)]),
    /too few.*healToTwo takes effect only when a disk is full, or when data/
  )
  t.equal(judged([absent, willing(1_101, 9_000), filling]), 'h2: remove h1 in 60')
  t.equal(judged([absent, willing(500, 9_000), willing(500, 0)]), 'h2: remove h1 in 60')
  t.equal(judged([{ ...disk(1_000), version, ...down }, filling, filling]), 'h2: remove h1 in 60', 'the absent host has it off')
  t.equal(judged([absent, { ...filling, zone: 'b' }, { ...filling, zone: 'c' }]), 'h2: remove h1 in 60', 'with three zones')
  t.equal(judged([absent, filling, filling], { writeQuorums: new Map([[2, 'b']]) }), 'h2: remove h1 in 60')
})

t.test('healToTwo: the size in the absent host’s row is outdated → only growth in this outage counts', async t => {
  const waits = /healToTwo takes effect only when a disk is full, or when data/
  fits(t, judged([{ ...willing(0, 1_000), ...down }, willing(600, 500), willing(600, 500)]), waits)
  t.equal(judged([{ ...willing(9_000, 1_000), ...down }, filling, filling]), 'h2: remove h1 in 60')
  fits(t, judged([absent, filling, filling], { outage: undefined }), waits)
  fits(t, judged([{ ...absent, incarnation: 7 }, filling, filling], { outage: { uid: 1, incarnation: 6, dataBytes: 0 } }), waits)
  t.equal(judged([absent, filling, willing(600, 0)], { outage: undefined }), 'h2: remove h1 in 60', 'a disk is full')
})

t.test('healToTwo: a newcomer waits → it replaces the host, unless it lacks room', async t => {
  t.equal(judged([absent, filling, filling, { ...newcomer, ...willing(0, 9_000) }]), 'h2: replace h4 in 60')
  t.equal(judged([absent, filling, filling, { ...newcomer, ...willing(0, 1_000) }]), 'h2: remove h1 in 60')
})

t.test('healToTwo: disks fill, but something rules two hosts out → blocked, with that reason', async t => {
  const three = [absent, filling, filling]
  const earlier = versionWithRange('0.8.0', { least: 3, most: 22 })
  const cases: readonly [readonly Row[], Partial<HealingFacts>, RegExp][] = [
    [[absent, filling, { ...disk(0), version }], {}, /healToTwo is off on h3$/],
    [[absent, filling, { ...disk(0), version: earlier }], {}, /the release on h3 does not support healToTwo$/],
    [three, { writeQuorums: new Map([[1, 'fast']]) }, /the bucket fast has w = 1: acknowledged writes could be lost$/],
    [three, { writeQuorums: new Map([[3, 'safe']]) }, /the bucket safe has w = 3: writes would get only two copies$/],
    [[{ ...willing(600, 1_000, 1), ...down }, filling, filling], {}, /h1 has writeQuorum 1/],
    [[absent, filling, willing(1_101, 500, 3)], {}, /h3 has writeQuorum 3/],
    [three, { hasOtherDatacenters: true }, /one datacenter$/],
    [three, { replicaCounts: [3, 1] }, /n = 1/],
    [three, { replicaCounts: [3, 4] }, /only to three hosts with three replicas$/],
    [[...three, filling], { replicaCounts: [3, 4] }, /^3 hosts are too few for 4 replicas, and zone \w+ has no spare host$/],
    [[absent, filling], {}, /not a majority/]
  ]
  for (const [rows, facts, why] of cases) fits(t, judged(rows, facts), why)
})
