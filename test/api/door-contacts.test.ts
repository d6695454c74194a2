import t from 'tap'
import type { RingView } from '../../actors/ring/ring-view.ts'
import { contactMs } from '../../api/requests/contacts.ts'
import { Routes } from '../../api/requests/routes.ts'
import { groupedBy } from '../../model/grouping.ts'
import { keyOfText, partitionOf, positionOf } from '../../model/key.ts'
import { hostViewOf, ringViewOf, withHostChanges } from '../actors/host-views.ts'

const names = 'abcdef'.split('')
const owners = Array.from({ length: 16 }, (_, at) => [0, 1, 2].map(place => 3 * (at % 2) + ((at + place) % 3)))
const positions = Array.from({ length: 100 }, (_, at) => positionOf(keyOfText('b', `k${at}`)))

/** The teams a, b, c and d, e, f. @param zones a letter for each host */
function teamsIn(zones = 'xxxxxx'): RingView {
  return ringViewOf(
    names.map((name, at) => hostViewOf(name, at + 1, { zone: zones[at]!, threads: 1 })),
    owners
  )
}

const doorAt = (host: string, view = teamsIn(), period = 0) =>
  new Routes(view, undefined, { host, wallMs: () => period * contactMs })
const remote = positions.find(position => partitionOf(position, 16) % 2 === 1)!
const pick = (door: Routes, nowMs = 0) => door.pick(remote, nowMs, false, undefined, 1)!

/** The other hosts that get requests from a door. */
function contactsOf(host: string, view: RingView, period: number): string {
  const door = doorAt(host, view, period)
  const asked = new Set(positions.map(position => door.pick(position, 0, false, undefined)!.host))
  return names.filter(name => name !== host && asked.has(name)).join('')
}

const pairsIn = (view: RingView) => [0, 1, 2].map(period => names.map(host => contactsOf(host, view, period)).join(' '))

t.test('contacts: two teams → hosts pair off, and each door has used every owner after three periods', async t => {
  t.same(pairsIn(teamsIn()), ['d f e a c b', 'e d f b a c', 'f e d c b a'])
})

t.test('contacts: zones → requests stay in their zone, whose owners take turns', async t => {
  t.same([...new Set(pairsIn(teamsIn('xyzzxy')))], ['e f d c a b'])
  t.same(pairsIn(teamsIn('xxyxxy')), ['d e f a b c', 'e d f b a c', 'd e f a b c'])
})

t.test('contacts: a condition → the first owner; the contact is down, degraded or has failed → the others', async t => {
  const door = doorAt('a')
  t.same(
    positions.map(position => door.pick(position, 0, true, undefined)!.host),
    positions.map(position => names[owners[partitionOf(position, 16)]![0]!])
  )
  for (const d of [{ state: 'down' }, { isAside: true, isBypassed: true }] as const)
    t.equal(contactsOf('a', withHostChanges(teamsIn(), { d }), 0), 'ef')
  t.not(door.pick(remote, 0, false, pick(door))!.host, 'd')
  pick(door).penalise(0)
  t.not(pick(door).host, 'd')
})

t.test('contacts: a backlog → the contact keeps its requests, until it is more than a batch behind', async t => {
  const door = doorAt('a')
  const contact = pick(door)
  contact.backlog = 128
  t.equal(pick(door).host, 'd')
  contact.backlog = 200
  t.not(pick(door).host, 'd')
})

t.test('contacts: a burst → spread over the team in full batches', async t => {
  const door = doorAt('a')
  const asked = Array.from({ length: 256 }, () => {
    const owner = pick(door)
    owner.leaves(1)
    return owner.host
  })
  t.same(
    [...groupedBy(asked, String).values()].map(({ length }) => length),
    [128, 128]
  )
})

t.test('contacts: the contact is slow or silent → left, unless the door’s own host is about as busy', async t => {
  const door = doorAt('a')
  const contact = pick(door)
  contact.took(200, 0)
  t.not(pick(door).host, 'd')
  door.pick(positions.find(position => partitionOf(position, 16) % 2 === 0)!, 0, false, undefined)!.took(100, 0)
  t.equal(pick(door).host, 'd')
  contact.asked(0)
  t.not(pick(door, 200).host, 'd')
})
