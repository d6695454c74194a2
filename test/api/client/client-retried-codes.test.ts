import t from 'tap'
import { errorOf } from '../../../api/requests/errors.ts'
import { testStore } from '../../../deploy/testing/test-store.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { rejectsWith } from '../../patterns.ts'
import { storeRig } from './client-store-rig.ts'

/** A store whose first admin request fails, with the times of all of them. */
function failingOnce(why: Fault) {
  const askedMs: number[] = []
  const { store, cluster, run } = storeRig({
    admin: async () => {
      if (askedMs.push(cluster.clock.now()) === 1) throw errorOf(why)
      return { keys: ['a'], deleted: 1, cursor: null }
    }
  })
  const bucket = store.bucket('b')
  const firstKey = async () => (await run(bucket.keys()[Symbol.asyncIterator]().next())).value as unknown
  return { store, bucket, askedMs, firstKey }
}

for (const code of ['rate_limited', 'overloaded', 'unavailable', 'quorum_unavailable', 'timeout'] as const)
  t.test(`listing and clear: a request fails once with ${code} → it is sent again`, async t => {
    const [listing, clear] = [failingOnce(fault(code, 'not now')), failingOnce(fault(code, 'not now'))]
    t.equal(await listing.firstKey(), 'a')
    t.strictSame(await clear.bucket.clear(), { deleted: 1 })
    await Promise.all([listing.store.close(), clear.store.close()])
  })

for (const code of ['bad_request', 'forbidden', 'storage_full', 'internal'] as const)
  t.test(`listing and clear: a request fails once with ${code} → so does the call`, async t => {
    const [listing, clear] = [failingOnce(fault(code, 'no')), failingOnce(fault(code, 'no'))]
    await rejectsWith(t, listing.firstKey(), { code })
    await rejectsWith(t, clear.bucket.clear(), { code })
    await Promise.all([listing.store.close(), clear.store.close()])
  })

t.test('listing: a limit names the time to wait → the page is asked for after it, or not at all if it is too long', async t => {
  const [soon, late] = [700, 60_000].map(retryAfterMs => failingOnce(fault('rate_limited', 'too many', { retryAfterMs })))
  t.equal(await soon!.firstKey(), 'a')
  t.ok(soon!.askedMs[1]! - soon!.askedMs[0]! >= 700)
  await rejectsWith(t, late!.firstKey(), { code: 'rate_limited' })
  await Promise.all([soon!.store.close(), late!.store.close()])
})

t.test('entries: more keys than the bucket’s rate allows at once → all of them, in order', async t => {
  const store = await testStore()
  t.teardown(() => store.close())
  const bucket = store.bucket<string>('limited')
  const keys = Array.from({ length: 60 }, (_, at) => `k${100 + at}`)
  await Promise.all(keys.map(key => bucket.set(key, key)))
  await bucket.configure({ rate: 20 })
  const values: string[] = []
  for await (const { value } of bucket.entries()) values.push(value)
  t.strictSame(values, keys)
})
