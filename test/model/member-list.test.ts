import t from 'tap'
import { aboutOf, briefOf, memberOf, MemberList } from '../../model/membership/member-list.ts'
import { successorOf, withState } from '../../model/membership/membership.ts'
import { arrivalOf } from '../../model/moves/ring-change.ts'
import fc from '../properties.ts'
import { anyMember, newHost } from './members.ts'

t.test('member list: any updates in any order → the digest depends only on the rows that it holds', async () => {
  fc.assert(
    fc.property(fc.array(anyMember, { maxLength: 20 }), rows => {
      const list = new MemberList()
      for (const row of rows) list.set(row)
      const again = new MemberList()
      for (const row of [...list.members].reverse()) again.set(row)
      return list.digest === again.digest && JSON.stringify(list.members) === JSON.stringify(again.members)
    })
  )
})

t.test('member list: digests of two rows → equal only if the rows are', async () => {
  fc.assert(
    fc.property(anyMember, anyMember, (a, b) => {
      const [one, other] = [new MemberList(), new MemberList()]
      one.set(a)
      other.set(b)
      const isSame = JSON.stringify(a) === JSON.stringify(b)
      return isSame === (one.digest === other.digest)
    })
  )
})

t.test('brief: a known row with the same `about` → restores the complete row', async () => {
  fc.assert(
    fc.property(anyMember, anyMember, (row, other) => {
      const known = { ...row, incarnation: other.incarnation, state: other.state, heartbeat: other.heartbeat, seen: other.seen }
      const brief = briefOf({ member: row, about: aboutOf(row), digest: 0 })
      return aboutOf(known) === brief.about && JSON.stringify(memberOf(brief, known)) === JSON.stringify(row)
    })
  )
})

t.test(
  'successorOf: a joining host with the same name and a later ticket; undefined for the newcomer itself, or if that is gone',
  async t => {
    const old = newHost('a', 1, { incarnation: 3 })
    const young = withState({ ...old, uid: 2, incarnation: 4 }, 'joining')
    t.equal(successorOf(old, [old, young]), young)
    t.equal(successorOf(young, [old, young]), undefined)
    t.equal(successorOf(old, [old, withState(young, 'removed')]), undefined)
    t.equal(successorOf(old, [old, { ...young, name: 'b' }]), undefined)
    t.not(arrivalOf('00000001', 1), arrivalOf('00000001', 2))
    t.match(arrivalOf('deadbeef', 7), /^[0-9a-f]{8}$/)
  }
)
