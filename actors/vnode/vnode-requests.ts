import { refTo } from '../../bus/bus.ts'
import type { Ref } from '../../bus/bus.ts'
import type { Context, TimerId } from '../../runtime/actor.ts'
import { type HostView, vnodeAddressOf } from '../ring/ring-view.ts'
import type { VnodeMessage, VnodeReply } from './vnode-protocol.ts'

/** A request to the vnode of a partition. */
export interface VnodeRequest {
  readonly host: HostView
  readonly partition: number
  readonly message: (replyTo: Ref<VnodeReply>) => VnodeMessage
}

export interface VnodeRequestTerms {
  /** Limit on requests in flight. It bounds the memory for replies and the load on the vnodes. */
  readonly inFlightMax: number
  readonly timeoutMs: number
  /** Called with each reply; if it returns true, no further requests are sent. */
  readonly isEnough?: (reply: VnodeReply) => boolean
}

/** Replies in the order of the requests; undefined if there was no reply, or the request was not sent. */
export type VnodeReplies = readonly (VnodeReply | undefined)[]

interface Round {
  readonly id: number
  readonly asks: readonly VnodeRequest[]
  readonly terms: VnodeRequestTerms
  readonly replies: (VnodeReply | undefined)[]
  readonly isOpen: boolean[]
  readonly done: (replies: VnodeReplies) => void
  timer: TimerId
  next: number
  inFlight: number
  isEnough: boolean
}

/** Timer message that the actor must pass on to `timedOut`. */
export interface VnodeRequestTimeout {
  readonly kind: 'vnode-request-timeout'
  readonly round: number
}

/** The lowest correlation id that these requests use. */
export const vnodeRequestCorrelations = 2 ** 17

/**
 * Sends requests to many vnodes and collects their replies, on behalf of an actor. The actor passes replies with their
 * correlation ids to `replied`. A round always ends, either with all replies or with those that arrived in time.
 */
export class VnodeRequests<M extends { readonly kind: string }, R> {
  readonly #rounds = new Map<number, Round>()
  #nextRound = 1

  get rounds(): number {
    return this.#rounds.size
  }

  ask(
    asks: readonly VnodeRequest[],
    terms: VnodeRequestTerms,
    context: Context<M | VnodeRequestTimeout, R>,
    done: (replies: VnodeReplies) => void
  ): void {
    const id = this.#nextRound++
    const round: Round = {
      id,
      asks,
      terms,
      replies: new Array<VnodeReply | undefined>(asks.length).fill(undefined),
      isOpen: new Array<boolean>(asks.length).fill(false),
      done,
      timer: context.after(terms.timeoutMs, { kind: 'vnode-request-timeout', round: id }),
      next: 0,
      inFlight: 0,
      isEnough: asks.length === 0
    }
    this.#rounds.set(id, round)
    this.#proceed(round, context)
  }

  /** @param reply undefined if there will be none */
  replied(correlation: number, reply: VnodeReply | undefined, context: Context<M | VnodeRequestTimeout, R>): void {
    const round = this.#rounds.get(Math.floor(correlation / vnodeRequestCorrelations))
    const index = correlation % vnodeRequestCorrelations
    if (round === undefined || round.isOpen[index] !== true) return
    round.isOpen[index] = false
    round.inFlight--
    round.replies[index] = reply
    if (reply !== undefined && round.terms.isEnough?.(reply) === true) round.isEnough = true
    this.#proceed(round, context)
  }

  timedOut({ round: id }: VnodeRequestTimeout): void {
    const round = this.#rounds.get(id)
    if (round !== undefined) this.#end(round)
  }

  #proceed(round: Round, context: Context<M | VnodeRequestTimeout, R>): void {
    while (round.inFlight < round.terms.inFlightMax && !round.isEnough && round.next < round.asks.length) {
      const index = round.next++
      const { host, partition, message } = round.asks[index]!
      round.isOpen[index] = true
      round.inFlight++
      const to: Ref<VnodeMessage> = refTo(vnodeAddressOf(host, partition))
      context.send(to, message(context.replyRef<VnodeReply>(round.id * vnodeRequestCorrelations + index)), round.terms.timeoutMs)
    }
    if (round.inFlight > 0) return
    context.cancel(round.timer)
    this.#end(round)
  }

  #end(round: Round): void {
    this.#rounds.delete(round.id)
    round.done(round.replies)
  }
}
