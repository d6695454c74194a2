import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import type { MergeFailure } from '../../../api/client/values/resolvers.ts'
import type { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { fits, throwsWith } from '../../patterns.ts'
import { fileWorkDone } from '../../file-work.ts'
import { storeRig } from './client-store-rig.ts'

type Cart = readonly string[]

const union = (carts: readonly Cart[]): Cart => [...new Set(carts.flat())].sort()

/** A store whose bucket `carts` names the function `cart`, and two concurrent values. */
async function rigWithSiblings(keys: readonly string[] = ['k']) {
  const rig = storeRig({
    admin: async (name, request) => {
      if (name === 'keys') return { keys, coverage: 1 }
      return name === 'bucket-get' && request['bucket'] === 'carts' ? { merge: 'cart' } : {}
    }
  })
  for (const bucket of ['carts', 'plain'])
    for (const key of keys) for (const item of ['milk', 'bread']) await rig.run(rig.store.bucket(bucket).put(key, [item]))
  return { ...rig, run: runnerOf(rig.cluster.clock) }
}

/** Like the rig's own `run`, for work that also takes real time: merge functions have timers and threads. */
function runnerOf(clock: VirtualClock): <T>(promise: Promise<T>) => Promise<T> {
  return async promise => {
    const state = { isSettled: false }
    const settled = () => {
      state.isSettled = true
    }
    promise.then(settled, settled)
    while (!state.isSettled) {
      await fileWorkDone()
      if (!clock.step()) await new Promise(resolve => setTimeout(resolve, 1))
    }
    return promise
  }
}

function modules(t: Test, texts: Readonly<Record<string, string>>): Record<string, URL> {
  const directory = mkdtempSync(join(tmpdir(), 'carillon-merge-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  return Object.fromEntries(
    Object.entries(texts).map(([name, text]) => {
      const path = join(directory, `${name}.mjs`)
      writeFileSync(path, `export default ${text}\n`)
      return [name, pathToFileURL(path)]
    })
  )
}

t.test('resolver: the bucket names a function of this program → reads return its result, which is written back', async t => {
  const { store, run } = await rigWithSiblings()
  const carts = store.bucket<Cart>('carts')
  t.equal((await run(carts.get('k')))?.siblings.length, 2, 'before the function is registered')
  store.resolver('cart', union)
  fits(t, await run(carts.get('k')), { value: ['bread', 'milk'], siblings: { length: 1 } })
  fits(t, store.figures(), { merged: 1, mergesFailed: 0 })
  t.equal((await run(store.bucket('plain').get('k')))?.siblings.length, 2, 'another bucket')
  await run(carts.put('k', ['tea']))
  fits(t, await run(carts.update('k', cart => [...cart!, 'jam'])), { value: ['bread', 'milk', 'tea', 'jam'] })
  await store.close()
})

t.test(
  'resolver: the function throws, returns nothing or waits for ever → all siblings, a report, and nothing is written',
  async t => {
    const { store, cluster, run } = await rigWithSiblings()
    const failures: MergeFailure[] = []
    const onFailure = (failure: MergeFailure) => void failures.push(failure)
    const bad = [
      () => {
        throw new Error('no idea')
      },
      () => undefined as never,
      () => new Promise<never>(() => {})
    ]
    for (const merge of bad) {
      store.resolver('cart', merge, { onFailure, timeoutMs: 20 })
      cluster.requests.length = 0
      t.equal((await run(store.bucket('carts').get('k')))?.siblings.length, 2)
      t.ok(cluster.requests.every(({ request }) => request.kind === 'get'))
    }
    fits(
      t,
      failures.map(({ resolver, bucket, key, error }) => [resolver, bucket, key, error.message]),
      [
        ['cart', 'carts', 'k', 'no idea'],
        ['cart', 'carts', 'k', /returned undefined/],
        ['cart', 'carts', 'k', /did not finish within 20 ms/]
      ]
    )
    for (const [name, merge, options] of [
      ['a b', union, {}],
      ['cart', 'union', {}],
      ['cart', union, { timeoutMs: 0 }],
      ['cart', union, { retries: 1 }]
    ] as const)
      throwsWith(t, () => store.resolver(name, merge as never, options as never), { code: 'bad_request' })
    await store.close()
  }
)

t.test('trial: functions in modules → what they return; one that never ends is stopped; nothing is written', async t => {
  const { store, cluster, run } = await rigWithSiblings(['a', 'b'])
  const { good, endless, random, first } = modules(t, {
    good: 'carts => [...new Set(carts.flat())].sort()',
    endless: '() => { for (;;) {} }',
    random: '() => Math.random()',
    first: 'carts => carts[0]'
  })
  cluster.requests.length = 0
  const tried = async (module: URL, timeoutMs = 20_000) => {
    const trials = []
    for await (const trial of store.bucket<Cart>('carts').tryMerge(module, { timeoutMs })) trials.push(trial)
    return trials
  }
  t.strictSame(
    await run(tried(good!)),
    ['a', 'b'].map(key => ({ key, values: [['bread'], ['milk']], merged: ['bread', 'milk'] }))
  )
  fits(t, await run(tried(random!)), [{ problem: /a different value each time/ }, { key: 'b' }])
  fits(t, await run(tried(first!)), [{ merged: ['bread'], problem: /depends on the order/ }, { key: 'b' }])
  fits(t, await run(tried(endless!, 2_000)), [{ problem: /did not finish within 2000 ms/ }, { key: 'b' }])
  t.ok(cluster.requests.every(({ request }) => request.kind === 'get'))
  await store.close()
})

t.test('resolver: concurrent texts, merged by a read or an update → the result is text of the same type', async t => {
  const { store, run } = await rigWithSiblings([])
  store.resolver<string>('cart', lists => lists.toSorted().join(','))
  const carts = store.bucket<string>('carts')
  for (const [key, merge] of Object.entries({
    read: () => carts.get('read'),
    updated: () => carts.update('updated', all => all)
  })) {
    for (const item of ['tea', 'rice']) await run(carts.putBytes(key, Buffer.from(item), { contentType: 'text/csv' }))
    await run<unknown>(merge())
    fits(t, (await run(carts.get(key)))?.siblings, [{ value: 'rice,tea', contentType: 'text/csv' }])
  }
  await store.close()
})
