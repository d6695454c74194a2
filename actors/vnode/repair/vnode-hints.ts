import { addressOf, type Ref, refTo } from '../../../bus/bus.ts'
import { counterSeen, entriesOf } from '../../../model/causal-context.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import {
  hintKeyOf,
  hintsEnd,
  hintsStart,
  hintsStartOf,
  keyOfHint,
  fallbackIdOf,
  targetOfHint
} from '../../../model/repair/hint.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { reached } from '../../../model/rare-branches.ts'
import { emptySiblings, newest, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, digestOf, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { type Completion, CorruptRecord, type Durability, type StorePage } from '../../../storage/record-store.ts'
import { vnodeNameOf } from '../../ring/ring-view.ts'
import { refuse, stored } from '../writes/acknowledgement.ts'
import type { HintLedger, PartitionHints } from '../shared/hint-ledger.ts'
import { mergeOfKey } from '../shared/key-merge.ts'
import { firstNotesMax, NoteCount, type NoteKeys, sliceNotesMax } from '../shared/note-count.ts'
import { declineGrowth } from '../writes/declined-values.ts'
import { mergedBytes } from '../writes/merged-bytes.ts'
import { scanSlice } from '../scans/sliced-scan.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import { updateFault } from '../writes/value-update.ts'
import type { VnodeOwed } from './vnode-owed.ts'
import type { HintInspected, HintMessage, VnodeReply, Write } from '../vnode-protocol.ts'
import { conditionFault } from '../writes/write-condition.ts'
import type { BusyKeys } from '../writes/busy-keys.ts'
import { mintedStampOf, withVersion, writtenContext, noSize, roomFault, sizeAfter, sizeOf } from '../writes/minting.ts'

const hintKeys: NoteKeys = { end: hintsEnd, receiverOf: targetOfHint, startOf: hintsStartOf }
const pageBytesMax = 256 * 1024

/**
 * The hints that one vnode keeps for hosts that are away, until a handoff agent delivers them. They are records of the
 * partition, so they are as durable as any write. The ledger counts them.
 * @see DeCandia et al., Dynamo (SOSP 2007), section 4.6
 */
export class VnodeHints {
  readonly #partition: number
  readonly #owed: VnodeOwed
  readonly #ledger: HintLedger
  readonly #hints: PartitionHints

  constructor(partition: number, owed: VnodeOwed, context: VnodeContext) {
    this.#owed = owed
    this.#partition = partition
    this.#ledger = context.resources.shared.hints
    this.#ledger.report(context.metrics)
    const known = this.#ledger.partition(partition)
    this.#hints = known ?? this.#ledger.open(partition)
    if (known === undefined) this.#beginCount(context)
    this.#scheduleCount(context)
  }

  receive(message: HintMessage, context: VnodeContext): void {
    switch (message.kind) {
      case 'hint':
        return this.#keep(message, context)
      case 'hint-delivered':
        return this.#forget(message, context)
      case 'hints-page':
        return this.#page(message, context)
      case 'hints-slice':
        return this.#countSlice(message, context)
    }
  }

  /** Merges `own` with all hints for the key, as a reader should see them. Costs nothing if there are no hints. */
  withHints(key: Key, own: Uint8Array | undefined, context: VnodeContext): Uint8Array | undefined {
    if (this.#hints.targets.size === 0) return own
    const kept = this.#mergedHintsOf(key, context)
    if (kept === emptySiblings) return own
    return encodeSiblings(own === undefined ? kept : mergeOfKey(key, decodeSiblings(own), kept, context))
  }

  /**
   * Mints a write in place of the owners, none of which can be reached, and keeps it as a hint for the owner `target`.
   * @param own this host's own record of the key, from a time when it was an owner
   */
  mint(message: Write, target: number, own: Uint8Array | undefined, busyKeys: BusyKeys, context: VnodeContext): void {
    const { dots } = context.resources
    const local = this.#mergedHintsOf(message.key, context)
    const known = own === undefined ? local : mergeOfKey(message.key, decodeSiblings(own), local, context)
    const unmet = conditionFault(message.condition, known, context.wallMs())
    if (unmet !== undefined) return refuse(message.replyTo, unmet, context)
    reached('a fallback mints a write')
    const vnode = fallbackIdOf(dots.vnode)
    const counter = dots.next()
    const { value, contentType, expiresMs, tombstone } = message
    const modifiedMs = mintedStampOf(message, known, busyKeys, context)
    const sibling = { vnode, counter, value, contentType, modifiedMs, expiresMs, tombstone }
    const resolved = withVersion(message, local, sibling, this.#hints.isComplete && dots.hasNoGaps, context)
    if ('code' in resolved) return refuse(message.replyTo, resolved, context)
    const siblings = encodeSiblings(resolved)
    const sizeBefore = local === emptySiblings ? noSize : sizeOf(local, encodeSiblings(local).length)
    const size = sizeAfter(message, resolved, siblings.length)
    const room =
      message.update === undefined
        ? roomFault(sizeBefore, size)
        : updateFault(message, resolved, siblings.length, undefined, context)
    const why = room ?? entriesFault(resolved, local) ?? declineHint(message.key, undefined, siblings, context)
    if (why !== undefined) return refuse(message.replyTo, why, context)
    if (message.owes !== undefined) this.#owed.owe(message.key, message.owes, siblings, false, message.resolver, context)
    if (!this.#write(target, message.key, siblings, message.durability, message.replyTo, context)) return
    context.send<VnodeReply>(message.replyTo, {
      kind: 'minted',
      siblings,
      context: writtenContext(message, resolved, sibling)
    })
  }

  inspect(key: Key, context: VnodeContext): HintInspected[] {
    const found: HintInspected[] = []
    for (const target of this.#hints.targets) {
      const record = context.resources.store.read(this.#partition, hintKeyOf(target, key))
      if (record === undefined) continue
      const { modifiedMs = 0 } = newest(decodeSiblings(record)) ?? {}
      found.push({ target, ageMs: Math.max(0, context.wallMs() - modifiedMs) })
    }
    return found
  }

  get pending(): number {
    let pending = 0
    for (const count of this.#hints.pending.values()) pending += count
    return pending
  }

  #beginCount({ resources: { store } }: VnodeContext): void {
    const hints = this.#hints
    for (const [target, pending] of [...hints.pending]) this.#ledger.withdraw(hints, target, pending)
    hints.count = new NoteCount(hintsStart)
    this.#countPage(store.scan(this.#partition, hintsStart, firstNotesMax, hintsEnd))
    for (const target of hints.count.receiversAhead(store, this.#partition, hintKeys)) this.#assume(target)
  }

  #scheduleCount(context: VnodeContext): void {
    if (this.#hints.count.after !== undefined) context.background('counts', { kind: 'hints-slice' })
  }

  #countSlice(message: HintMessage, context: VnodeContext): void {
    const { after } = this.#hints.count
    if (after === undefined) return
    const page = scanSlice(
      { partition: this.#partition, after, pairsMax: sliceNotesMax, end: hintsEnd },
      'counts',
      message,
      context
    )
    if (page === undefined) return
    this.#countPage(page)
    this.#scheduleCount(context)
  }

  #countPage({ pairs, corrupt, next }: StorePage): void {
    const hints = this.#hints
    for (const key of [...pairs.map(pair => pair.key), ...corrupt]) this.#ledger.found(hints, targetOfHint(key))
    hints.count.after = next
    if (next === undefined) for (const target of hints.count.assumed) this.#ledger.withdraw(hints, target, 1)
  }

  #assume(target: number): void {
    const { assumed } = this.#hints.count
    if (!assumed.has(target)) this.#ledger.found(this.#hints, target)
    assumed.add(target)
  }

  /**
   * Call it just before a hint is written or erased.
   * @param onSettled `isScanned`: the scan of a count sees the change, so it must not be counted a second time
   */
  #change(hintKey: Key, context: VnodeContext, onSettled: (why: Fault | undefined, isScanned: boolean) => void): Completion {
    const hints = this.#hints
    const passedBy = hints.count.covers(hintKey) ? hints.count : undefined
    if (passedBy === undefined) this.#assume(targetOfHint(hintKey))
    hints.unsettled++
    return {
      settled: why => {
        const isScanned = passedBy !== hints.count
        if (why !== undefined && isScanned) this.#uncount(hintKey, context)
        onSettled(why, isScanned)
        this.#ledger.settled(hints)
      }
    }
  }

  /** A change has failed. If the scan has seen it meanwhile, the count starts over. */
  #uncount(hintKey: Key, context: VnodeContext): void {
    const { count } = this.#hints
    if (!count.covers(hintKey)) return this.#assume(targetOfHint(hintKey))
    this.#beginCount(context)
    // A timer would be lost if the vnode has restarted since the change.
    if (count.after === undefined)
      context.signal(refTo<HintMessage>(addressOf(context.thread, vnodeNameOf(this.#partition))), { kind: 'hints-slice' })
  }

  #mergedHintsOf(key: Key, context: VnodeContext): Siblings {
    let merged = emptySiblings
    for (const target of this.#hints.targets) {
      const record = context.resources.store.read(this.#partition, hintKeyOf(target, key))
      if (record !== undefined) merged = mergeOfKey(key, merged, decodeSiblings(record), context)
    }
    return merged
  }

  #keep(message: Extract<HintMessage, { kind: 'hint' }>, context: VnodeContext): void {
    const { target, key, siblings, resolver, durability, replyTo } = message
    const before = context.resources.store.read(this.#partition, hintKeyOf(target, key))
    const merged = mergedBytes(before, siblings, resolver)
    const noRoom = declineHint(key, before, merged, context)
    if (noRoom !== undefined) return refuse(replyTo, noRoom, context)
    this.#write(target, key, merged, durability, replyTo, context)
  }

  /** @returns false if the store refused the write at once, before any reader could see it */
  #write(
    target: number,
    key: Key,
    siblings: Uint8Array,
    durability: Durability,
    replyTo: Ref<VnodeReply>,
    context: VnodeContext
  ): boolean {
    const { store } = context.resources
    const hintKey = hintKeyOf(target, key)
    const replaces = store.read(this.#partition, hintKey) !== undefined
    this.#hints.targets.add(target)
    const done = this.#change(hintKey, context, (why, isScanned) => {
      if (why === undefined) this.#ledger.kept(this.#hints, target, replaces || isScanned)
      // This may have been a write that this host minted and other hosts have.
      else this.#hints.isComplete = false
      context.send<VnodeReply>(replyTo, why === undefined ? stored[durability] : { kind: 'failed', fault: why })
    })
    return store.write(this.#partition, hintKey, siblings, durability, done)
  }

  #forget({ target, key, digest }: Extract<HintMessage, { kind: 'hint-delivered' }>, context: VnodeContext): void {
    const { store, dots } = context.resources
    const hintKey = hintKeyOf(target, key)
    const record = this.#readable(hintKey, context)
    if (record === undefined) return
    // A later write was merged into the hint; it has to be delivered too.
    if (digestOf(record) !== digest) return reached('a hint changes during its delivery')
    if (counterSeen(decodeSiblings(record).context, fallbackIdOf(dots.vnode)) > 0) this.#hints.isComplete = false
    const done = this.#change(hintKey, context, (why, isScanned) => {
      if (why === undefined && isScanned) this.#ledger.found(this.#hints, target)
      if (why === undefined) this.#ledger.delivered(this.#hints, target)
      // The hint is still on disk, and will be delivered again.
      else context.log.warn({ target, code: why.code }, `could not erase a delivered hint: ${why.detail}`)
    })
    store.erase(this.#partition, hintKey, done)
  }

  /** A damaged hint was never delivered, so it is kept. */
  #readable(hintKey: Key, context: VnodeContext): Uint8Array | undefined {
    try {
      return context.resources.store.read(this.#partition, hintKey)
    } catch (error) {
      if (!(error instanceof CorruptRecord)) throw error
      context.log.error({ partition: this.#partition, target: targetOfHint(hintKey) }, error.message)
      return undefined
    }
  }

  #page(message: Extract<HintMessage, { kind: 'hints-page' }>, context: VnodeContext): void {
    const { target, after, pairsMax, replyTo } = message
    const start = hintsStartOf(target)
    const from = after === undefined ? start : hintKeyOf(target, after)
    const end = `${start}\xff` as Key
    const slice = { partition: this.#partition, after: from, pairsMax: Math.min(pairsMax, limits.listPageMax), end }
    const page = scanSlice(slice, message.work, message, context)
    if (page === undefined) return
    if (page.corrupt.length > 0) {
      context.log.error(
        { partition: this.#partition, target, hints: page.corrupt.length },
        'keeping hints that fail their checksum'
      )
    }
    const pairs: { key: Key; siblings: Uint8Array }[] = []
    let bytes = 0
    let next = page.next
    for (const { key, record } of page.pairs) {
      bytes += key.length + record.length
      if (bytes > pageBytesMax && pairs.length > 0) {
        next = hintKeyOf(target, pairs.at(-1)!.key)
        break
      }
      pairs.push({ key: keyOfHint(key), siblings: record })
    }
    context.send<VnodeReply>(replyTo, { kind: 'hints', pairs, next: next === undefined ? undefined : keyOfHint(next) })
  }
}

/** Hints stop at the high-water mark, so that another host's outage does not make this one block the puts of its own keys. */
function declineHint(key: Key, before: Uint8Array | undefined, after: Uint8Array, context: VnodeContext): Fault | undefined {
  return context.resources.shared.room.fullShare > 0 ? declineGrowth({ key, before, after, isAwaited: true }, context) : undefined
}

function entriesFault(written: Siblings, local: Siblings): Fault | undefined {
  const entries = entriesOf(written.context)
  if (entries <= limits.fallbackEntriesMax || entries <= entriesOf(local.context)) return undefined
  const detail = `the owners of the key are down, and fallback hosts have accepted ${entries} writes for them, over the limit of ${limits.fallbackEntriesMax}: try again when the owners are back`
  return fault('unavailable', detail, { limit: limits.fallbackEntriesMax, size: entries, outcome: 'refused' })
}
