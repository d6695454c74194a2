import t from 'tap'
import {
  type HostState,
  isGone,
  type Member,
  ringMembers,
  type Standing,
  standings,
  withStanding,
  withState
} from '../../model/membership/membership.ts'
import {
  arrivalOf,
  atTurn,
  beingRemoved,
  changesOf,
  membershipEpoch,
  movingNow,
  promiseOf,
  ticketOf
} from '../../model/moves/ring-change.ts'
import fc from '../properties.ts'
import { fits } from '../patterns.ts'
import { newHost } from './members.ts'

const host = (uid: number, more: Partial<Member> = {}): Member => newHost(`h${uid}`, uid, more)
const joining = (uid: number, ticket: number, more: Partial<Member> = {}) =>
  withStanding(host(uid, { ticket, ...more }), 'joining')
const leaving = (uid: number, ticket: number) => withStanding(host(uid, { ticket }), 'leaving')
const removing = (uid: number, ticket: number, subject: number) => host(uid, { ticket, removing: subject })
const down = (member: Member) => withState(member, 'down')

function planned(what: string, uid: number, row: Partial<Member>, subject: number): Member {
  switch (what) {
    case 'weight':
      return host(uid, { ...row, nextWeight: subject + 1 })
    case 'replacing':
      return withStanding(
        host(uid, { ...row, replaces: subject, ...(subject % 2 === 0 ? { removing: subject } : {}) }),
        'joining'
      )
    case 'replaced':
      return host(uid, { ...row, replaces: subject, place: `h${subject}` })
    default:
      return withStanding(host(uid, { ...row, isWaiting: true }), 'joining')
  }
}

/** Clusters of up to eight hosts. Some join, leave or remove others, and some are down. */
const clusters: fc.Arbitrary<readonly Member[]> = fc
  .array(
    fc.record({
      what: fc.constantFrom(...standings, 'up', 'removing', 'left', 'removed', 'weight', 'replacing', 'replaced', 'waiting'),
      ticket: fc.integer({ min: 2, max: 6 }),
      subject: fc.integer({ min: 1, max: 8 }),
      state: fc.constantFrom<HostState[]>('up', 'suspect', 'down'),
      name: fc.constantFrom('', '', 'h1')
    }),
    { minLength: 2, maxLength: 8 }
  )
  .map(drawn =>
    drawn.map(({ what, ticket, subject, state, name }, index) => {
      const uid = index + 1
      const row = { ticket, ...(name === '' ? {} : { name }) }
      if (what === 'left' || what === 'removed') return withState(host(uid), what)
      if (what === 'removing') return withState(host(uid, { ticket, removing: subject }), state)
      const member =
        what === 'up'
          ? host(uid)
          : standings.includes(what as Standing)
            ? withStanding(host(uid, row), what as Standing)
            : planned(what, uid, row, subject)
      return state === 'up' ? member : withState(member, state)
    })
  )

t.test('I18 changes: two views of one epoch, any hosts unreachable → they agree on the change', async () => {
  const anyReachable = fc.array(fc.boolean(), { minLength: 8, maxLength: 8 })
  fc.assert(
    fc.property(clusters, anyReachable, (members, reachable) => {
      const other = members.map((member, at) =>
        isGone(member.state) ? member : reachable[at] === true ? withStanding(member, member.standing) : down(member)
      )
      // Only the silence of a newcomer can change the epoch.
      if (membershipEpoch(other) !== membershipEpoch(members))
        return members.some(({ standing, state }, at) => standing === 'joining' && state !== other[at]!.state)
      const [here, there] = [movingNow(members), movingNow(other)]
      const isLoneJoin = changesOf(members).length === 1 && (here ?? there)?.kind === 'join'
      return isLoneJoin || (here?.kind === there?.kind && here?.subject.uid === there?.subject.uid)
    }),
    { numRuns: 2_000 }
  )
})

