import t from 'tap'
import type { StoreRequest } from '../../../actors/coordinator/coordinator-protocol.ts'
import * as errors from '../../../api/requests/errors.ts'
import { Store } from '../../../api/client/store.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { fault } from '../../../model/fault.ts'
import { resolveLastWriteWins } from '../../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import fc from '../../properties.ts'
import { fits } from '../../patterns.ts'
import { OneReplica } from './client-one-replica.ts'
import { storeRig, view } from './client-store-rig.ts'

t.test('update: a missing key → undefined is passed; undefined is returned → nothing is written', async t => {
  const { store, cluster, run } = storeRig()
  const bucket = store.bucket<{ count: number }>('b')
  fits(t, await run(bucket.update('k', value => ({ count: (value?.count ?? 0) + 1 }))), { value: { count: 1 }, attempts: 1 })
  await run(bucket.update('k', async value => ({ count: value!.count + 1 })))
  t.equal((await run(bucket.get('k')))?.value.count, 2)
  const { length } = cluster.requests
  t.equal(await run(bucket.update('k', () => undefined)), undefined)
  t.equal(cluster.requests.length, length + 1)
  await run(bucket.delete('k'))
  fits(t, await run(bucket.update('k', value => ({ count: (value?.count ?? 0) + 10 }))), { value: { count: 10 } })
  t.equal((await run(bucket.get('k')))?.siblings.length, 1)
  await store.close()
})

t.test('update: 50 increments at once by one client → all count', async t => {
  const { store, run } = storeRig()
  const bucket = store.bucket<number>('b')
  await run(Promise.all(Array.from({ length: 50 }, () => bucket.update('k', count => (count ?? 0) + 1))))
  t.equal((await run(bucket.get('k')))?.value, 50)
  await store.close()
})

t.test('update: another client writes in between → it starts over, up to the number of attempts', async t => {
  const { store, run, errorOf } = storeRig()
  const bucket = store.bucket<number>('b')
  const other = store.bucket<number>('b')
  await run(bucket.put('k', 1))
  let calls = 0
  const result = await run(
    bucket.update('k', async value => {
      calls += 1
      if (calls < 3) await other.put('k', value! + 100, { context: (await other.get('k'))?.context })
      return value! + 1
    })
  )
  fits(t, result, { value: 202, attempts: 3 })
  const error = await errorOf(
    bucket.update(
      'k',
      async value => {
        await other.put('k', value!, { context: (await other.get('k'))?.context })
        return value
      },
      { attempts: 4 }
    )
  )
  t.ok(error instanceof errors.PreconditionFailed)
  fits(t, await errorOf(bucket.update('k', value => value, { attempts: 0 })), { code: 'bad_request' })
  await store.close()
})

t.test('update: the key has siblings → merged by `merge`; refused without it, and both stay', async t => {
  const { store, run, errorOf } = storeRig()
  const bucket = store.bucket<number[]>('b')
  await run(bucket.put('k', [1]))
  await run(bucket.put('k', [2]))
  let calls = 0
  const error = await errorOf(bucket.update('k', value => [...value!, ++calls]))
  t.ok(error instanceof errors.TooManySiblings)
  fits(t, error, { limit: 1, size: 2, outcome: 'refused', message: /pass { merge }/ })
  t.equal(calls, 0)
  t.same(
    (await run(bucket.get('k')))?.siblings.map(each => each.value),
    [[2], [1]]
  )
  await run(bucket.update('k', value => [...value!, 3], { merge: values => values.flat() }))
  fits(t, await run(bucket.get('k')), { value: [2, 1, 3], siblings: { length: 1 } })
  await run(bucket.update('k', value => [...value!, 4]))
  t.same((await run(bucket.get('k')))?.value, [2, 1, 3, 4])
  await store.close()
})

t.test('update: equal siblings → refused like others, since they may be two increments', async t => {
  const { store, run, errorOf } = storeRig()
  const bucket = store.bucket<number>('b')
  await run(bucket.put('k', 6))
  await run(bucket.put('k', 6))
  fits(t, await errorOf(bucket.update('k', count => count! + 1)), { code: 'too_many_siblings', size: 2 })
  fits(t, await run(bucket.update('k', count => count! + 1, { merge: values => values[0]! })), { value: 7 })
  await store.close()
})

t.test('update: a tombstone beside one value → updated without `merge`', async t => {
  const { store, run } = storeRig()
  const bucket = store.bucket<number>('b')
  const { context } = await run(bucket.put('k', 1))
  await run(bucket.put('k', 20))
  await run(bucket.delete('k', { context }))
  fits(t, await run(bucket.update('k', value => value! + 1)), { value: 21, attempts: 1 })
  fits(t, await run(bucket.get('k')), { value: 21, siblings: { length: 1 } })
  await store.close()
})

t.test('update: an owner returns siblings of a last-write-wins bucket → a coordinator resolves them', async t => {
  const replica = new OneReplica(view.epoch)
  const { store, run } = storeRig({}, (request: StoreRequest, at, envelope) => {
    const reply = replica.answer(request, at, envelope)
    if (request.kind !== 'get' || request.options.receipt !== true || reply?.kind !== 'got') return reply
    const { siblings } = reply as { siblings: Uint8Array }
    return { ...reply, siblings: encodeSiblings(resolveLastWriteWins(decodeSiblings(siblings))) }
  })
  const bucket = store.bucket<number>('b')
  await run(bucket.put('k', 1))
  await run(bucket.put('k', 2))
  let seen: number | undefined
  await run(
    bucket.update('k', value => {
      seen = value
      return undefined
    })
  )
  t.equal(seen, 2)
  await store.close()
})

