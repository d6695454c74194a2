import type { QuorumOptions, Receipt, Strength } from '../../actors/coordinator/coordinator-protocol.ts'
import type { ValueOperation } from '../../api/client/calls/apply-operation.ts'
import type { TlsOptions } from '../../api/client/client-options.ts'
import type { MergeTrial } from '../../api/client/values/merge-trial.ts'
import type { Ttl } from '../../api/client/operation-options.ts'
import type { ChangesOptions, StoreChange } from '../../api/client/feeds/change-feed.ts'
import type { WatchGap } from '../../api/client/watches/watch.ts'
import type { JobHandlers, WorkOptions } from '../../api/jobs/job-options.ts'
import type { KeyFileKind } from '../../bus/nats/nats-keys.ts'
import type { OnSent } from '../../ops/backup/cut-requests.ts'
import type { SilentHost } from '../text/silent-host.ts'

/** How to reach a cluster. */
export interface ClusterOptions {
  /** nats://HOST:PORT. One that answers is enough. */
  readonly servers: readonly string[]
  /** '' for no token. */
  readonly token: string
  /** Login for the operator's own NATS servers. `source` names the flag and the file, for errors. */
  readonly keyFile?: { readonly kind: KeyFileKind; readonly source: string; readonly text: string }
  readonly inboxPrefix?: string
  /** Undefined: unencrypted, unless an address begins with `tls://`. */
  readonly tls?: TlsOptions | undefined
  readonly cluster: string
  readonly connectTimeoutMs: number
  /** Called once for each host that was asked and did not answer. */
  readonly onSilent?: (host: SilentHost) => void
}

/**
 * A cluster as the commands see it: pairs as bytes, and admin requests. Both reject with a StoreError that carries a fault.
 * The adapter is `store-cluster.ts`.
 */
export interface Cluster {
  /** Hosts that have not answered so far. */
  readonly silent: readonly SilentHost[]
  get(bucket: string, key: Uint8Array, options: RequestOptions): Promise<Found | undefined>
  put(bucket: string, key: Uint8Array, pair: NewPair, options: RequestOptions): Promise<Stored>
  /** @returns false if the key has no value */
  touch(bucket: string, key: Uint8Array, seconds: number, options: RequestOptions): Promise<boolean>
  increment(bucket: string, key: Uint8Array, by: number, ttl: Ttl | undefined, options: RequestOptions): Promise<Counted>
  /** Changes a counter, set, map, register or flag. @returns the new value, and its ETag */
  apply(
    bucket: string,
    key: Uint8Array,
    operation: ValueOperation,
    ttl: Ttl | undefined,
    options: RequestOptions
  ): Promise<{ readonly value: unknown; readonly etag?: string | undefined }>
  delete(bucket: string, key: Uint8Array, context: string | undefined, options: RequestOptions): Promise<Stored>
  /** What a merge function in this module makes of the concurrent values in a bucket. Nothing is written. */
  tryMerge(bucket: string, module: URL, prefix: string, timeoutMs: number): AsyncIterable<MergeTrial<unknown>>
  /**
   * Accepted writes as they happen, until `stop`. `onReady` is called once they are received. Delivery is at most once: `onGap`
   * is called when some may be missing.
   */
  watch(bucket: string, stop: AbortSignal, onReady: () => void, onGap: (gap: WatchGap) => void): AsyncIterable<WatchEvent>
  /** Changes with their values, until `stop`. */
  changes(bucket: string, options: ChangesOptions, stop: AbortSignal): AsyncIterable<StoreChange<Uint8Array>>
  /** Runs a worker, as `JobBucket.work` does. */
  work(bucket: string, handlers: JobHandlers<Record<string, unknown>>, options: WorkOptions): Promise<void>
  /**
   * Sends a request to `<cluster>.admin.<name>`, or to the next host if one is silent: see `HostRequests`.
   * @returns the JSON of the reply
   */
  admin(name: string, request: Readonly<Record<string, unknown>>, timeoutMs: number, onSent?: OnSent): Promise<unknown>
  close(): Promise<void>
}

export interface RequestOptions extends QuorumOptions {
  readonly timeoutMs: number
  /** Condition of a put or delete: the ETag that the value must have, or `*`. */
  readonly ifMatch?: string | undefined
}

export interface Version {
  readonly value: Uint8Array
  readonly contentType: string
  /** Milliseconds since 1970; missing if the value does not expire. */
  readonly expiresMs?: number
}

/** What is stored under a key: at least one version, the newest first. There are several if they are concurrent. */
export interface Found {
  readonly versions: readonly [Version, ...Version[]]
  /** The hosts' time of the read, in milliseconds since 1970; default: the clock of this machine. */
  readonly atMs?: number
  readonly context: string
  /** With its quotes, as over HTTP. */
  readonly etag?: string | undefined
  readonly strength: Strength
  readonly receipt: Receipt | undefined
}

export interface NewPair {
  readonly value: Uint8Array
  readonly contentType: string
  /** Context of the read that this write is based on; undefined for a blind write. */
  readonly context: string | undefined
  /** Write only if the key has no value. */
  readonly create: boolean
  /** Whether the write is a set, which has no context. */
  readonly replaces?: boolean
  /** Seconds to live, 0 for ever; undefined: the bucket's. */
  readonly ttl: Ttl | undefined
}

export interface Stored {
  readonly context: string
  /** As in `Found`; undefined if the key has no value left. */
  readonly etag?: string | undefined
  readonly strength: Strength
  readonly receipt: Receipt | undefined
}

/** The result of an increment. */
export interface Counted extends Stored {
  readonly value: number
  /** Milliseconds since 1970; undefined if the value does not expire. */
  readonly expiresMs: number | undefined
}

export interface WatchEvent {
  readonly bucket: string
  readonly key: Uint8Array
  /** The other fields of the event, as the client returns them. */
  readonly fields: Readonly<Record<string, unknown>>
}
