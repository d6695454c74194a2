import type { Ref } from '../../../bus/bus.ts'
import { assert } from '../../../model/assertion.ts'
import type { Fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import type { Completion, Durability } from '../../../storage/record-store.ts'
import type { Settlement } from '../deletes/floor-protocol.ts'
import { ReplicaSpan } from '../replica-span.ts'
import type { VnodeContext, WriteFaults } from '../shared/store-resources.ts'
import type { Failed, VnodeReply } from '../vnode-protocol.ts'

/**
 * Waits for writes of one partition, then reports the first failure among them, if any. A single write needs neither `expect` nor
 * `close`.
 */
export class SettledWrites implements Completion {
  readonly #partition: number
  readonly #faults: WriteFaults
  readonly #onSettled: (why: Fault | undefined) => void
  /**
   * Starts at one, for `close`. The group therefore cannot settle before all writes have started, and settles even if there are
   * none.
   */
  #outstanding = 1
  #why: Fault | undefined

  constructor(partition: number, context: VnodeContext, onSettled: (why: Fault | undefined) => void) {
    this.#partition = partition
    this.#faults = context.resources.shared.writeFaults
    this.#onSettled = onSettled
  }

  /** Announces one more write that uses this completion. */
  expect(): this {
    assert(this.#outstanding > 0, 'no write joins a group that has reported its outcome')
    this.#outstanding++
    return this
  }

  /** No more writes will follow. */
  close(): void {
    this.#countDown()
  }

  settled(why: Fault | undefined): void {
    if (why !== undefined) {
      this.#faults.add(this.#partition)
      this.#why ??= why
    }
    this.#countDown()
  }

  #countDown(): void {
    if (--this.#outstanding === 0) this.#onSettled(this.#why)
  }
}

/** Counts the writes or votes of a vnode that are not acknowledged yet. */
interface Unsettled {
  readonly partition: number
  unsettled: number
}

export const stored: Readonly<Record<Durability, Settlement>> = Object.freeze({
  committed: Object.freeze({ kind: 'stored', durability: 'committed' }),
  flushed: Object.freeze({ kind: 'stored', durability: 'flushed' })
})

/** Tells the coordinator that a write or vote is as durable as requested, or that it failed. */
export class Acknowledgement implements Completion {
  readonly #to: Ref<VnodeReply>
  readonly #vnode: Unsettled
  readonly #context: VnodeContext
  readonly #reply: VnodeReply
  readonly #span: ReplicaSpan | undefined

  /** @param reply sent once the write is stored */
  constructor(to: Ref<VnodeReply>, key: Key, vnode: Unsettled, context: VnodeContext, reply: VnodeReply) {
    this.#to = to
    this.#vnode = vnode
    vnode.unsettled++
    this.#context = context
    this.#reply = reply
    this.#span = ReplicaSpan.begin('write', key, context)
  }

  settled(why: Fault | undefined): void {
    assert(this.#vnode.unsettled > 0, 'each write settles once')
    this.#vnode.unsettled--
    this.#span?.end(why)
    if (why === undefined) this.#context.resources.dots.recovered()
    else this.#context.resources.shared.writeFaults.add(this.#vnode.partition)
    this.#context.send(this.#to, why === undefined ? this.#reply : { kind: 'failed', fault: why })
  }
}

/** Reports the outcome of a write that had to be flushed. */
export function acknowledge(to: Ref<Settlement>, why: Fault | undefined, context: VnodeContext): void {
  context.send<Settlement>(to, why === undefined ? stored.flushed : { kind: 'failed', fault: why })
}

/** The reply to any request that a vnode does not carry out. */
export function refuse(to: Ref<Failed>, why: Fault, context: VnodeContext): void {
  context.send<Failed>(to, { kind: 'failed', fault: why })
}
