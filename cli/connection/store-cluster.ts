import { optionsBySide, type Side } from '../../actors/coordinator/option-table.ts'
import type { ValueOperation } from '../../api/client/calls/apply-operation.ts'
import type { Outcome } from '../../api/client/calls/batch.ts'
import { rawBytes } from '../../api/client/bucket.ts'
import type { ChangesOptions, StoreChange } from '../../api/client/feeds/change-feed.ts'
import type { Stored as ClientStored } from '../../api/client/values/found.ts'
import type { MergeTrial } from '../../api/client/values/merge-trial.ts'
import type { ReadOptions, Ttl, WriteOptions } from '../../api/client/operation-options.ts'
import type { Store } from '../../api/client/store.ts'
import type { WatchGap } from '../../api/client/watches/watch.ts'
import type { JobHandlers, WorkOptions } from '../../api/jobs/job-options.ts'
import type { OnSent } from '../../ops/backup/cut-requests.ts'
import { until } from '../interruption.ts'
import { bytesOfKey } from '../text/pair-text.ts'
import type { SilentHost } from '../text/silent-host.ts'
import type { Cluster, Counted, Found, NewPair, RequestOptions, Stored, WatchEvent } from './cluster.ts'

/** What differs between a cluster over NATS and an embedded store. */
export interface StoreAccess extends Pick<Cluster, 'silent' | 'admin' | 'close'> {
  /** Called at most once. */
  store(): Promise<Store>
}

/** Serves the commands with the same client that programs use. */
export class StoreCluster implements Cluster {
  readonly #access: StoreAccess
  readonly #reading = new LastGiven(options => clientOptions('read', options))
  readonly #writing = new LastGiven(options => clientOptions('write', options))
  /** Opened only when a command requests data. */
  #opened: Promise<Store> | undefined = undefined

  constructor(access: StoreAccess) {
    this.#access = access
  }

  get silent(): readonly SilentHost[] {
    return this.#access.silent
  }

  get #store(): Promise<Store> {
    this.#opened ??= this.#access.store()
    return this.#opened
  }

  async get(bucket: string, key: Uint8Array, options: RequestOptions): Promise<Found | undefined> {
    const store = await this.#store
    const found = await store.bucket(bucket).getBytes(key, this.#reading.clientOptions(options))
    if (found === undefined) return undefined
    const [newest, ...others] = found.siblings
    return {
      versions: [newest!, ...others],
      atMs: store.wallMs(),
      context: found.context,
      etag: quoted(found.etag),
      strength: found.consistency,
      receipt: found.receipt
    }
  }

  async put(
    bucket: string,
    key: Uint8Array,
    { value, contentType, context, create, replaces, ttl }: NewPair,
    options: RequestOptions
  ): Promise<Stored> {
    const pairs = (await this.#store).bucket(bucket)
    const terms = { contentType, ttl, ...this.#writing.clientOptions(options) }
    return storedOf(
      await (replaces === true ? pairs.setBytes(key, value, terms) : pairs.putBytes(key, value, { context, create, ...terms }))
    )
  }

  async touch(bucket: string, key: Uint8Array, seconds: number, options: RequestOptions): Promise<boolean> {
    return (await this.#store).bucket(bucket).touch(key, seconds, this.#writing.clientOptions(options))
  }

  async increment(bucket: string, key: Uint8Array, by: number, ttl: Ttl | undefined, options: RequestOptions): Promise<Counted> {
    const counted = await (await this.#store).bucket(bucket).increment(key, { by, ttl, ...this.#writing.clientOptions(options) })
    return { value: counted.value, expiresMs: counted.expiresMs, ...storedOf(counted) }
  }

  async apply(
    bucket: string,
    key: Uint8Array,
    operation: ValueOperation,
    ttl: Ttl | undefined,
    options: RequestOptions
  ): ReturnType<Cluster['apply']> {
    // Only the outcome of a batch has both the value and its ETag.
    const applying = { op: 'apply', key, operation, options: { ...this.#writing.clientOptions(options), ttl } } as const
    const [outcome] = await (await this.#store).bucket(bucket).batch([applying])
    if (outcome?.ok === false) throw outcome.error
    const { value, stored } = outcome as Extract<Outcome<unknown>, { op: 'apply'; ok: true }>
    return { value, etag: quoted(stored.etag) }
  }

  async delete(bucket: string, key: Uint8Array, context: string | undefined, options: RequestOptions): Promise<Stored> {
    const stored = await (await this.#store).bucket(bucket).delete(key, { ...this.#writing.clientOptions(options), context })
    return storedOf(stored)
  }

  async *tryMerge(bucket: string, module: URL, prefix: string, timeoutMs: number): AsyncGenerator<MergeTrial<unknown>> {
    yield* (await this.#store).bucket(bucket).tryMerge(module, { prefix, timeoutMs })
  }

  async *watch(
    bucket: string,
    stop: AbortSignal,
    onReady: () => void,
    onGap: (gap: WatchGap) => void
  ): AsyncGenerator<WatchEvent> {
    const store = await this.#store
    for await (const { key, fields } of until(stop, store.bucket(bucket).watch({ onReady, onGap }))) {
      yield { bucket, key: bytesOfKey(key), fields }
    }
  }

  async *changes(bucket: string, options: ChangesOptions, stop: AbortSignal): AsyncGenerator<StoreChange<Uint8Array>> {
    const given = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined))
    yield* until(stop, (await this.#store).bucket(bucket, { codec: rawBytes }).changes(given))
  }

  async work(bucket: string, handlers: JobHandlers<Record<string, unknown>>, options: WorkOptions): Promise<void> {
    await (await this.#store).withJobs(bucket).work(handlers, options)
  }

  admin(name: string, request: Readonly<Record<string, unknown>>, timeoutMs: number, onSent?: OnSent): Promise<unknown> {
    return this.#access.admin(name, request, timeoutMs, onSent)
  }

  async close(): Promise<void> {
    const store = await this.#opened?.catch(() => undefined)
    await Promise.all([store?.close(), this.#access.close()])
  }
}

/** Caches the client's options of the last request, since thousands in a row use the same ones. */
class LastGiven<T extends object> {
  readonly #make: (options: RequestOptions) => T
  #from: RequestOptions | undefined = undefined
  #made: Partial<T> = {}

  constructor(make: (options: RequestOptions) => T) {
    this.#make = make
  }

  /** Without undefined members: the client takes a slower path for requests with options. */
  clientOptions(options: RequestOptions): Partial<T> {
    if (options !== this.#from) {
      this.#from = options
      this.#made = Object.fromEntries(
        Object.entries(this.#make(options)).filter(([, value]) => value !== undefined)
      ) as Partial<T>
    }
    return this.#made
  }
}

function storedOf({ context, etag, consistency, receipt }: ClientStored): Stored {
  return { context, etag: quoted(etag), strength: consistency, receipt }
}

function quoted(etag: string | undefined): string | undefined {
  return etag === undefined ? undefined : `"${etag}"`
}

/** The options under the names of the client. */
export function clientOptions(side: Side, options: RequestOptions): ReadOptions & WriteOptions {
  const spelt: object = Object.fromEntries(optionsBySide[side].map(({ name, member }) => [name, options[member]]))
  return { timeoutMs: options.timeoutMs, ...(side === 'write' && { ifMatch: options.ifMatch }), ...spelt }
}
