import type { ValueOperation } from '../../api/client/calls/apply-operation.ts'
import { errorOf } from '../../api/client/errors.ts'
import { MergeCalls } from '../../api/client/values/merge-function.ts'
import { type MergeTrial, trialOf } from '../../api/client/values/merge-trial.ts'
import type { ChangesOptions, StoreChange } from '../../api/client/feeds/change-feed.ts'
import type { WatchGap } from '../../api/client/watches/watch.ts'
import type { Cluster, Found, NewPair, RequestOptions, Stored, WatchEvent } from '../../cli/connection/cluster.ts'
import type { SilentHost } from '../../cli/text/silent-host.ts'
import { type Key, keyBytesOf } from '../../model/key.ts'
import { contextAfterWrite, live, renewed, write, emptySiblings, type Siblings } from '../../model/versions/siblings.ts'
import { decodeContext, emptyContext, encodeContext } from '../../model/causal-context.ts'
import { fault, isFault, type Fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { applied } from '../../model/mergeable/apply.ts'
import { shownVersions } from '../../model/mergeable/folded.ts'
import { mutationOf } from '../../model/mergeable/mutation.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'

const vnode = 2 ** 20 + 1
const json = 'application/json'

/** A cluster in memory. It uses the store's own siblings: blind writes are kept side by side, writes with a context replace. */
export class MemoryCluster implements Cluster {
  readonly pairs = new Map<string, Siblings>()
  /** Gaps that each watch reports when it starts. */
  readonly gaps: WatchGap[] = []
  /** Called before each write. If it returns a fault, the write fails with it; an indeterminate one is stored all the same. */
  refuse: (key: string, attempt: number) => Fault | undefined = () => undefined
  /** Runs before each operation, so that a test can delay it. */
  before: () => Promise<void> = () => Promise.resolve()
  pageMax: number = limits.listPageMax
  coverage = 1
  /** The time to live that all buckets report. */
  bucketTtl = 0
  silent: readonly SilentHost[] = []
  /** Additional members of its `cluster` reply. */
  about: Readonly<Record<string, unknown>> = {}
  inFlight = 0
  mostInFlight = 0
  reads = 0
  isClosed = false
  readonly #attempts = new Map<string, number>()
  #counter = 0

  work(): Promise<void> {
    return Promise.reject(new Error('jobs need a real store'))
  }

  async get(bucket: string, key: Uint8Array, options: RequestOptions): Promise<Found | undefined> {
    return this.#during(async () => {
      this.reads += 1
      const siblings = this.pairs.get(nameOf(bucket, key))
      const versions = siblings === undefined ? [] : live(siblings).toSorted((a, b) => b.modifiedMs - a.modifiedMs)
      const [newest, ...others] = versions
      if (siblings === undefined || newest === undefined) return undefined
      const receipt =
        options.receipt === true
          ? ({ consistency: 'strong', needed: 1, acks: [], coordinator: 'h1', epoch: 'e' } as const)
          : undefined
      return { versions: [newest, ...others], context: encodeContext(siblings.context), strength: 'strong', receipt }
    })
  }

  async put(
    bucket: string,
    key: Uint8Array,
    { value, contentType, context, create, replaces, ttl = 0 }: NewPair,
    _options: RequestOptions
  ): Promise<Stored> {
    return this.#during(async () => {
      const name = nameOf(bucket, key)
      const attempt = (this.#attempts.get(name) ?? 0) + 1
      this.#attempts.set(name, attempt)
      const size = key.length + value.length
      if (size > limits.pairBytesDefault) {
        throw errorOf(
          fault('too_large', `the pair has ${size} bytes, the limit is ${limits.pairBytesDefault}`, {
            size,
            limit: limits.pairBytesDefault,
            outcome: 'refused'
          })
        )
      }
      const refusal = this.refuse(Buffer.from(key).toString('utf8'), attempt)
      if (refusal !== undefined && refusal.outcome !== 'indeterminate') throw errorOf(refusal)
      if (create && live(this.pairs.get(name) ?? emptySiblings).length > 0)
        throw errorOf(fault('key_exists', 'the key exists', { outcome: 'refused' }))
      const seen = replaces === true ? encodeContext((this.pairs.get(name) ?? emptySiblings).context) : context
      const stored = this.#write(name, seen, value, contentType, false, ttl === 'keep' ? 0 : ttl)
      if (refusal !== undefined) throw errorOf(refusal)
      return stored
    })
  }

  async touch(bucket: string, key: Uint8Array, seconds: number): Promise<boolean> {
    const nowMs = systemClock.wallMs()
    const touch = { vnode, counter: ++this.#counter, expiresMs: seconds && nowMs + seconds * 1_000 }
    const after = renewed(this.pairs.get(nameOf(bucket, key)) ?? emptySiblings, touch, 'siblings', nowMs)
    if (after !== undefined) this.pairs.set(nameOf(bucket, key), after)
    return after !== undefined
  }

  async apply(bucket: string, key: Uint8Array, operation: ValueOperation): Promise<{ value: unknown }> {
    return this.#during(async () => {
      const name = nameOf(bucket, key)
      const known = this.pairs.get(name) ?? emptySiblings
      const mutation = mutationOf(Buffer.from(JSON.stringify(operation)), 'map')
      if (isFault(mutation)) throw errorOf(mutation)
      const nowMs = systemClock.wallMs()
      const minter = { vnode, next: () => ++this.#counter, hasNoGaps: true, nowMs, modifiedMs: nowMs, expiresMs: 0 }
      const after = applied(known, { known, mutation }, minter)
      if ('code' in after) throw errorOf(after)
      this.pairs.set(name, after)
      return { value: JSON.parse(Buffer.from(shownVersions(after, nowMs)[0]!.value).toString('utf8')) as unknown }
    })
  }

  async delete(bucket: string, key: Uint8Array, context: string | undefined, _options: RequestOptions): Promise<Stored> {
    return this.#during(async () => {
      const name = nameOf(bucket, key)
      const known = this.pairs.get(name)
      return this.#write(
        name,
        context ?? (known === undefined ? undefined : encodeContext(known.context)),
        new Uint8Array(0),
        '',
        true
      )
    })
  }

  async *tryMerge(bucket: string, module: URL, prefix: string, timeoutMs: number): AsyncGenerator<MergeTrial<unknown>> {
    const calls = new MergeCalls()
    for (const [name, siblings] of this.pairs) {
      const values = live(siblings).map(({ value }) => JSON.parse(Buffer.from(value).toString('utf8')) as unknown)
      if (values.length < 2 || !name.startsWith(`${bucket}\0${prefix}`)) continue
      const bytesOf = (value: unknown) => Buffer.from(JSON.stringify(value))
      yield await trialOf(calls, module as never, name.slice(bucket.length + 1), values, timeoutMs, bytesOf)
    }
    await calls.close()
  }

  async *watch(
    bucket: string,
    stop: AbortSignal,
    onReady: () => void,
    onGap: (gap: WatchGap) => void
  ): AsyncGenerator<WatchEvent> {
    onReady()
    for (const gap of this.gaps) onGap(gap)
    for (const name of this.pairs.keys()) {
      if (stop.aborted) return
      if (name.startsWith(`${bucket}\0`)) yield { bucket, key: keyBytesOf(name as Key), fields: { operation: 'put' } }
    }
  }

  /** Every pair as a change; its position is its number. */
  async *changes(
    bucket: string,
    { since = '', prefix = '' }: ChangesOptions,
    stop: AbortSignal
  ): AsyncGenerator<StoreChange<Uint8Array>> {
    let position = 0
    for (const [name, siblings] of this.pairs) {
      if (stop.aborted) return
      position += 1
      if (!name.startsWith(`${bucket}\0${prefix}`) || position <= Number(since)) continue
      const versions = live(siblings)
      const context = encodeContext(siblings.context)
      const change = {
        key: Buffer.from(keyBytesOf(name as Key)).toString('utf8'),
        siblings: versions,
        value: versions[0]?.value,
        context
      }
      yield { ...change, op: versions.length === 0 ? 'delete' : 'put', repeated: false, attempt: 1, position: String(position) }
    }
  }

  async admin(name: string, request: Readonly<Record<string, unknown>>): Promise<unknown> {
    const host = {
      name: 'a',
      uid: 1,
      incarnation: 1,
      state: 'up',
      dc: 'dc1',
      zone: 'zone1',
      weight: 1,
      pid: 1,
      http: 'http://h',
      nats: 'nats://h',
      partitions: 8,
      version: '0'
    }
    switch (name) {
      case 'keys':
        return this.#page(request as unknown as PageRequest)
      case 'cluster':
        return {
          cluster: 'carillon',
          epoch: '0000000a',
          datacenters: ['dc1'],
          hosts: [host, { ...host, name: 'b', state: 'down' }],
          plan: null,
          ...this.about
        }
      case 'ring':
        return { epoch: '0000000a', partitions: 8, replicas: 1, owners: Array.from({ length: 8 }, () => ['a']) }
      case 'work':
        return {
          hosts: [
            {
              host: 'a',
              reached: true,
              items: [
                { job: 'exchange/c', kind: 'exchange', state: 'running', ready: true, lost: 0, runs: 4 },
                { job: 'handoff/b', kind: 'handoff', state: 'waiting', ready: false, lost: 2, runs: 1 }
              ]
            },
            { host: 'b', reached: false, items: [] }
          ]
        }
      case 'history':
        return { background: { work: { backup: 0.25, scrub: 0.002 }, held_back: { requests: 0.5 } } }
      case 'buckets':
        return { buckets: ['orders'] }
      case 'bucket-remove':
      case 'bucket-get':
        return { n: 3, r: 0, w: 0, resolver: 'siblings', ttl: this.bucketTtl, durability: 'flushed', rate: 0 }
      case 'bucket-set':
        return { ...(request['properties'] as object) }
      default:
        throw errorOf(fault('not_found', `there is no admin request ${name}`))
    }
  }

  async close(): Promise<void> {
    this.isClosed = true
  }

  #page({ bucket, prefix = '', cursor = '0', limit }: PageRequest): unknown {
    const from = Number(cursor)
    const names = [...this.pairs.keys()]
      .filter(name => name.startsWith(`${bucket}\0${Buffer.from(prefix).toString('latin1')}`))
      .toSorted()
    const end = from + Math.min(limit, this.pageMax)
    const keys = names.slice(from, end).map(name => {
      const bytes = keyBytesOf(name as Key)
      const text = bytes.toString('utf8')
      return Buffer.from(text, 'utf8').equals(bytes) ? text : { key_base64: bytes.toString('base64') }
    })
    return { keys, ...(end < names.length ? { cursor: String(end) } : {}), coverage: this.coverage }
  }

  #write(name: string, token: string | undefined, value: Uint8Array, contentType: string, tombstone: boolean, ttl = 0): Stored {
    const context = token === undefined ? emptyContext : decodeContext(token)
    if (isFault(context)) throw errorOf(context)
    const counter = ++this.#counter
    const written = write(this.pairs.get(name) ?? emptySiblings, context, {
      vnode,
      counter,
      value,
      contentType,
      modifiedMs: counter,
      expiresMs: ttl === 0 ? 0 : systemClock.wallMs() + ttl * 1_000,
      tombstone
    })
    this.pairs.set(name, written)
    return {
      context: encodeContext(contextAfterWrite(written, context, { vnode, counter })),
      strength: 'strong',
      receipt: undefined
    }
  }

  async #during<T>(work: () => Promise<T>): Promise<T> {
    this.inFlight += 1
    this.mostInFlight = Math.max(this.mostInFlight, this.inFlight)
    try {
      await this.before()
      return await work()
    } finally {
      this.inFlight -= 1
    }
  }
}

interface PageRequest {
  readonly bucket: string
  readonly prefix?: string
  readonly cursor?: string
  readonly limit: number
}

/** The live versions of a key as text, newest first. */
export function valuesOf(cluster: MemoryCluster, key: string, bucket = 'default'): string[] {
  const siblings = cluster.pairs.get(nameOf(bucket, Buffer.from(key)))
  if (siblings === undefined) return []
  return live(siblings)
    .toSorted((a, b) => b.modifiedMs - a.modifiedMs)
    .map(version => Buffer.from(version.value).toString('utf8'))
}

/** Stores a JSON value without a context, so that existing versions stay as siblings. */
export async function putBlind(cluster: MemoryCluster, key: string, text: string, contentType = json): Promise<void> {
  await cluster.put(
    'default',
    Buffer.from(key),
    { value: Buffer.from(text), contentType, context: undefined, create: false, ttl: undefined },
    { timeoutMs: 1_000 }
  )
}

function nameOf(bucket: string, key: Uint8Array): string {
  return `${bucket}\0${Buffer.from(key).toString('latin1')}`
}
