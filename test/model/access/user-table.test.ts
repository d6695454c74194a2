import t from 'tap'
import { isSameAccess, keptWarnings } from '../../../model/access/grant-effect.ts'
import { changedUser, type UserChange } from '../../../model/access/user-change.ts'
import { currentUsers, mergeUsers, type UserTable, usersDigest } from '../../../model/access/user-table.ts'
import { isFault } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'
import fc from '../../properties.ts'
import { fits } from '../../patterns.ts'

const proof = fc.constantFrom('a', 'b', 'c').map(digest => ({ digest, bcrypt: digest }))
const grants = fc.constantFrom('x', 'y').map(bucket => [{ bucket, prefix: '' }])
const change: fc.Arbitrary<UserChange> = fc.oneof(
  fc.tuple(proof, grants).map(([given, to]) => ({ what: 'add' as const, role: 'reader' as const, grants: to, ...given })),
  grants.map(to => ({ what: 'grant' as const, grants: to })),
  proof.map(given => ({ what: 'rotate' as const, ...given })),
  fc.constant({ what: 'remove' as const })
)
/** Changes of two users at three hosts, which sometimes hear of each other. */
const history = fc.array(
  fc.tuple(fc.constantFrom('h1', 'h2', 'h3'), fc.constantFrom('ann', 'bob'), change, fc.constantFrom('h1', 'h2', 'h3')),
  { maxLength: 30 }
)

function tablesAfter(steps: readonly (readonly [string, string, UserChange, string])[]): UserTable[] {
  const tables = new Map<string, UserTable>([
    ['h1', {}],
    ['h2', {}],
    ['h3', {}]
  ])
  for (const [host, name, what, heard] of steps) {
    const before = tables.get(host)!
    const row = changedUser(before, name, what, host)
    if (!isFault(row)) tables.set(host, mergeUsers(before, { [name]: row }))
    tables.set(heard, mergeUsers(tables.get(heard)!, tables.get(host)!))
  }
  return [...tables.values()]
}

t.test('users: hosts that change them apart → merging in any order gives the same users', async () => {
  fc.assert(
    fc.property(history, steps => {
      const [a, b, c] = tablesAfter(steps) as [UserTable, UserTable, UserTable]
      const one = mergeUsers(mergeUsers(a, b), c)
      const other = mergeUsers(c, mergeUsers(b, a))
      return (
        usersDigest(one) === usersDigest(other) &&
        JSON.stringify(currentUsers(one, 0)) === JSON.stringify(currentUsers(other, 0)) &&
        mergeUsers(one, a) === one
      )
    })
  )
})

const first: UserChange = { what: 'add', role: 'writer', grants: [], digest: 'old', bcrypt: 'old' }

function changed(table: UserTable, host: string, ...changes: readonly UserChange[]): UserTable {
  return changes.reduce((before, each) => {
    const row = changedUser(before, 'ann', each, host)
    if (isFault(row)) throw new Error(row.detail)
    return mergeUsers(before, { ann: row })
  }, table)
}

t.test('users: a token is replaced at one host, another changes the rights several times → the old token stays dead', async t => {
  const start = changed({}, 'h1', first)
  const rotated = changed(start, 'h1', { what: 'rotate', digest: 'new', bcrypt: 'new' })
  const other = changed(start, 'h2', { what: 'change', role: 'reader' }, { what: 'grant', grants: [{ bucket: 'x', prefix: '' }] })
  fits(t, currentUsers(mergeUsers(other, rotated), 0), [{ digest: 'new', role: 'reader', grants: [{ bucket: 'x' }] }])
})

t.test('users: removed at one host, changed at another → removed; created again → the new one', async t => {
  const start = changed({}, 'h1', first)
  const removed = changed(start, 'h1', { what: 'remove' })
  const other = changed(start, 'h2', { what: 'grant', grants: [{ bucket: 'x', prefix: '' }] }, { what: 'change', role: 'admin' })
  t.same(currentUsers(mergeUsers(other, removed), 0), [])
  t.same(currentUsers(mergeUsers(removed, other), 0), [])
  const again = changed(removed, 'h1', { ...first, digest: 'again' })
  fits(t, currentUsers(mergeUsers(other, again), 0), [{ digest: 'again', role: 'writer', grants: [] }])
})

t.test('users: access that expires → not current from that moment on', async t => {
  const table = changed({}, 'h1', { ...first, expiresMs: 1_000 })
  t.equal(currentUsers(table, 999).length, 1)
  t.equal(currentUsers(table, 1_000).length, 0)
})

const whole = { bucket: 'x', prefix: '' }
const part = { bucket: 'x', prefix: 'a/' }
const otherBucket = { bucket: 'y', prefix: '' }

