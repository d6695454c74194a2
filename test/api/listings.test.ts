import t from 'tap'
import { cursorOf } from '../../api/listing/cursor.ts'
import { adminAnswer } from '../../ops/admin-requests.ts'
import { AdminWindow } from '../../api/client/admin/admin-window.ts'
import type { BucketPorts } from '../../api/client/bucket-ports.ts'
import { errorOf } from '../../api/requests/errors.ts'
import { listedKeys } from '../../api/client/calls/listed-keys.ts'
import { hostOf } from '../../bus/bus.ts'
import { fault } from '../../model/fault.ts'
import { keyOfText } from '../../model/key.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { rejectsWith } from '../patterns.ts'
import { MemoryHosts } from './memory-hosts.ts'

const names = Array.from({ length: 40 }, (_, index) => `k${10 + index}`)

function portsOf(admin: BucketPorts['admin']) {
  const pages = { admin, window: new AdminWindow(systemClock), clock: systemClock }
  return { pages, random: Math.random, core: { view: undefined }, timeoutMs: 60_000 }
}

async function filledStore(t: { teardown(end: () => unknown): void }, hosts: readonly string[]) {
  const store = new MemoryHosts({ hosts, partitions: 2 })
  t.teardown(() => store.close())
  for (const name of names) await store.put('b', name)
  const list = async (members: object, first = '') => {
    const keys: string[] = []
    for (let cursor = first; ; ) {
      const request = Buffer.from(JSON.stringify({ bucket: 'b', limit: 7, cursor, ...members }))
      const page = JSON.parse(await adminAnswer(store.admin, 'keys', request))
      keys.push(...page.keys)
      if (page.cursor === null) return { keys, coverage: page.coverage }
      cursor = page.cursor
    }
  }
  return { store, list }
}

t.test('listing: the only owner misses the first requests → it is asked again, and no key is missing', async t => {
  const { store, list } = await filledStore(t, ['a'])
  let scans = 0
  store.change('range-read', read => (++scans <= 2 ? undefined : read))
  t.same(await list({ strict: true, timeout_ms: 60_000 }), { keys: names, coverage: 1 })
})

t.test('listing: two owners have damaged records → another owner is asked', async t => {
  const { store, list } = await filledStore(t, ['a', 'b', 'c'])
  for (const host of ['a', 'b'])
    for (const key of store.keysAt(host)) store.hosts.get(host)!.disk.corrupt(store.partitionOf(key), key)
  // The hosts must not repair each other.
  store.onSend = (host, { to, message }) => (hostOf(to.address) === host || message.kind === 'range-read' ? message : undefined)
  t.same(await list({}), { keys: names, coverage: 1 })
  t.same(await list({ quorum: true }), { keys: names, coverage: 0 }, 'one whole replica is no majority')
})

t.test('listing with quorum: each owner lacks a third of the keys → all are listed once, in order', async t => {
  const { store, list } = await filledStore(t, ['a', 'b', 'c'])
  for (const [index, name] of names.entries()) store.plant('abc'[index % 3]!, keyOfText('b', name), undefined)
  t.ok((await list({})).keys.length < names.length, 'one owner is not enough')
  t.same(await list({ quorum: true }), { keys: names, coverage: 1 })
})

t.test('keys(): the first requests fail → the page is asked for again, with the time that is left', async t => {
  const failures = [fault('unavailable', 'the connection was lost'), fault('quorum_unavailable', 'no replica answered')]
  const timeouts: unknown[] = []
  const admin = async (_name: string, request: Readonly<Record<string, unknown>>, timeoutMs: number) => {
    timeouts.push(request['timeout_ms'] === timeoutMs && timeoutMs > 10_000)
    if (failures.length > 0) throw errorOf(failures.shift()!)
    return { keys: ['k'], cursor: null }
  }
  t.same(await listedKeys(portsOf(admin), 'b', {}).next(), { value: 'k', done: false })
  t.same(timeouts, [true, true, true])
  failures.push(fault('forbidden', 'no grant'))
  await rejectsWith(t, listedKeys(portsOf(admin), 'b', {}).next(), { code: 'forbidden' }, 'a refusal is final')
})

t.test('listing: a cursor of an earlier release, partition by partition → it is continued to the end', async t => {
  const { list } = await filledStore(t, ['a'])
  const { keys } = await list({}, Buffer.from('[1,"b","",0,0,null]').toString('base64url'))
  t.same(keys.toSorted(), names)
})

t.test('listing: a cursor that points outside the prefix, or is of the other direction → refused', async t => {
  const { list } = await filledStore(t, ['a'])
  const query = {
    bucket: 'b',
    prefix: Buffer.from('k2'),
    cursor: '',
    limit: 7,
    bytesMax: 1,
    content: 'keys',
    level: 'one',
    strict: true
  } as const
  const at = (key: string, reverse: boolean) => cursorOf({ last: keyOfText('b', key), unanswered: 0 }, { reverse, ...query })
  t.same((await list({ prefix: 'k2', reverse: true }, at('k22', true))).keys, ['k21', 'k20'])
  await t.rejects(list({ prefix: 'k2', reverse: true }, at('k40', true)), /not valid/)
  await t.rejects(list({ prefix: 'k2' }, at('k10', false)), /not valid/)
  await t.rejects(list({ prefix: 'k2' }, at('k22', true)), /direction/)
})

t.test('keys(): a page that was read ahead fails → it is asked for again, and no key is missing', async t => {
  const failing = new Set([3])
  const admin = async (_name: string, { cursor = 0 }: Readonly<Record<string, unknown>>) => {
    const at = Number(cursor)
    if (failing.delete(at)) throw errorOf(fault('unavailable', 'the connection was lost'))
    return { keys: [names[at]], cursor: at + 1 < names.length ? String(at + 1) : null }
  }
  const keys: unknown[] = []
  for await (const key of listedKeys(portsOf(admin), 'b', {})) keys.push(key)
  t.same(keys, names)
})

t.test('keys: the request for a page is lost with its host → a second one gets the page', async t => {
  let requests = 0
  const admin = (): Promise<any> => (++requests === 1 ? new Promise(() => {}) : Promise.resolve({ keys: ['k'], cursor: null }))
  const keys = listedKeys(portsOf(admin), 'b', { timeoutMs: 100 })
  t.same([(await keys.next()).value, requests], ['k', 2])
})

t.test('listing: a limit on the rounds of a page → the same keys in all; a wrong limit is refused', async t => {
  const { list } = await filledStore(t, ['a'])
  t.same(await list({ rounds: 1 }), { keys: names, coverage: 1 })
  for (const rounds of [0, 1.5, 1_001]) await rejectsWith(t, list({ rounds }), { code: 'bad_request', message: /rounds/ })
})
