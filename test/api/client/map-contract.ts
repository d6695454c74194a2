import { deepStrictEqual } from 'node:assert'
import { isDeepStrictEqual } from 'node:util'
import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { ValueOperation } from '../../../api/client/calls/apply-operation.ts'
import type { Operation, Outcome } from '../../../api/client/calls/batch.ts'
import type { Bucket, Found, Store, StoreError } from '../../../index.ts'
import type { PropertyChanges } from '../../../model/bucket-properties.ts'
import fc from '../../properties.ts'
import { hour, type KeyCall, MapModel, type Range, shown } from './map-model.ts'

/*
 * Random programs get the same results from every kind of store as from a Map with a clock.
 *
 * No result depends on the machine's speed. A ttl is either whole hours, which pass only by `advance`, or a moment, which passes
 * before the next call.
 */

type AnyStore = Store & { advance?(ms: number): Promise<void> }

type Step =
  | { readonly kind: 'call'; readonly call: KeyCall; readonly isAwaited: boolean }
  | { readonly kind: 'batch'; readonly calls: readonly KeyCall[]; readonly isAwaited: boolean }
  | { readonly kind: 'getMany'; readonly keys: readonly string[]; readonly isAwaited: boolean }
  | { readonly kind: 'expiring'; readonly call: KeyCall }
  | { readonly kind: 'hour' }
  | { readonly kind: 'list'; readonly range: Partial<Range> }
  | { readonly kind: 'clear'; readonly prefix: string; readonly isAwaited: boolean }

interface BucketKind {
  readonly properties: PropertyChanges
  readonly value: fc.Arbitrary<unknown>
  readonly operation: fc.Arbitrary<ValueOperation>
}

/** A power of two, so that the model's clock adds it exactly. */
const momentSeconds = 1 / 512
/** A client's idea of the hosts' time wavers by this much from rounding alone. */
const roundingMs = 2
const waitMsMax = 60_000
const allKeys = ['a', 'a/é', 'b']

const record = <T>(members: { [K in keyof T]: fc.Arbitrary<T[K]> }) => fc.record<T>(members).map(made => ({ ...made }))
const oneOf = <const T>(...values: T[]) => fc.constantFrom(...values)
const count = fc.integer({ min: -9, max: 99 })
const json = fc.oneof(count, oneOf<unknown>(null, false, '', 'ß', [], { list: [2, 1, 2] }, 'long '.repeat(400)))
const elements = fc.subarray(['x', 'y', 'z'], { minLength: 1 })
const increment = record({ increment: count })
const plain = { value: fc.oneof(json, json, fc.uint8Array({ maxLength: 2 })), operation: increment }

const bucketKinds: Readonly<Record<string, BucketKind>> = {
  plain: { properties: {}, ...plain },
  replacing: { properties: { writes: 'replace', ttl: 2 * hour }, ...plain },
  'last-write-wins': { properties: { resolver: 'last-write-wins' }, ...plain },
  consistent: { properties: { type: 'consistent' }, ...plain },
  counter: { properties: { type: 'counter', ttl: 2 * hour }, value: count, operation: increment },
  set: {
    properties: { type: 'set' },
    value: fc.subarray(['x', 'y']),
    operation: fc.oneof(record({ add: elements }), record({ remove: elements }))
  },
  register: { properties: { type: 'register' }, value: json, operation: record({ set: json }) },
  flag: { properties: { type: 'flag' }, value: fc.boolean(), operation: record({ set: fc.boolean() }) },
  map: {
    properties: { type: 'map' },
    value: fc.oneof(record({}), record({ visits: count, name: json })),
    operation: fc.oneof(
      record({ increment: record({ visits: count }) }),
      record({ add: record({ tags: elements }), set: record({ name: json }) }),
      record({ remove: fc.subarray(['visits', 'tags', 'name'], { minLength: 1 }) })
    )
  }
}

