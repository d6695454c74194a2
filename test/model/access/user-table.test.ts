import t from 'tap'
import { changedUser, type UserChange } from '../../../model/access/user-change.ts'
import { currentUsers, mergeUsers, type UserTable, usersDigest } from '../../../model/access/user-table.ts'
import { isFault } from '../../../model/fault.ts'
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
