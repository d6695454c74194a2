import t from 'tap'
import { type Ballot, compareBallots } from '../../../model/consistent/ballot.ts'
import { heldIn, withValue } from '../../../model/consistent/held.ts'
import { bucketOf } from '../../../model/key.ts'
import { emptySiblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { CountingDotClock } from '../../../storage/dot-clock.ts'
import { version } from '../../model/records.ts'
import { fits } from '../../patterns.ts'
import { CoordinatorRig, key, self, uidOfHost } from './coordinator-rig.ts'

t.test('votes: the host gets a lower id between its intent and its value → a new round, so its ballots only rise', async t => {
  const epochOf = (number: number) => ({ vnode: vnodeIdOf(uidOfHost(self), number), counter: 0 })
  const dots = new CountingDotClock(epochOf(9), { failures: () => 0, now: () => 0, renew: take => take(epochOf(2)) })
  const rig = new CoordinatorRig({ dots })
  rig.setBuckets({ [bucketOf(key)]: { version: 1, writer: self, properties: { type: 'consistent' } } })
  rig.put()
  dots.abandon('lost')
  const ballots: Ballot[] = []
  for (let step = 0; step < 3; step++) {
    const asked = rig.vnodeRequests[0]?.message
    if (asked?.kind === 'vote') ballots.push(heldIn(decodeSiblings(asked.siblings)).ballot)
    rig.answerAll({ kind: 'voted' })
  }
  fits(t, ballots, [{ round: 1 }, { round: 2 }, { round: 2 }])
  t.same(ballots.toSorted(compareBallots), ballots)
  fits(t, rig.replies, [{ kind: 'written' }])
  t.same(rig.crashes, [])
})

t.test('votes: a restored record covers the next dots of this host → it takes a new id, and the put is written', async t => {
  const epochOf = (number: number) => ({ vnode: vnodeIdOf(uidOfHost(self), number), counter: 0 })
  const dots = new CountingDotClock(epochOf(9), { failures: () => 0, now: () => 0, renew: take => take(epochOf(10)) })
  const rig = new CoordinatorRig({ dots })
  rig.setBuckets({ [bucketOf(key)]: { version: 1, writer: self, properties: { type: 'consistent' } } })
  const siblings = encodeSiblings(withValue(emptySiblings, 1, version(dots.vnode, 1_000), true))
  rig.sendToVnode(replyTo => ({ kind: 'replicate', key, siblings, resolver: 'siblings', durability: 'flushed', replyTo }))
  rig.put()
  for (let step = 0; step < 2; step++) rig.answerAll({ kind: 'voted' })
  t.equal(dots.vnode, epochOf(10).vnode)
  fits(t, rig.replies.at(-1), { kind: 'written' })
  t.same(rig.crashes, [])
})

t.test('decision: one owner outvotes, and then the silent third is marked → a new round', async t => {
  const rig = new CoordinatorRig()
  rig.setBuckets({ [bucketOf(key)]: { version: 1, writer: self, properties: { type: 'consistent' } } })
  rig.put()
  rig.answer('h2', { kind: 'outvoted', round: 7 })
  rig.setDegraded('h3')
  rig.run(50)
  t.equal(rig.vnodeRequests.filter(({ host }) => host === 'h2').length, 1)
})

for (const isSent of [false, true])
  t.test(
    `decision: this host is marked ${isSent ? 'after it sent a value → it stays' : 'during an intent → it moves for good'}`,
    async t => {
      const rig = new CoordinatorRig()
      rig.setBuckets({ [bucketOf(key)]: { version: 1, writer: self, properties: { type: 'consistent' } } })
      rig.put()
      if (isSent) rig.answer('h2', { kind: 'voted', siblings: undefined })
      rig.setDegraded(self)
      if (isSent) for (const host of ['h2', 'h3', 'h3']) rig.answer(host, { kind: 'outvoted', round: 7 })
      rig.run(50)
      t.same([rig.passedTo, rig.passedOn.map(({ hops }) => hops), rig.replies], isSent ? [[], [], []] : [['h2'], [2], []])
    }
  )

for (const isDegraded of [false, true])
  t.test(
    `decision: one owner outvotes, and the silent third is ${isDegraded ? 'degraded → a new round' : 'well → it waits'}`,
    async t => {
      const rig = new CoordinatorRig()
      rig.setBuckets({ [bucketOf(key)]: { version: 1, writer: self, properties: { type: 'consistent' } } })
      if (isDegraded) rig.setDegraded('h3')
      rig.put()
      rig.answer('h2', { kind: 'outvoted', round: 7 })
      rig.run(50)
      t.equal(rig.vnodeRequests.filter(({ host }) => host === 'h2').length, isDegraded ? 1 : 0)
    }
  )

/** A put that the present owners have promised, while h4 and h5 take over from h2 and h3. */
function promisedInMove(): CoordinatorRig {
  const order = [self, 'h2', 'h3', 'h4', 'h5']
  const rig = new CoordinatorRig({ order })
  rig.setRing({}, order, [], [self, 'h4', 'h5', 'h2', 'h3'])
  rig.setBuckets({ [bucketOf(key)]: { version: 1, writer: self, properties: { type: 'consistent' } } })
  rig.put()
  for (const host of ['h2', 'h3']) rig.answer(host, { kind: 'voted' })
  return rig
}

t.test('decision: the future owners have not started their vnodes yet → a new round, which succeeds', async t => {
  const rig = promisedInMove()
  for (const host of ['h4', 'h5']) rig.undelivered(host, 'no-such-actor')
  rig.run(50)
  for (let step = 0; step < 2; step++) rig.answerAll({ kind: 'voted' })
  fits(t, rig.replies, [{ kind: 'written' }])
})

t.test('decision: the future owners are unreachable → the refusal does not blame the present ones', async t => {
  const rig = promisedInMove()
  for (const host of ['h4', 'h5']) rig.unreachable(host)
  fits(t, rig.replies, [{ fault: { code: 'quorum_unavailable', detail: /future owners/, outcome: 'refused' } }])
})