t.test(
  'changes: several → ordered by ticket; successors of failed hosts come first, and a leaver that died keeps its turn',
  async t => {
    const order = (members: readonly Member[]) => changesOf(members).map(({ kind, subject }) => `${kind} ${subject.name}`)
    t.same(order([host(1), leaving(2, 7), joining(3, 5), removing(4, 6, 1)]), ['join h3', 'remove h1', 'leave h2'])
    t.same(order([down(host(1)), leaving(2, 7), joining(9, 8, { name: 'h1' })]), ['join h1', 'leave h2'])
    t.same(order([host(1), down(leaving(2, 5)), joining(3, 6), removing(4, 9, 2)]), ['leave h2', 'remove h2', 'join h3'])
    t.same(order([host(1), withState(host(2), 'removed'), removing(4, 9, 2)]), [], 'a host that is gone is not removed again')
  }
)

t.test('changes: a joining host is down → other hosts may join before it, but none may leave', async t => {
  const silent = down(joining(3, 5))
  t.equal(movingNow([host(1), silent, joining(4, 6)])?.subject.uid, 4)
  t.equal(movingNow([host(1), silent, leaving(2, 6)]), undefined)
  t.equal(movingNow([host(1), withState(silent, 'removed'), leaving(2, 6)])?.subject.uid, 2)
  t.equal(movingNow([host(1), leaving(2, 4), silent])?.subject.uid, 2, 'a later join holds up no earlier change')
})

t.test(
  'changes: joins bind hosts of wire 13, one that joins is down → all keep to it until it is back, gone or has a new disk',
  async t => {
    t.equal(movingNow([host(1), down(joining(3, 5)), joining(4, 6)], undefined, true)?.subject.uid, 4, 'not with later hosts')
    const silent = down(joining(3, 5, { version: '0.1.0+wire.1-13' }))
    const members = [host(1), silent, joining(4, 6)]
    const moving = movingNow(members, undefined, true)!
    t.equal(moving.subject.uid, 3)
    t.equal(movingNow([host(1), withState(silent, 'removed'), joining(4, 6)], undefined, true)?.subject.uid, 4)
    const again = joining(9, 8, { name: 'h3', incarnation: silent.incarnation + 1 })
    t.equal(movingNow([host(1), silent, again], undefined, true)?.subject.uid, 9)
    const promised = promiseOf(moving, members, true)
    fits(t, promised, { subject: 3, announced: [[3, silent.incarnation]] })
    const earlier = joining(5, 1)
    t.equal(movingNow([...members, earlier], undefined, true)?.subject.uid, 5)
    t.equal(movingNow([...members, earlier], promised, true)?.subject.uid, 3, 'promised before')
    const restarted = { ...silent, incarnation: silent.incarnation + 1 }
    t.equal(movingNow([host(1), restarted, earlier], promised, true)?.subject.uid, 5, 'it starts over')
  }
)

t.test(
  'changes: a promised change → stays in progress until it ends or starts over, even if another now comes first',
  async t => {
    const leaver = leaving(2, 7)
    const before = [host(1), leaver]
    const promised = promiseOf(movingNow(before)!, before)
    t.same(promised, { subject: 2, ticket: 7, announced: [[2, 7]] })
    const newcomer = joining(9, 8, { name: 'h1' })
    t.equal(movingNow([down(host(1)), leaver, newcomer])?.subject.uid, 9)
    t.equal(movingNow([down(host(1)), leaver, newcomer], promised)?.subject.uid, 2)
    t.equal(movingNow([down(host(1)), leaving(2, 9), newcomer], promised)?.subject.uid, 9, 'it started over')
    t.equal(movingNow([host(1), withStanding(leaver, 'drained'), newcomer], promised)?.subject.uid, 9, 'it ended')
    const replaced = [host(1), down(leaver), joining(9, 8, { name: 'h2', incarnation: 8 })]
    t.equal(movingNow(replaced, promised)?.subject.uid, 2, 'h1 may have been told of the end')
    const untold = replaced.map(member => ({ ...member, seen: membershipEpoch(replaced) }))
    t.equal(movingNow(untold, promised)?.subject.uid, 9, 'a successor takes its place, so the host has lost its disk')
    const dead = [removing(1, 9, 2), down(leaver)]
    t.same(
      promiseOf(movingNow(dead)!, dead),
      {
        subject: 2,
        ticket: 9,
        announced: [
          [1, 9],
          [2, 7]
        ]
      },
      'removing the host leads to the same ring as its leaving'
    )
    t.equal(promiseOf(movingNow([host(1), joining(3, 4)])!, [host(1), joining(3, 4)]), undefined)
  }
)

