import { hintKeyOf, fallbackIdOf } from '../../../model/repair/hint.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { key } from '../coordinator/coordinator-rig.ts'
import {
  damage,
  diskFills,
  diskFrees,
  failed,
  hint,
  idB,
  ownId,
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

const hintKey = hintKeyOf(target, key)
const hints: typeof table = (subject, cases) => table(`hints, ${subject}`, cases, hintKey)

const first = hint(value(1))
const read = send({ kind: 'read', key })
const reads = (siblings: Uint8Array) => ({ replies: [{ kind: 'record', siblings }] })
hints('keep', {
  'acknowledged → it survives a power cut': [[first], { ...stored, kept: [1] }],
  'not flushed yet → no reply': [[unflushed(first)], { ...silent, kept: [] }],
  'only a commit was asked for → the reply says so': [
    [unflushed(hint(value(1), { durability: 'committed' }))],
    { replies: [{ kind: 'stored', durability: 'committed' }] }
  ],
  'the disk is full → failed': [[diskFills, first], { ...failed('storage_full'), kept: [] }],
  'a later version → it replaces the hint': [[first, hint(value(2))], { kept: [2] }],
  'an earlier version → the hint stays': [[hint(value(2)), first], { ...stored, kept: [2] }],
  'a concurrent version → both stay': [[first, hint(value(7, idB))], { kept: [1, 7] }],
  'a read → it sees a delete that only a hint has': [[replicate(value(1)), hint(tombstone(2)), read], reads(tombstone(2))],
  "a read → it sees the host's own later record": [[replicate(value(2)), first, read], reads(value(2))]
})

const delivered = send({ kind: 'hint-delivered', target, key, digest: digestOf(value(1)) })
const page = send({ kind: 'hints-page', target, after: undefined, pairsMax: 9 })
const offered = { replies: [{ kind: 'hints', pairs: [{ key, siblings: value(1) }] }] }
hints('deliver', {
  'a page → the hints of that host only': [
    [first, hint(value(2), { target: target - 1 }), hint(value(3), { target: target + 1 }), page],
    offered
  ],
  'a restart → still offered': [[first, restart, page], offered],
  'delivered → erased': [[first, delivered], { kept: [] }],
  'replaced since its delivery → it stays': [[first, hint(value(2)), delivered], { kept: [2] }],
  'a sibling is being written → it stays': [[first, unflushed(hint(value(7, idB))), delivered], { kept: [1, 7] }],
  'delivered to another host → it stays': [
    [first, send({ kind: 'hint-delivered', target: target + 1, key, digest: digestOf(value(1)) })],
    { kept: [1] }
  ],
  'damaged → it stays': [[first, damage(hintKey), delivered], { kept: [1] }],
  'the erase fails → offered again': [[first, diskFills, delivered, diskFrees, page], offered]
})

const asFallback = write({ fallbackFor: target })
const create = write({ fallbackFor: target, condition: { kind: 'absent' } })
const deliveredAsStored: Step = rig =>
  send({ kind: 'hint-delivered', target, key, digest: digestOf(rig.store.read(0, hintKey)!) })(rig)
const claimsOnly = (counter: number) => ({
  replies: [{ kind: 'minted', context: { vector: [], cloud: [fallbackIdOf(ownId), counter] } }, { kind: 'stored' }]
})
hints('fallback', {
  'a write → minted, and kept as a hint': [[asFallback], { replies: [{ kind: 'minted' }, { kind: 'stored' }], kept: [1] }],
  'not flushed yet → only minted': [[unflushed(asFallback)], { replies: [{ kind: 'minted' }] }],
  'two writes without a context → siblings': [[asFallback, asFallback], { kept: [1, 2] }],
  'an earlier write was delivered → the next does not claim to replace it': [
    [asFallback, deliveredAsStored, asFallback],
    claimsOnly(2)
  ],
  'an earlier write was lost here → the next does not claim to replace it': [
    [diskFills, asFallback, diskFrees, asFallback],
    claimsOnly(2)
  ],
  'the thread has lost any other write → the same': [[diskFills, write(), diskFrees, asFallback], claimsOnly(2)],
  'a create, and a hint has a value → refused': [[first, create], { ...failed('key_exists'), kept: [1] }],
  "a create, and the host's own record has a value → refused": [
    [replicate(value(1)), create],
    { ...failed('key_exists'), kept: [] }
  ]
})
