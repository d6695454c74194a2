import t from 'tap'
import { ReplicaSlots, type SlotTerms } from '../../../actors/coordinator/replica-slots.ts'
import type { Replica, ReplicaSet } from '../../../actors/ring/ring-index.ts'
import { refTo, addressOf, threadAddressOf } from '../../../bus/bus.ts'
import type { Verdict } from '../../../model/quorum.ts'
import fc from '../../properties.ts'

function replicaOf(name: string, is: Partial<Replica> = {}): Replica {
  return {
    host: { name } as Replica['host'],
    vnode: refTo(addressOf(threadAddressOf(name, 'data-0'), 'vnode-1')),
    lists: refTo(addressOf(threadAddressOf(name, 'data-0'), 'list-server')),
    isSelf: false,
    isReachable: true,
    isPresent: false,
    isFallback: false,
    ...is
  }
}

function setOf(replicas: readonly Replica[], fallbacks: readonly string[] = []): ReplicaSet {
  return {
    replicas,
    present: replicas.filter(replica => replica.isPresent).length,
    groups: [],
    selfSlot: replicas.findIndex(replica => replica.isSelf),
    mayFallBack: fallbacks.length > 0,
    fallbacks: fallbacks.map(name => replicaOf(name, { isFallback: true }))
  }
}

const usual: SlotTerms = { id: 1, needed: 2, groups: [], primariesNeeded: 0, durableNeeded: 0, isSloppy: true, startedMs: 0 }
const owners = ['a', 'b', 'c'].map(name => replicaOf(name, { isPresent: true }))

t.test('replica slots: N=3 W=2, two owners fail → unmet, until a fallback answers for one of them', async t => {
  const slots = new ReplicaSlots(setOf(owners, ['d', 'e']), usual)
  for (const slot of [0, 1, 2]) slots.asked(slot)
  slots.failed(0)
  slots.failed(1)
  t.equal(slots.verdict, 'unmet')
  const fallback = slots.addFallback(1)
  t.equal(fallback, 3)
  t.equal(slots.replicaAt(fallback)?.host.name, 'd')
  t.equal(slots.ownerOf(fallback).host.name, 'b')
  t.equal(slots.verdict, 'waiting')
  slots.asked(fallback)
  slots.answered(2, true)
  slots.answered(fallback, true)
  t.equal(slots.verdict, 'met')
  t.equal(slots.isWaiting, false)
  t.same(
    slots.counted().map(replica => replica.host.name),
    ['c', 'd']
  )
})

t.test('replica slots: W=2, a late owner and two hints for it answer in any order → they count as one copy', async t => {
  for (const order of [
    [1, 3, 4],
    [3, 1, 4],
    [4, 3, 1]
  ]) {
    const slots = new ReplicaSlots(setOf(owners, ['d', 'e']), { ...usual, leavesHints: true })
    for (const slot of [0, 1, 2, slots.addFallback(1), slots.addFallback(1)]) slots.asked(slot)
    for (const slot of order) slots.answered(slot, true)
    t.same([slots.verdict, slots.counted().map(({ host }) => host.name)], ['waiting', ['b']])
    slots.answered(0, true)
    t.same([slots.verdict, slots.isStrict, slots.counted().length], ['met', true, 2])
  }
})

t.test('replica slots: R=2, a late owner and its fallback answer → both count, since each has read a record', async t => {
  const slots = new ReplicaSlots(setOf(owners, ['d']), usual)
  for (const slot of [slots.addFallback(1), 1]) slots.answered(slot, true)
  t.equal(slots.verdict, 'met')
})

t.test('replica slots: strict quorum, a fallback answers → it does not count', async t => {
  const slots = new ReplicaSlots(setOf(owners, ['d']), { ...usual, isSloppy: false })
  slots.failed(0)
  slots.failed(1)
  slots.answered(slots.addFallback(0), true)
  t.equal(slots.verdict, 'unmet')
  t.same(slots.counted(), [])
})

t.test('replica slots: no fallback left → no slot for a fallback', async t => {
  const slots = new ReplicaSlots(setOf(owners, ['d']), usual)
  t.equal(slots.addFallback(0), 3)
  t.equal(slots.addFallback(1), -1)
  t.equal(slots.count, 4)
  t.equal(new ReplicaSlots(setOf(owners), usual).addFallback(0), -1)
})

t.test('replica slots: waitingOn a host or one of its threads → its slots that were asked and have not answered', async t => {
  const slots = new ReplicaSlots(setOf([...owners, replicaOf('ab')]), usual)
  for (const slot of [0, 1, 3]) slots.asked(slot)
  t.same(slots.waitingOn('a'), [0])
  t.same(slots.waitingOn('a.data-0'), [0])
  t.same(slots.waitingOn('a.data-1'), [])
  t.same(slots.waitingOn('c'), [], 'it was not asked')
  slots.answered(0, false)
  t.same(slots.waitingOn('a'), [])
})

