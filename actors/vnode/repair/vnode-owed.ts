import { bucketOf, type Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import {
  decodeOwed,
  encodeOwed,
  keyOfOwed,
  type Owed,
  owedEnd,
  owedKeyOf,
  owedStart,
  owedStartOf,
  tagOfOwed
} from '../../../model/repair/owed.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { type Completion, CorruptRecord, type RecordStore, type StorePage } from '../../../storage/record-store.ts'
import type { NoteRepair } from './damage-protocol.ts'
import { firstNotesMax, NoteCount, type NoteKeys, sliceNotesMax } from '../shared/note-count.ts'
import { mergedBytes } from '../writes/merged-bytes.ts'
import { scanSlice } from '../scans/sliced-scan.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { Resolver } from '../vnode-protocol.ts'
import type { OwedLedger } from '../shared/owed-ledger.ts'
import type { OwedMessage, OwedPair } from './owed-protocol.ts'

const owedKeys: NoteKeys = { end: owedEnd, receiverOf: tagOfOwed, startOf: owedStartOf }
const recountMs = 1_000
/** A note gets a later time at most this often, since that costs a write. */
const redateMsMin = 5_000
const pageBytesMax = 256 * 1024
const nothing = new Uint8Array(0)

/**
 * The writes that one vnode owes to other datacenters. It keeps a note for each key with a write that it minted and that some
 * datacenter has not acknowledged. Notes are records of the partition, written before the write itself, so that no write
 * survives a power failure without its note.
 * @see docs/decisions/0025-datacenters.md
 */
export class VnodeOwed {
  readonly #partition: number
  readonly #ledger: OwedLedger
  #isRecounting = false

  constructor(partition: number, context: VnodeContext) {
    this.#partition = partition
    this.#ledger = context.resources.shared.owed
    this.#ledger.report(context.metrics, () => context.wallMs())
    if (this.#ledger.isOpen(partition)) this.#scheduleCount(context)
    else this.#beginCount(context)
  }

  get pending(): number {
    return this.#ledger.pendingIn(this.#partition)
  }

  /**
   * Must be called in the turn in which `siblings` was minted, before it is stored.
   * @param isKeptHere false if this host is a fallback for the owners and will hand the record over; the note then keeps a copy
   */
  owe(
    key: Key,
    tags: readonly number[],
    siblings: Uint8Array,
    isKeptHere: boolean,
    resolver: Resolver,
    context: VnodeContext
  ): void {
    const { store } = context.resources
    for (const tag of tags) {
      const owedKey = owedKeyOf(tag, key)
      const before = this.#read(owedKey, context)
      const copy = isKeptHere
        ? (before?.siblings ?? nothing)
        : mergedBytes(before === undefined || before.siblings.length === 0 ? undefined : before.siblings, siblings, resolver)
      // The copy, or the record of a former owner, may have versions that this write lacks. Delivering the write alone must then
      // not settle the note.
      const due =
        isKeptHere || before === undefined
          ? copy
          : (recordToDeliver(context.resources.store, this.#partition, key, before) ?? copy)
      const digest = digestOf(due.length === 0 ? siblings : mergedBytes(due, siblings, resolver))
      const sinceMs = before?.sinceMs ?? context.wallMs()
      const isAhead = !this.#count.covers(owedKey)
      if (isAhead) this.#assume(tag)
      this.#ledger.kept(this.#partition, tag, sinceMs, isAhead || before !== undefined)
      store.write(this.#partition, owedKey, encodeOwed({ sinceMs, digest, siblings: copy }), 'committed', this.#settled(context))
    }
  }

  /** Rewrites a damaged note with the current time. At worst, a write is delivered twice. */
  repair(owedKey: Key, context: VnodeContext): NoteRepair {
    if (owedKey <= owedStart || owedKey >= owedEnd) return 'no-note'
    const { store } = context.resources
    const digest = this.#digestHere(keyOfOwed(owedKey), context)
    if (digest === undefined) {
      // If the note held the only copy, comparing the datacenters will bring the write from the owners.
      store.erase(this.#partition, owedKey, this.#settled(context))
    } else {
      const owed: Owed = { sinceMs: context.wallMs(), digest, siblings: nothing }
      store.write(this.#partition, owedKey, encodeOwed(owed), 'committed', this.#settled(context))
    }
    this.#recount(context)
    return digest === undefined ? 'lost' : 'repaired'
  }

  /** Digest of the record here; undefined if there is none. 0 if the record is damaged too: its replacement will be delivered. */
  #digestHere(key: Key, { resources }: VnodeContext): number | undefined {
    try {
      const record = resources.store.read(this.#partition, key)
      return record === undefined ? undefined : digestOf(record)
    } catch (error) {
      if (error instanceof CorruptRecord) return 0
      throw error
    }
  }

  /** Whether this key must still be sent to another datacenter from here. */
  isOwed(key: Key, context: VnodeContext): boolean {
    if (this.pending === 0) return false
    for (const { partition, tag } of this.#ledger.pending())
      if (partition === this.#partition && context.resources.store.read(partition, owedKeyOf(tag, key)) !== undefined) return true
    return false
  }

  receive(message: OwedMessage, context: VnodeContext): void {
    if (message.kind === 'owed-page') return this.#page(message, context)
    if (message.kind === 'owed-slice') return this.#countSlice(message, context)
    if (message.kind === 'owed-recount') {
      this.#isRecounting = false
      return this.#recount(context)
    }
    const { tag, key, digest, isDropped } = message
    const owed = this.#read(owedKeyOf(tag, key), context)
    if (owed === undefined) return
    // If a newer version was minted since, it has to arrive too.
    if (owed.digest === digest) this.#erase(tag, key, owed, isDropped !== true, context)
    else this.#redate(tag, key, owed, context)
  }

  /**
   * A key that is written more often than once a round trip always has a note. Its age starts over when one of the writes has
   * arrived, or the datacenter would seem to fall ever further behind.
   */
  #redate(tag: number, key: Key, owed: Owed, context: VnodeContext): void {
    const [owedKey, sinceMs] = [owedKeyOf(tag, key), context.wallMs()]
    if (sinceMs - owed.sinceMs < redateMsMin) return
    if (this.#count.covers(owedKey)) this.#ledger.redated(this.#partition, tag, owed.sinceMs, sinceMs)
    context.resources.store.write(this.#partition, owedKey, encodeOwed({ ...owed, sinceMs }), 'committed', this.#settled(context))
  }

  /**
   * If a write or an erasure failed, the disk is unchanged and the counts are wrong. Counts all notes again, once for all
   * failures within a second.
   */
  #settled(context: VnodeContext): Completion {
    return {
      settled: why => {
        if (why === undefined || this.#isRecounting) return
        this.#isRecounting = true
        context.log.warn(
          { partition: this.#partition, code: why.code },
          `could not record the writes that are pending for other datacenters: ${why.detail}`
        )
        context.after(recountMs, { kind: 'owed-recount' })
      }
    }
  }

  #erase(tag: number, key: Key, { sinceMs }: Owed, isDelivered: boolean, context: VnodeContext): void {
    if (!context.resources.store.erase(this.#partition, owedKeyOf(tag, key), this.#settled(context))) return
    if (!this.#count.covers(owedKeyOf(tag, key))) this.#ledger.kept(this.#partition, tag, sinceMs, false)
    this.#ledger.settled(this.#partition, tag, sinceMs, isDelivered)
  }

  #page(message: Extract<OwedMessage, { kind: 'owed-page' }>, context: VnodeContext): void {
    const { tag, after, pairsMax, keysOnly, skips, replyTo } = message
    const start = owedStartOf(tag)
    const from = after === undefined ? start : owedKeyOf(tag, after)
    const end = `${start}\xff` as Key
    const slice = { partition: this.#partition, after: from, pairsMax: Math.min(pairsMax, limits.listPageMax), end }
    const page = scanSlice(slice, message.work, message, context)
    if (page === undefined) return
    const pairs: OwedPair[] = []
    let damaged = page.corrupt.length
    let bytes = 0
    let next = page.next
    for (const { key: owedKey, record } of page.pairs) {
      const owed = decodeOwed(record)
      const key = keyOfOwed(owedKey)
      if (skips?.includes(bucketOf(key)) === true) {
        next = owedKeyOf(tag, `${bucketOf(key)}\x01` as Key)
        break
      }
      const siblings = keysOnly ? nothing : recordToDeliver(context.resources.store, this.#partition, key, owed)
      if (siblings === undefined) {
        damaged++
        continue
      }
      // The write was refused when it was minted, so there is nothing to deliver.
      if (!keysOnly && siblings.length === 0) {
        this.#erase(tag, key, owed, false, context)
        continue
      }
      bytes += key.length + siblings.length
      if (bytes > pageBytesMax && pairs.length > 0) {
        next = owedKeyOf(tag, pairs.at(-1)!.key)
        break
      }
      pairs.push({ key, sinceMs: owed.sinceMs, digest: owed.digest, siblings })
    }
    context.send(replyTo, { kind: 'owed', pairs, damaged, next: next === undefined ? undefined : keyOfOwed(next) })
  }

  #read(owedKey: Key, context: VnodeContext): Owed | undefined {
    try {
      const record = context.resources.store.read(this.#partition, owedKey)
      return record === undefined ? undefined : decodeOwed(record)
    } catch (error) {
      if (!(error instanceof CorruptRecord)) throw error
      context.log.error({ partition: this.#partition, tag: tagOfOwed(owedKey) }, error.message)
      return undefined
    }
  }

  get #count(): NoteCount {
    return this.#ledger.countOf(this.#partition)
  }

  /** A count in progress ends first. Otherwise none might ever end while the disk is full. */
  #recount(context: VnodeContext): void {
    if (this.#count.after === undefined) return this.#beginCount(context)
    if (!this.#isRecounting) context.after(recountMs, { kind: 'owed-recount' })
    this.#isRecounting = true
  }

  #beginCount(context: VnodeContext): void {
    const { store } = context.resources
    this.#ledger.open(this.#partition, new NoteCount(owedStart))
    this.#countPage(store.scan(this.#partition, owedStart, firstNotesMax, owedEnd), context)
    for (const tag of this.#count.receiversAhead(store, this.#partition, owedKeys)) this.#assume(tag)
  }

  #scheduleCount(context: VnodeContext): void {
    if (this.#count.after !== undefined) context.background('counts', { kind: 'owed-slice' })
  }

  #countSlice(message: OwedMessage, context: VnodeContext): void {
    const slice = { partition: this.#partition, after: this.#count.after, pairsMax: sliceNotesMax, end: owedEnd }
    const page = slice.after === undefined ? undefined : scanSlice(slice, 'counts', message, context)
    if (page !== undefined) this.#countPage(page, context)
  }

  #countPage({ pairs, next }: StorePage, context: VnodeContext): void {
    for (const { key, record } of pairs) this.#ledger.kept(this.#partition, tagOfOwed(key), decodeOwed(record).sinceMs, false)
    this.#count.after = next
    if (next === undefined) for (const tag of this.#count.assumed) this.#ledger.settled(this.#partition, tag, undefined, false)
    this.#scheduleCount(context)
  }

  #assume(tag: number): void {
    const { assumed } = this.#count
    if (!assumed.has(tag)) this.#ledger.kept(this.#partition, tag, undefined, false)
    assumed.add(tag)
  }
}

/** The current record, which includes what was owed. Empty if there is none; undefined if it is damaged and may still be repaired. */
export function recordToDeliver(
  store: Pick<RecordStore, 'read'>,
  partition: number,
  key: Key,
  { siblings }: Owed
): Uint8Array | undefined {
  try {
    const own = store.read(partition, key)
    if (siblings.length === 0) return own ?? nothing
    return mergedBytes(own, siblings, 'siblings')
  } catch (error) {
    if (error instanceof CorruptRecord) return undefined
    throw error
  }
}
