import { floorKeysOf } from '../../../actors/ring/floor-codec.ts'
import { allBuckets } from '../../../actors/ring/key-classes.ts'
import { mergedBytes } from '../../../actors/vnode/writes/merged-bytes.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { seenStampId } from '../../../model/versions/seen-stamp.ts'
import { limits } from '../../../model/limits.ts'
import { hintKeyOf, fallbackIdOf } from '../../../model/repair/hint.ts'
import { owedTagOf } from '../../../model/repair/owed.ts'
import type { Purges } from '../../../model/deletes/purges.ts'
import { bucketOf, type Key } from '../../../model/key.ts'
import { key } from '../coordinator/coordinator-rig.ts'
import { recordOf } from '../records.ts'
import {
  classes,
  damage,
  diskFills,
  diskFrees,
  failed,
  hint,
  idA,
  idB,
  ownId,
  prepare,
  raise,
  replicate,
  restart,
  send,
  silent,
  type Step,
  stored,
  table,
  target,
  tombstone,
  unflushed,
  value,
  write
} from './vnode-case.ts'

const guard = send({ kind: 'guard-floor' })
const guardStrays = send({ kind: 'guard-floor', strays: allBuckets })
const guarded = (fields: object) => ({ replies: [{ kind: 'floor-guarded', ...fields }] })
const mintedTo = (counter: number) => guarded({ ids: [ownId, counter, fallbackIdOf(ownId), counter] })
const openRestore = send({ kind: 'open-restore', id: 'r' })
const lostWrite = [diskFills, write(), diskFrees]
table('floor, guard', {
  'an empty vnode → no obstacle': [[guardStrays], guarded({ hints: false, restore: false, records: false, hasStrays: false })],
  'a record → reported, but as no hint': [[write(), guard], guarded({ hints: false, records: true, hasStrays: false })],
  'a record that the host does not own → a stray': [[write(), guardStrays], guarded({ hasStrays: true })],
  'a damaged record → reported': [[write(), damage(key), guard], guarded({ records: true })],
  'a hint → reported': [[hint(value(1)), guard], guarded({ hints: true, records: false })],
  'a damaged hint → reported': [[hint(value(1)), damage(hintKeyOf(target, key)), guard], guarded({ hints: true })],
  'a write that another datacenter is owed → like a hint': [
    [write({ owes: [owedTagOf('dc2')] }), guard],
    guarded({ hints: true })
  ],
  'an open restore → like a hint': [[openRestore, guard], guarded({ hints: true, restore: true })],
  'a closed restore → no obstacle': [
    [openRestore, send({ kind: 'close-restore', id: 'r' }), guard],
    guarded({ hints: false, restore: false })
  ],
  'two writes → its ids vouch for both': [[write(), write(), guard], mintedTo(2)],
  'a lost write → its ids vouch for nothing': [[write(), ...lostWrite, guard], mintedTo(0)]
})

