import type { Test } from 'tap'
import { fits, rejectsWith } from '../../patterns.ts'
import { type DoorRig, keysOf } from './door-rig.ts'

/** Keys are deleted by their prefix, and buckets are dropped, at every door. */
export async function clearing(t: Test, rig: DoorRig): Promise<void> {
  const { http, raw } = rig
  const store = rig.stores[0]!
  const listed = (bucket: string) => Promise.all([0, 1, 2].map(host => keysOf(rig, host, bucket)))
  const admin = async (name: string, request: object) =>
    JSON.parse((await raw[2]!.request(`carillon.admin.${name}`, { payload: JSON.stringify(request) })).payload.toString())

  await t.test('clear: a prefix at each door → exactly its keys go, and a feed reports each', async t => {
    const bucket = store.bucket('cleared')
    const keys = ['a', 'b', 'c'].flatMap(start => Array.from({ length: 200 }, (_, index) => `${start}:${index}`))
    const bytes = Uint8Array.of(0xff, 0, 1)
    await Promise.all([...keys, 'a', 'a;', 'a:0', bytes].map(key => bucket.put(key, 1)))
    await store.bucket('cleared-not').put('a:1', 1)
    await store.admin('bucket-set', { bucket: 'cleared', properties: { rate: 50 } })
    const feed = bucket.changes({ prefix: 'a:' })
    await feed.ready()
    const progress: number[] = []
    t.same(await bucket.clear({ prefix: 'a:', onProgress: ({ deleted }) => progress.push(deleted) }), { deleted: 200 })
    t.same([progress[0], progress.at(-1)], [0, 200])
    t.same((await http(1, 'DELETE', '/api/v1/buckets/cleared/keys?prefix=b:')).json, {
      bucket: 'cleared',
      deleted: 200,
      cursor: null
    })
    fits(t, await admin('clear', { bucket: 'cleared', prefix: 'c:' }), { deleted: 200, cursor: null })
    t.same(await bucket.clear({ prefix: bytes.subarray(0, 2) }), { deleted: 1 })
    for (const left of await listed('cleared')) t.same(left, ['a', 'a;'])
    t.equal(await bucket.get('a:0'), undefined)
    t.same(await keysOf(rig, 0, 'cleared-not'), ['a:1'])
    const deleted = new Set<unknown>()
    for await (const change of feed) if (change.op === 'delete' && deleted.add(change.key).size === 200) break
    await bucket.put('a:0', 2)
    fits(t, await bucket.get('a:0'), { value: 2, siblings: { length: 1 } })
  })

  await t.test('clear: no prefix, or a cursor of other work → refused, and nothing is deleted', async t => {
    const { cursor } = await admin('clear', { bucket: 'cleared', prefix: 'a;', cursor: '' })
    t.type(cursor, 'string')
    for (const query of ['', '?prefx=a', '?prefix=a&prefix=b', `?prefix=a&cursor=${cursor}`, '?prefix=!&encoding=base64url'])
      t.equal((await http(0, 'DELETE', `/api/v1/buckets/cleared/keys${query}`)).status, 400, query)
    fits(t, await admin('clear', { bucket: 'cleared' }), { code: 'bad_request' })
    fits(t, await admin('bucket-drop', { bucket: 'cleared', cursor }), { code: 'bad_request' })
    await rejectsWith(t, store.bucket('cleared').clear({ prefix: undefined as never }), { code: 'bad_request' })
    t.equal((await http(0, 'DELETE', '/api/v1/buckets/cleared')).status, 204)
    t.same(await keysOf(rig, 0, 'cleared'), ['a', 'a:0', 'a;'])
  })

  await t.test('drop: one name with one type after the other → each begins empty, and the drops are audited', async t => {
    const bucket = store.bucket('dropped')
    const drops = [
      async () => t.same(await store.dropBucket('dropped'), { deleted: 1 }),
      async () => t.equal((await http(1, 'DELETE', '/api/v1/buckets/dropped?drop=true')).status, 204),
      async () => fits(t, await admin('bucket-drop', { bucket: 'dropped' }), { deleted: 1 })
    ]
    const [counter, consistent] = [{ type: 'counter' }, { type: 'consistent' }]
    const lives = [consistent, { ttl: 600 }, counter, counter, consistent, counter, { resolver: 'last-write-wins' }, consistent]
    for (const [life, properties] of lives.entries()) {
      await store.admin('bucket-set', { bucket: 'dropped', properties })
      if (properties === counter) await bucket.apply('k', { increment: life, id: 'once:1' })
      else await bucket.put('k', life)
      t.equal((await rig.stores[1]!.bucket('dropped').get('k'))?.value, life, JSON.stringify(properties))
      await drops[life % 3]!()
      t.same(await listed('dropped'), [[], [], []])
      t.notOk((await store.admin('buckets')).buckets.includes('dropped'))
    }
    const audit = JSON.stringify(await store.admin('audit'))
    t.match(audit, /"act":"bucket-drop","arguments":\{"bucket":"dropped"\}/)
    t.match(audit, /"bucket":"dropped","drop":"true"/)
    t.notMatch(audit, /"act":"clear"/)
  })
}
