import { percentOf } from '../../api/wording.ts'
import { limits } from '../../model/limits.ts'
import type { RatePace } from '../../ops/retries.ts'
import type { Cluster } from '../connection/cluster.ts'
import { CommandFailure } from '../terminal.ts'
import { base64Of, bytesOfBase64 } from '../text/pair-text.ts'

export interface KeyPage {
  readonly keys: readonly Uint8Array[]
  /** Cursor of the next page; undefined at the end. */
  readonly cursor: string | undefined
  /** Share of the partitions that answered so far, 0..1, over this page and the previous ones. */
  readonly coverage: number
}

export interface ListingOptions {
  readonly bucket: string
  /** Text that keys begin with; '' for all keys. */
  readonly prefix: string
  /** The first key, and the key before which the listing ends. */
  readonly from?: Uint8Array | undefined
  readonly to?: Uint8Array | undefined
  readonly cursor?: string | undefined
  readonly isReverse?: boolean | undefined
  readonly consistency?: string | undefined
  readonly pageMax: number
  /** Maximum number of keys to list; undefined: no limit. */
  readonly keysMax?: number | undefined
  readonly isStrict: boolean
  /** List the keys of a majority of each partition's owners, not those of one. */
  readonly isQuorum?: boolean | undefined
  readonly timeoutMs: number
}

/** A page queries many partitions, and some of them twice if a host is down. */
export const pageTimeoutMsDefault = 10_000

/** All pages of a bucket's keys. The next page is requested while the caller handles the current one. */
export async function* keyPages(cluster: Cluster, pace: RatePace, options: ListingOptions): AsyncGenerator<KeyPage> {
  let { cursor } = options
  let left = options.keysMax ?? Number.POSITIVE_INFINITY
  const ask = (): Promise<KeyPage> => pace.run(() => keyPage(cluster, { ...options, cursor }, left))
  let next: Promise<KeyPage> | undefined = ask()
  while (next !== undefined) {
    const page: KeyPage = await next
    const isStuck = page.cursor !== undefined && page.cursor === cursor
    ;({ cursor } = page)
    left -= page.keys.length
    next = cursor === undefined || isStuck || left <= 0 ? undefined : ask()
    // The caller may stop before it reads the next page.
    next?.catch(() => {})
    yield page
    if (isStuck)
      throw new CommandFailure(
        'the listing cannot continue, because the cluster returned the same cursor twice: run the command again'
      )
  }
}

/** @param keysMax limits the page, so that its cursor points just after the last key that is listed */
async function keyPage(
  cluster: Cluster,
  { bucket, prefix, from, to, cursor, pageMax, isStrict, isQuorum, isReverse, consistency, timeoutMs }: ListingOptions,
  keysMax: number
): Promise<KeyPage> {
  const request = {
    bucket,
    limit: Math.min(pageMax, keysMax, limits.listPageMax),
    ...(prefix === '' ? {} : { prefix }),
    ...(from === undefined ? {} : { from_base64: base64Of(from) }),
    ...(to === undefined ? {} : { to_base64: base64Of(to) }),
    ...(cursor === undefined ? {} : { cursor }),
    ...(isStrict ? { strict: true } : {}),
    ...(isQuorum === true ? { quorum: true } : {}),
    ...(isReverse === true ? { reverse: true } : {}),
    ...(consistency === 'quorum' ? { consistency } : {}),
    timeout_ms: Math.min(timeoutMs, limits.requestTimeoutMsMax)
  }
  return pageOf(await cluster.admin('keys', request, timeoutMs))
}

function pageOf(reply: unknown): KeyPage {
  const { keys, cursor, coverage } = (reply ?? {}) as Record<string, unknown>
  if (!Array.isArray(keys))
    throw new CommandFailure('the cluster did not return a page of keys: check that it runs a compatible version')
  return {
    keys: keys.map(keyOfEntry),
    cursor: typeof cursor === 'string' && cursor !== '' ? cursor : undefined,
    coverage: typeof coverage === 'number' ? coverage : 1
  }
}

/** A key is listed as its text, or as an object with its base64 if it is not text. */
function keyOfEntry(entry: unknown): Uint8Array {
  if (typeof entry === 'string') return Buffer.from(entry, 'utf8')
  const { key, key_base64: encoded } = (entry ?? {}) as Record<string, unknown>
  if (typeof key === 'string') return Buffer.from(key, 'utf8')
  const bytes = typeof encoded === 'string' ? bytesOfBase64(encoded) : undefined
  if (bytes === undefined)
    throw new CommandFailure(
      'the cluster returned a key that is neither text nor base64: check that it runs a compatible version'
    )
  return bytes
}

/** A sentence about the partitions that the listing missed; undefined if it is complete. */
export function gapSentence(coverage: number): string | undefined {
  if (coverage >= 1) return undefined
  return `incomplete: only ${percentOf(coverage)} of the partitions answered, so keys may be missing`
}
