import { addressOf, type Ref, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { backoffMs } from '../../../model/backoff.ts'
import { fault, type Fault } from '../../../model/fault.ts'
import type { Context } from '../../../runtime/actor.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import type { HostView } from '../../ring/ring-view.ts'
import { type ExchangeMessage, type ExchangeReply, exchangeResponderName } from './exchange-protocol.ts'
import { sizeOfMessage } from './exchange-records.ts'
import { exchangeDefaults, type SystemResources } from '../../ring/system-resources.ts'
import {
  type VnodeRequestTerms,
  vnodeRequestCorrelations,
  type VnodeRequestTimeout,
  type VnodeRequest,
  VnodeRequests,
  type VnodeReplies
} from '../../vnode/vnode-requests.ts'
import type { VnodeReply } from '../../vnode/vnode-protocol.ts'

/** Messages that the actor must pass on to `receive`. */
export type MessengerMessage = VnodeReply | ExchangeReply | MessengerTimer

type MessengerTimer = VnodeRequestTimeout | { readonly kind: 'ask-again'; readonly question: number } | { readonly kind: 'go-on' }

/** What an exchange run needs from its messenger. */
export type ExchangePort = Pick<ExchangeMessenger, 'resources' | 'askVnodes' | 'askPeer' | 'pause' | 'wait' | 'ended'>

/** The request to the peer that is in flight. */
interface Question {
  readonly id: number
  readonly message: (replyTo: Ref<ExchangeReply>) => ExchangeMessage
  readonly timeoutMs: number
  readonly done: (reply: ExchangeReply) => void
  sentMs: number
  attempt: number
}

/** The messenger uses correlation ids from this one on. */
const messengerCorrelations = 2
const attemptsMax = 5
const retryMs = 300
/**
 * How long to wait for the first reply. The time doubles with each attempt, because the message may be lost or the peer may have
 * much to read.
 */
const firstReplyMs = 4_000

/**
 * Handles the messages of an exchange run. It sends the peer one request at a time, retries if there is no reply, and keeps to
 * the pace.
 */
export class ExchangeMessenger {
  readonly resources: SystemResources
  readonly #context: Context<MessengerTimer, SystemResources>
  readonly #peer: Ref<ExchangeMessage>
  /** Ends the run. */
  readonly ended: (again: boolean, why: Fault | undefined) => void
  readonly #vnodes = new VnodeRequests<MessengerTimer, SystemResources>()
  readonly #bytesIn: Counter
  readonly #bytesOut: Counter
  #question: Question | undefined
  #questions = 0
  #tookMs = 0
  #resume: (() => void) | undefined
  /** Bytes moved so far, in both directions. */
  bytes = 0

  constructor(
    context: Context<MessengerTimer, SystemResources>,
    peer: HostView,
    ended: (again: boolean, why: Fault | undefined) => void
  ) {
    this.#context = context
    this.resources = context.resources
    this.#peer = refTo(addressOf(threadAddressOf(peer.name, 'system'), exchangeResponderName))
    this.ended = ended
    const help = 'Bytes of exchanges between hosts'
    this.#bytesIn = context.metrics.counter('exchange_bytes_total', help, { direction: 'in' })
    this.#bytesOut = context.metrics.counter('exchange_bytes_total', help, { direction: 'out' })
  }

  askVnodes(asks: readonly VnodeRequest[], terms: VnodeRequestTerms, done: (replies: VnodeReplies) => void): void {
    this.#vnodes.ask(asks, terms, this.#context, done)
  }

  /** Sends a request to the peer's responder. If there is no reply, the run ends. */
  askPeer(message: Question['message'], timeoutMs: number, done: Question['done']): void {
    const id = messengerCorrelations + (this.#questions++ % (vnodeRequestCorrelations - messengerCorrelations))
    this.#question = { id, message, timeoutMs, done, sentMs: 0, attempt: 0 }
    this.#ask(this.#question)
  }

  /** Continues once the limit allows for this many bytes. Below it, the budgets of the data threads set the pace. */
  pause(bytes: number, done: () => void): void {
    const { bytesPerSecondMax } = this.resources.exchange ?? exchangeDefaults
    this.wait(Math.max(0, (bytes * 1_000) / bytesPerSecondMax - this.#tookMs), done)
  }

  wait(delayMs: number, done: () => void): void {
    this.#resume = done
    this.#context.after(delayMs, { kind: 'go-on' })
  }

  undelivered(): void {
    if (this.#context.correlation >= messengerCorrelations) this.#replied(undefined)
  }

  /** @param message undefined if the request was not delivered */
  #replied(message: VnodeReply | ExchangeReply | undefined): void {
    const { correlation } = this.#context
    if (correlation >= vnodeRequestCorrelations)
      return this.#vnodes.replied(correlation, message as VnodeReply | undefined, this.#context)
    const question = this.#question
    if (question === undefined || question.id !== correlation) return
    if (message === undefined) return void this.#context.after(retryMs, { kind: 'ask-again', question: correlation })
    this.#question = undefined
    const reply = message as ExchangeReply
    this.#tookMs = this.#context.now() - question.sentMs
    const size = sizeOfMessage(reply)
    this.bytes += size
    this.#bytesIn.add(size)
    if (reply.kind === 'exchange-refused') this.ended(true, reply.fault)
    else question.done(reply)
  }

  receive(message: MessengerMessage): void {
    switch (message.kind) {
      case 'vnode-request-timeout':
        return this.#vnodes.timedOut(message)
      case 'ask-again':
        if (this.#question?.id === message.question) this.#ask(this.#question)
        return
      case 'go-on': {
        const resume = this.#resume
        this.#resume = undefined
        return resume?.()
      }
      default:
        this.#replied(message)
    }
  }

  /** Every request may be repeated, because it only reads or merges. */
  #ask(question: Question): void {
    const nowMs = this.#context.now()
    if (question.attempt > 0 && nowMs < question.sentMs + Math.min(retryMs, question.timeoutMs)) return
    if (question.attempt === attemptsMax) {
      this.#question = undefined
      return this.ended(true, fault('timeout', `the other host did not answer ${attemptsMax} requests in a row`))
    }
    question.attempt++
    question.sentMs = nowMs
    const message = question.message(this.#context.replyRef<ExchangeReply>(question.id))
    const size = sizeOfMessage(message)
    this.bytes += size
    this.#bytesOut.add(size)
    this.#context.send(this.#peer, message, question.timeoutMs)
    const waitMs = backoffMs(question.attempt - 1, firstReplyMs, question.timeoutMs)
    this.#context.after(waitMs, { kind: 'ask-again', question: question.id })
  }
}
