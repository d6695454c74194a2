import type { PutRequest, QuorumOptions, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import { ReplyTimes } from '../../actors/coordinator/reply-times.ts'
import type { Acked, Coordinated } from '../../actors/vnode/ack-protocol.ts'
import { Quorum } from '../../model/quorum.ts'

/**
 * Once this many requests are in flight, coordinators count the acknowledgements. Three messages per put would then cost more
 * than they save.
 */
export const inFlightMax = 8
/** How long to wait before asking the coordinator for the outcome of a put, until the usual time of puts is known. */
const usualMsAtFirst = 25
/** The coordinator is asked after this many times the usual time of a put, but no earlier than the minimum. */
const slowTimes = 4
const slowMsMin = 50
/** After this many puts in a row that were stored but whose acknowledgements were lost, the client stops counting for a while. */
const lossesMax = 3
/** How long the client stops counting and leaves it to the coordinators, in milliseconds. */
const restMs = 10_000
const slotsMax = 31

/** Acknowledgements of one put that the client counts itself. */
export class CountedPut {
  /** Bit set of the slots that have acknowledged. */
  #slots = 0
  #answers = 0
  #coordinated: Coordinated | undefined
  #quorum: Quorum | undefined

  /** @returns the outcome, once enough owners have acknowledged */
  acknowledged(ack: Acked | Coordinated): Written | undefined {
    const bit = 1 << ack.slot
    if (ack.slot >= slotsMax || (this.#slots & bit) !== 0) return undefined
    this.#slots |= bit
    this.#answers++
    if (ack.kind === 'coordinated') this.#begin(ack)
    else this.#quorum?.acknowledged(true, false)
    if (this.#coordinated === undefined || this.#quorum?.verdict !== 'met') return undefined
    const { context, strength, epoch, digest } = this.#coordinated
    return { kind: 'written', context, strength, answered: this.#answers, epoch, receipt: undefined, digest }
  }

  /** The owner that minted the dot reports how many acknowledgements are needed. Other acknowledgements may arrive first. */
  #begin(ack: Coordinated): void {
    const { needed, asked } = ack
    if (needed < 1 || needed > asked || this.#answers > asked) return
    this.#coordinated = ack
    this.#quorum = new Quorum({ n: asked, needed, primariesNeeded: 0, durableNeeded: 0, asked })
    for (let counted = 0; counted < this.#answers; counted++) this.#quorum.acknowledged(true, false)
  }
}

/**
 * Puts whose acknowledgements the client counts itself. A coordinator mints the dot, and all owners report directly to the
 * client, which takes three messages in sequence instead of four. The outcome equals the coordinator's: enough owners of the same
 * ring hold the write. The coordinator handles all other cases: owners that are down, fallbacks, moving partitions, refusals, and
 * receipts.
 * @see DeCandia et al., Dynamo (SOSP 2007), section 6.4: client-driven coordination
 */
export class CountedPuts {
  readonly #times = new ReplyTimes(usualMsAtFirst)
  #restsUntilMs = 0
  #losses = 0

  /** Whether the client should count the acknowledgements of this put. */
  takes(
    { mode, ifMatch }: Pick<PutRequest, 'mode' | 'ifMatch'>,
    options: QuorumOptions,
    inFlight: number,
    nowMs: number
  ): boolean {
    if (inFlight >= inFlightMax || nowMs < this.#restsUntilMs || mode !== 'put' || ifMatch !== '' || options.receipt === true)
      return false
    return options.level === undefined || options.level === 'quorum' || options.level === 'all'
  }

  /** Time after which the coordinator is asked for the outcome, in milliseconds. */
  get slowMs(): number {
    return Math.max(slowMsMin, slowTimes * this.#times.usualMs)
  }

  ended(tookMs: number): void {
    this.#losses = 0
    this.#times.record(tookMs)
  }

  /** Records that acknowledgements were late, so the coordinator was asked for the outcome. */
  late(): void {
    this.#times.record(this.slowMs)
  }

  /**
   * The coordinator reported a put as stored after it was asked. So the owners' acknowledgements were lost, or arrive very late.
   */
  lost(nowMs: number): void {
    if (++this.#losses < lossesMax) return
    this.#losses = 0
    this.#restsUntilMs = nowMs + restMs
  }
}
