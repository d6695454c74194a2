import { propertiesOf, keyClassesOf } from '../../actors/ring/bucket-table.ts'
import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { type HostView, ownersOf, type RingView } from '../../actors/ring/ring-view.ts'
import type { KeptFloor } from '../../actors/ring/floor-codec.ts'
import { classesIn, ClassLookup } from '../../actors/ring/key-classes.ts'
import { type LookedUpFloor, vectorIn, withLookup } from '../../actors/vnode/deletes/kept-floors.ts'
import { fault } from '../../model/fault.ts'
import { type FloorAnswer, withoutPurged } from '../../model/deletes/floor.ts'
import { bucketOf, isReservedBucket, type Key, systemKeysEnd } from '../../model/key.ts'
import { isCovered, type KnownRange, rangeOf, withoutKnown } from '../../model/repair/known-ranges.ts'
import { owedTagOf } from '../../model/repair/owed.ts'
import { emptySiblings, keptBy, mergeBy } from '../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { askVnode, hostNamed, isReadable, ownersInBothRings } from './backup.ts'
import { answered } from '../host-questions.ts'
import { errorOf } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'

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
  /** Restricts the page to keys below these nodes. Only commands up to 0.4.0 set it. */
  readonly below: readonly number[] | undefined
  readonly known: readonly KnownRange[]
  /** Records to read at each source. */
  readonly pairsMax: number
  /** Larger records are only named. */
  readonly recordBytesMax: number
}

export interface CutPage {
  /** In key order. */
  readonly pairs: readonly { readonly key: Key; readonly siblings: Uint8Array }[]
  readonly next: Key | undefined
  /** Indexes of the `known` ranges that were left out. */
  readonly same: readonly number[]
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
  /** Indexes of the known ranges that `records` leaves out. */
  readonly same: readonly number[]
  readonly isCorrupt: boolean
}

type Reading = CutPageQuery & { readonly after: Key }

const work = 'backup'
const sourceMs = 10_000
/** Size limit of the records before base64, so that they fit into a NATS message. It is above what one owner sends. */
const pageBytesMax = 640 * 1024

/**
 * One page of a partition in key order: the merged knowledge of its owners, its hints and what other datacenters owe. These are
 * read in the order in which a write travels, so that one delivered meanwhile is seen in one of the places.
 * @throws {StoreError} unavailable if a source does not answer: the partition has to be opened again
 */
export async function cutPage(core: StoreCore, described: RingKeeperReply, query: CutPageQuery): Promise<CutPage> {
  const { view } = described
  const { partition, bucket, known } = query
  const reading = { ...query, after: query.after ?? (bucket === undefined ? systemKeysEnd : (`${bucket}\0` as Key)) }
  const tag = owedTagOf(view.hosts[0]!.dc)
  const owed = await Promise.all(query.owing.map(name => owedPage(core, hostNamed(view, name), tag, reading)))
  const hints = await Promise.all(
    query.hints.map(([keeper, target]) => hintsPage(core, hostNamed(view, keeper), target, reading))
  )
  const owners = await Promise.all(query.from.map(name => ownerPage(core, hostNamed(view, name), reading)))
  const first = [...owed, ...hints, ...owners]
  const disputed = disputedRanges(first, new PageMerger(described, partition, first), reading)
  const sources = await Promise.all(first.map(source => withRanges(core, source, disputed, reading)))
  const end = leastOf(sources.map(source => source.next))
  const agreed = new Set(sources.flatMap(source => source.same))
  const keys = keysUpTo(sources, end).filter(key => !agreed.has(rangeOf(known, key)))
  const { pairs: merged, next, oversized } = mergedPage(keys, end, new PageMerger(described, partition, sources), query)
  const { pairs, same } = withoutKnown(merged, next, known)
  const corrupt = sources.flatMap(({ owner, isCorrupt }) => (isCorrupt ? owner!.name : []))
  return { pairs, same: [...agreed, ...same].filter(index => isCovered(known[index]!, next)), next, corrupt, oversized }
}

/** The ranges that an owner has left out although the merge needs them: another source differs there, or the page ends within. */
function disputedRanges(sources: readonly Source[], merger: PageMerger, { known, after }: Reading): number[] {
  const end = leastOf(sources.map(source => source.next))
  const undelivered = sources.flatMap(({ owner, records }) => (owner === undefined ? [...records.keys()] : []))
  const written = new Set(undelivered.map(key => rangeOf(known, key)))
  return known.flatMap((range, index) => {
    const [start, last] = [known[index - 1]?.[0] ?? after, range[0]]
    const isSame = ({ same }: Source): boolean => same.includes(index)
    if (!sources.some(isSame) || (end !== undefined && end <= start)) return []
    const counted = bucketOf(start) === bucketOf(last) ? merger.sourcesOf(last) : sources
    const isAgreed = counted.every(source => source.owner === undefined || isSame(source))
    return isAgreed && !written.has(index) && isCovered(range, end) ? [] : index
  })
}

