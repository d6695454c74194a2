import { type Message, type Ref, sharedAddressOf } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'
import type { CausalContext } from '../../model/causal-context.ts'
import type { Context } from '../../runtime/actor.ts'
import type { ReplicaSet } from '../ring/ring-index.ts'
import type { Coordinated, DirectAck } from '../vnode/ack-protocol.ts'
import type { PutReply, Refused, StoreRequest, Strength, Written } from './coordinator-protocol.ts'

/** Terms of a put whose client counts the acknowledgements itself. */
export interface CountedTerms {
  readonly replyTo: Ref<PutReply>
  readonly needed: number
  readonly asked: number
  readonly strength: Strength
  readonly epoch: string
}

/**
 * Whether the client may count acknowledgements itself. This requires that all owners are reachable and the ring is not
 * changing, so that W acknowledgements are enough. With W = 1 there is nothing to count, and a lost reply could not be recalled.
 */
export function isClientCounted(request: StoreRequest, set: ReplicaSet, needed: number, leftMs: number): boolean {
  if (request.kind !== 'put' || request.countsAcks !== true || request.hops > 0) return false
  const { receipt, level } = request.options
  // These levels need a quorum of particular datacenters, not just a number of owners.
  if (receipt === true || level === 'local_quorum' || level === 'each_quorum') return false
  if (needed < 2 || set.groups.length > 0 || set.replicas[set.selfSlot]?.isPresent !== true || leftMs < limits.countedPutMsMin)
    return false
  for (const replica of set.replicas) if (!replica.isReachable) return false
  return true
}

/**
 * State of a put whose client counts the acknowledgements: which of them the client has been sent, and the outcome. It outlives
 * the operation, so that a client with too few acknowledgements can still ask for the outcome.
 */
export class ClientCountedPut {
  readonly replyTo: Ref<PutReply>
  readonly #terms: CountedTerms
  readonly #acksTo: Ref<Message>
  /** Number of owners that have acknowledged to the client directly. */
  #acksSent = 0
  #hasCoordinated = false
  #outcome: Written | Refused | undefined
  #isAsked = false

  constructor(terms: CountedTerms) {
    this.replyTo = terms.replyTo
    this.#terms = terms
    // Like replies, acknowledgements belong to one client. They take the shortest path to it from whichever host sends them.
    const { address, correlation, incarnation } = terms.replyTo
    this.#acksTo = { address: sharedAddressOf(address), correlation, incarnation }
  }

  /** Tells the owner in `slot` how to acknowledge to the client. */
  ackOf(slot: number): DirectAck {
    return { client: this.#acksTo, slot, epoch: this.#terms.epoch }
  }

  /** This host's replica has stored the write. Sends the client its context and digest. */
  minted(slot: number, written: CausalContext, digest: number | undefined, context: Pick<Context, 'send'>): void {
    if (this.#outcome !== undefined) return
    const { needed, asked, strength, epoch } = this.#terms
    const message: Coordinated = { kind: 'coordinated', slot, needed, asked, strength, epoch, context: written, digest }
    context.send(this.replyTo as Ref<never> as Ref<Message>, message)
    this.#hasCoordinated = true
    this.#acksSent++
  }

  /** Another owner has acknowledged to the client directly. */
  told(): void {
    this.#acksSent++
  }

  /** @returns whether the client needs a reply: it has received too few acknowledgements, or has asked for the outcome */
  ended(outcome: Written | Refused): boolean {
    this.#outcome = outcome
    return outcome.kind === 'refused' || this.#isAsked || !this.#hasCoordinated || this.#acksSent < this.#terms.needed
  }

  /** The client has received too few acknowledgements and asks for the outcome. */
  asked(context: Pick<Context, 'send'>): void {
    this.#isAsked = true
    if (this.#outcome !== undefined) context.send(this.#acksTo, this.#outcome)
  }
}

/**
 * The latest client-counted puts, in a table with one put per slot. A newer put may overwrite an older one; to its client that
 * looks like a lost reply, and it times out.
 */
export class ClientCountedPuts {
  readonly #slots: (ClientCountedPut | undefined)[] = new Array(limits.countedPutsKept).fill(undefined)

  keep(put: ClientCountedPut): void {
    this.#slots[slotOf(put.replyTo)] = put
  }

  /**
   * @param replyTo the client that asks; a client is only told about its own puts
   * @param correlation correlation id of the put
   */
  of({ address, incarnation }: Ref<never>, correlation: number): ClientCountedPut | undefined {
    const put = this.#slots[slotOf({ correlation, incarnation })]
    const of = put?.replyTo
    return of?.correlation === correlation &&
      of.incarnation === incarnation &&
      sharedAddressOf(of.address) === sharedAddressOf(address)
      ? put
      : undefined
  }
}

/** Clients number their requests in sequence, so the puts of one client occupy neighbouring slots. */
function slotOf({ correlation, incarnation }: Pick<Ref, 'correlation' | 'incarnation'>): number {
  return (correlation + Math.imul(incarnation, 0x9e3779b1)) & (limits.countedPutsKept - 1)
}
