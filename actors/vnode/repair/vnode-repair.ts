import { refTo, addressOf, type Ref } from '../../../bus/bus.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { isHintKey, keyOfHint } from '../../../model/repair/hint.ts'
import { type Key, keyBytesOf, systemKeysEnd } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { emptySiblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { type Completion, CorruptRecord, readIfSound } from '../../../storage/record-store.ts'
import type { RepairWanted } from '../../repair/scrub/record-repairer-protocol.ts'
import { acknowledge, SettledWrites } from '../writes/acknowledgement.ts'
import type { NoteRepair, RepairMessage, RepairReply, ScrubCheckpoint } from './damage-protocol.ts'
import type { Settlement } from '../deletes/floor-protocol.ts'
import { recount } from '../scans/recounter.ts'
import { scanSlice } from '../scans/sliced-scan.ts'
import { mergeOfKey } from '../shared/key-merge.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { Failed, VnodeMessage } from '../vnode-protocol.ts'
import type { VnodeRecords } from '../writes/vnode-records.ts'
import type { VnodeTree } from './vnode-tree.ts'

const scrubPairs = 128
const scrubCheckpointKey = '\0c' as Key
const ignored: Completion = Object.freeze({ settled() {} })
/** How often to remind the repairer, which forgets its queue when it restarts. */
const remindMs = 10_000

/**
 * The damaged records of one vnode. A damaged record is an error of its key. It is never served, never treated as missing, and
 * never overwritten by an ordinary merge. It stays until all other owners have sent what they know of the key.
 * @see docs/decisions/0008-corrupt-records.md
 */
export class VnodeRepair {
  readonly #partition: number
  readonly #records: VnodeRecords
  readonly #tree: VnodeTree
  readonly #repairNote: (key: Key) => NoteRepair
  /** Keys that were counted and reported to the repairer. Any beyond the limit will be found again later. */
  readonly #quarantine = new Set<Key>()
  readonly #corrupt: Counter
  readonly #repaired: Counter
  readonly #lost: Counter
  #isReminding = false

  /** @param repairNote repairs records that only this vnode has: floors, and notes of changes and of owed writes */
  constructor(
    partition: number,
    records: VnodeRecords,
    tree: VnodeTree,
    repairNote: (key: Key) => NoteRepair,
    { metrics }: VnodeContext
  ) {
    this.#partition = partition
    this.#records = records
    this.#tree = tree
    this.#repairNote = repairNote
    this.#corrupt = metrics.counter('corrupt_records_total', 'Records that failed their checksum and were not served')
    this.#repaired = metrics.counter('repaired_records_total', 'Damaged records repaired from the other owners')
    this.#lost = metrics.counter('lost_records_total', 'Damaged records dropped because no other owner knew their key')
  }

  get size(): number {
    return this.#quarantine.size
  }

  receive(message: RepairMessage, context: VnodeContext): void {
    switch (message.kind) {
      case 'scrub':
        return this.#scrub(message, context)
      case 'mark-scrub':
        return this.#storeCheckpoint(message.mark, context)
      case 'read-scrub-mark': {
        const record = readIfSound(context.resources.store, this.#partition, scrubCheckpointKey)
        const checkpoint = record && (JSON.parse(Buffer.from(record).toString()) as ScrubCheckpoint)
        return context.send(message.replyTo, { kind: 'scrub-mark', mark: checkpoint })
      }
      case 'repair-record':
        return this.#write(message.key, message.siblings, message.replyTo, context)
      case 'remind':
        return this.#remind(context)
    }
  }

  /** A failed checksum affects only this key. The vnode keeps running, and the record can be repaired from another replica. */
  met(error: CorruptRecord, message: VnodeMessage, context: VnodeContext): void {
    const why = this.found(error, context)
    if (message.kind === 'peek') context.send(message.replyTo, { kind: 'refused', fault: why, epoch: '' })
    else if ('replyTo' in message) context.send<Failed>(message.replyTo, { kind: 'failed', fault: why })
  }

  /** A read has found a damaged record. @returns the fault for the caller */
  found({ key, message }: CorruptRecord, context: VnodeContext): Fault {
    const why = fault('corrupt_record', `${message}; the record has not been repaired yet: try again in a moment`, {
      outcome: 'refused'
    })
    if (this.#quarantine.has(key) || this.#repairIfNote(key, message, context)) return why
    if (this.#quarantine.size >= limits.quarantineMax) {
      context.log.warn(
        { partition: this.#partition, limit: limits.quarantineMax },
        'too many damaged records to track: the rest will be repaired later'
      )
      return why
    }
    this.#quarantine.add(key)
    this.#corrupt.add()
    context.log.error({ partition: this.#partition, key: keyBytesOf(key).toString('base64url') }, message)
    // This thread may have lost a write that it minted for the key: see `DotClock`.
    context.resources.dots.abandon('lost')
    this.#tree.forget(key)
    tellRepairer(this.#partition, key, context)
    if (!this.#isReminding) context.after(remindMs, { kind: 'remind' })
    this.#isReminding = true
    return why
  }

  #repairIfNote(key: Key, message: string, context: VnodeContext): boolean {
    if (key > systemKeysEnd) return false
    if (key === scrubCheckpointKey) this.#storeCheckpoint({ dueMs: 0, partition: 0 }, context)
    const outcome = key === scrubCheckpointKey ? 'repaired' : this.#repairNote(key)
    if (outcome === 'no-note') return false
    this.#corrupt.add()
    if (outcome === 'repaired') this.#repaired.add()
    else this.#lost.add()
    const fields = { partition: this.#partition, key: Buffer.from(key, 'latin1').toString('base64url'), outcome }
    context.log.error(fields, `${message}; this is a system record, which is not replicated to other hosts`)
    return true
  }

  /** A scan has found damaged records. */
  foundAll(keys: readonly Key[], context: VnodeContext): void {
    for (const key of keys) this.found(new CorruptRecord(key, 'the damage was found during a scan'), context)
  }

  #remind(context: VnodeContext): void {
    for (const key of this.#quarantine) tellRepairer(this.#partition, key, context)
    this.#isReminding = this.#quarantine.size > 0
    if (this.#isReminding) context.after(remindMs, { kind: 'remind' })
  }

  #storeCheckpoint(checkpoint: ScrubCheckpoint, { resources }: VnodeContext): void {
    resources.store.write(this.#partition, scrubCheckpointKey, Buffer.from(JSON.stringify(checkpoint)), 'committed', ignored)
  }

  #scrub(message: Extract<RepairMessage, { kind: 'scrub' }>, context: VnodeContext): void {
    const { after, replyTo } = message
    const page = scanSlice({ partition: this.#partition, after, pairsMax: scrubPairs }, 'scrub', message, context)
    if (page === undefined) return
    const { pairs, corrupt, next } = page
    this.foundAll(corrupt, context)
    // The partition is still in the page cache, so it costs little to check its stored summary too.
    if (next === undefined) recount(this.#partition, context)
    let bytes = 0
    for (const { key, record } of pairs) bytes += key.length + record.length
    const keys = pairs.length + corrupt.length
    context.send(replyTo, { kind: 'scrubbed', partition: this.#partition, keys, bytes, corrupt: corrupt.length, next })
  }

  #write(key: Key, siblings: Uint8Array, replyTo: Ref<RepairReply | Settlement>, context: VnodeContext): void {
    const { store } = context.resources
    const sound = readIfSound(context.resources.store, this.#partition, key)
    const isHint = isHintKey(key)
    const countedIn = (counter: Counter): Completion =>
      new SettledWrites(this.#partition, context, why => {
        if (why === undefined) this.#settled(key, counter, context)
        acknowledge(replyTo, why, context)
      })
    if (sound === undefined && siblings.length === 0 && !isHint) {
      // No owner knows the key, so there is nothing to repair it with. What only this replica had is lost; a permanent error
      // would not help.
      if (this.#records.erase(key, undefined, countedIn(this.#lost), context)) this.#tree.forget(key)
      return
    }
    const known = siblings.length === 0 ? emptySiblings : decodeSiblings(siblings)
    // An empty hint is delivered like any other, which keeps the ledger's counts correct.
    const repaired =
      sound === undefined
        ? siblings.length === 0
          ? encodeSiblings(emptySiblings)
          : siblings
        : encodeSiblings(mergeOfKey(isHint ? keyOfHint(key) : key, decodeSiblings(sound), known, context))
    const done = countedIn(this.#repaired)
    const commit = { key, before: sound, after: repaired, origin: 'merged', durability: 'flushed' } as const
    const isTaken = isHint
      ? store.write(this.#partition, key, repaired, 'flushed', done)
      : this.#records.commit(commit, done, context)
    // The digest of a damaged record is unknown, so it cannot be taken out of the tree.
    if (isTaken) this.#tree.forget(key)
  }

  #settled(key: Key, counter: Counter, context: VnodeContext): void {
    if (!this.#quarantine.delete(key)) return
    counter.add()
    const fields = { partition: this.#partition, key: keyBytesOf(key).toString('base64url') }
    if (counter === this.#lost) context.log.error(fields, 'dropped a damaged record: no other owner knows its key')
    else context.log.info(fields, 'repaired a damaged record from the other owners')
    if (counter === this.#lost && key > systemKeysEnd) context.resources.onLost?.(key)
  }
}

function tellRepairer(partition: number, key: Key, context: VnodeContext): void {
  const repairer: Ref<RepairWanted> = refTo(addressOf(context.thread, 'record-repairer'))
  context.send(repairer, { kind: 'repair-wanted', partition, key })
}
