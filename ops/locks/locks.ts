import { noOptions } from '../../actors/coordinator/option-table.ts'
import { together } from '../../api/client/batch.ts'
import type { StoreCore } from '../../api/client/store-core.ts'
import type { ListingPage } from '../../api/listing/listing-page.ts'
import type { ListingQuery } from '../../api/listing/listing-query.ts'
import { readingOf } from '../../api/reading.ts'
import { type Access, knowsKeys, mayUse } from '../../model/access/access.ts'
import { type Key, keyBytesOf, keyOf, lockBucket } from '../../model/key.ts'
import { claimIn, fenceOf } from '../../model/consistent/lock-holder.ts'
import { timeOfStamp } from '../../model/consistent/shown-value.ts'
import { keyPartOf } from '../../api/request-members.ts'

export interface LockShown {
  readonly name: string
  /** Null unless the caller may read the lock. */
  readonly holder: string | null
  readonly expires_in_ms: number
  /** The holder's fence, and the time since it was given out. Hosts of earlier releases report neither. */
  readonly fence?: number
  readonly age_ms?: number
}

export interface LocksShown {
  readonly locks: readonly LockShown[]
  /** Whether the list was cut short. */
  readonly more: boolean
}

const timeoutMs = 5_000
const readsInFlightMax = 32
const nameBytesMax = 64 * 1024
const holderCharactersMax = 120

/** @param list lists a page of keys @throws {StoreError} also if some locks have no quorum, since they may be held */
export async function heldLocks(
  core: StoreCore,
  list: (query: ListingQuery) => Promise<ListingPage>,
  access: Access,
  { prefix, limit }: { readonly prefix: string; readonly limit: number }
): Promise<LocksShown> {
  const ranges = visibleRanges(access, keyOf(lockBucket, keyPartOf({ prefix }, 'prefix')!))
  const terms = { bucket: lockBucket, cursor: '', strict: true, level: 'union', content: 'keys', timeoutMs } as const
  const bytesMax = Math.ceil(nameBytesMax / ranges.length)
  const names: Key[] = []
  let more = false
  for (const range of ranges) {
    const { pairs, cursor } = await list({ ...terms, prefix: keyBytesOf(range), limit: limit + 1, bytesMax })
    names.push(...pairs.map(({ key }) => key))
    more = cursor !== undefined || names.length > limit
    if (more) break
  }
  const locks = await together(names.slice(0, limit), readsInFlightMax, name => lockNamed(core, access, name))
  return { locks: locks.filter(lock => lock !== undefined), more }
}

/** The parts of a prefix that the user may see, in order and without overlaps. */
function visibleRanges(access: Access, prefix: Key): readonly Key[] {
  if (knowsKeys(access, prefix)) return [prefix]
  const granted = access.reads.filter(each => each.startsWith(prefix)).sort() as Key[]
  return granted.filter((each, at) => !granted.slice(0, at).some(wider => each.startsWith(wider)))
}

/** Only the host that decides a lock knows whether it is still held. @returns undefined if it is not */
async function lockNamed(core: StoreCore, access: Access, key: Key): Promise<LockShown | undefined> {
  const got = await core.get(key, noOptions, timeoutMs)
  const nowMs = core.wallMs()
  const [held] = readingOf(got, nowMs).versions
  if (held === undefined) return undefined
  const holder = mayUse(access, 'read', key) ? claimIn(held.value).slice(0, holderCharactersMax) : null
  const fence = fenceOf(held)
  return {
    name: keyBytesOf(key).toString('utf8'),
    holder,
    expires_in_ms: Math.ceil(held.expiresMs - nowMs),
    fence,
    age_ms: Math.max(0, Math.floor(nowMs) - timeOfStamp(fence))
  }
}
