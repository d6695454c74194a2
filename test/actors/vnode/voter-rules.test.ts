import { roundsId } from '../../../model/consistent/ballot.ts'
import { intentOf, mergeHeld, withValue } from '../../../model/consistent/held.ts'
import { bucketOf } from '../../../model/key.ts'
import { emptySiblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, decodeSiblingsOrEmpty, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { key, self } from '../coordinator/coordinator-rig.ts'
import {
  classes,
  damage,
  diskFills,
  diskFrees,
  failed,
  idA,
  idB,
  prepare,
  raise,
  replicate,
  restart,
  send,
  silent,
  type Step,
  table,
  unflushed,
  value
} from './vnode-case.ts'

const nothing: Uint8Array = new Uint8Array(0)

/** @param known the record that the writing host had seen */
function proposal(round: number, counter: number, id = idA, known = nothing): Uint8Array {
  return encodeSiblings(withValue(decodeSiblingsOrEmpty(known), round, decodeSiblings(value(counter, id)).versions[0]!, true))
}

function intent(round: number, counter: number, known = emptySiblings): Uint8Array {
  return encodeSiblings(mergeHeld(known, intentOf(round, { vnode: idB, counter })))
}

function vote(siblings: Uint8Array, more: { basis?: Uint8Array; ring?: string } = {}): Step {
  return rig => send({ kind: 'vote', key, siblings, ring: rig.shared.ring.voting, ...more })(rig)
}

function confirm(round: number, counter: number, vnode = idA, ring?: string): Step {
  return rig => send({ kind: 'confirm', key, round, vnode, counter, ring: ring ?? rig.shared.ring.voting })(rig)
}

const voted = { replies: [{ kind: 'voted' }] }
const abstained = { replies: [{ kind: 'abstained' }] }
const outvoted = (round: number) => ({ replies: [{ kind: 'outvoted', round }] })
const becomesPlain: Step = rig => rig.setBuckets({ [bucketOf(key)]: { version: 1, writer: self, properties: {} } })
const held = proposal(2, 5)
const holds = vote(held)

table('voter, vote', {
  'a first value → voted, and it survives a power cut': [[holds], { ...voted, kept: [5] }],
  'not flushed yet → no reply': [[unflushed(holds)], silent],
  'a repair has brought the value, but it is not flushed → no reply': [[unflushed(replicate(held)), unflushed(holds)], silent],
  'the disk is full → failed': [[diskFills, holds], failed('storage_full')],
  'the record is damaged → failed': [[holds, damage(key), vote(proposal(1, 7, idB))], failed('corrupt_record')],
  'the same ballot again → voted': [[holds, holds], { ...voted, kept: [5] }],
  'the next value of the round → it replaces the first': [[holds, vote(proposal(2, 6, idA, held))], { ...voted, kept: [6] }],
  'an earlier value of the round → outvoted': [[holds, vote(proposal(2, 4))], { ...outvoted(2), kept: [5] }],
  'a lower round → outvoted': [[holds, vote(proposal(1, 7, idB))], { ...outvoted(2), kept: [5] }],
  'a higher round that has not seen the value → it replaces it': [[holds, vote(proposal(3, 7, idB))], { ...voted, kept: [7] }],
  'another ring → abstained': [[vote(held, { ring: 'other' })], { ...abstained, kept: [] }],
  'the bucket is not consistent any more → abstained': [[becomesPlain, holds], { ...abstained, kept: [] }]
})

const promises = vote(intent(3, 7))
table('voter, intent', {
  'a higher round → voted, with the value held': [
    [holds, promises],
    { replies: [{ kind: 'voted', siblings: intent(3, 7, decodeSiblings(held)) }], kept: [5, 7] }
  ],
  'a lower round → outvoted': [[holds, vote(intent(1, 7))], { ...outvoted(2), kept: [5] }],
  'the former writer goes on → outvoted': [[holds, promises, vote(proposal(2, 6, idA, held))], outvoted(3)],
  'a lower id in the same round → outvoted': [[promises, vote(proposal(3, 9))], outvoted(3)],
  'a restart → the promise holds': [[promises, restart, holds], outvoted(3)]
})

// A value of the intent's host claims its dot, although it has a lower round.
const dropsIntent = [promises, replicate(proposal(2, 8, idB))]
table('voter, repair has dropped an intent', {
  'a lower round → outvoted': [[...dropsIntent, vote(proposal(2, 9, idB, proposal(2, 8, idB)))], { ...outvoted(3), kept: [8] }],
  'the round of the intent → outvoted': [[...dropsIntent, vote(proposal(3, 9))], outvoted(3)],
  'the intent itself comes late → outvoted': [[replicate(proposal(2, 8, idB)), promises], { ...outvoted(2), kept: [8] }],
  'a confirmation of the value → outvoted': [[...dropsIntent, confirm(2, 8, idB)], outvoted(3)],
  'a higher round → voted': [[...dropsIntent, vote(proposal(4, 9))], { ...voted, kept: [9] }]
})

// A host with a lower id writes on top of that value in the intent's round, so its value also covers the intent.
const lower = proposal(3, 9, idA, proposal(2, 8, idB))
const afterLower = vote(proposal(3, 10, idA, lower))
table('voter, a lower value of the same round covers an intent', {
  'it asks for a vote → outvoted': [[promises, vote(lower)], { ...outvoted(3), kept: [7] }],
  'after a repair, its host writes again → outvoted': [[promises, replicate(lower), afterLower], { ...outvoted(4), kept: [9] }],
  'after a repair, a read tries to confirm it → outvoted': [[promises, replicate(lower), confirm(3, 9)], outvoted(4)],
  'repair had dropped the intent before → outvoted': [[...dropsIntent, replicate(lower), afterLower], outvoted(4)],
  'repair brings the intent from another owner → its promise holds here too': [
    [vote(lower), replicate(intent(3, 7)), afterLower],
    outvoted(4)
  ],
  'repair brings both again → the round rises only once': [
    [promises, replicate(lower), replicate(lower), replicate(intent(3, 7)), afterLower],
    outvoted(4)
  ],
  'the intent comes late → outvoted': [[vote(lower), promises], { ...outvoted(3), kept: [9] }],
  'a higher round → voted': [[promises, replicate(lower), vote(proposal(5, 10, idA, lower))], { ...voted, kept: [10] }]
})

table('voter, sole owner', {
  'the record is its basis → voted': [[holds, vote(proposal(3, 6), { basis: held })], voted],
  'a record has appeared → outvoted': [[holds, vote(proposal(3, 6), { basis: nothing })], { ...outvoted(0), kept: [5] }],
  'the record has gone → outvoted': [[vote(proposal(3, 6), { basis: held })], { ...outvoted(0), kept: [] }]
})

const purged = [prepare, raise([roundsId, 4, idA, 5])]
const preparedTo = (counter: number): Step => send({ kind: 'prepare-floor', n: 3, bound: [idA, counter] })
const next = vote(proposal(2, 6, idA, held))
table('voter, floors', {
  'another owner may have raised a floor over the first value → outvoted': [[preparedTo(5), holds], { ...outvoted(0), kept: [] }],
  'and over the next value → outvoted': [[holds, preparedTo(6), next], { ...outvoted(2), kept: [5] }],
  'the round has ended with a lower floor here → still outvoted': [[holds, preparedTo(6), raise([idA, 5]), next], outvoted(2)],
  'a value that no round can cover → voted': [[holds, preparedTo(5), next], { ...voted, kept: [6] }],
  'a round that may have been purged → outvoted': [[...purged, vote(proposal(4, 7, idB))], { ...outvoted(4), kept: [] }],
  'the round after it → voted': [[...purged, vote(proposal(5, 7, idB))], voted],
  'a version that was purged → obsolete': [[...purged, vote(proposal(5, 5))], { replies: [{ kind: 'obsolete' }], kept: [] }],
  'a purged intent that brings a later value → both are kept': [
    [prepare, raise([idB, 7]), vote(intent(3, 7, decodeSiblings(held)))],
    { ...voted, kept: [5, 7] }
  ],
  'a value arrives after a prepare → no floor over it': [
    [holds, prepare, vote(proposal(2, 6, idA, held)), raise([idA, 6])],
    failed('unavailable')
  ]
})

table('voter, confirm', {
  'the flushed value → voted': [[holds, confirm(2, 5)], voted],
  'its vote is not flushed yet → outvoted': [[unflushed(holds), unflushed(confirm(2, 5))], outvoted(2)],
  'its repair is not flushed yet → outvoted': [[unflushed(replicate(held)), unflushed(confirm(2, 5))], outvoted(2)],
  'the disk has refused it → outvoted': [[diskFills, holds, diskFrees, confirm(2, 5)], outvoted(0)],
  'an earlier value → outvoted': [[holds, confirm(2, 4)], outvoted(2)],
  'a later value → outvoted': [[holds, confirm(2, 6)], outvoted(2)],
  'an intent has followed → outvoted': [[holds, promises, confirm(2, 5)], outvoted(3)],
  'the ballot of an intent → outvoted': [[promises, confirm(3, 7, idB)], outvoted(3)],
  'no record, and none is expected → voted': [[confirm(0, 0, 0)], voted],
  'a record, but none is expected → outvoted': [[holds, confirm(0, 0, 0)], outvoted(2)],
  'another ring → abstained': [[holds, confirm(2, 5, idA, 'other')], abstained]
})

const handOut = send({ kind: 'fetch-page', n: 3, classes, after: undefined })
table('voter, repair', {
  'a flushed vote → handed out': [[holds, handOut], { replies: [{ kind: 'fetched', pairs: [{ key }] }] }],
  'a vote that is not flushed yet → left out': [
    [unflushed(holds), handOut],
    { replies: [{ kind: 'fetched', pairs: [] }, { kind: 'voted' }] }
  ]
})
