import type { Clock } from '../../runtime/time/clock.ts'
import type { AbortOptions } from '../requests/abort.ts'
import type { AdminWindow } from './admin/admin-window.ts'
import type { BatchWindow } from './calls/batch-window.ts'
import type { GroupMembers } from './feeds/change-feed.ts'
import type { Cleared, ClearOptions } from './calls/clear.ts'
import type { DoubtfulReads } from './calls/doubtful-reads.ts'
import type { FeedCore } from './feeds/feed-reader.ts'
import type { KeyOrder } from './calls/key-order.ts'
import type { Resolvers } from './values/resolvers.ts'
import type { KeyStore } from '../requests/store-core.ts'
import type { StoreKey } from './values/store-key.ts'
import type { DeletesHide } from './values/winning-deletes.ts'
import type { StoreWatch, WatchOptions } from './watches/watch.ts'
import type { CachedReads } from './calls/cached-reads.ts'

export interface KeysOptions extends AbortOptions {
  /** Only keys with this prefix, as text. */
  readonly prefix?: string | undefined
  /** Only this key and higher ones. */
  readonly from?: StoreKey | undefined
  /** Only keys below this one. */
  readonly to?: StoreKey | undefined
  /** Lists the same range from its highest key down. */
  readonly reverse?: boolean | undefined
  /** With `quorum`, the listing has every key that a strong write had stored before it began. Default: `one`. */
  readonly consistency?: 'one' | 'quorum' | undefined
  /** The listing ends after this many keys. */
  readonly limit?: number | undefined
  /**
   * `bytes`: every key is a `Uint8Array`. `text`: every key is a string, and one that is not UTF-8 fails the listing. The default of
   * `entries` is `text`; `keys` by default gives bytes only for a key that is not UTF-8.
   */
  readonly keysAs?: 'text' | 'bytes' | undefined
  /** Fail instead of omitting the keys of a partition that does not answer; default true. */
  readonly strict?: boolean | undefined
  /** Keys per request, at most `limits.listPageMax`. */
  readonly pageSize?: number | undefined
  /** Time for each page, with its wait for room and its retries. Default: the client's `timeoutMs`, but at least 10 s. */
  readonly timeoutMs?: number | undefined
}

/** Dependencies of a bucket, provided by the store. */
export interface BucketPorts {
  readonly core: KeyStore
  /** Undefined if every get needs a message, as in a session. */
  readonly cached?: CachedReads | undefined
  /** Connection to the hosts that serve change feeds. */
  readonly feeds: FeedCore
  readonly groupMembers: GroupMembers
  wallMs(): number
  /**
   * After the machine has slept, `wallMs` is behind until a host has told the time. Undefined if it is the machine's own clock.
   * @returns undefined if there is nothing to wait for; the promise may reject with a `StoreError`
   */
  readonly untilTimeKnown?: ((timeoutMs: number, signal?: AbortSignal) => Promise<void> | undefined) | undefined
  nowMs(): number
  random(): number
  pause(ms: number): Promise<void>
  clear(bucket: string, options: ClearOptions): Promise<Cleared>
  watch(bucket: string, options: WatchOptions): StoreWatch
  /** @param signal ends the wait for room */
  admin(name: string, request: Readonly<Record<string, unknown>>, timeoutMs: number, signal?: AbortSignal): Promise<unknown>
  /** Pages of listings wait in a window of their own. `admin` and `local` send at once. */
  readonly pages: Pick<BucketPorts, 'admin'> & {
    readonly local?: LocalPages | undefined
    readonly window: AdminWindow
    readonly clock: Clock
  }
  readonly order: KeyOrder
  /** Set for the calls of a batch. */
  readonly window: BatchWindow | undefined
  readonly doubtful: DoubtfulReads
  readonly resolvers: Resolvers
  readonly timeoutMs: number
  /** See `Bucket.withWinningDeletes`. */
  readonly deletesHide?: DeletesHide
  /** See `Bucket.withShortPauses`. */
  readonly pauseFactorMax?: number
  pairBytesMax(): number
  /** A size that no host takes more than. It is above `pairBytesMax` if the program has chosen a lower limit for its values. */
  hostsPairBytesMax(): number
  readonly inFlightMax: number
}

/** Answers the admin request `keys` on the program's thread, so that the page need not be encoded. */
export type LocalPages = (request: Readonly<Record<string, unknown>>, timeoutMs: number) => Promise<unknown>
