import t from 'tap'
import { covers as isSeen } from '../../model/causal-context.ts'
import { balloted, intentType } from '../../model/consistent/ballot.ts'
import {
  admitted,
  isPurgeable,
  keptBeside,
  liftsOverUnsettled,
  provenFloor,
  stripped,
  unsettledIn,
  withoutPurgeable,
  withoutPurged
} from '../../model/deletes/floor.ts'
import { hasVersion, merge, type Sibling, type Siblings } from '../../model/versions/siblings.ts'
import { covers, descends, type VersionVector } from '../../model/versions/version-vector.ts'
import fc from '../properties.ts'
import { siblings, tombstone, version } from './records.ts'

const ids = [3, 5, 8]

const vectors = fc
  .tuple(...ids.map(() => fc.integer({ min: 0, max: 6 })))
  .map(counters => ids.flatMap((id, at) => (counters[at]! > 0 ? [id, counters[at]!] : [])))
const records = fc
  .tuple(
    fc.uniqueArray(fc.tuple(fc.constantFrom(...ids), fc.integer({ min: 1, max: 6 }), fc.boolean()), {
      selector: ([id, counter]) => `${id}:${counter}`,
      maxLength: 4
    }),
    vectors
  )
  .map(([dots, vector]) =>
    siblings(
      dots
        .map(([id, counter, tombstone]) => version(id, counter, { tombstone }))
        .sort((a, b) => a.vnode - b.vnode || a.counter - b.counter),
      vector
    )
  )

t.test('floor: versions above it → accepted, whatever the replica holds', async t => {
  fc.assert(
    fc.property(vectors, records, records, (floor, local, incoming) => {
      const taken = admitted(floor, local, incoming, undefined)
      const uncovered = incoming.versions.filter(({ vnode, counter }) => !covers(floor, vnode, counter))
      return uncovered.every(one => taken?.versions.includes(one))
    })
  )
  const one = siblings([version(3, 7)])
  t.equal(admitted([3, 6], undefined, one, undefined), one)
})

t.test('I12: floor: a covered version that the replica lacks → refused; nothing remains → nothing is stored', async t => {
  fc.assert(
    fc.property(vectors, records, (floor, incoming) => {
      const taken = admitted(floor, undefined, incoming, undefined)
      const staysForEver = incoming.versions.every(({ tombstone }) => tombstone) && !isPurgeable(floor, incoming)
      return staysForEver || (taken?.versions ?? []).every(({ vnode, counter }) => !covers(floor, vnode, counter))
    })
  )
  t.equal(admitted([3, 6], undefined, siblings([version(3, 6)]), undefined), undefined)
  t.equal(admitted([3, 6], undefined, siblings([tombstone(3, 6)]), [3, 6]), undefined, 'a purged tombstone does not return')
})

t.test(
  'I5: floor: a replica lost a version → accepts it from a sender with a floor as high, not from one with a lower floor',
  async t => {
    const held = siblings([version(3, 4)], [3, 4])
    t.equal(admitted([3, 6], undefined, held, [3, 6, 5, 1]), held)
    t.equal(admitted([3, 6], undefined, held, [3, 5]), undefined)
    t.equal(admitted([3, 6], undefined, held, undefined), undefined)
  }
)

t.test('floor: a record is accepted without its purged values → it replaces no version of another replica', async t => {
  fc.assert(
    fc.property(vectors, records, records, (floor, incoming, other) => {
      const taken = admitted(floor, undefined, incoming, undefined)
      if (taken === undefined || taken === incoming || taken.context === incoming.context) return true
      // Every version of another replica survives the merge.
      const merged = merge(taken, other)
      return other.versions.every(({ vnode, counter }) =>
        taken.versions.some(one => one.vnode === vnode && one.counter === counter)
          ? true
          : merged.versions.some(one => one.vnode === vnode && one.counter === counter)
      )
    })
  )
  t.same(
    admitted([3, 6], undefined, siblings([version(3, 4), version(5, 1)], [3, 4, 5, 1]), undefined),
    siblings([version(5, 1)])
  )
})

