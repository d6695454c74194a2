import t from 'tap'
import { badRequest, errorOf } from '../../../api/requests/errors.ts'
import { wholeList } from '../../../api/client/admin/whole-list.ts'
import { tableOf } from '../../../cli/text/table.ts'
import type { TextSink } from '../../../cli/terminal.ts'
import { testStore } from '../../../deploy/testing/test-store.ts'
import { fault } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'
import type { Admin } from '../../../ops/admin.ts'
import { adminAnswer } from '../../../ops/admin-requests.ts'
import { pageOf } from '../../../ops/list-page.ts'
import { fits, rejectsWith } from '../../patterns.ts'

const names = Array.from({ length: 12_000 }, (_, at) => String(at).padStart(64, '0'))
const long = 'ü'.repeat(2_000)
const some = names.slice(0, 400)
/** The figures of a large cluster. */
const admin = {
  buckets: { names: () => [names[1], names[11_000], 'without-keys'] },
  bucketSizes: () => ({ sizes: names.map(bucket => ({ bucket, keys: 1, bytes: 9 })), coverage: 0.5 }),
  groups: { list: () => ({ groups: some.map(prefix => ({ bucket: 'b', group: 'g', prefix, position: long })) }) },
  users: { list: () => ({ users: some.map(user => ({ user, grants: [long] })) }) },
  moves: () => ({ moves: names.map((host, partition) => ({ partition, host, copied: false })), bytes: 7 }),
  audit: { search: () => ({ entries: some.map(() => ({ arguments: long })), more: false }) }
} as unknown as Admin
const answer = (name: string, request: object) => adminAnswer(admin, name, Buffer.from(JSON.stringify(request)))
const tooLarge = errorOf(fault('too_large', 'the reply is too large'))

async function inOneMessage(name: string, request: object): Promise<unknown> {
  const text = await answer(name, request)
  if (Buffer.byteLength(text) > limits.busMessageBytesMax) throw tooLarge
  return JSON.parse(text)
}

t.test('lists: larger than one message → their pages add up to the whole list', async t => {
  for (const [name, request] of Object.entries({ buckets: { sizes: true }, groups: {}, users: {}, moves: {} })) {
    await rejectsWith(t, inOneMessage(name, request), { code: 'too_large' })
    const joined = await wholeList(name, request, each => inOneMessage(name, each))
    t.ok(JSON.stringify(joined) === (await answer(name, request)), name)
    await rejectsWith(t, answer(name, { cursor: 'made-up' }), { code: 'bad_request' })
  }
  fits(t, await inOneMessage('audit', {}), { more: true })
})

t.test('lists: a host that knows no cursor → the error is still about the size', async t => {
  const listed = wholeList('users', {}, request => Promise.reject('cursor' in request ? badRequest('unknown') : tooLarge))
  await rejectsWith(t, listed, { code: 'too_large' })
})

t.test('lists: the rows of the first page are removed → the second page skips none', async t => {
  const { rows, cursor } = pageOf(names, '', String)
  const rest = names.slice(rows.length)
  t.strictSame(pageOf(rest, cursor!, String), { rows: rest, cursor: null })
})

t.test('locks: pages of two → each lock once, in order', async t => {
  const store = await testStore({ timeoutMs: 60_000 })
  t.teardown(() => store.close())
  for (const name of ['ü', 'a', 'üx', 'ab', 'b']) await store.lock(name, { ttl: 600 })
  const listed: string[] = []
  for (let cursor: string | undefined = ''; cursor !== undefined; ) {
    const page: { locks: { name: string }[]; cursor?: string } = await store.admin('locks', { limit: 2, cursor })
    listed.push(...page.locks.map(({ name }) => name))
    cursor = page.cursor
  }
  t.strictSame(listed, ['a', 'ab', 'b', 'ü', 'üx'])
})

t.test('table: many rows, of which a late one is the widest → all are aligned', async t => {
  const rows = Array.from({ length: 450 }, (_, at) => [at === 300 ? 'the-widest' : 'b', at] as const)
  const lines = [['NAME', 'N'] as const, ...rows].map(([name, number]) => `${name.padEnd(10)}  ${String(number).padStart(3)}\n`)
  t.equal(await tableOf({} as TextSink, ['NAME', 'N'], rows), lines.join(''))
})
