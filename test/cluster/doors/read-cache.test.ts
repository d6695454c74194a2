// test: own process, seconds 300
import t, { type Test } from 'tap'
import type { Bucket } from '../../../api/client/bucket.ts'
import { StoreError } from '../../../api/requests/errors.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { type OpenOptions, openSettings } from '../../../deploy/embedded/open-options.ts'
import { openStore } from '../../../deploy/embedded/open-store.ts'
import { useHost } from '../../../deploy/embedded/process-hosts.ts'
import type { Fault } from '../../../deploy/threads/fault-injection.ts'
import { SeededRandom } from '../../../runtime/random.ts'
import { ReadCache } from '../../../storage/read-cache.ts'
import { rejectsWith } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { allActors } from './door-shapes.ts'

process.env['CARILLON_FAULTS'] = 'on'
const seed = Number(process.env['CARILLON_SIMULATION_FIRST_SEED'] ?? 1)

/** Two stores on one host. The calls of one do not wait for those of the other. */
async function twoStores(t: Test, more: Partial<OpenOptions>) {
  const options = { data: temporaryDirectory(t), ...more }
  const [store, other] = [await openStore(options), await openStore(options)]
  const { thread, release } = await useHost(openSettings(options))
  t.teardown(() => Promise.all([store.close(), other.close(), release()]))
  const cache = new ReadCache(thread.readCache!)
  const inject = (fault: Fault): void => thread.tell({ kind: 'fault', thread: 'data-0', fault })
  return { options, store, other, inject, hits: () => cache.figure('hits') }
}

/** What a write made of its key. */
interface State {
  readonly value: string | undefined
  /** The value expires between these times. */
  readonly earliestMs: number
  latestMs: number
}

/** A key with one writer. */
class ModelKey {
  readonly name: string
  /** The last acknowledged write, and later ones that were not refused. */
  possible: State[] = [{ value: undefined, earliestMs: 0, latestMs: 0 }]
  /** What each read in flight may return. */
  readonly reads = new Set<State[]>()

  constructor(name: string) {
    this.name = name
  }

  /** @returns what is wrong with the result, if anything */
  async check(bucket: Bucket<string>): Promise<string | undefined> {
    const [allowed, begunMs] = [[...this.possible], Date.now()]
    this.reads.add(allowed)
    const found = await bucket.get(this.name).catch(storeError)
    this.reads.delete(allowed)
    if (found instanceof StoreError) return undefined
    const fits = ({ value, earliestMs, latestMs }: State): boolean =>
      found === undefined ? value === undefined || earliestMs <= Date.now() : found.value === value && begunMs <= latestMs
    return allowed.some(fits) ? undefined : `${this.name} was ${found?.value}, not one of ${JSON.stringify(allowed)}`
  }
}

function storeError(error: unknown): StoreError {
  if (error instanceof StoreError) return error
  throw error
}

async function write(keys: readonly ModelKey[], value: string | undefined, ttlMs: number, send: () => Promise<unknown>) {
  const state = { value, earliestMs: Date.now() + ttlMs, latestMs: Number.POSITIVE_INFINITY }
  for (const key of keys) for (const states of [key.possible, ...key.reads]) states.push(state)
  const error = await send().then(() => undefined, storeError)
  if (error === undefined) state.latestMs = Date.now() + ttlMs
  for (const key of keys) {
    if (error === undefined) key.possible = [state]
    else if (error.outcome === 'refused' && keys.length === 1) key.possible.pop()
  }
  return error
}

t.test(`a read cache of 4 KiB: writes, expiry, clears, a full disk and killed threads, seed ${seed} → as in a model`, async t => {
  const { store, other, inject, hits } = await twoStores(t, { readCacheBytes: 4_096, timeoutMs: 1_000 })
  const [writing, reading] = [store.bucket<string>('b'), other.bucket<string>('b')]
  const random = new SeededRandom(seed)
  const seen = { writes: 0, clears: 0, codes: new Set<string>(), wrong: [] as string[], isOver: false }
  let prefixes = 0
  const newKeys = (): ModelKey[] => (prefixes++, [0, 1, 2, 3, 4, 5].map(at => new ModelKey(`${prefixes}.${at}`)))
  const owned = [newKeys(), newKeys(), newKeys(), newKeys(), newKeys()]
  const never = Number.POSITIVE_INFINITY
  const check = async (key: ModelKey): Promise<void> => {
    const wrong = await key.check(reading)
    if (wrong !== undefined && seen.wrong.length < 5) seen.wrong.push(wrong)
  }

  // The last keys are left alone for long enough to expire.
  const writers = [0, 1, 2, 3].map(async writer => {
    const dice = random.fork(`writer ${writer}`)
    for (let turn = 0; !seen.isOver; turn++) {
      const [keys, choice] = [owned[writer]!, dice.below(100)]
      const key = keys[dice.below(keys.length)]!
      const value = `${key.name} ${turn} `.repeat(1 + dice.below(12))
      const options =
        choice < 20
          ? { ifMatch: 'abc' }
          : choice < 30
            ? { ttl: 1 }
            : ({ durability: choice < 60 ? 'committed' : 'flushed' } as const)
      const error = await (choice === 0
        ? write(keys, undefined, never, () => writing.clear({ prefix: key.name.slice(0, -1) }))
        : choice < 10
          ? write([key], undefined, never, () => writing.delete(key.name))
          : write([key], value, 'ttl' in options ? 1_000 : never, () => writing.set(key.name, value, options)))
      if (error === undefined) seen[choice === 0 ? 'clears' : 'writes']++
      else seen.codes.add(error.code)
      // A clear that has failed may still go on.
      if (error !== undefined && choice === 0) owned[writer] = newKeys()
      else await check(key)
    }
  })
  const readers = [0, 1].map(async reader => {
    const dice = random.fork(`reader ${reader}`)
    while (!seen.isOver) await check(owned[dice.below(owned.length)]![dice.below(6)]!)
  })
  const someWrites = (count = seen.writes + 300) => until('writes succeed', async () => seen.writes > count, 60_000)
  const restarts = async () => allActors((await store.admin('actors', {})).tree).find(({ name }) => name === 'data-0')?.restarts
  try {
    for (let round = 1; round <= 3; round++) {
      for (const key of owned[4]!) await write([key], `${round}`, 1_000, () => writing.set(key.name, `${round}`, { ttl: 1 }))
      await until('values expire', async () => !(await reading.has(owned[4]![5]!.name).catch(storeError)))
      await someWrites()
      inject({ kind: 'full', times: 2 })
      await someWrites()
      inject({ kind: 'exit' })
      await until('the thread is replaced', async () => (await restarts().catch(storeError)) === round, 60_000)
      await someWrites()
    }
  } finally {
    seen.isOver = true
    await Promise.all([...writers, ...readers])
  }
  t.same(seen.wrong, [])
  t.ok(hits() > 1_000 && seen.clears > 0, `${hits()} reads came from the cache, beside ${seen.clears} clears`)
  t.ok(seen.codes.has('precondition_failed') && seen.codes.has('storage_full'), `writes failed with ${[...seen.codes].join()}`)
})

