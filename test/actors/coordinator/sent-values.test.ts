import t from 'tap'
import type { DecidedRequest, Effect } from '../../../actors/coordinator/votes/decided-request.ts'
import { SentValues } from '../../../actors/coordinator/votes/sent-values.ts'
import { heldIn, intentOf, mergeHeld, withValue } from '../../../model/consistent/held.ts'
import { emptySiblings, type Sibling, type Siblings } from '../../../model/versions/siblings.ts'

const [ours, theirs] = [1001, 2001]
const valueBy = (vnode: number, counter: number): Sibling => ({
  ...{ vnode, counter, value: Buffer.from(`${vnode}:${counter}`), contentType: '' },
  ...{ modifiedMs: 1, expiresMs: 0, tombstone: false }
})
/** What another host writes once it has announced a round to a replica. */
const writtenOver = (record: Siblings, round: number, counter: number): Siblings =>
  withValue(mergeHeld(record, intentOf(round, { vnode: theirs, counter })), round, valueBy(theirs, counter + 1), true)

const before = withValue(emptySiblings, 1, valueBy(ours, 1), true)
const sent = withValue(before, 1, valueBy(ours, 2), true)

function sentValues(): SentValues {
  const values = new SentValues()
  values.add({ vnode: ours, counter: 2 }, [], before)
  return values
}

t.test('sent values: another host wrote without having seen them → ignored, if one owner shows it', async t => {
  const present = writtenOver(before, 2, 1)
  const { value } = heldIn(present)
  t.ok(sentValues().wereIgnored(value, [present]))
  const both = mergeHeld(sent, present)
  t.notOk(sentValues().wereIgnored(value, [both]), 'this owner has seen both')
  t.ok(sentValues().wereIgnored(value, [both, present]))
  t.notOk(sentValues().wereIgnored(value, []))
  t.notOk(sentValues().wereIgnored(undefined, [present]))
})

t.test('sent values: another host wrote on top of them, or again after a purge → not known to be ignored', async t => {
  const after = writtenOver(sent, 2, 1)
  t.notOk(sentValues().wereIgnored(heldIn(after).value, [after]))
  const afterPurge = writtenOver(emptySiblings, 3, 7)
  t.notOk(sentValues().wereIgnored(heldIn(afterPurge).value, [afterPurge]))
  const { value } = heldIn(writtenOver(before, 2, 1))
  const claimsNothing = { context: { vector: [], cloud: [ours, 1, theirs, 2] }, versions: [value!] }
  t.notOk(sentValues().wereIgnored(value, [claimsNothing]), 'a record that was stripped')
})

t.test(
  'sent values: the first of a key, and the owners hold only intents → ignored, unless the key may have been purged',
  async t => {
    const promised = intentOf(1, { vnode: ours, counter: 1 })
    const values = new SentValues()
    values.add({ vnode: ours, counter: 2 }, [], promised)
    const again = intentOf(2, { vnode: ours, counter: 3 })
    t.ok(values.wereIgnored(undefined, [mergeHeld(promised, again)]))
    t.notOk(values.wereIgnored(undefined, [again]), 'the first intent is gone')
    const { value } = heldIn(writtenOver(sent, 2, 1))
    t.notOk(values.wereIgnored(value, [mergeHeld(promised, again)]), 'another owner has a value')
  }
)

t.test('sent values: one of them is present after all → what it meant for each request', async t => {
  const [first, second] = [{}, {}] as DecidedRequest[] as [DecidedRequest, DecidedRequest]
  const effectOf = (decided: DecidedRequest, isChange: boolean): Effect => ({
    decided,
    value: undefined,
    isChange,
    isExpired: false,
    refusal: undefined
  })
  const values = new SentValues()
  const effects = [effectOf(first, true), effectOf(second, false)]
  values.add({ vnode: ours, counter: 2 }, effects, before)
  values.add({ vnode: ours, counter: 4 }, [], before)
  t.equal(values.effectsWith(heldIn(sent).value), effects)
  t.equal(values.effectsWith(heldIn(before).value), undefined)
  t.equal(values.effectsWith(undefined), undefined)
  t.ok(values.hasChanged(first))
  t.notOk(values.hasChanged(second))
  values.forget()
  t.notOk(values.isAny)
  t.notOk(values.hasChanged(first))
})