t.test('update: the write is indeterminate, with any code → not repeated', async t => {
  for (const code of ['timeout', 'quorum_unavailable', 'precondition_failed', 'key_exists'] as const) {
    const replica = new OneReplica(view.epoch)
    const { store, run, errorOf } = storeRig({}, (request: StoreRequest, at, envelope) => {
      const reply = replica.answer(request, at, envelope)
      if (request.kind !== 'put') return reply
      return { kind: 'refused', fault: fault(code, 'too few have it', { outcome: 'indeterminate' }), epoch: view.epoch }
    })
    const bucket = store.bucket<number>('b')
    let calls = 0
    const error = await errorOf(bucket.update('k', () => ++calls))
    fits(t, error, { code, outcome: 'indeterminate' })
    t.equal(calls, 1)
    t.equal((await run(bucket.get('k')))?.value, 1)
    await store.close()
  }
})

t.test(
  'update: three clients increment while requests and answers are lost → acknowledged ones count once, indeterminate ones at most once',
  async t => {
    await fc.assert(
      fc.asyncProperty(fc.array(fc.integer({ min: 0, max: 9 }), { minLength: 1, maxLength: 40 }), async draws => {
        const replica = new OneReplica(view.epoch)
        let draw = 0
        const { cluster, store, core, run } = storeRig({}, (request: StoreRequest, at, envelope) => {
          const chance = request.kind === 'put' ? draws[draw++ % draws.length]! : 9
          // 0: the request is lost; 1: its answer.
          if (chance === 0) return undefined
          const reply = replica.answer(request, at, envelope)
          return chance === 1 ? undefined : reply
        })
        const settings = { timeoutMs: 200, pairBytesMax: 10_240, inFlightMax: 16 }
        const stores = ['b', 'c'].map(name => {
          const other = cluster.core({ view, bus: cluster.network.bus(threadAddressOf('client', name)) })
          const ports = { core: other, clock: cluster.clock, random: () => 0.5, close: () => other.close() }
          return new Store({ ...ports, admin: () => Promise.reject(new Error()), watch: () => [] as never }, settings)
        })
        let acknowledged = 0
        let indeterminate = 0
        const count = async (each: Store) => {
          for (let turn = 0; turn < 5; turn += 1) {
            await each
              .bucket<number>('b')
              .update('k', (value = 0) => value + 1, { attempts: 100, timeoutMs: 200 })
              .then(
                () => void (acknowledged += 1),
                (error: errors.StoreError) => {
                  if (error.outcome !== 'indeterminate') throw error
                  indeterminate += 1
                }
              )
          }
        }
        await run(Promise.all([store, ...stores].map(count)))
        const counted = (await run(store.bucket<number>('b').get('k')))?.value ?? 0
        t.ok(
          counted >= acknowledged && counted <= acknowledged + indeterminate,
          `${counted} of ${acknowledged} + ${indeterminate}`
        )
        t.equal(acknowledged + indeterminate, 15)
        await Promise.all([core, ...stores].map(each => each.close()))
      }),
      { numRuns: 50 }
    )
  }
)

t.test('update: values that others stored → the content type stays if it can hold the new value', async t => {
  const { store, run } = storeRig()
  const bucket = store.bucket('b')
  const cases: readonly (readonly [string, string, unknown, string, string])[] = [
    ['text/csv', 'a,b', 'a,"c"', 'text/csv', 'a,"c"'],
    ['text/plain; charset=us-ascii', 'tea', 'milk', 'text/plain; charset=us-ascii', 'milk'],
    ['text/plain; charset="latin1"', 'tea', 'café', 'text/plain; charset=utf-8', 'café'],
    ['application/geo+json', '{"x":1}', { x: 2 }, 'application/geo+json', '{"x":2}'],
    ['image/png', 'abc', Buffer.from('def'), 'image/png', 'def'],
    ['application/json', '"a"', 'b', 'application/json', '"b"'],
    ['application/json', '{"broken', Buffer.from('12'), 'application/octet-stream', '12'],
    ['text/plain', 'tea', { cups: 1 }, 'application/json', '{"cups":1}'],
    ['text/plain', 'tea', '\ud83d', 'application/json', '"\\ud83d"'],
    ['image/png', 'abc', 'gone', 'application/json', '"gone"'],
    ['application/geo+json', '{"x":1}', Buffer.from('def'), 'application/octet-stream', 'def']
  ]
  for (const [contentType, before, value, ...after] of cases) {
    await run(bucket.delete('k'))
    await run(bucket.putBytes('k', Buffer.from(before), { contentType }))
    await run(bucket.update('k', () => value))
    const [stored] = (await run(bucket.getBytes('k')))!.siblings
    t.same([stored!.contentType, Buffer.from(stored!.value).toString()], after)
  }
  await store.close()
})

t.test('update: the bucket has a codec → that chooses the content type', async t => {
  const { store, run } = storeRig()
  const codec = { encode: (text: string) => ({ bytes: Buffer.from(text), contentType: 'text/x-new' }), decode: () => 'old' }
  const bucket = store.bucket('b', { codec })
  await run(bucket.putBytes('k', Buffer.from('old'), { contentType: 'text/x-old' }))
  await run(bucket.update('k', () => 'new'))
  t.equal((await run(bucket.get('k')))?.siblings[0]!.contentType, 'text/x-new')
  await store.close()
})
