import t from 'tap'
import { caveatsOf, grantsIn, usersSentence } from '../../console/model/user-words.ts'
import type { UserShown } from '../../ops/users/users.ts'
import { fits } from '../patterns.ts'

const user = (role: UserShown['role'], expires: string | null = null): UserShown => ({ user: 'u', role, grants: [], expires })

t.test('users: several roles, one has expired → the sentence counts only those with access by role', async t => {
  const nowMs = Date.parse('2026-01-01')
  const expired = user('operator', '2025-12-31')
  t.equal(
    usersSentence([user('writer'), expired, user('admin'), user('writer', '2027-01-01')], nowMs),
    '1 admin and 2 writers have access. Access has expired for 1 user.'
  )
  t.equal(usersSentence([user('reader')], nowMs), '1 reader has access.')
  t.equal(usersSentence([expired], nowMs), 'No user has access. Access has expired for 1 user.')
})

t.test('grants: empty lines, spaces, colons in a prefix, no bucket → one grant a line, and none is dropped', async t => {
  t.same(grantsIn(' orders \r\n\ncarts:eu:a b\n:x', true), [
    { bucket: 'orders', prefix: '', read_only: true },
    { bucket: 'carts', prefix: 'eu:a b', read_only: true },
    { bucket: '', prefix: 'x', read_only: true }
  ])
})

t.test('a change of a user: a host has not confirmed it, and there is a warning → both are said', async t => {
  t.same(caveatsOf({ unconfirmed: [] }), [])
  fits(t, caveatsOf({ unconfirmed: ['host-3'], warnings: ['the user u already had this access'] }), [
    /^host-3 did not confirm/,
    'The user u already had this access.'
  ])
})