t.test('a record of the table is read → it enters the read cache or the hot cache, not both', async t => {
  const options = { data: temporaryDirectory(t), timeoutMs: 20_000 }
  const value = 'x'.repeat(400)
  const keys = Array.from({ length: 100 }, (_, at) => `key-${at}`)
  const first = await openStore(options)
  await Promise.all(keys.map(key => first.bucket('plain').set(key, value)))
  await first.close()
  const { store } = await twoStores(t, options)
  const areHot = async (): Promise<boolean> => {
    const [, bytes] = /^carillon_hot_cache_bytes\S* (\d+)$/m.exec(String(await store.admin('metrics', {})))!
    return Number(bytes) > keys.length * value.length
  }
  await Promise.all(keys.map(key => store.bucket('plain').get(key)))
  t.notOk(await areHot())
  await Promise.all(keys.map(key => store.bucket('plain').get(key, { receipt: true })))
  t.ok(await areHot())
})

t.test('an embedded store with a read cache', async t => {
  const { options, store, other, hits } = await twoStores(t, { timeoutMs: 20_000 })
  const plain = store.bucket<number>('plain')
  /** Tries several times, since a change of the ring or of a bucket empties the cache. */
  const isCached = async (read: () => Promise<unknown>): Promise<boolean> => {
    const before = hits()
    for (let turn = 0; turn < 5; turn++) await read()
    return hits() > before
  }

  await t.test('plain reads → from the cache, and equal to those by message; all others → by message', async t => {
    await plain.set('a', 1)
    t.ok(await isCached(() => plain.get('a')))
    t.strictSame(await plain.get('a'), await plain.get('a', { r: 1 }))
    t.ok(await isCached(() => plain.has('absent', { timeoutMs: 9_000 })))
    t.notOk(await isCached(() => plain.get('a', { receipt: true })))
    t.notOk(await isCached(() => store.session().bucket('plain').get('a')))
    t.match(await store.admin('metrics', {}), new RegExp(`^carillon_read_cache_hits_total\\S* ${hits()}$`, 'm'))
    for (const properties of [{ type: 'consistent' }, { rate: 1_000 }, { bandwidth: 1e6 }, { concurrency: 9 }] as const) {
      const bucket = store.bucket(Object.keys(properties)[0]!)
      t.ok(await isCached(() => bucket.get('a')))
      await bucket.configure(properties)
      await t.resolves(until(`${bucket.name} applies`, async () => !(await isCached(() => bucket.get('a')))))
    }
  })

  await t.test('a get after calls that are not awaited → follows them', async t => {
    await plain.get('a')
    t.equal((await Promise.all([plain.set('a', 2), plain.get('a')]))[1]?.value, 2)
    t.equal((await Promise.all([plain.update('a', () => 3), plain.get('a')]))[1]?.value, 3)
    t.equal((await Promise.all([plain.clear(), plain.get('a')]))[1], undefined)
  })

  await t.test('a loop of gets → timers run', async t => {
    await plain.get('a')
    const timer = { hasFired: false }
    setTimeout(() => (timer.hasFired = true), 0)
    for (let turn = 0; turn < 1e6 && !timer.hasFired; turn++) await plain.get('a')
    t.ok(timer.hasFired)
  })

  await t.test('an aborted signal, a closed store, a wrong size → errors', async t => {
    await rejectsWith(t, plain.get('a', { signal: AbortSignal.abort() }), { name: 'AbortError' })
    await other.close()
    await rejectsWith(t, other.bucket('plain').get('a'), { code: 'unavailable' })
    await rejectsWith(t, openStore({ ...options, readCacheBytes: 0 }), { message: /readCacheBytes is 0, but process/ })
    await rejectsWith(t, openStore({ ...options, readCacheBytes: 64 }), { message: /from 4096 to/ })
    await rejectsWith(t, openStore({ ...options, readCacheBytes: 8_192, shared: true }), { message: /has no read cache/ })
  })
})
