import t from 'tap'
import { emptyContext } from '../../model/causal-context.ts'
import { balloted, intentType } from '../../model/consistent/ballot.ts'
import { isOfLaterEra, keepsSiblings, withEra, withoutEra } from '../../model/versions/era.ts'
import { applied } from '../../model/mergeable/apply.ts'
import type { MergeableType } from '../../model/mergeable/bucket-type.ts'
import { storedEntry } from '../../model/mergeable/entry.ts'
import { hasValue, shownVersions } from '../../model/mergeable/folded.ts'
import { type Mutation, mutationOf } from '../../model/mergeable/mutation.ts'
import { emptySiblings, keptBy, renewed, type Sibling, type Siblings, write } from '../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { isPlainVersion } from '../../model/versions/version-family.ts'
import fc from '../properties.ts'

const nowMs = 100
const plain = { value: Buffer.from('plain'), contentType: '', tombstone: false }
const deleted = { value: Buffer.alloc(0), tombstone: true }
const content = fc.constantFrom<Partial<Sibling>>(
  plain,
  deleted,
  { contentType: balloted(2, '') },
  { ...deleted, contentType: balloted(3, '') },
  { ...deleted, contentType: intentType(4) },
  storedEntry({ kind: 'element', field: undefined, content: 'a' }),
  storedEntry({ kind: 'total', field: 'f', content: 1 }),
  storedEntry({ kind: 'ids', field: undefined, content: {} })
)
/** Concurrent versions of any families, some of which have expired. */
const record = fc
  .array(fc.tuple(content, fc.nat(9), fc.constantFrom(0, 50, 500)), { maxLength: 6 })
  .map(list =>
    list.map(([own, modifiedMs, expiresMs], at) => ({ ...plain, ...own, vnode: 20 + at, counter: 1, modifiedMs, expiresMs }))
  )
  .map(versions => versions.reduce((known, version) => write(known, emptyContext, version), emptySiblings))

t.test('families: any remains, then a plain put → the key exists, and the put is shown', async () => {
  const later = { ...plain, vnode: 10, counter: 1, modifiedMs: 10, expiresMs: 0 }
  fc.assert(
    fc.property(record, remains => {
      const written = write(remains, emptyContext, later)
      return hasValue(written, nowMs) && shownVersions(written, nowMs).includes(later)
    })
  )
})

t.test('families: any record is resolved or touched by last-write-wins → all entries and ballots stay', async () => {
  const typedIn = (versions: readonly Sibling[]): number => versions.filter(version => !isPlainVersion(version)).length
  fc.assert(
    fc.property(record, before => {
      const kept = keptBy('last-write-wins', before)
      const touched = renewed(before, { vnode: 10, counter: 1, expiresMs: 900 }, 'last-write-wins', nowMs) ?? kept
      return [kept, decodeSiblings(encodeSiblings(touched))].every(
        ({ versions }) => typedIn(versions) === typedIn(before.versions) && versions.length <= typedIn(versions) + 1
      )
    })
  )
})

t.test('types: hosts that disagree change one key in turns → the last one reads what it would without the others', async () => {
  const change = fc.constantFrom<readonly [MergeableType, object]>(
    ['counter', { increment: 2 }],
    ['set', { add: ['a'] }],
    ['set', { add: ['b'] }],
    ['set', { remove: ['a'] }],
    ['map', { set: { f: 1 } }],
    ['register', { set: 'text' }]
  )
  const shownAfter = (changes: readonly (readonly [MergeableType, object])[]): string => {
    let counter = 0
    const minter = { vnode: 10, next: () => ++counter, hasNoGaps: true, nowMs, modifiedMs: 1, expiresMs: 0 }
    const changed = changes.reduce((known, [type, body]) => {
      const mutation = mutationOf(Buffer.from(JSON.stringify(body)), type) as Mutation
      return applied(known, { mutation, known }, minter) as Siblings
    }, emptySiblings)
    return Buffer.from(shownVersions(changed, nowMs)[0]?.value ?? '[]').toString()
  }
  fc.assert(
    fc.property(
      fc.array(change, { minLength: 1 }),
      changes => shownAfter(changes) === shownAfter(changes.filter(([type]) => type === changes.at(-1)![0]))
    )
  )
})

t.test('eras: a record names one that keeps siblings → only a later one ends that; other records name none', async t => {
  const lastWins = (version: number) => ({ version, resolver: 'last-write-wins', isNamed: false }) as const
  const seen = { vector: [20, 3], cloud: [] }
  const named = withEra(seen, { version: 5, resolver: 'siblings', isNamed: true })
  t.same(
    [undefined, lastWins(4), lastWins(6)].map(era => keepsSiblings(withEra(named, era))),
    [true, true, false]
  )
  t.equal(withEra(seen, lastWins(6)), seen)
  t.same(withoutEra(named), seen)
})

t.test('eras: a host has missed a change to siblings → the record tells it so, and keeps its concurrent values', async t => {
  const era = (version: number) => ({ version, resolver: 'siblings', isNamed: true }) as const
  const seen = { vector: [20, 1, 200, 1], cloud: [] }
  for (const resolver of ['siblings', 'last-write-wins'] as const) {
    const context = withEra(seen, { ...era(5), resolver })
    t.strictSame(
      [undefined, era(4), era(5), era(6)].map(own => isOfLaterEra(context, own)),
      [true, true, false, false]
    )
    const versions = [20, 200].map(vnode => ({ ...plain, vnode, counter: 1, modifiedMs: 1, expiresMs: 0 }))
    t.strictSame(keptBy('last-write-wins', { context, versions }).versions, resolver === 'siblings' ? versions : [versions[1]])
    t.strictSame(withoutEra(context), seen)
  }
})

t.test('families: last write wins, and a version of another family is newer → the plain value stays beside it', async t => {
  const value = { ...plain, vnode: 20, counter: 1, modifiedMs: 1, expiresMs: 0 }
  const versions = [value, { ...value, vnode: 21, modifiedMs: 2, contentType: balloted(2, '') }]
  t.strictSame(keptBy('last-write-wins', { context: { vector: [20, 1, 21, 1], cloud: [] }, versions }).versions, versions)
})
