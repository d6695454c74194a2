import { connect as connectTcp } from 'node:net'
import { optionsBySide, type Side } from '../../actors/coordinator/option-table.ts'
import type { ValueOperation } from '../../api/client/apply-operation.ts'
import type { Outcome } from '../../api/client/batch.ts'
import { rawBytes } from '../../api/client/bucket.ts'
import type { ChangesOptions, StoreChange } from '../../api/client/change-feed.ts'
import { connectWith, loggedIn } from '../../api/client/client.ts'
import { clientSettings } from '../../api/client/client-options.ts'
import type { Stored as ClientStored } from '../../api/client/found.ts'
import type { MergeTrial } from '../../api/client/merge-trial.ts'
import type { ReadOptions, Ttl, WriteOptions } from '../../api/client/operation-options.ts'
import type { Store } from '../../api/client/store.ts'
import type { WatchGap } from '../../api/client/watch.ts'
import { limits } from '../../model/limits.ts'
import { until } from '../interruption.ts'
import { defaultServers } from '../options.ts'
import { bytesOfKey } from '../text/pair-text.ts'
import type { SilentHost } from '../text/silent-host.ts'
import type { Cluster, ClusterOptions, Found, NewPair, RequestOptions, Stored, WatchEvent } from './cluster.ts'
import { HostRequests } from './host-requests.ts'
import { HostSearch } from './host-search.ts'

/** A cluster reached over NATS, with the same client that programs use. @throws {StoreError} none of its hosts answers */
export async function connectCluster({ onSilent = () => {}, ...options }: ClusterOptions): Promise<Cluster> {
  const { servers, token, tls, cluster, connectTimeoutMs } = options
  const isGuess = servers === defaultServers
  const connection = {
    servers: isGuess ? await listening(servers) : servers,
    cluster,
    name: 'carillon command line',
    tls,
    connectTimeoutMs,
    // The cluster's own limit applies.
    pairBytesMax: limits.pairBytesCeiling,
    ...(token === '' ? {} : { token })
  }
  const settings = await loggedIn(clientSettings(connection))
  const search = new HostSearch(settings, isGuess, onSilent)
  try {
    await search.begin()
  } catch (error) {
    await search.close()
    throw error
  }
  return new NatsCluster(search, () => connectWith({ ...settings, servers: search.contacts.map(({ server }) => server) }))
}

const probeTimeoutMs = 500

/**
 * Of the default addresses, picks the single host's if it listens, otherwise the local cluster's. They may belong to two
 * clusters, and the client would use them in any order.
 */
async function listening(servers: readonly string[]): Promise<readonly string[]> {
  const [single, ...local] = servers
  return (await isListening(new URL(single!))) ? [single!] : local
}

function isListening({ hostname, port }: URL): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connectTcp({ host: hostname, port: Number(port), timeout: probeTimeoutMs })
    const end = (answer: boolean) => (): void => {
      socket.destroy()
      resolve(answer)
    }
    socket.once('connect', end(true)).once('error', end(false)).once('timeout', end(false))
  })
}

class NatsCluster implements Cluster {
  readonly #search: HostSearch
  readonly #requests: HostRequests
  readonly #connect: () => Promise<Store>
  readonly #reading = new LastGiven(options => clientOptions('read', options))
  readonly #writing = new LastGiven(options => clientOptions('write', options))
  /** Opened only when a command requests data. */
  #opened: Promise<Store> | undefined = undefined

  constructor(search: HostSearch, connectStore: () => Promise<Store>) {
    this.#search = search
    this.#requests = new HostRequests(search)
    this.#connect = connectStore
  }

  get silent(): readonly SilentHost[] {
    return this.#search.silent
  }

  get #store(): Promise<Store> {
    this.#opened ??= this.#connect()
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

  admin(name: string, request: Readonly<Record<string, unknown>>, timeoutMs: number): Promise<unknown> {
    return this.#requests.ask(name, request, timeoutMs)
  }

  async close(): Promise<void> {
    const store = await this.#opened?.catch(() => undefined)
    await Promise.all([store?.close(), this.#search.close()])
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
