import t from 'tap'
import { Expiries, type ExpiringKey } from '../../../actors/vnode/shared/expiries.ts'
import { keyOfText, pointerBucketOf } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { fits } from '../../patterns.ts'
import fc from '../../properties.ts'
import { CoordinatorRig } from '../coordinator/coordinator-rig.ts'
import { recordOf } from '../records.ts'
import { idA, replicate, send, type Step } from './vnode-case.ts'

const key = (index: number) => keyOfText('b', `k${index}`)
const expiring = (index: number): Step => replicate(recordOf(idA, 1, { expiresMs: 1_000 }), { key: key(index) })
const begin = send({ kind: 'begin-expiries', byMs: 1_000, lists: 1 })
const found = send({ kind: 'update-expiries', found: [[key(1), 0, 1_000]] })
const complete = send({ kind: 'complete-expiries', updates: 1 })

function rigAfter(steps: readonly Step[]): CoordinatorRig {
  const rig = new CoordinatorRig()
  for (const step of steps) {
    step(rig)
    rig.run(0.5)
  }
  rig.run(20)
  return rig
}

const expiredAfter = (...steps: Step[]) => rigAfter(steps).shared.erasable.expiredBy(0, 1_000, 10)

t.test('erasure lists: a key is written during a scan → the list has it beside those that were found', async t => {
  t.same(expiredAfter(expiring(1), begin, expiring(2), found, complete), new Set([key(1), key(2)]))
})

t.test('erasure lists: a scan loses a page, or never ends → the list stays incomplete', async t => {
  t.equal(expiredAfter(expiring(1), begin, complete), undefined)
  t.equal(expiredAfter(expiring(1), begin, found), undefined)
})

t.test('erasure lists: keys were checked → only those stay whose values still expire', async t => {
  const checked = send({ kind: 'update-expiries', checked: [1, 2].map(index => [key(index), 0, 1_000]) })
  t.same(expiredAfter(begin, found, expiring(2), checked), new Set([key(2)]))
})

t.test('count: too many listed keys have expired for one turn → it goes on in pages', async t => {
  const counted = (length: number) =>
    rigAfter([begin, ...Array.from({ length }, (_, index) => expiring(index)), send({ kind: 'count', after: undefined })])
      .replies.map(reply => reply as { kind: string; next?: string })
      .find(({ kind }) => kind === 'counted')
  fits(t, counted(300), { buckets: [], next: undefined })
  t.type(counted(1_100)?.next, 'string')
})

t.test('expiries: the longest keys of the bucket with the longest name → listed', async t => {
  const bucket = pointerBucketOf('b'.repeat(limits.bucketNameCharactersMax))
  const keys = ['a', 'b', 'c', 'd', 'e', 'f'].map(letter => keyOfText(bucket, letter.repeat(limits.keyBytesMax)))
  const list = new Expiries()
  for (const each of keys) list.add(0, each, 1_000)
  t.same(list.expiredBy(1_000, 99), new Set(keys))
})

t.test('expiries: one second has more keys than fit → the list stays full, and ends at that second', async t => {
  const list = new Expiries({ keysMax: 10, bytesMax: 1e6 })
  for (let index = 0; index < 50; index++) list.add(0, key(index), index < 7 ? 1_000 : 2_000)
  t.same([list.size, list.horizonMs, list.expiredBy(1_000, 99)?.size, list.expiredBy(1_001, 99)], [10, 2_000, 7, undefined])
})

t.test(
  'expiries: any keys, times and room → its pages have all keys before the horizon, in order and within the room',
  async () => {
    const longest = (index: number) =>
      keyOfText('b'.repeat(limits.bucketNameCharactersMax), String(index).padEnd(limits.keyBytesMax, 'x'))
    const entry = fc.tuple(fc.oneof(fc.nat(30).map(key), fc.nat(9).map(longest)), fc.nat(20_000))
    const rooms = fc.record({ keysMax: fc.nat(200), bytesMax: fc.nat(100_000) })
    // The seconds cross 2 ** 32.
    const fromMs = (2 ** 32 - 10) * 1_000
    fc.assert(
      fc.property(fc.array(entry, { minLength: 50, maxLength: 200 }), rooms, (entries, room) => {
        const list = new Expiries(room)
        for (const [each, ms] of entries) list.add(3, each, fromMs + ms)
        const held: ExpiringKey[] = []
        for (let page; (page = list.due(2 * fromMs, 7, held.at(-1))).length > 0; ) held.push(...page)
        const all = entries.map(([each, ms]): ExpiringKey => [each, 3, fromMs + Math.ceil(ms / 1_000) * 1_000])
        const shown = (keys: ExpiringKey[]): string[] =>
          keys.filter(([, , dueMs]) => dueMs < list.horizonMs).map(([each, partition, dueMs]) => `${dueMs} ${partition} ${each}`)
        const isWithin = held.length <= room.keysMax && held.reduce((sum, [each]) => sum + each.length, 0) <= room.bytesMax
        return isWithin && held.length === list.size && shown(held).join() === [...new Set(shown(all))].sort().join()
      })
    )
  }
)
