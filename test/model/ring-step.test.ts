import t from 'tap'
import { BrokenInvariant } from '../../model/assertion.ts'
import { type Member, withStanding } from '../../model/membership/membership.ts'
import { arrivalOf, membershipEpoch } from '../../model/moves/ring-change.ts'
import { ownStateAtStart, type StepInput } from '../../model/moves/step/draft.ts'
import { type RingEvent, ringStep } from '../../model/moves/step/ring-step.ts'
import { assertTransition } from '../../model/moves/step/transitions.ts'
import { versionWithRange } from '../../model/wire-version.ts'
import { memoryMembership } from '../../simulation/cluster/memory-host.ts'
import { fits } from '../patterns.ts'

const rows = [1, 2, 3, 4].map(
  uid => memoryMembership({ name: `h${uid}`, uid, dc: 'dc1', threads: 1, version: versionWithRange('0') }, 8).self
)
const surroundings = {
  uid: 1,
  dc: 'dc1',
  founds: false,
  hasVotes: true,
  nowMs: 0,
  replicaCounts: [3],
  writeQuorums: new Map<number, string>(),
  defaultWriteQuorum: 0,
  isHealingPostponed: false
}
const advance: RingEvent = { kind: 'advance' }

/** The input after these events. It is frozen, so a step that changes its input throws. */
function after(input: StepInput, ...events: RingEvent[]): StepInput {
  return events.reduce((before, event) => {
    for (const part of [before, before.own, before.rows, ...before.rows]) Object.freeze(part)
    const { written, own } = ringStep(before, event)
    return { ...before, own, rows: before.rows.map(row => written.findLast(({ uid }) => uid === row.uid) ?? row) }
  }, input)
}

const leaving = after(
  { ...surroundings, rows, own: ownStateAtStart(undefined), isClosed: false },
  advance,
  { kind: 'leave' },
  advance
)
const arrival = arrivalOf(membershipEpoch(leaving.rows), 1)
const promised = after(leaving, { kind: 'copied', arrival }, advance)
const allPromised = { ...promised, rows: promised.rows.map(row => ({ ...row, arrived: arrival })) }

t.test('ring step: a leave → promised after the copy, and ended only with all promises and closed reads', async t => {
  t.equal(leaving.own.promised, undefined)
  fits(t, promised.own, { promised: { subject: 1 }, closing: '' })
  const closing = after(allPromised, advance, advance)
  t.same([closing.own.closing, closing.rows[0]!.standing], [arrival, 'leaving'])
  const ended = after({ ...closing, isClosed: true }, advance, advance)
  t.strictSame([ended.rows[0]!.standing, ended.own.closing, ended.own.promised], ['drained', '', undefined])
})

t.test('ring step: a leader with all promises restarts, or n rises → it starts over, or stays', async t => {
  const restarted = after({ ...allPromised, own: ownStateAtStart(promised.own.promised) }, advance, advance)
  fits(
    t,
    [restarted.rows[0], restarted.own],
    [
      { standing: 'leaving', ticket: 3 },
      { promised: undefined, closing: '' }
    ]
  )
  fits(t, after({ ...allPromised, replicaCounts: [3, 4] }, advance).rows[0], { standing: 'up', incarnation: 2 })
})

t.test('ring step: illegal changes of a row → a broken invariant', async t => {
  const up = rows[0]!
  const illegal: readonly [Member, Member][] = [
    [withStanding(up, 'drained'), { ...up, incarnation: 2 }],
    [withStanding(up, 'leaving'), up],
    [
      { ...withStanding(up, 'joining'), isWaiting: true },
      { ...up, incarnation: 2 }
    ],
    [up, { ...up, removing: 2 }],
    [up, { ...up, weight: 2 }]
  ]
  for (const [before, next] of illegal) t.throws(() => assertTransition(before, next), BrokenInvariant)
})
