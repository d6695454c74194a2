import t from 'tap'
import { adminAnswer } from '../../ops/admin-requests.ts'
import { errorOf } from '../../api/client/errors.ts'
import { listedKeys } from '../../api/client/listed-keys.ts'
import { fault } from '../../model/fault.ts'
import { keyOfText } from '../../model/key.ts'
import { SmallStore } from './small-store.ts'

const names = Array.from({ length: 40 }, (_, index) => `k${10 + index}`)

async function filledStore(t: { teardown(end: () => unknown): void }, hosts: readonly string[]) {
  const store = new SmallStore(hosts, 2)
  t.teardown(() => store.close())
  const pair = { value: Buffer.from('1'), contentType: '', context: undefined, mode: 'put', ifMatch: '', ttlSeconds: 0 } as const
  for (const name of names) await store.core.put({ ...pair, key: keyOfText('b', name) }, {}, 10_000)
  const list = async (members: object) => {
    const keys: string[] = []
    for (let cursor = ''; ; ) {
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
  store.scanned = (_host, page) => (++scans <= 2 ? undefined : page)
  t.same(await list({ strict: true, timeout_ms: 60_000 }), { keys: names, coverage: 1 })
})

t.test('listing: an owner has a damaged record → another owner is asked', async t => {
  const { store, list } = await filledStore(t, ['a', 'b', 'c'])
  store.scanned = (host, page) => (host === 'c' ? page : { ...page, pairs: page.pairs.slice(1), corrupt: 1 })
  t.same(await list({}), { keys: names, coverage: 1 })
  t.same(await list({ quorum: true }), { keys: names, coverage: 0 }, 'one whole replica is no majority')
})

t.test('listing with quorum: each owner lacks a third of the keys → all are listed once, in order', async t => {
  const { store, list } = await filledStore(t, ['a', 'b', 'c'])
  for (const [index, name] of names.entries()) store.records.get('abc'[index % 3]!)!.delete(keyOfText('b', name))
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
  t.same(await listedKeys(admin, 'b', {}, 60_000).next(), { value: 'k', done: false })
  t.same(timeouts, [true, true, true])
  failures.push(fault('forbidden', 'no grant'))
  await t.rejects(listedKeys(admin, 'b', {}, 60_000).next(), { code: 'forbidden' }, 'a refusal is final')
})