t.test('floor: purgeable → the record holds only tombstones, and the floor covers everything that they replaced', async t => {
  const deleted = siblings([tombstone(3, 4)], [3, 4, 5, 2])
  t.ok(isPurgeable([3, 4, 5, 2], deleted))
  t.notOk(isPurgeable([3, 4, 5, 1], deleted), 'a replaced version may still arrive')
  t.notOk(isPurgeable([3, 4, 5, 2], siblings([tombstone(3, 4), version(5, 2)], [3, 4, 5, 2])))
  fc.assert(
    fc.property(vectors, records, (floor, record) => {
      // A purged record does not return: the floor covers its dots and all that it had replaced.
      if (!isPurgeable(floor, record)) return true
      return (
        (record.versions.every(one => one.tombstone) &&
          admitted(floor, undefined, record, undefined)?.versions.length !== record.versions.length) ||
        record.versions.length === 0
      )
    })
  )
})

t.test('floor: another replica reports a version as purged → dropped, unless the own floor is as high', async t => {
  const held = siblings([version(3, 4), version(5, 9)], [3, 4, 5, 9])
  t.same(stripped(held, [3, 2], [3, 6]), siblings([version(5, 9)]))
  t.equal(stripped(held, [3, 6], [3, 6]), held)
  t.equal(stripped(siblings([version(3, 4)], [3, 4]), undefined, [3, 6]), undefined)
})

t.test(
  'I12: floor: a new owner takes a key over → drops only versions that the floor covers and the old owner does not know',
  async t => {
    const holds = (record: Siblings | undefined, one: Sibling): boolean =>
      record?.versions.some(({ vnode, counter }) => vnode === one.vnode && counter === one.counter) === true
    const knows = ({ context }: Siblings, { vnode, counter }: Sibling): boolean => isSeen(context, vnode, counter)
    fc.assert(
      fc.property(vectors, records, fc.option(records, { nil: undefined }), (floor, own, theirs) => {
        const kept = keptBeside(own, floor, theirs, undefined)
        const merged = theirs === undefined ? kept : kept === undefined ? theirs : merge(kept, theirs)
        const plain = theirs === undefined ? own : merge(own, theirs)
        for (const one of merged?.versions ?? []) {
          if (covers(floor, one.vnode, one.counter) && !(theirs !== undefined && holds(theirs, one))) return false
        }
        // A version that a plain merge keeps stays, unless the floor covers it and the old owner does not know it.
        return plain.versions.every(
          one =>
            holds(merged, one) ||
            (covers(floor, one.vnode, one.counter) && !(theirs !== undefined && (holds(theirs, one) || knows(theirs, one))))
        )
      })
    )
    const stale = siblings([version(3, 4)], [3, 4])
    t.equal(keptBeside(stale, [3, 6], undefined, undefined), undefined)
    t.equal(keptBeside(stale, [3, 3], undefined, undefined), stale)
    t.equal(keptBeside(stale, [3, 6], stale, undefined), stale)
    t.same(
      keptBeside(siblings([version(3, 4), version(5, 1)], [3, 4, 5, 1]), [3, 6], undefined, undefined),
      siblings([version(5, 1)])
    )
  }
)

t.test("I12: read: a replica's disk was rolled back to a version that another has purged → the reply omits it", async t => {
  const old = siblings([version(3, 4)], [3, 4])
  const nothing = siblings([])
  t.same(
    withoutPurged(old, [
      { siblings: old, floor: undefined },
      { siblings: nothing, floor: [3, 6] }
    ]).versions,
    []
  )
  t.equal(
    withoutPurged(old, [
      { siblings: old, floor: [3, 6] },
      { siblings: nothing, floor: [3, 6] }
    ]),
    old
  )
})

t.test('provenFloor: any witnesses → not above what each owner reported both times, nor above writes in flight', async t => {
  const witness = fc.record({ floor: fc.constant<VersionVector>([]), seen: vectors, seenBefore: vectors })
  fc.assert(
    fc.property(fc.array(witness, { minLength: 1, maxLength: 4 }), vectors, (witnesses, minting) => {
      const floor = provenFloor(witnesses, minting)
      for (const { seen, seenBefore } of witnesses) if (!descends(seen, floor) || !descends(seenBefore, floor)) return false
      for (let at = 0; at < minting.length; at += 2) if (covers(floor, minting[at]!, minting[at + 1]! + 1)) return false
      return true
    })
  )
  const seen = [3, 6, 5, 2]
  t.same(provenFloor([{ floor: [8, 1], seen, seenBefore: seen }], [3, 4, 5, 0]), [3, 4, 8, 1])
})

