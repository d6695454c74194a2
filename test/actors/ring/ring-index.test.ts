import t from 'tap'
import { RingIndex } from '../../../actors/ring/ring-index.ts'
import type { HostState } from '../../../model/membership/membership.ts'
import { hostViewOf, ringViewOf } from '../host-views.ts'

/** The ring as host a sees it. Hosts are named a, b, c and so on; the first three own partition 0. */
function indexOf(states: readonly HostState[]): RingIndex {
  const hosts = states.map((state, index) => hostViewOf(String.fromCharCode(97 + index), 97 + index, { state }))
  const around = (from: number) => [0, 1, 2].map(step => (from + step) % hosts.length)
  const owners = Array.from({ length: 8 }, (_, partition) => around(partition % hosts.length))
  return new RingIndex(ringViewOf(hosts, owners), 'a')
}

const reachableOwners = (ring: RingIndex) =>
  ring
    .replicasOf(0, { n: 3 })
    .replicas.filter(replica => replica.isReachable)
    .map(replica => replica.host.name)

t.test('ring index: three hosts, one suspect → only the other two are asked, since they make a quorum', async t => {
  t.same(reachableOwners(indexOf(['up', 'up', 'suspect'])), ['a', 'b'])
})

t.test('ring index: three hosts, one down and one suspect → the suspect is asked, since there is no fallback', async t => {
  t.same(reachableOwners(indexOf(['up', 'down', 'suspect'])), ['a', 'c'])
})

t.test('ring index: five hosts, two owners suspect → the healthy hosts are fallbacks, in ring order', async t => {
  const ring = indexOf(['up', 'suspect', 'suspect', 'up', 'up'])
  t.same(reachableOwners(ring), ['a'])
  const set = ring.replicasOf(0, { n: 3 })
  t.equal(set.mayFallBack, true)
  t.same(
    set.fallbacks.map(replica => replica.host.name),
    ['d', 'e']
  )
})

t.test('ring index: n goes from 1 to 3 while d takes the first place → quorums of both rings, for each n', async t => {
  const { view } = indexOf(['up', 'up', 'up', 'joining'])
  const ring = new RingIndex({ ...view, future: view.owners.map(() => [3, 0, 1]) }, 'a')
  const { replicas, present, groups } = ring.replicasOf(0, { n: 3, smaller: [{ n: 1, r: 0, w: 0 }] })
  const names = (slots: readonly number[]) => slots.map(slot => replicas[slot]!.host.name).join('')
  t.equal(present, 3)
  t.same(
    groups.map(({ slots, smaller }) => `${names(slots)} ${smaller?.n ?? 3}`),
    ['dab 3', 'a 1', 'd 1']
  )
  t.same(indexOf(['up', 'up', 'up']).replicasOf(0, { n: 3 }).groups, [], 'nothing changes')
})
