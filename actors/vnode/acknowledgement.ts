import type { Ref } from '../../bus/bus.ts'
import type { Fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import type { Context } from '../../runtime/actor.ts'
import type { Completion, Durability } from '../../storage/record-store.ts'
import type { Acked, DirectAck } from './ack-protocol.ts'
import type { ListedChange } from './change-list.ts'
import { ReplicaSpan } from './replica-span.ts'
import type { StoreResources } from './store-resources.ts'
import type { VnodeMessage, VnodeReply } from './vnode-protocol.ts'

type VnodeContext = Context<VnodeMessage, StoreResources>
type Write = Extract<VnodeMessage, { kind: 'write' }>
type Replicate = Extract<VnodeMessage, { kind: 'replicate' }>
type Stored = Extract<VnodeReply, { kind: 'stored' }>

/** The part of a vnode's state that counts its writes. */
interface Unsettled {
  readonly partition: number
  /** Number of writes that still have to be acknowledged. */
  unsettled: number
}

const nothingLost = Object.freeze({})
export const stored: Readonly<Record<Durability, VnodeReply>> = Object.freeze({
  committed: Object.freeze({ kind: 'stored', durability: 'committed' }),
  flushed: Object.freeze({ kind: 'stored', durability: 'flushed' })
})
const tellAcks: VnodeMessage = Object.freeze({ kind: 'tell-acks' })

/** Tells the coordinator that the write is as durable as requested, or that it failed. */
export class Acknowledgement implements Completion {
  readonly #to: Ref<VnodeReply>
  readonly #durability: Durability
  readonly #vnode: Unsettled
  readonly #context: VnodeContext
  readonly #lost: Pick<Stored, 'purged' | 'newerMs'>
  readonly #direct: DirectAck | undefined
  readonly #span: ReplicaSpan | undefined
  /** Set if the change is listed for consumers of changes. */
  listed: ListedChange | undefined = undefined

  constructor(
    message: Write | Replicate,
    vnode: Unsettled,
    context: VnodeContext,
    lost: Pick<Stored, 'purged' | 'newerMs'> = nothingLost
  ) {
    this.#to = message.replyTo
    this.#durability = message.durability
    this.#vnode = vnode
    vnode.unsettled++
    this.#context = context
    this.#lost = lost
    this.#direct = message.kind === 'replicate' ? message.direct : undefined
    this.#span = ReplicaSpan.begin('write', message.key, context)
  }

  settled(why: Fault | undefined): void {
    this.#vnode.unsettled--
    this.#span?.end(why)
    this.listed?.settled(why === undefined)
    if (why === undefined) this.#context.resources.dots.recovered()
    else this.#context.resources.shared.writeFaults.add(this.#vnode.partition)
    if (why === undefined && this.#direct !== undefined && this.#ackToClient(this.#direct)) return
    this.#context.send(this.#to, why === undefined ? this.#stored() : { kind: 'failed', fault: why })
  }

  /**
   * Acknowledges straight to the client, if that is safe. Checks the current ring, not the request's ring. Once this thread has
   * settled under a new ring, future owners fetch from it, and a write stored later might miss their quorum.
   */
  #ackToClient({ client, slot, epoch }: DirectAck): boolean {
    const { ring, acks } = this.#context.resources.shared
    if (ring.epoch !== epoch || !ring.hasAllData || this.#isPartLost) return false
    this.#context.send<Acked>(client, { kind: 'acked', slot })
    if (acks.add(this.#to, this.#context)) this.#context.after(limits.lateAcksMs, tellAcks)
    return true
  }

  #stored(): VnodeReply {
    return this.#isPartLost ? { kind: 'stored', durability: this.#durability, ...this.#lost } : stored[this.#durability]
  }

  get #isPartLost(): boolean {
    return this.#lost.purged !== undefined || this.#lost.newerMs !== undefined
  }
}
