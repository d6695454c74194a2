import { noOptions } from '../../actors/coordinator/option-table.ts'
import { together } from '../../api/client/calls/batch.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import type { ListingPage } from '../../api/listing/listing-page.ts'
import type { ListingQuery } from '../../api/listing/listing-query.ts'
import { readingOf } from '../../api/reading.ts'
import { type Access, knowsKeys, mayUse } from '../../model/access/access.ts'
import { type Key, keyBytesOf, keyOf, lockBucket } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { claimIn, fenceOf } from '../../model/consistent/lock-holder.ts'
import { timeOfSerial } from '../../model/consistent/shown-value.ts'
import { keyPartOf } from '../../api/request-members.ts'
import { cursorAfter, nameInCursor } from '../list-page.ts'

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
  /** Where the next page begins, if there are more. Hosts of earlier releases send none. */
  readonly cursor?: string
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
  { prefix, limit, cursor }: { readonly prefix: string; readonly limit: number; readonly cursor: string }
): Promise<LocksShown> {
  const ranges = visibleRanges(access, keyOf(lockBucket, keyPartOf({ prefix }, 'prefix')!))
  const terms = { bucket: lockBucket, strict: 'always', level: 'union', content: 'keys', timeoutMs } as const
  const bytesMax = Math.ceil(nameBytesMax / ranges.length)
  const after = nameInCursor(cursor).slice(0, limits.keyBytesMax)
  const from = after === '' ? undefined : Buffer.from(after, 'latin1')
  const names: Key[] = []
  let more = false
  for (const range of ranges) {
    let next: string | undefined = ''
    // A page needs a name for its cursor, even if the listing first finds only released locks.
    do {
      const page: ListingPage = await list({
        ...terms,
        cursor: next,
        prefix: keyBytesOf(range),
        from,
        limit: limit + 2,
        bytesMax
      })
      names.push(...page.pairs.map(({ key }) => key).filter(key => nameOf(key) !== after))
      next = page.cursor
    } while (next !== undefined && names.length === 0)
    more = next !== undefined || names.length > limit
    if (more) break
  }
  const listed = names.slice(0, limit)
  const locks = await together(listed, readsInFlightMax, name => lockNamed(core, access, name))
  return { locks: locks.filter(lock => lock !== undefined), more, ...(more && { cursor: cursorAfter(nameOf(listed.at(-1)!)) }) }
}

function nameOf(key: Key): string {
  return key.slice(lockBucket.length + 1)
}

/** The parts of a prefix that the user may see, in order and without overlaps. */
function visibleRanges(access: Access, prefix: Key): readonly Key[] {
  if (knowsKeys(access, prefix)) return [prefix]
  const granted = access.reads.filter(each => each.startsWith(prefix)).sort() as Key[]
  return granted.filter((each, at) => !granted.slice(0, at).some(wider => each.startsWith(wider)))
}

/** Only the host that decides a lock knows whether it is still held. @returns undefined if it is not */
async function lockNamed(core: StoreCore, access: Access, key: Key): Promise<LockShown | undefined> {
  const got = await core.forHost().get(key, noOptions, timeoutMs)
  const nowMs = core.wallMs()
  const [held] = readingOf(got, nowMs).versions
  if (held === undefined) return undefined
  const holder = mayUse(access, 'read', key) ? claimIn(held.value).slice(0, holderCharactersMax) : null
  const fence = fenceOf(held)
  return {
    name: keyBytesOf(key).toString('utf8'),
    holder,
    expires_in_ms: Math.max(1, Math.ceil(held.expiresMs - nowMs)),
    fence,
    age_ms: Math.max(0, Math.floor(nowMs) - timeOfSerial(fence))
  }
}