/** Fetches what a source has left out from the first of these ranges to the last. Its earlier floors hold for later records too. */
async function withRanges(core: StoreCore, source: Source, ranges: readonly number[], reading: Reading): Promise<Source> {
  if (ranges.length === 0) return source
  const [from, to] = [ranges[0]!, ranges.at(-1)!]
  const same = source.same.filter(index => index < from || index > to)
  if (same.length === source.same.length) return source
  const after = reading.known[from - 1]?.[0] ?? reading.after
  // No records have this root, so all are sent.
  const span: KnownRange = [reading.known[to]![0], '']
  const more = await ownerPage(core, source.owner!, { ...reading, after, known: [span] })
  const next = isCovered(span, more.next) ? source.next : leastOf([source.next, more.next])
  const records = new Map([...source.records, ...more.records])
  return { ...source, records, next, same, isCorrupt: source.isCorrupt || more.isCorrupt }
}

function mergedPage(
  keys: readonly Key[],
  end: Key | undefined,
  merger: PageMerger,
  query: CutPageQuery
): Pick<CutPage, 'pairs' | 'next' | 'oversized'> {
  const { bucket } = query
  const pairs: { key: Key; siblings: Uint8Array }[] = []
  const oversized: Key[] = []
  let bytes = 0
  for (const [index, key] of keys.entries()) {
    if (bucket !== undefined && !key.startsWith(`${bucket}\0`)) return { pairs, next: undefined, oversized }
    // A restored lock would have no holder.
    const siblings = isReservedBucket(bucketOf(key)) ? undefined : merger.recordOf(key)
    if (siblings === undefined) continue
    if (siblings.length > query.recordBytesMax) {
      oversized.push(key)
      continue
    }
    bytes += key.length + siblings.length
    if (bytes > pageBytesMax && pairs.length > 0) return { pairs, next: keys[index - 1], oversized }
    pairs.push({ key, siblings })
  }
  return { pairs, next: end, oversized }
}

async function hintsPage(
  core: StoreCore,
  host: HostView,
  target: number,
  { partition, after, pairsMax }: Reading
): Promise<Source> {
  const from = after === systemKeysEnd ? undefined : after
  const reply = await answered(
    askVnode(core, host, partition, { kind: 'hints-page', target, after: from, pairsMax, work }, sourceMs)
  )
  if (reply?.kind !== 'hints') throw errorOf(silent(host, partition))
  return sourceOf(undefined, reply.pairs, reply.next, [])
}

async function owedPage(core: StoreCore, host: HostView, tag: number, { partition, after, pairsMax }: Reading): Promise<Source> {
  const from = after === systemKeysEnd ? undefined : after
  const message = { kind: 'owed-page', tag, after: from, pairsMax, keysOnly: false, work } as const
  const reply = await answered(askVnode(core, host, partition, message, sourceMs))
  if (reply?.kind !== 'owed') throw errorOf(silent(host, partition))
  return sourceOf(undefined, reply.pairs, reply.next, [])
}

async function ownerPage(
  core: StoreCore,
  host: HostView,
  { partition, after, pairsMax, below, known, bucket }: Reading
): Promise<Source> {
  if (!isReadable(host)) throw errorOf(silent(host, partition))
  const message = {
    kind: 'scan',
    after,
    pairsMax,
    keysOnly: false,
    work,
    ...(below === undefined ? { known, ...(bucket !== undefined && { end: `${bucket}\x01` as Key }) } : { below })
  } as const
  const reply = await answered(askVnode(core, host, partition, message, sourceMs))
  if (reply?.kind !== 'page') throw errorOf(silent(host, partition))
  const { pairs, next, floors = [], same = [], corrupt = 0 } = reply
  return { ...sourceOf(host, pairs, next, floors), same, isCorrupt: corrupt > 0 }
}

function silent({ name }: HostView, partition: number) {
  return fault('unavailable', `${name} did not answer for partition ${partition}`)
}

function sourceOf(
  owner: HostView | undefined,
  pairs: readonly { readonly key: Key; readonly siblings: Uint8Array }[],
  next: Key | undefined,
  floors: readonly KeptFloor[]
): Source {
  const records = new Map(pairs.map(({ key, siblings }) => [key, siblings]))
  return { owner, records, next, floors: floors.map(withLookup), same: [], isCorrupt: false }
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

  sourcesOf(key: Key): readonly Source[] {
    return this.#sources.get(this.#classes.nOf(key))!
  }

  /** Undefined if there is no record, or only one that was deleted and purged. */
  recordOf(key: Key): Uint8Array | undefined {
    const sources = this.sourcesOf(key)
    const [only, ...others] = sources
    if (only !== undefined && others.length === 0) return only.records.get(key)
    const answers = sources.map(({ records, floors }): FloorAnswer => {
      const bytes = records.get(key)
      return { siblings: bytes === undefined ? emptySiblings : decodeSiblings(bytes), floor: vectorIn(floors, key) }
    })
    const { table, defaults } = this.#described
    const { resolver } = propertiesOf(table, bucketOf(key), defaults)
    let merged = emptySiblings
    for (const { siblings } of answers) merged = mergeBy(resolver, merged, siblings)
    merged = keptBy(resolver, withoutPurged(merged, answers))
    return merged.versions.length === 0 ? undefined : encodeSiblings(merged)
  }
}