const floor = [idA, 5]
const raised = [prepare, raise(floor)]
const refused = failed('unavailable')
const keeps = (vector: readonly number[]) => ({ replies: [{ kind: 'floor-prepared', floor: vector }] })
table('floor, raise', {
  'nothing has changed → stored': [raised, stored],
  'not flushed yet → no reply': [[prepare, unflushed(raise(floor))], silent],
  'another round has prepared since → refused': [[prepare, prepare, raise(floor, 0)], refused],
  'a restart, and another round has prepared → refused': [[prepare, restart, prepare, raise(floor, 0)], refused],
  'the token was used → refused': [[...raised, raise([idA, 6])], refused],
  'an eviction has begun → refused': [[prepare, send({ kind: 'begin-eviction', buckets: allBuckets }), raise(floor)], refused],
  'a write was lost since the prepare → refused': [[prepare, ...lostWrite, raise(floor)], refused],
  'a write was lost before the prepare → stored': [[...lostWrite, ...raised], stored],
  'a version at the floor has arrived → refused': [[prepare, replicate(value(5)), raise(floor)], refused],
  'a covered version, and then a later one → refused': [
    [prepare, replicate(value(4)), replicate(value(6)), raise(floor)],
    refused
  ],
  'a version above the floor has arrived → stored': [[prepare, replicate(value(6)), raise(floor)], stored],
  'a version of another id has arrived → stored': [[prepare, replicate(value(1, idB)), raise(floor)], stored],
  'a version that was here arrives again → stored': [[replicate(value(5)), prepare, replicate(value(5)), raise(floor)], stored],
  'a floor that is lower in one id → that id stays': [
    [...raised, prepare, raise([idA, 3, idB, 2]), prepare],
    keeps([idA, 5, idB, 2])
  ],
  'the disk is full → failed': [[diskFills, ...raised], failed('storage_full')],
  'the disk has refused a floor → the former one is reported': [
    [...raised, diskFills, prepare, raise([idA, 9]), prepare],
    keeps(floor)
  ],
  'a restart with the first copy damaged → kept': [[...raised, damage(floorKeysOf(3)[0]), restart, prepare], keeps(floor)],
  'a restart with the second copy damaged → kept': [[...raised, damage(floorKeysOf(3)[1]), restart, prepare], keeps(floor)]
})

const obsolete = { replies: [{ kind: 'obsolete', floor }], kept: [] }
table('floor, admit', {
  'a covered version → obsolete': [[...raised, replicate(value(5))], obsolete],
  'the floor is not flushed yet → it is not reported to the next round': [
    [prepare, unflushed(raise(floor)), unflushed(prepare)],
    failed('unavailable')
  ],
  'the floor is not flushed yet → it holds already': [[prepare, unflushed(raise(floor)), replicate(value(5))], { kept: [] }],
  'a version above it → stored': [[...raised, replicate(value(6))], { ...stored, kept: [6] }],
  'a covered version that is here → stored': [[replicate(value(5)), ...raised, replicate(value(5))], { ...stored, kept: [5] }],
  'the sender holds a value under the same floor → stored': [
    [...raised, replicate(value(5), { floor })],
    { ...stored, kept: [5] }
  ],
  'the sender holds a value and a tombstone under the same floor → both are stored': [
    [
      prepare,
      raise([idA, 5, idB, 1]),
      replicate(mergedBytes(tombstone(5), value(1, idB), 'siblings'), { floor: [idA, 5, idB, 1] })
    ],
    { ...stored, kept: [5, 1] }
  ],
  'the sender has a lower floor → obsolete': [[...raised, replicate(value(5), { floor: [idA, 4] })], obsolete]
})

const sweep = send({ kind: 'sweep', n: 3 })
const deleted = replicate(tombstone(5))
const swept = (purged: number, left: number, kept: readonly number[]) => ({ replies: [{ kind: 'swept', purged, left }], kept })
const overloadedSweep: Step = rig => {
  rig.store.write(1, key, new Uint8Array(limits.memoryTableBytesMax), 'flushed', { settled() {} })
  sweep(rig)
}
table('floor, sweep', {
  'a covered tombstone → purged': [[deleted, ...raised, sweep], swept(1, 0, [])],
  'a tombstone from before a restart → purged': [[deleted, ...raised, restart, sweep], swept(1, 0, [])],
  'no floor → it stays': [[deleted, sweep], swept(0, 1, [5])],
  'a tombstone above the floor → it stays': [[replicate(tombstone(6)), ...raised, sweep], swept(0, 1, [6])],
  'the owners have agreed on another class → it stays': [[deleted, ...raised, send({ kind: 'sweep', n: 2 })], swept(0, 1, [5])],
  'the owners have agreed on a lower floor than the one here → it stays': [
    [deleted, ...raised, send({ kind: 'sweep', n: 3, floor: [idA, 4] })],
    swept(0, 1, [5])
  ],
  'a value beside it → both stay': [
    [deleted, replicate(value(1, idB)), prepare, raise([idA, 5, idB, 1]), sweep],
    swept(0, 0, [5, 1])
  ],
  'the store refuses the note of the purge → it stays': [[deleted, ...raised, overloadedSweep], swept(0, 0, [5])],
  'the store accepts writes again → purged': [[deleted, ...raised, overloadedSweep, sweep], swept(1, 0, [])],
  'the deleted value returns after the purge → obsolete': [[deleted, ...raised, sweep, replicate(value(4))], obsolete],
  'a restart after the purge → what was purged is known': [
    [deleted, prepare, raise([idA, 9]), sweep, restart, send({ kind: 'read-purges', key })],
    { replies: [{ kind: 'purges', floor: [idA, 9], purged: [idA, 5] }] }
  ]
})

