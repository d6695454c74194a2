import t from 'tap'
import { onlyCompares, sourcesOf } from '../../../actors/ring/gained-partitions.ts'
import type { HostView, RingView } from '../../../actors/ring/ring-view.ts'
import { versionWithRange, wireOfDeadHeirs } from '../../../model/wire-version.ts'
import { hostViewOf, ringViewOf, withHostChanges } from '../host-views.ts'

const hosts = ['a', 'b', 'c', 'd', 'e'].map((name, index) => hostViewOf(name, index + 1, { version: versionWithRange('0') }))
const dead = { isRemoving: true }
const older = { version: versionWithRange('0', { least: 1, most: wireOfDeadHeirs - 1 }) }
const singles = { single: { version: 1, writer: 'a', properties: { n: 1 } } }

/** One partition moves from a, b, c to b, c, d. */
function moveWith(changes: Readonly<Record<string, Partial<HostView>>>): RingView {
  return withHostChanges(ringViewOf(hosts, [[0, 1, 2]], { future: [[1, 2, 3]], moving: 1 }), changes)
}

function sourcesOfB(view: RingView, n: number): string[] {
  return sourcesOf(view, 0, 1, n).map(({ name }) => name)
}

t.test('an owner that stays → fetches only if a dead host gains the partition, and not from an older host', async t => {
  t.same(sourcesOfB(moveWith({ a: dead }), 3), [])
  t.same(sourcesOfB(moveWith({ d: dead }), 3), ['a'])
  t.same(sourcesOfB(moveWith({ a: dead, d: dead }), 3), ['c'])
  t.same(sourcesOfB(moveWith({ a: dead, d: dead, c: older }), 3), [])
})

t.test('the only owner is dead → every running member is a source, except for newcomers and older hosts', async t => {
  t.same(sourcesOfB(moveWith({}), 1), ['a'])
  t.same(sourcesOfB(moveWith({ a: dead }), 1), ['c', 'd', 'e'])
  t.same(sourcesOfB(moveWith({ a: dead, c: older, e: { standing: 'joining' } }), 1), ['d'])
})

t.test('a host moves up to the first place → it needs room only if the former owner has keys for it', async t => {
  t.equal(onlyCompares(moveWith({}), singles, 1), false)
  t.equal(onlyCompares(moveWith({ a: dead }), singles, 1), true)
  t.equal(onlyCompares(moveWith({ a: dead }), singles, 3), false, 'a new owner of the partition needs room')
})

t.test('an owner has gained the keys while it was dead → every running member is a source, if a quorum is lost', async t => {
  const heir = { isReplaced: true, isDeadHeir: true } as const
  t.same(sourcesOfB(moveWith({ a: { isReplaced: true } }), 1), [])
  t.same(sourcesOfB(moveWith({ a: heir }), 1), ['c', 'd', 'e'])
  const sourcesOfD = (view: RingView) => new Set(sourcesOf(view, 0, 3, 3).map(({ name }) => name))
  t.same(sourcesOfD(moveWith({ a: heir })), new Set(['b', 'c']))
  t.same(sourcesOfD(moveWith({ a: heir, b: dead })), new Set(['c', 'e']))
})