t.test(
  'changes: a host starts its leave over after its removal was withdrawn → no earlier promise binds to it, whatever its ticket',
  async t => {
    const before = [removing(1, 9, 2), leaving(2, 7), joining(3, 8)]
    const promised = promiseOf(movingNow(before)!, before)
    const after = [host(1, { ticket: 9 }), leaving(2, 9), joining(3, 8)]
    t.equal(movingNow(after)?.subject.uid, 3)
    t.equal(movingNow(after, promised)?.subject.uid, 3, 'hosts with and without the promise agree')
    t.equal(movingNow([host(1), leaving(2, 7), joining(3, 6)], promised)?.subject.uid, 2, 'the same leave goes on')
    const { subject, ticket } = promised!
    t.equal(movingNow(after, { subject, ticket })?.subject.uid, 2, 'a promise of an earlier release holds up to its ticket')
  }
)

t.test('epoch: a joining host refutes a suspicion → a new epoch, once all hosts support it', async t => {
  const rows = (incarnation: number, version: string) => [host(1), host(2, { version }), joining(3, 8, { incarnation })]
  const epochs = (version: string) => [1, 2].map(incarnation => membershipEpoch(rows(incarnation, version)))
  const [before, after] = epochs(host(1).version)
  t.not(before, after)
  const [earlier, same] = epochs('0.1.0+wire.1-3')
  t.equal(earlier, same, 'an earlier release computes the epoch without it')
})

t.test('changes: one host leaves → the ring keeps waiting hosts in their old place, the leaver until it is drained', async t => {
  const members = [host(1), leaving(2, 7), leaving(3, 8), joining(4, 9), withStanding(host(5), 'drained')]
  const rows = atTurn(members, movingNow(members))
  const names = (when: 'present' | 'future') => ringMembers(rows, when).map(({ name }) => name)
  t.same(names('present'), ['h1', 'h2', 'h3'])
  t.same(names('future'), ['h1', 'h3'])
  t.same(
    ringMembers(atTurn(members, undefined), 'future').map(({ name }) => name),
    ['h1', 'h2', 'h3']
  )
  const dead = [removing(1, 3, 2), down(host(2)), host(3)]
  t.same([...beingRemoved(dead)], [2])
  t.same(
    ringMembers(atTurn(dead, movingNow(dead)), 'future').map(({ name }) => name),
    ['h1', 'h3']
  )
})

t.test(
  'I18 epoch: a second attempt to leave → another epoch, so reports for the first do not count; drained → the epoch without the host',
  async t => {
    const epochs = [
      [host(1), leaving(2, 7)],
      [host(1), leaving(2, 8)],
      [removing(1, 7, 2), host(2)],
      [host(1), host(2)],
      [host(1)]
    ]
    t.equal(new Set(epochs.map(membershipEpoch)).size, epochs.length)
    t.equal(membershipEpoch([host(1), withStanding(host(2), 'drained')]), membershipEpoch([host(1)]))
    t.not(arrivalOf(membershipEpoch(epochs[0]!), 2), arrivalOf(membershipEpoch(epochs[1]!), 2))
    t.equal(ticketOf([host(1), leaving(2, 7), joining(3, 5, { incarnation: 9 })]), 10)
  }
)