t.test('floor: owners differ in a key → the floor refuses nothing that is current, and purges no tombstone that is needed', t => {
  fc.assert(
    fc.property(fc.array(records, { minLength: 2, maxLength: 3 }), held => {
      const seen = ids.flatMap(id => [id, 6])
      const floor = provenFloor([{ floor: [], seen, seenBefore: seen }], unsettledIn(held))
      return held.every(own =>
        held.every(
          other =>
            admitted(floor, own, other, undefined) === other &&
            (own.versions.length === 0 ||
              !isPurgeable(floor, own) ||
              other.versions.every(theirs => hasVersion(own, theirs) || !covers(floor, theirs.vnode, theirs.counter)))
        )
      )
    }),
    { numRuns: 2_000 }
  )
  const [old, next] = [siblings([version(3, 1)], [3, 1]), siblings([version(5, 4)], [3, 1, 5, 4])]
  t.same(unsettledIn([old, next]), [5, 3], 'an overwritten value does not hold the floor down, however old it is')
  t.same(unsettledIn([next, next]), [])
  t.end()
})

t.test('floor: a disk was rolled back to a value that the others have purged → their floor is not given to it', async t => {
  const [floor, none] = [[3, 6], siblings([], [])]
  const unsettled = unsettledIn([none, none, siblings([version(3, 2)], [3, 2])])
  t.ok(liftsOverUnsettled(floor, [3, 1], unsettled))
  t.notOk(liftsOverUnsettled(floor, [3, 2], unsettled), 'an owner whose floor covers its value is right to hold it')
  t.notOk(liftsOverUnsettled(floor, [3, 1], unsettledIn([none, siblings([version(3, 7)], [3, 7])])), 'a write in flight')
})

t.test(
  'floor: a replica has seen a covered version → accepted; a purged tombstone beside a value → its delete holds',
  async t => {
    const held = siblings([version(3, 4)], [3, 4])
    t.equal(admitted([3, 6], held, held, undefined), held)
    t.equal(admitted([3, 6], siblings([version(5, 1)]), held, undefined), undefined)
    const seen = [3, 4, 5, 1, 8, 2]
    t.strictSame(
      admitted([3, 6], undefined, siblings([tombstone(3, 4), version(5, 1)], seen), undefined),
      siblings([version(5, 1)], seen)
    )
  }
)

t.test('floor: a tombstone has replaced a single dot → purged only once the floor covers that dot too', async t => {
  const deleted = { context: { vector: [3, 4], cloud: [5, 2, 8, 3] }, versions: [tombstone(3, 4)] }
  const [low, high] = [
    [3, 4, 5, 2, 8, 2],
    [3, 4, 5, 2, 8, 3]
  ]
  t.notOk(isPurgeable(low, deleted))
  t.ok(isPurgeable(high, deleted))
  t.equal(stripped(deleted, high, high), undefined)
  t.equal(stripped(deleted, undefined, [3, 3]), deleted)
})

t.test(
  'I12: read: a replica lacks a version → hidden only if its floor covers it, and no holder has a floor as high',
  async t => {
    const held = siblings([version(3, 4)])
    const isShown = (floor: VersionVector | undefined, others: readonly Sibling[] = []): boolean =>
      withoutPurged(held, [
        { siblings: held, floor: [3, 2] },
        { siblings: siblings(others), floor }
      ]).versions.length === 1
    t.ok(isShown(undefined))
    t.ok(isShown([3, 3]))
    t.notOk(isShown([3, 4]))
    t.notOk(isShown([3, 4], [version(3, 7), version(5, 4)]))
    const deleted = siblings([tombstone(3, 4)])
    t.equal(withoutPurged(deleted, [{ siblings: siblings([]), floor: [3, 4] }]), deleted)
  }
)

t.test('floor: all owners have a tombstone, but one still holds what it replaced → the floor stays below it', async t => {
  const ahead = siblings([tombstone(5, 4)], [3, 1, 5, 4])
  t.strictSame(unsettledIn([ahead, siblings([version(3, 1), tombstone(5, 4)])]), [5, 3])
  t.strictSame(unsettledIn([ahead, ahead]), [])
})

t.test(
  'I12: floor: all owners have a tombstone, but only one has seen a write that lost to it → the floor stays below it',
  async t => {
    const [knowing, unknowing] = [siblings([tombstone(5, 4)], [3, 1, 5, 4]), siblings([tombstone(5, 4)])]
    t.strictSame(unsettledIn([knowing, unknowing]), [5, 3])
    const beside = [tombstone(5, 4), version(8, 1)]
    t.strictSame(
      unsettledIn([siblings(beside, [3, 1, 5, 4, 8, 1]), siblings(beside)]),
      [],
      'beside a value, it is not purged anyway'
    )
  }
)

