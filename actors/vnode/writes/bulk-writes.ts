import { fault } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'
import type { ForgetStrays } from '../moves/stray-protocol.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { Offer, Replicate } from '../vnode-protocol.ts'
import { refuse } from './acknowledgement.ts'

type BulkWrite = Replicate | Offer | ForgetStrays

interface Held {
  readonly message: BulkWrite
  /** When it is refused. */
  readonly endMs: number
  readonly release: () => void
}

const checkMs = 50
/** A write that has waited this long may use twice the share of bulk writes. Otherwise busy clients could starve it. */
const patientMs = 1_000
const waitMsMax = 10_000
/** A write is refused this long before its deadline, so that its sender learns the reason. */
const replyMs = 4 * checkMs
/** Bytes that wait at all vnodes of a thread. A replica that is slower than its quorum gets more than it can store. */
const heldBytesMax = 32 * 1024 * 1024

/**
 * Holds back the writes that no client waits for, while the table lags behind: hints, repairs, restores, evictions, and those of other
 * datacenters. Their senders limit how many are in flight, so the table sets the pace, and the rest of the memory table is left to
 * requests. A write that finds no room in time is refused as `overloaded`.
 */
export class BulkWrites {
  readonly #partition: number
  /** Oldest first. A timer runs while there are any. */
  #held: Held[] = []
  /** When each write first found no room. Another may take the room for which it was released. */
  readonly #sinceMs = new WeakMap<BulkWrite, number>()

  constructor(partition: number, context: VnodeContext) {
    this.#partition = partition
    context.resources.shared.heldWrites.clear(partition)
  }

  /** Call it just before the write. @returns true if the handler has to return: the message comes again, or was refused */
  holds(message: BulkWrite, context: VnodeContext): boolean {
    if (this.#hasRoom(message, context)) return false
    const { heldWrites } = context.resources.shared
    const sinceMs = this.#sinceMs.get(message) ?? context.now()
    const endMs = Math.min(sinceMs + waitMsMax, context.deadlineMs - replyMs)
    if (context.now() >= endMs || heldWrites.bytes >= heldBytesMax) {
      context.metrics
        .counter('bulk_writes_refused_total', 'Writes of background work that were refused because the memory table was full')
        .add()
      const detail = `the table of ${context.host} is lagging behind, and client requests have priority: try again later`
      refuse(message.replyTo, fault('overloaded', detail, { outcome: 'refused' }), context)
      return true
    }
    this.#sinceMs.set(message, sinceMs)
    heldWrites.add(this.#partition, sizeOf(message))
    if (this.#held.push({ message, endMs, release: context.hold(message) }) === 1) context.after(checkMs, { kind: 'check-room' })
    return true
  }

  /** Called by the timer. Releases the writes that can be stored, or have to be refused. */
  check(context: VnodeContext): void {
    const held = this.#held
    this.#held = []
    for (const each of held) {
      if (context.now() < each.endMs && !this.#hasRoom(each.message, context)) this.#held.push(each)
      else {
        context.resources.shared.heldWrites.add(this.#partition, -sizeOf(each.message))
        each.release()
      }
    }
    if (this.#held.length > 0) context.after(checkMs, { kind: 'check-room' })
  }

  #hasRoom(message: BulkWrite, context: VnodeContext): boolean {
    const { store } = context.resources
    if (store.makeRoom()) return true
    const sinceMs = this.#sinceMs.get(message)
    return (
      sinceMs !== undefined && context.now() - sinceMs >= patientMs && store.figures().backlogShare < 2 * limits.bulkMemoryShare
    )
  }
}

/** With the overhead of a message, so that the limit also bounds their number. */
function sizeOf(message: BulkWrite): number {
  if (message.kind === 'forget-strays') return message.strays.reduce((sum, { key }) => sum + key.length, 1_024)
  return 1_024 + (message.kind === 'offer' ? message.frame : message.siblings).length
}