function programs({ value, operation }: BucketKind): fc.Arbitrary<Step[]> {
  const [key, prefix, bound] = [oneOf('a', ...allKeys), oneOf('', 'a', 'a/', 'c'), oneOf(undefined, 'a/é')]
  const seldom = oneOf(false, false, false, true)
  const writes = (seconds: number[], others: ('keep' | undefined)[]): fc.Arbitrary<KeyCall>[] => {
    const ttl = oneOf<number | 'keep' | undefined>(...others, ...seconds)
    return [
      record({ op: oneOf('set', 'put'), key, value, ttl, ifAny: seldom }),
      record({ op: oneOf('create', 'update'), key, value, ttl }),
      record({ op: oneOf('apply'), key, operation, ttl }),
      record({ op: oneOf('increment'), key, by: count, ttl }),
      record({ op: oneOf('touch'), key, ttl: oneOf(...seconds) })
    ]
  }
  const call = fc.oneof(
    record({ op: oneOf('get', 'get', 'get', 'has', 'take'), key }),
    record({ op: oneOf('delete'), key, ifAny: seldom }),
    ...writes([0, hour, 3 * hour], [undefined, 'keep'])
  )
  const calls = fc.array(
    call.filter(({ op }) => !['has', 'update', 'increment', 'take'].includes(op)),
    { maxLength: 4 }
  )
  const range = record({ prefix, from: bound, to: oneOf(undefined, 'b'), limit: oneOf(undefined, 1, 2) })
  const step = fc.oneof(
    { weight: 70, arbitrary: record({ kind: oneOf('call'), call, isAwaited: seldom }) },
    { weight: 9, arbitrary: record({ kind: oneOf('batch'), calls, isAwaited: seldom }) },
    { weight: 9, arbitrary: record({ kind: oneOf('getMany'), keys: fc.shuffledSubarray(allKeys), isAwaited: seldom }) },
    { weight: 5, arbitrary: record({ kind: oneOf('expiring'), call: fc.oneof(...writes([momentSeconds], [])) }) },
    { weight: 2, arbitrary: record({ kind: oneOf('hour') }) },
    { weight: 1, arbitrary: record({ kind: oneOf('list'), range }) },
    { weight: 1, arbitrary: record({ kind: oneOf('clear'), prefix, isAwaited: seldom }) }
  )
  return fc.array(step, { maxLength: 160, size: 'max' })
}

/** Runs one program on a store and on the model. Its keys have a prefix of their own. */
class Run {
  readonly #store: AnyStore
  readonly #bucket: Bucket
  readonly #model: MapModel
  readonly #prefix: string
  readonly #startMs: number
  readonly #aheadMs: number
  /** The outcomes of the steps that have not been compared yet. */
  readonly #begun: { readonly step: Step; readonly wanted: unknown; readonly found: Promise<unknown> }[] = []

  constructor(store: AnyStore, bucket: Bucket, model: MapModel, prefix: string) {
    this.#store = store
    this.#bucket = bucket
    this.#model = model
    this.#prefix = prefix
    this.#startMs = store.wallMs()
    this.#aheadMs = this.#startMs - Date.now()
  }

