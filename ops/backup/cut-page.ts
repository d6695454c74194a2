import { propertiesOf, keyClassesOf } from '../../actors/ring/bucket-table.ts'
import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { type HostView, ownersOf, type RingView } from '../../actors/ring/ring-view.ts'
import type { KeptFloor } from '../../actors/ring/floor-codec.ts'
import { classesIn, ClassLookup } from '../../actors/ring/key-classes.ts'
import { type LookedUpFloor, vectorIn, withLookup } from '../../actors/vnode/deletes/kept-floors.ts'
import { fault } from '../../model/fault.ts'
import { type FloorAnswer, withoutPurged } from '../../model/deletes/floor.ts'
import { bucketOf, isReservedBucket, type Key, systemKeysEnd } from '../../model/key.ts'
import { owedTagOf } from '../../model/repair/owed.ts'
import { emptySiblings, merge, resolveLastWriteWins } from '../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { askVnode, hostNamed, isReadable, ownersInBothRings } from './backup.ts'
import { answered } from '../host-questions.ts'
import { errorOf } from '../../api/client/errors.ts'
import type { StoreCore } from '../../api/client/store-core.ts'

export interface CutPageQuery {
  readonly partition: number
  /** Last key of the previous page. */
  readonly after: Key | undefined
  /** Owners to read: one if all are equal, otherwise all. */
  readonly from: readonly string[]
  /** Holders of hints for the partition, with the target of each. */
  readonly hints: readonly (readonly [host: string, target: number])[]
  /** Hosts of other datacenters that owe writes of the partition. */
  readonly owing: readonly string[]
  /** Restricts the page to keys of this bucket. */
  readonly bucket: string | undefined
  /** Restricts the page to keys below these nodes. */
  readonly below: readonly number[] | undefined
  /** Larger records are only named. */
  readonly recordBytesMax: number
}

export interface CutPage {
  /** In key order. */
  readonly pairs: readonly { readonly key: Key; readonly siblings: Uint8Array }[]
  readonly next: Key | undefined
  /** Hosts that have a damaged record for some key of this page. */
  readonly corrupt: readonly string[]
  /** Keys whose records exceed `recordBytesMax`. */
  readonly oversized: readonly Key[]
}

interface Source {
  /** Undefined for hints and owed writes. */
  readonly owner: HostView | undefined
  readonly records: ReadonlyMap<Key, Uint8Array>
  readonly next: Key | undefined
  readonly floors: readonly LookedUpFloor[]
}

const work = 'backup'
const sourceMs = 10_000
const pairsMax = 512
/** Size limit of the records before base64, so that they fit into a NATS message along with one more record. */
const pageBytesMax = 384 * 1024

/**
 * One page of a partition in key order: the merged knowledge of its owners, its hints and what other datacenters owe. These are
 * read in the order in which a write travels, so that one delivered meanwhile is seen in one of the places.
 * @throws {StoreError} unavailable if a source does not answer: the partition has to be opened again
 */
export async function cutPage(core: StoreCore, described: RingKeeperReply, query: CutPageQuery): Promise<CutPage> {
  const { view } = described
  const { partition, bucket } = query
  const after = query.after ?? (bucket === undefined ? systemKeysEnd : (`${bucket}\0` as Key))
  const tag = owedTagOf(view.hosts[0]!.dc)
  const owed = await Promise.all(query.owing.map(name => owedPage(core, hostNamed(view, name), partition, tag, after)))
  const hints = await Promise.all(
    query.hints.map(([keeper, target]) => hintsPage(core, hostNamed(view, keeper), partition, target, after))
  )
  const corrupt: string[] = []
  const pages = await Promise.all(
    query.from.map(async name => {
      const host = hostNamed(view, name)
      const page = await ownerPage(core, host, partition, after, query.below)
      if ((page.corrupt ?? 0) > 0) corrupt.push(name)
      return sourceOf(host, page.pairs, page.next, page.floors ?? [])
    })
  )
  const sources = [...owed, ...hints, ...pages]
  const end = leastOf(sources.map(source => source.next))
  const keys = keysUpTo(sources, end)
  const merger = new PageMerger(described, partition, sources)
  const pairs: { key: Key; siblings: Uint8Array }[] = []
  const oversized: Key[] = []
  let bytes = 0
  for (const [index, key] of keys.entries()) {
    if (bucket !== undefined && !key.startsWith(`${bucket}\0`)) return { pairs, next: undefined, corrupt, oversized }
    // A restored lock would have no holder.
    const siblings = isReservedBucket(bucketOf(key)) ? undefined : merger.recordOf(key)
    if (siblings === undefined) continue
    if (siblings.length > query.recordBytesMax) {
      oversized.push(key)
      continue
    }
    bytes += key.length + siblings.length
    if (bytes > pageBytesMax && pairs.length > 0) return { pairs, next: keys[index - 1], corrupt, oversized }
    pairs.push({ key, siblings })
  }
  return { pairs, next: end, corrupt, oversized }
}