t.test('I9: floor: a purged tombstone has won against a later write on another owner → it is taken again', async t => {
  const winner = siblings([tombstone(3, 4)], [3, 4, 5, 2])
  t.equal(admitted([3, 6], siblings([version(5, 2)]), winner, [3, 6]), winner)
  t.equal(admitted([3, 6], undefined, winner, [3, 6]), winner)
  t.equal(admitted([3, 6, 5, 2], undefined, winner, [3, 6]), undefined)
})

t.test('I5: floor: a covered value arrives beside a covered tombstone → kept if it is known here, or was lost here', async t => {
  const value = version(3, 4)
  const incoming = siblings([value, tombstone(3, 5)])
  t.strictSame(admitted([3, 6], siblings([value]), incoming, undefined)?.versions, [value])
  t.equal(admitted([3, 6], undefined, incoming, [3, 6]), incoming, 'the tombstone was lost with it')
})

t.test('I12: floor: the old owner has replaced a version of the new one → what the new one had replaced stays so', async t => {
  const own = siblings([version(3, 4), tombstone(8, 2)], [3, 4, 8, 2])
  t.equal(keptBeside(own, [3, 6], siblings([version(3, 5), version(8, 1)], [3, 5]), undefined), own)
})

const promise = tombstone(7, 2, { contentType: intentType(2) })
const votedValue = version(5, 4, { contentType: balloted(1, '') })

t.test('floor: the owners of a key with votes differ → it stays below the delete or intent that they share', async t => {
  const deleted = { ...votedValue, tombstone: true }
  const floorOver = (...held: Sibling[][]) =>
    provenFloor([{ floor: [], seen: [5, 9, 7, 9], seenBefore: [5, 9, 7, 9] }], unsettledIn(held.map(own => siblings(own))))
  t.strictSame(floorOver([deleted], [deleted, promise]), [5, 3, 7, 1])
  t.strictSame(floorOver([promise], [votedValue, promise]), [5, 3, 7, 1])
  t.strictSame(floorOver([deleted, promise], [deleted, promise]), [5, 9, 7, 9])
})

t.test(
  'floor: a replica has lost a record → an intent or a delete returns with the value that it outranks, not alone',
  async t => {
    const floor = [5, 4, 7, 2]
    for (const higher of [promise, tombstone(7, 2, { contentType: balloted(2, '') })]) {
      const record = siblings([votedValue, higher])
      t.equal(admitted(floor, undefined, record, floor), record)
      t.equal(admitted(floor, undefined, siblings([higher]), floor), undefined)
    }
  }
)

t.test('read: a replica has purged a tombstone that is beside a value → omitted, unless it has lost that value too', async t => {
  const [deleted, next] = [tombstone(3, 4), version(5, 2)]
  const both = siblings([deleted, next], [3, 4, 5, 2, 8, 1])
  const readWith = (other: Sibling[], floor: VersionVector, held = both): Siblings =>
    withoutPurged(held, [
      { siblings: held, floor },
      { siblings: siblings(other), floor }
    ])
  const shown = { context: both.context, versions: [next] }
  t.strictSame(readWith([next], [3, 4]), shown)
  t.strictSame(readWith([next], [3, 4, 5, 2]), shown)
  t.strictSame(readWith([], [3, 4]), shown, 'the replica has missed the value')
  t.equal(readWith([next], [3, 3]), both, 'the replica has missed the delete')
  t.equal(readWith([deleted, next], [3, 4, 5, 2]), both)
  t.equal(readWith([], [3, 4, 5, 2]), both)
  t.equal(readWith([version(8, 1)], [3, 4, 5, 2]), both)
  const voted = siblings([votedValue, promise])
  t.equal(readWith([votedValue], [7, 2], voted), voted)
})

t.test('merge: a covered tombstone meets a value → dropped only if its record could have been purged', async t => {
  const [deleted, next] = [siblings([tombstone(3, 4)], [3, 4, 8, 1]), siblings([version(5, 2)])]
  const both = merge(deleted, next)
  t.strictSame(withoutPurgeable(both, [deleted, next], [3, 4, 8, 1]), { context: both.context, versions: next.versions })
  t.equal(withoutPurgeable(both, [deleted, next], [3, 4]), both)
  for (const late of [deleted, next]) t.equal(withoutPurgeable(both, [both, late], [3, 4, 5, 2, 8, 1]), both)
  t.equal(withoutPurgeable(deleted, [deleted, deleted], [3, 4, 8, 1]), deleted)
})