  async take(step: Step): Promise<void> {
    if (!('isAwaited' in step)) await this.compare()
    const [wanted, result] = this.#begin(step)
    const found = result.catch(error => this.#refusal(error))
    found.catch(() => {})
    this.#begun.push({ step, wanted, found })
    if (!('isAwaited' in step) || step.isAwaited) await found
  }

  async compare(): Promise<void> {
    for (const { step, wanted, found } of this.#begun.splice(0)) {
      const result = await found
      // If the client has set its clock back, it may show a value that has just expired.
      fc.pre(!this.#isCluster || this.#store.wallMs() - Date.now() >= this.#aheadMs - roundingMs)
      deepStrictEqual({ step, result: this.#promised(step, result) }, { step, result: this.#promised(step, wanted) })
    }
  }

  /** Increments and additions that travel together may reach different owners. Only later reads must show all of them. */
  #promised(step: Step, result: unknown): unknown {
    const of = (call: KeyCall, value: unknown): unknown => {
      const commutes =
        call.op === 'increment' || (call.op === 'apply' && !('set' in call.operation || 'remove' in call.operation))
      return this.#isCluster && commutes && typeof value !== 'string' ? 'applied' : value
    }
    if (step.kind === 'batch' && Array.isArray(result)) return step.calls.map((call, at) => of(call, result[at]))
    return step.kind === 'call' ? of(step.call, result) : result
  }

  #begin(step: Step): [wanted: unknown, found: Promise<unknown>] {
    const [model, bucket] = [this.#model, this.#bucket]
    const read = (key: string) => model.call({ op: 'get', key })
    switch (step.kind) {
      case 'call':
        return [model.call(step.call), this.#call(step.call)]
      case 'batch': {
        const outcomes = bucket.batch(step.calls.map(call => this.#operationOf(call)))
        return [step.calls.map(call => model.call(call)), outcomes.then(all => all.map(each => this.#resultOf(each)))]
      }
      case 'getMany': {
        const outcomes = bucket.getMany(step.keys.map(key => this.#prefix + key))
        return [step.keys.map(read), outcomes.then(all => all.map(each => this.#resultOf({ op: 'get', ...each })))]
      }
      case 'expiring':
        return [model.call(step.call), this.#callAndExpire(step.call)]
      case 'hour':
        return [undefined, this.#store.advance === undefined ? Promise.resolve() : this.#pass(hour)]
      case 'list': {
        const keys = model.keys(step.range)
        const wanted = { keys, entries: keys.map(key => [key, read(key)]) }
        return [wanted, this.#list(step.range, wanted)]
      }
      default: {
        const wanted = model.clear(step.prefix)
        const cleared = bucket.clear({ prefix: this.#prefix + step.prefix, timeoutMs: waitMsMax })
        // Replicas that lag behind make the count inexact.
        return [wanted, cleared.then(({ deleted }) => (this.#isCluster ? wanted : deleted))]
      }
    }
  }

  async #call(call: KeyCall): Promise<unknown> {
    const [bucket, key] = [this.#bucket, this.#prefix + call.key]
    switch (call.op) {
      case 'get':
        return this.#shown(await bucket.get(key))
      case 'take':
        return this.#shown(await bucket.take(key))
      case 'increment': {
        const { value, expiresMs = Number.POSITIVE_INFINITY } = await bucket.increment(key, { by: call.by, ttl: call.ttl })
        return shown({ value, endSeconds: (expiresMs - this.#startMs) / 1_000 })
      }
      case 'has':
        return bucket.has(key)
      case 'delete':
        return void (await bucket.delete(key, conditionOf(call)))
      case 'touch':
        return bucket.touch(key, call.ttl)
      case 'apply':
        return bucket.apply(key, call.operation, { ttl: call.ttl })
      case 'update': {
        let before: unknown
        const change = (stored: unknown) => {
          before = stored
          return call.value
        }
        await bucket.update(key, change, { ttl: call.ttl, merge: ([newest]) => newest })
        return { before }
      }
      default:
        return void (await bucket[call.op](key, call.value, { ttl: call.ttl, ...conditionOf(call) }))
    }
  }

  async #callAndExpire(call: KeyCall): Promise<unknown> {
    try {
      return await this.#call(call)
    } finally {
      await this.#pass(momentSeconds)
    }
  }

  #operationOf(call: KeyCall): Operation<unknown> {
    const { ifAny: _, ...members } = { ifAny: false, ...call }
    return { ...members, key: this.#prefix + call.key, ...conditionOf(call) } as Operation<unknown>
  }

  #resultOf(outcome: Outcome<unknown>): unknown {
    if (!outcome.ok) return this.#refusal(outcome.error)
    if (outcome.op === 'get') return this.#shown(outcome.found)
    return outcome.op === 'touch' ? outcome.existed : outcome.op === 'apply' ? outcome.value : undefined
  }

  /** On a starved machine, hosts may consider each other down. The program is then dropped, and another is drawn. */
  #refusal(error: StoreError): string {
    fc.pre(!['unavailable', 'quorum_unavailable', 'overloaded', 'timeout'].includes(error.code))
    if (!['bad_request', 'key_exists', 'precondition_failed', 'too_many_siblings'].includes(error.code)) throw error
    return error.code
  }

  #shown(found: Found<unknown> | undefined): unknown {
    return (found?.siblings ?? []).map(({ value, expiresMs = Number.POSITIVE_INFINITY }) =>
      shown({ value, endSeconds: (expiresMs - this.#startMs) / 1_000 })
    )
  }

  /** A listing asks one replica, which in a cluster may lag behind. There it is repeated until it is as wanted. */
  async #list({ prefix = '', from, to, limit }: Partial<Range>, wanted: unknown): Promise<unknown> {
    const own = this.#prefix
    const options = { prefix: own + prefix, from: from && own + from, to: to && own + to, limit, keysAs: 'text' } as const
    for (const endMs = Date.now() + waitMsMax; ; ) {
      const found = { keys: [] as string[], entries: [] as unknown[] }
      for await (const key of this.#bucket.keys(options)) found.keys.push(key.slice(own.length))
      for await (const entry of this.#bucket.entries(options))
        found.entries.push([entry.key.slice(own.length), this.#shown(entry)])
      if (!this.#isCluster || isDeepStrictEqual(found, wanted) || Date.now() > endMs) return found
    }
  }

  async #pass(seconds: number): Promise<void> {
    const [store, ms] = [this.#store, Math.ceil(seconds * 1_000)]
    this.#model.nowSeconds += seconds
    if (store.advance !== undefined) return store.advance(ms)
    const endMs = Date.now() + ms + 2 * roundingMs
    await until('the moment has passed for hosts and client', () => Math.min(Date.now(), store.wallMs()) > endMs, waitMsMax)
  }

  get #isCluster(): boolean {
    return this.#store.ring!.hosts.length > 1
  }
}

function conditionOf(call: KeyCall): { readonly ifMatch?: string } {
  return 'ifAny' in call && call.ifAny ? { ifMatch: '*' } : {}
}

/**
 * A failure prints its seed and the shortest program that fails. CARILLON_MAP_SEED replays it, and CARILLON_MAP_RUNS tries more.
 * @param runs programs for each kind of bucket
 * @param propertiesAtHosts asks each host of a cluster for a bucket's properties
 */
export async function mapContract(
  t: Test,
  store: AnyStore,
  runs: number,
  propertiesAtHosts = async (_bucket: string): Promise<object[]> => []
): Promise<void> {
  const { CARILLON_MAP_SEED: seed, CARILLON_MAP_RUNS: numRuns = runs } = process.env
  const settings = {
    numRuns: Number(numRuns),
    maxSkipsPerRun: 10,
    unbiased: true,
    includeErrorInReport: true,
    ...(seed && { seed: Number(seed) })
  }
  let begun = 0
  for (const [name, kind] of Object.entries(bucketKinds))
    await t.test(`random calls, awaited or not, in a ${name} bucket → the results of a Map with a clock`, async t => {
      const bucket = store.bucket(`model-${name}`)
      const configure = () =>
        bucket.configure(kind.properties).then(
          () => true,
          () => false
        )
      const isKnown = async () =>
        (await propertiesAtHosts(bucket.name)).every(own => isDeepStrictEqual(own, { ...own, ...kind.properties }))
      await until('all hosts have the properties', async () => (await configure()) && isKnown(), waitMsMax)
      const holds = async (steps: Step[]) => {
        const run = new Run(store, bucket, new MapModel(kind.properties), `${begun++}:`)
        for (const step of steps) await run.take(step)
        await run.take({ kind: 'getMany', keys: allKeys, isAwaited: true })
        await run.compare()
      }
      await fc.assert(fc.asyncProperty(programs(kind), holds), settings)
      t.pass()
    })
}