async function hintsPage(core: StoreCore, host: HostView, partition: number, target: number, after: Key): Promise<Source> {
  const from = after === systemKeysEnd ? undefined : after
  const reply = await answered(
    askVnode(core, host, partition, { kind: 'hints-page', target, after: from, pairsMax, work }, sourceMs)
  )
  if (reply?.kind !== 'hints') throw errorOf(silent(host, partition))
  return sourceOf(undefined, reply.pairs, reply.next, [])
}

async function owedPage(core: StoreCore, host: HostView, partition: number, tag: number, after: Key): Promise<Source> {
  const from = after === systemKeysEnd ? undefined : after
  const message = { kind: 'owed-page', tag, after: from, pairsMax, keysOnly: false, work } as const
  const reply = await answered(askVnode(core, host, partition, message, sourceMs))
  if (reply?.kind !== 'owed') throw errorOf(silent(host, partition))
  return sourceOf(undefined, reply.pairs, reply.next, [])
}

async function ownerPage(core: StoreCore, host: HostView, partition: number, after: Key, below: readonly number[] | undefined) {
  if (!isReadable(host)) throw errorOf(silent(host, partition))
  const message = { kind: 'scan', after, pairsMax, keysOnly: false, below, work } as const
  const reply = await answered(askVnode(core, host, partition, message, sourceMs))
  if (reply?.kind !== 'page') throw errorOf(silent(host, partition))
  return reply
}

function silent({ name }: HostView, partition: number) {
  return fault('unavailable', `${name} does not answer for partition ${partition}`)
}

function sourceOf(
  owner: HostView | undefined,
  pairs: readonly { readonly key: Key; readonly siblings: Uint8Array }[],
  next: Key | undefined,
  floors: readonly KeptFloor[]
): Source {
  return { owner, records: new Map(pairs.map(({ key, siblings }) => [key, siblings])), next, floors: floors.map(withLookup) }
}

/** The key up to which all sources have been read. */
function leastOf(ends: readonly (Key | undefined)[]): Key | undefined {
  let least: Key | undefined
  for (const end of ends) if (end !== undefined && (least === undefined || end < least)) least = end
  return least
}

function keysUpTo(sources: readonly Source[], end: Key | undefined): Key[] {
  const keys = new Set<Key>()
  for (const { records } of sources) for (const key of records.keys()) if (end === undefined || key <= end) keys.add(key)
  return [...keys].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0))
}

/** The sources that count for keys with this n. */
function sourcesFor(view: RingView, partition: number, n: number, sources: readonly Source[]): Source[] {
  const [present, all] = [ownersOf(view, partition, n), ownersInBothRings(view, partition, n)]
  return sources.flatMap(source => {
    if (source.owner === undefined || present.includes(source.owner)) return source
    // A future owner may lack a record without having purged it. Any other host may still have one that the owners have purged.
    return all.includes(source.owner) ? { ...source, floors: [] } : []
  })
}

/** Merges what all sources know about a key. */
class PageMerger {
  readonly #described: RingKeeperReply
  /** By the n of a key. */
  readonly #sources: ReadonlyMap<number, readonly Source[]>
  readonly #classes: ClassLookup

  constructor(described: RingKeeperReply, partition: number, sources: readonly Source[]) {
    this.#described = described
    const classes = keyClassesOf(described.table, described.view.replicas)
    this.#sources = new Map(classesIn(classes).map(n => [n, sourcesFor(described.view, partition, n, sources)]))
    this.#classes = new ClassLookup(classes)
  }

  /** Undefined if there is no record, or only one that was deleted and purged. */
  recordOf(key: Key): Uint8Array | undefined {
    const sources = this.#sources.get(this.#classes.nOf(key))!
    const [only, ...others] = sources
    if (only !== undefined && others.length === 0) return only.records.get(key)
    const answers = sources.map(({ records, floors }): FloorAnswer => {
      const bytes = records.get(key)
      return { siblings: bytes === undefined ? emptySiblings : decodeSiblings(bytes), floor: vectorIn(floors, key) }
    })
    let merged = emptySiblings
    for (const { siblings } of answers) merged = merge(merged, siblings)
    merged = withoutPurged(merged, answers)
    const { table, defaults } = this.#described
    if (propertiesOf(table, bucketOf(key), defaults).resolver === 'last-write-wins') merged = resolveLastWriteWins(merged)
    return merged.versions.length === 0 ? undefined : encodeSiblings(merged)
  }
}
