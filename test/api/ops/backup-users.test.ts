import t, { type Test } from 'tap'
import type { RingKeeperReply } from '../../../actors/membership/ring-keeper-protocol.ts'
import { adminAnswer } from '../../../ops/admin-requests.ts'
import { CutRequests } from '../../../ops/backup/cut-requests.ts'
import { errorOf } from '../../../api/requests/errors.ts'
import { currentUsers } from '../../../model/access/user-table.ts'
import { fault } from '../../../model/fault.ts'
import { versionWithRange, wireOfJobs } from '../../../model/wire-version.ts'
import { withHostChanges } from '../../actors/host-views.ts'
import { rejectsWith } from '../../patterns.ts'
import { MemoryHosts } from '../memory-hosts.ts'

function clusterFor(test: Test) {
  const store = new MemoryHosts()
  test.teardown(() => store.close())
  const requests = new CutRequests({
    admin: async (name, request) => JSON.parse(await adminAnswer(store.admin, name, Buffer.from(JSON.stringify(request))))
  })
  return { store, requests, users: store.admin.users }
}

t.test('users: 40, more than one request holds → restored with tokens, grants and expiry; a dry run changes nothing', async t => {
  const [from, to] = [clusterFor(t), clusterFor(t)]
  const grants = ['a:é', { bucket: 'b', read_only: true }]
  for (let at = 0; at < 40; at++) await from.users.add({ user: String(at), role: 'writer', grants, expires: '1d' })
  const saved = (await from.requests.users())!
  t.equal((await to.requests.restoreUsers('other', saved, true)).restored.length, 40)
  t.same(to.store.users, {})
  await to.requests.restoreUsers('other', saved, false)
  t.strictSame(currentUsers(to.store.users, 0), currentUsers(from.store.users, 0))
  t.equal((await to.requests.restoreUsers('other', saved, false)).known.length, 40)
})

t.test('users: two cuts into a standby, in any order → removals and new tokens hold, and its own users stay', async t => {
  const [from, to] = [clusterFor(t), clusterFor(t)]
  for (const user of ['gone', 'rotated', 'same-name']) await from.users.add({ user, role: 'admin' })
  const first = (await from.requests.users())!
  await from.users.remove('gone')
  await from.users.rotate('rotated')
  await from.users.rotate('same-name')
  const second = (await from.requests.users())!
  await to.users.add({ user: 'same-name', role: 'reader' })
  const own = to.store.users['same-name']!
  for (const cut of [first, second, first]) t.same((await to.requests.restoreUsers('other', cut, false)).taken, ['same-name'])
  t.strictSame(
    currentUsers(to.store.users, 0).map(({ name, digest }) => [name, digest]),
    [
      ['rotated', second['rotated']!.secret!.digest],
      ['same-name', own.secret!.digest]
    ]
  )
})

t.test('users: a row with an invalid hash → refused; a host of an earlier release → no users, and a clear error', async t => {
  const { requests, users, store } = clusterFor(t)
  await users.add({ user: 'ann', role: 'reader' })
  const { ann } = store.users
  const bad = { bob: { ...ann!, secret: { ...ann!.secret!, bcrypt: 'plain' } } }
  await rejectsWith(t, requests.restoreUsers('other', bad, false), { code: 'bad_request' })
  const earlier = new CutRequests({ admin: () => Promise.reject(errorOf(fault('not_found', 'there is no request'))) })
  t.equal(await earlier.users(), undefined)
  await rejectsWith(t, earlier.restoreUsers('other', store.users, false), { message: /upgrade it, or pass --no-users/ })
})

t.test('users: a grant for pointers, and a host of a release without jobs → neither given nor restored', async t => {
  const version = versionWithRange('0.3.0', { least: 1, most: wireOfJobs - 1 })
  const [from, to] = [clusterFor(t), clusterFor(t)]
  to.store.change<RingKeeperReply>('cluster', reply => ({ ...reply, view: withHostChanges(reply.view, { b: { version } }) }))
  const ann = { user: 'ann', role: 'writer', grants: [`_jobs-${'b'.repeat(64)}`] }
  await from.users.add(ann)
  await rejectsWith(t, to.users.add(ann), { message: /does not support jobs/ })
  await rejectsWith(t, to.requests.restoreUsers('other', from.store.users, false), { message: /does not support jobs/ })
})