t.test('users: access is taken away → the digest changes, and neither a stale host nor a backup brings it back', async t => {
  const start = changed({}, 'h2', { ...first, grants: [whole, part, otherBucket], expiresMs: 900 })
  const [before] = currentUsers(start, 0)
  const readOnly = { ...otherBucket, readOnly: true } as const
  for (const [change, difference] of [
    [{ what: 'revoke', grants: [whole] }, { grants: [part, otherBucket] }],
    [{ what: 'revoke', grants: [whole, part] }, { grants: [otherBucket] }],
    [{ what: 'grant', grants: [readOnly] }, { grants: [whole, part, readOnly] }],
    [
      { what: 'change', role: 'reader' },
      { role: 'reader', expiresMs: 900 }
    ],
    [{ what: 'change', expiresMs: 5 }, { expiresMs: 5 }],
    [
      { what: 'rotate', digest: 'd', bcrypt: 'b', atMs: 2_500 },
      { digest: 'd', bcrypt: 'b', certificatesFromMs: 2_000 }
    ],
    [{ what: 'remove' }, undefined]
  ] as const) {
    const after = changed(start, 'h1', change)
    t.not(usersDigest(after), usersDigest(start))
    const restored = changedUser(after, 'ann', { what: 'restore', row: start['ann']! }, 'h1')
    t.strictSame(restored, after['ann'])
    for (const table of [mergeUsers(start, after), mergeUsers(after, start)])
      t.strictSame(currentUsers(table, 0), difference === undefined ? [] : [{ ...before, ...difference }], JSON.stringify(change))
  }
})

t.test('users: a name that is taken, invalid or used by hosts → not added; a removed user → gets no new token', async t => {
  const table = changed({}, 'h1', first)
  fits(t, changedUser(table, 'ann', first, 'h1'), { code: 'key_exists' })
  for (const name of ['app', 'internal', 'door', 'system', 'leaf', 'route', 'host', 'ann.certificate', '*', 'a'.repeat(33)])
    fits(t, changedUser(table, name, first, 'h1'), { code: 'bad_request' }, name)
  const removed = changed(table, 'h1', { what: 'remove' })
  fits(t, changedUser(removed, 'ann', { what: 'rotate', digest: 'd', bcrypt: 'b' }, 'h1'), { code: 'not_found' })
})

t.test('users: a change would take no access away → refused, so that the admin does not rely on it', async t => {
  for (const [role, grants, change, detail] of [
    ['reader', [whole, part], { what: 'revoke', grants: [part] }, /can still use x:a\/ through the grant for x: revoke/],
    ['writer', [part], { what: 'revoke', grants: [whole] }, /can still use some keys of x through the grant for x:a\//],
    ['writer', [whole, part], { what: 'grant', grants: [{ ...part, readOnly: true }] }, /can still write x:a\//],
    ['writer', [whole, { ...part, prefix: 'a/b' }], { what: 'grant', grants: [{ ...part, readOnly: true }] }, /can still write/],
    ['admin', [whole], { what: 'revoke', grants: [whole] }, /through the role admin: change the role/],
    ['writer', [whole], { what: 'revoke', grants: [otherBucket] }, /has no grant for y:/]
  ] as const)
    fits(t, changedUser(changed({}, 'h1', { ...first, role, grants }), 'ann', change, 'h1'), { code: 'bad_request', detail })
})

t.test('users: a bucket is revoked, but a grant for a part of it stays → reported as a change, with a warning', async t => {
  const after = { role: 'writer', grants: [part, otherBucket] } as const
  const before = { ...after, grants: [whole, ...after.grants] }
  t.strictSame([isSameAccess(before, after), isSameAccess(after, before), isSameAccess(after, after)], [false, false, true])
  t.strictSame(keptWarnings('ann', after, { what: 'revoke', grants: [whole] }), [
    'the user ann can still use some keys of x through the grant for x:a/'
  ])
  t.strictSame(keptWarnings('ann', before, { what: 'grant', grants: [whole] }), [])
  t.notOk(isSameAccess(after, { ...after, role: 'reader' }), 'only writes differ')
})

t.test('users: a grant is revoked or made read-only → accepted, although other grants overlap it', async t => {
  const start = changed({}, 'h1', { ...first, grants: [whole, part] })
  const readOnly: UserChange = { what: 'grant', grants: [{ ...whole, readOnly: true }] }
  const table = changed(start, 'h1', readOnly, readOnly, { what: 'revoke', grants: [part] })
  t.strictSame(currentUsers(table, 0)[0]?.grants, readOnly.grants)
})

t.test('users: more grants or names than a restore accepts → refused', async t => {
  const grants = Array.from({ length: limits.grantsMax }, (_, at) => ({ bucket: `b${at}`, prefix: '' }))
  const full = changed({}, 'h1', { ...first, grants })
  const refused = (limit: number) => ({ code: 'bad_request', detail: new RegExp(`limit of ${limit}\\b`) })
  fits(t, changedUser(full, 'ann', { what: 'grant', grants: [whole] }, 'h1'), refused(limits.grantsMax))
  fits(t, changedUser({}, 'ann', { ...first, grants: [...grants, whole] }, 'h1'), refused(limits.grantsMax))
  const removed = changed(full, 'h1', { what: 'remove' })['ann']!
  const names = Object.fromEntries(Array.from({ length: limits.userNamesMax }, (_, at) => [`u${at}`, removed]))
  fits(t, changedUser(names, 'ann', first, 'h1'), refused(limits.userNamesMax))
  t.notOk(isFault(changedUser(names, 'u1', first, 'h1')), 'a name can be used again')
})