const strip = send({ kind: 'strip', key, floor })
const stripOf = (record: Uint8Array): Step => send({ kind: 'strip', key, floor, digest: digestOf(record) })
table('floor, strip', {
  "another replica's floor covers the value → erased": [[replicate(value(5)), strip], { ...stored, kept: [] }],
  'it covers one of two values → the other stays': [[replicate(value(5)), replicate(value(1, idB)), strip], { kept: [1] }],
  'the record is still the one that was obsolete → erased': [[replicate(value(5)), stripOf(value(5))], { ...stored, kept: [] }],
  'the key has changed since → its value stays': [[replicate(value(5)), stripOf(value(4))], { ...stored, kept: [5] }],
  'the floor here is as high → the value stays': [[replicate(value(5)), ...raised, strip], { ...stored, kept: [5] }]
})

const deletedAhead = replicate(recordOf(idA, 5, { tombstone: true, value: Buffer.alloc(0), modifiedMs: 500 }))
const setAt = (modifiedMs: number): Step => write({ resolver: 'last-write-wins', modifiedMs })
const hasSeen = (...vector: number[]) => ({
  replies: [{ kind: 'minted', context: { vector: [seenStampId, Number, ...vector] } }, { kind: 'stored' }]
})
const [replacesDelete, replacesNothing] = [ownId < idA ? hasSeen(ownId, 1, idA, 5) : hasSeen(idA, 5, ownId, 1), hasSeen(ownId, 1)]
const page = (after: Key | undefined, upTo: Key | undefined, purges: Purges): Step =>
  send({ kind: 'take', intake: 'i', after, upTo, pairs: [], resolvers: [], floors: [{ n: 3, vector: floor, classes, purges }] })
/** A floor as it is stored, whose note of purges ends with this text. */
const storedFloor =
  (stamp: string): Step =>
  rig => {
    const text = `{"version":1,"n":3,"vector":[${idA},5],"classes":{"replicas":3,"others":[]},"purges":[["${bucketOf(key)}",[${idA},5]${stamp}]]}`
    rig.disk.write(floorKeysOf(3).map(each => ({ partition: 0, key: each, record: Buffer.from(text) })))
  }
table('I12: floor, last write wins', {
  'a set at the stamp of a purged delete → replaces it': [[deletedAhead, ...raised, sweep, setAt(500)], replacesDelete],
  'a set with a later stamp → its context stays short': [[deletedAhead, ...raised, sweep, setAt(501)], replacesNothing],
  'a restart after the purge → replaces it': [[deletedAhead, ...raised, sweep, restart, setAt(1)], replacesDelete],
  'repair has stripped the delete → replaces it': [[deletedAhead, ...raised, strip, restart, setAt(1)], replacesDelete],
  'the source of a transfer purges between two pages → replaces it': [
    [page(undefined, key, []), page(key, undefined, [[bucketOf(key), floor, 500]]), restart, setAt(1)],
    replacesDelete
  ],
  'a stored floor with a stamp → replaces it': [[storedFloor(',500'), restart, setAt(1)], replacesDelete],
  'a stored floor of 0.7.0, without a stamp → it holds': [[storedFloor(''), restart, replicate(value(5))], obsolete]
})
