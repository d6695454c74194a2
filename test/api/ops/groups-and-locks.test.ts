import t from 'tap'
import { noOptions } from '../../../actors/coordinator/option-table.ts'
import type { GroupStatus } from '../../../actors/feed/groups/group-protocol.ts'
import { BadRequest } from '../../../api/requests/errors.ts'
import { testStore } from '../../../deploy/testing/test-store.ts'
import { type Access, accessOf, fullAccess } from '../../../model/access/access.ts'
import { fenceOf } from '../../../model/consistent/lock-holder.ts'
import { fault } from '../../../model/fault.ts'
import { keyOfText, lockBucket } from '../../../model/key.ts'
import { Admin } from '../../../ops/admin.ts'
import { fits } from '../../patterns.ts'
import { MemoryHosts, refusalOf } from '../memory-hosts.ts'

const idle = { position: 'p', savedMs: 0, members: 0, host: '', startsOver: false, failing: [], failingCount: 0 }
const groups: readonly GroupStatus[] = [
  { ...idle, bucket: 'orders', group: 'billing', prefix: Buffer.from('ü-').toString('latin1'), behind: 1, behindMs: 7_000 },
  { ...idle, bucket: 'orders', group: 'billing', prefix: '', behind: 20, behindMs: 9_000 },
  { ...idle, bucket: 'staff', group: 'payroll', prefix: '', behind: 300, behindMs: 2_000 }
]
const readerOf = (bucket: string, ...prefixes: string[]): Access =>
  accessOf(
    'u',
    'reader',
    prefixes.map(prefix => ({ bucket, prefix }))
  )
const operator = accessOf('o', 'operator', [])

t.test('groups: a user with a grant for a prefix → sees only its group, and the others as one series', async t => {
  const store = new MemoryHosts()
  t.teardown(() => store.close())
  store.change('groups-listed', listed => ({ ...listed, groups }))
  const metrics = 'carillon_up 1\n'
  store.inspect(() => ({ metrics: () => Promise.resolve(metrics) }))
  const { admin } = store
  const reader = readerOf('orders', 'ü')
  const listed = async (access: Access, bucket?: string) =>
    (await admin.groups.list(access, bucket)).groups.map(({ group, prefix }) => `${group}:${prefix}`)
  t.same(await listed(reader), ['billing:ü-'])
  t.same(await listed(operator), ['billing:ü-', 'billing:', 'payroll:'])
  t.same(await listed(operator, 'staff'), ['payroll:'])
  t.same((await admin.metrics(reader)).match(/^carillon_group_behind.*/gm)?.sort(), [
    'carillon_group_behind_changes{bucket="_others",group="_others"} 320',
    'carillon_group_behind_changes{bucket="orders",group="billing"} 1',
    'carillon_group_behind_seconds{bucket="_others",group="_others"} 9',
    'carillon_group_behind_seconds{bucket="orders",group="billing"} 7'
  ])
  t.equal(await new Admin({ core: store.core, host: 'b' }).metrics(fullAccess), metrics, 'only one host reports groups')
  store.change('groups-listed', () => refusalOf(fault('unavailable', 'the groups cannot be read')))
  t.same((await admin.metrics(fullAccess)).match(/^carillon.*/gm), ['carillon_up 1', 'carillon_groups_measured 0'])

  const named = { bucket: 'orders', group: 'billing', prefix: '' }
  await t.rejects(admin.groups.reset(named, ''), BadRequest)
  for (const wrong of [{ bucket: 'a\0b' }, { group: 'a b' }, { prefix: 'x'.repeat(70_000) }])
    await t.rejects(admin.groups.remove({ ...named, ...wrong }), BadRequest)
})

t.test('groups: failing keys → named only under a grant, in the list and in one bounded label', async t => {
  const store = new MemoryHosts()
  t.teardown(() => store.close())
  const failing = (...keys: string[]) => ({
    failing: keys.map((key, at) => ({ key, attempts: 3 - at, ageMs: 5_000 - at * 1_000 })),
    failingCount: 12
  })
  const long = Buffer.from(`"${'ü'.repeat(200)}`).toString('latin1')
  const troubled = [
    { ...groups[1]!, ...failing('\xff\0', 'eu-1') },
    { ...groups[2]!, ...failing(long) }
  ]
  store.change('groups-listed', listed => ({ ...listed, groups: troubled }))
  const named = async (access: Access) => {
    const [group] = (await store.admin.groups.list(access, 'orders')).groups
    return [group?.failing_count, group?.failing]
  }
  const [bytes, text] = [
    { key_base64: '/wA=', attempts: 3, age_ms: 5_000 },
    { key: 'eu-1', attempts: 2, age_ms: 4_000 }
  ]
  t.strictSame(await named(readerOf('orders', '')), [12, [bytes, text]])
  t.strictSame(await named(accessOf('o', 'operator', [{ bucket: 'orders', prefix: 'eu-' }])), [12, [text]])
  t.strictSame(await named(operator), [12, []])

  const series = async (access: Access) => (await store.admin.metrics(access)).match(/(?<=^carillon_group_failing_).*/gm)
  t.same(await series(readerOf('orders', '')), [
    'keys{bucket="orders",group="billing"} 12',
    'keys{bucket="_others",group="_others"} 12',
    'seconds{key="base64:/wA=",bucket="orders",group="billing"} 5',
    'seconds{bucket="_others",group="_others"} 5'
  ])
  t.notMatch(String(await series(operator)), 'key=')
  t.equal((await series(fullAccess))?.at(-1), `seconds{key="\\"${'ü'.repeat(98)}…",bucket="staff",group="payroll"} 5`)
  await t.rejects(store.admin.groups.skip({ bucket: 'orders', group: 'billing', prefix: '' }, Buffer.alloc(0)), BadRequest)
})