t.test('replica slots: the one former owner is late → a sloppy request stops waiting for it, and is not strict', async t => {
  const slots = new ReplicaSlots(setOf(owners), { ...usual, groups: [{ slots: [0], needed: 1, isOptional: true }] })
  for (const slot of [1, 2]) slots.answered(slot, true)
  t.equal(slots.verdict, 'waiting')
  slots.waive()
  t.same([slots.verdict, slots.isStrict], ['met', false])
  slots.answered(0, true)
  t.equal(slots.isStrict, true)
})

/** The verdict, computed from the state of each replica. */
function verdictOf(slots: ReplicaSlots, { isSloppy, ...terms }: SlotTerms, durable: ReadonlySet<number>): Verdict {
  const verdictAmong = (members: readonly number[], needed: number, primariesNeeded: number, durableNeeded: number): Verdict => {
    const counted = Array.from({ length: slots.count }, (_, slot) => slot).filter(
      slot => (slots.isOwner(slot) || isSloppy) && members.includes(slots.ownerSlotOf(slot))
    )
    const answered = counted.filter(slot => slots.is(slot, 'answered'))
    const open = counted.filter(slot => slots.is(slot, 'idle') || slots.is(slot, 'asked'))
    const isOwner = (slot: number) => slots.isOwner(slot)
    const missing = [
      [needed - answered.length, open.length],
      [primariesNeeded - answered.filter(isOwner).length, open.filter(isOwner).length],
      [durableNeeded - answered.filter(slot => durable.has(slot)).length, open.length]
    ] as const
    if (missing.every(([count]) => count <= 0)) return 'met'
    return missing.some(([count, possible]) => count > possible) ? 'unmet' : 'waiting'
  }
  const present = [...Array(slots.set.present).keys()]
  const verdicts = [
    verdictAmong(present, terms.needed, terms.primariesNeeded, terms.durableNeeded),
    ...terms.groups.map(group => {
      const verdict = verdictAmong(group.slots, group.needed, 0, 0)
      return group.isOptional && verdict === 'unmet' ? 'met' : verdict
    })
  ]
  return verdicts.includes('unmet') ? 'unmet' : verdicts.includes('waiting') ? 'waiting' : 'met'
}

t.test(
  'replica slots: any answers, failures and fallbacks, with any other lists of owners → the same verdict as counting again',
  async t => {
    const replica = fc.record({ isReachable: fc.boolean() })
    const group = fc.record({
      members: fc.array(fc.nat(6), { minLength: 1, maxLength: 5 }),
      needed: fc.nat(4),
      isOptional: fc.boolean()
    })
    const step = fc.record({ slot: fc.nat(11), event: fc.constantFrom('answered', 'flushed', 'failed', 'fallback') })
    fc.assert(
      fc.property(
        fc.array(replica, { minLength: 1, maxLength: 5 }),
        fc.array(fc.boolean(), { maxLength: 2 }),
        fc.nat(4),
        fc.record({ needed: fc.nat(4), primaries: fc.nat(5), durable: fc.nat(5), groups: fc.array(group, { maxLength: 3 }) }),
        fc.boolean(),
        fc.array(step, { maxLength: 24 }),
        (owners, joining, fallbacks, drawn, isSloppy, steps) => {
          const set = setOf(
            [
              ...owners.map((is, index) => replicaOf(`owner-${index}`, { ...is, isPresent: true })),
              ...joining.map((isReachable, index) => replicaOf(`joining-${index}`, { isReachable }))
            ],
            Array.from({ length: fallbacks }, (_, index) => `fallback-${index}`)
          )
          const terms: SlotTerms = {
            id: 1,
            needed: 1 + (drawn.needed % set.present),
            primariesNeeded: drawn.primaries % (set.present + 1),
            durableNeeded: drawn.durable % (set.present + 1),
            groups: drawn.groups.map(({ members, needed, isOptional }) => {
              const slots = [...new Set(members.map(member => member % set.replicas.length))]
              return { slots, needed: 1 + (needed % slots.length), isOptional }
            }),
            isSloppy,
            startedMs: 0
          }
          const slots = new ReplicaSlots(set, terms)
          const durable = new Set<number>()
          for (const { slot: index, event } of steps) {
            const slot = index % slots.count
            if (event === 'fallback') {
              slots.addFallback(slots.ownerSlotOf(slot))
            } else if (slots.is(slot, 'idle')) {
              slots.asked(slot)
              if (event === 'failed') slots.failed(slot)
              else slots.answered(slot, event === 'flushed')
              if (event === 'flushed') durable.add(slot)
            }
            if (slots.verdict !== verdictOf(slots, terms, durable)) return false
          }
          return true
        }
      )
    )
    t.pass()
  }
)
