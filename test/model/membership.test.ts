import t from 'tap'
import { compareMembers, type Member, ringMembers, withState } from '../../model/membership/membership.ts'
import { membershipEpoch } from '../../model/moves/ring-change.ts'
import fc from '../properties.ts'
import { fits } from '../patterns.ts'
import { anyMember, newHost } from './members.ts'

const some = newHost('a', 1, { heartbeat: 5 })
const text = JSON.stringify
/** The row that a host keeps when it hears of both. */
const mergeMember = (a: Member, b: Member): Member => (compareMembers(a, b) < 0 ? b : a)

t.test('merge: any rows of one member → commutative, associative and idempotent', async () => {
  const row = anyMember.map(member => ({ ...member, uid: 1 }))
  fc.assert(
    fc.property(row, row, row, (a, b, c) => {
      const ab = mergeMember(a, b)
      return (
        text(ab) === text(mergeMember(b, a)) &&
        text(mergeMember(ab, c)) === text(mergeMember(a, mergeMember(b, c))) &&
        mergeMember(a, { ...a }) === a
      )
    }),
    { numRuns: 3000 }
  )
})

t.test('I16 merge: a removed uid → stays removed, whatever incarnation arrives later', async () => {
  fc.assert(
    fc.property(anyMember, anyMember, (a, b) => {
      const removed = withState({ ...a, uid: b.uid }, 'removed')
      return mergeMember(removed, b).state === 'removed' && mergeMember(b, removed).state === 'removed'
    })
  )
})

t.test('I16 merge: a suspicion → outlasts any heartbeat of its incarnation; a higher incarnation refutes it', async t => {
  const suspected = withState(some, 'suspect')
  t.equal(mergeMember({ ...some, heartbeat: 99 }, suspected), suspected)
  const refuted = { ...some, incarnation: 2, heartbeat: 0 }
  t.equal(mergeMember(suspected, refuted), refuted)
  t.equal(mergeMember(refuted, withState(some, 'down')), refuted)
  fits(t, mergeMember(some, { ...some, heartbeat: 6 }), { heartbeat: 6 })
})

t.test('withState: suspect or down → the standing is kept; joining, up or leaving → the standing follows', async t => {
  fits(t, withState(some, 'down'), { state: 'down', standing: 'up' })
  fits(t, withState(withState(some, 'leaving'), 'suspect'), { state: 'suspect', standing: 'leaving' })
  t.equal(withState(some, 'up'), some)
})

t.test(
  'I18 epoch: unchanged by heartbeats, suspicion, order and addresses; changed by everything that the ring depends on',
  async t => {
    const other = { ...some, name: 'b', uid: 2 }
    const epoch = membershipEpoch([some, other])
    t.match(epoch, /^[0-9a-f]{8}$/)
    t.equal(membershipEpoch([other, { ...some, heartbeat: 99, incarnation: 4, pid: 7, http: 'x', seen: 'y' }]), epoch)
    t.equal(membershipEpoch([withState(some, 'suspect'), withState(other, 'down')]), epoch)
    t.equal(membershipEpoch([some, other, withState({ ...some, name: 'c', uid: 3 }, 'removed')]), epoch)
    const changes: Member[] = [
      { ...some, weight: 2 },
      { ...some, zone: 'z2' },
      { ...some, dc: 'dc2' },
      { ...some, name: 'c' },
      { ...some, uid: 9 },
      { ...some, seat: 1 },
      withState(some, 'leaving'),
      withState(some, 'joining'),
      withState(some, 'left')
    ]
    t.equal(new Set([epoch, ...changes.map(changed => membershipEpoch([changed, other]))]).size, changes.length + 1)
  }
)

t.test('I17 ringMembers: two identities with one name → the higher incarnation has the place, until it is removed', async t => {
  const old = { ...some, incarnation: 3 }
  const wiped = { ...some, uid: 7, incarnation: 4 }
  t.same(ringMembers([wiped, old]), [wiped])
  t.same(ringMembers([old, wiped]), [wiped])
  t.same(ringMembers([old, withState(wiped, 'removed')]), [old])
})
