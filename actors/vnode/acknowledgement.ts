import type { Ref } from '../../bus/bus.ts'
import type { Fault } from '../../model/fault.ts'
import type { Context } from '../../runtime/actor.ts'
import type { Completion, Durability } from '../../storage/record-store.ts'
import type { ListedChange } from './change-list.ts'
import { ReplicaSpan } from './replica-span.ts'
import type { StoreResources } from './store-resources.ts'
import type { VnodeMessage, VnodeReply } from './vnode-protocol.ts'

type VnodeContext = Context<VnodeMessage, StoreResources>
type Write = Extract<VnodeMessage, { kind: 'write' }>
type Replicate = Extract<VnodeMessage, { kind: 'replicate' }>

/** The part of a vnode's state that counts its writes. */
interface Unsettled {
  readonly partition: number
  /** Number of writes that still have to be acknowledged. */
  unsettled: number
}

export const stored: Readonly<Record<Durability, VnodeReply>> = Object.freeze({
  committed: Object.freeze({ kind: 'stored', durability: 'committed' }),
  flushed: Object.freeze({ kind: 'stored', durability: 'flushed' })
})

/** Tells the coordinator that the write is as durable as requested, or that it failed. */
export class Acknowledgement implements Completion {
  readonly #to: Ref<VnodeReply>
  readonly #vnode: Unsettled
  readonly #context: VnodeContext
  readonly #reply: VnodeReply
  readonly #span: ReplicaSpan | undefined
  /** Set if the change is listed for consumers of changes. */
  listed: ListedChange | undefined = undefined

  /** @param reply sent once the write is stored */
  constructor(message: Write | Replicate, vnode: Unsettled, context: VnodeContext, reply = stored[message.durability]) {
    this.#to = message.replyTo
    this.#vnode = vnode
    vnode.unsettled++
    this.#context = context
    this.#reply = reply
    this.#span = ReplicaSpan.begin('write', message.key, context)
  }

  settled(why: Fault | undefined): void {
    this.#vnode.unsettled--
    this.#span?.end(why)
    this.listed?.settled(why === undefined)
    if (why === undefined) this.#context.resources.dots.recovered()
    else this.#context.resources.shared.writeFaults.add(this.#vnode.partition)
    this.#context.send(this.#to, why === undefined ? this.#reply : { kind: 'failed', fault: why })
  }
}