t.test('locks: held, released and abandoned ones → only the held are listed and counted', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  t.same(await store.admin('locks'), { locks: [], more: false })
  await store.lock('held', { ttl: 600 })
  await (await store.lock('released')).release()
  await store.bucket(lockBucket).create('abandoned', 'a script', { ttl: 14 })
  fits(t, await store.admin('locks', { limit: 1 }), { locks: { length: 1, 0: { holder: /^a script$/ } }, more: true })
  t.match(await store.admin('metrics'), /^carillon_locks_held 2$/m)
  await store.advance(15_000)
  const { locks, more } = await store.admin('locks', { limit: 1 })
  t.same([locks.map(({ name }) => name), more], [['held'], false])
  t.match(locks[0]!.holder, new RegExp(`^[\\w.-]+:${process.pid}:[\\w-]+$`))
  t.ok(locks[0]!.expires_in_ms > 400_000 && locks[0]!.expires_in_ms < 590_000)
  t.match(await store.admin('metrics'), /^carillon_locks_held 1$/m)
})

t.test('locks: renewed many times, then taken again → the fence that the holder has, and the time since it took it', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  const listed = async () => (await store.admin('locks')).locks.map(lock => [lock.fence, Math.round(lock.age_ms! / 60_000)])
  const first = await store.lock('a', { ttl: 60 })
  const { value } = (await store.bucket(lockBucket).get('a'))!
  await store.advance(120_000)
  t.same(await listed(), [[first.fence, 2]])
  t.equal((await store.bucket(lockBucket).get('a'))?.value, value)
  await first.release()
  const second = await store.lock('a', { ttl: 60 })
  t.same(await listed(), [[second.fence, 0]])
})

t.test('locks: a content type that names no possible fence → that of the latest write', async t => {
  const fenceWith = (contentType: string): number => fenceOf({ contentType, modifiedMs: 2 })
  for (const type of ['text/plain;fence=7', 'text/plain; fence=7; charset=utf-8']) t.equal(fenceWith(type), 7, type)
  for (const named of ['', '0', '-7', '7x', '2049', '9'.repeat(100)]) t.equal(fenceWith(`a/b; fence=${named}`), 2_048, named)
  t.equal(fenceWith(''), 2_048)
})

t.test('locks: grants that overlap → each of their locks once; an operator without a grant → no holders', async t => {
  const store = new MemoryHosts()
  t.teardown(() => store.close())
  for (const name of ['a', 'b1', 'b2', 'c', 'd']) {
    const lock = { key: keyOfText(lockBucket, name), value: Buffer.from('me'), contentType: 'text/plain', ttlSeconds: 600 }
    await store.core.put({ ...lock, mode: 'create', context: undefined, ifMatch: '' }, noOptions, 30_000)
  }
  const listed = async (access: Access, prefix = '', limit = 9) => {
    const { locks, more } = await store.admin.locks(access, prefix, limit)
    return [...locks.map(({ name, holder }) => `${name} ${holder}`), more]
  }
  const reader = readerOf(lockBucket, 'd', 'b1', 'b')
  t.same(await listed(reader), ['b1 me', 'b2 me', 'd me', false])
  t.same(await listed(reader, '', 2), ['b1 me', 'b2 me', true])
  t.same(await listed(reader, 'c'), [false])
  t.same(await listed(readerOf('orders', '')), [false])
  t.same(await listed(operator, 'c'), ['c null', false])
})

t.test('locks: a size limit with no room for the name of the machine → the lock is still taken', async t => {
  const store = await testStore({ pairBytesMax: 40 })
  t.teardown(() => store.close())
  await t.resolves(store.lock('a', { waitMs: 0 }))
})
