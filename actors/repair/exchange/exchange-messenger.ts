import { addressOf, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { backoffMs } from '../../../model/backoff.ts'
import { fault, type Fault } from '../../../model/fault.ts'
import type { Side } from '../../../model/repair/comparison.ts'
import type { Context, TimerId } from '../../../runtime/actor.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { type HostView, vnodeAddressOf } from '../../ring/ring-view.ts'
import { exchangeDefaults, type SystemResources } from '../../ring/system-resources.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import {
  vnodeRequestCorrelations,
  type VnodeRequestTimeout,
  type VnodeRequest,
  VnodeRequests,
  type VnodeReplies
} from '../../vnode/vnode-requests.ts'
import type { Steps } from '../steps.ts'
import { type ExchangeMessage, type ExchangeReply, exchangeResponderName } from './exchange-protocol.ts'
import { sizeOfMessage } from './exchange-records.ts'

/** Messages that the actor must pass on to `receive`. */
export type MessengerMessage = VnodeReply | ExchangeReply | MessengerTimer

type MessengerTimer = VnodeRequestTimeout | { readonly kind: 'ask-again'; readonly question: number } | { readonly kind: 'go-on' }

type WithoutReplyTo<M> = M extends unknown ? Omit<M, 'replyTo'> : never
export type ExchangeRequest = WithoutReplyTo<ExchangeMessage>

/** A request to a responder. */
interface Question {
  readonly id: number
  readonly side: Side
  readonly request: ExchangeRequest
  reply: ExchangeReply | undefined
  timer: TimerId | undefined
  attempt: number
}

/** The messenger uses correlation ids from this one on. */
const messengerCorrelations = 2
const attemptsMax = 5
const retryMs = 300
/** How long to wait for the first reply. The time doubles with each attempt, because the message may be lost or the host busy. */
const firstReplyMs = 4_000
const timeoutMs = 30_000
const vnodeAsksAtOnce = 64

/**
 * Carries out the steps of an exchange. It sends each host's responder one request at a time, retries if there is no reply, and
 * keeps to the pace. If a responder refuses or stays silent, the steps are abandoned.
 */
export class ExchangeMessenger {
  readonly hosts: Readonly<Record<Side, HostView>>
  readonly context: Context<MessengerTimer, SystemResources>
  /** Bytes moved between the hosts so far, in both directions. */
  bytes = 0
  readonly #vnodes = new VnodeRequests<MessengerTimer, SystemResources>()
  readonly #counters: Readonly<Record<'in' | 'out', Counter>>
  #work: { readonly steps: Steps; readonly ended: (why: Fault | undefined) => void } | undefined
  #questions: readonly Question[] = []
  #asked = 0
  #isPaused = false

  constructor(context: Context<MessengerTimer, SystemResources>, self: HostView, peer: HostView) {
    this.context = context
    this.hosts = { self, peer }
    const counter = (direction: string): Counter =>
      context.metrics.counter('exchange_bytes_total', 'Bytes of exchanges between hosts', { direction })
    this.#counters = { in: counter('in'), out: counter('out') }
  }

  /** @param ended called once, in a later turn; with a fault if the steps were abandoned */
  carryOut(steps: Steps, ended: (why: Fault | undefined) => void): void {
    this.#work = { steps, ended }
    this.context.after(0, { kind: 'go-on' })
  }

  abandon(why: Fault): void {
    this.#end(why)
  }

  *askVnodes(asks: readonly VnodeRequest[]): Steps<VnodeReplies> {
    const round: { replies?: VnodeReplies } = {}
    this.#vnodes.ask(asks, { inFlightMax: vnodeAsksAtOnce, timeoutMs }, this.context, replies => (round.replies = replies))
    while (round.replies === undefined) yield
    return round.replies
  }

  tellVnodes(partition: number, message: VnodeMessage): void {
    for (const host of Object.values(this.hosts)) this.context.send(refTo<VnodeMessage>(vnodeAddressOf(host, partition)), message)
  }

  *ask(side: Side, request: ExchangeRequest): Steps<ExchangeReply> {
    return (yield* this.#askAll([side], request))[0]!
  }

  /** Asks both hosts at once. @returns the reply of this host, and that of the peer */
  *askBoth(request: ExchangeRequest): Steps<readonly ExchangeReply[]> {
    return yield* this.#askAll(['self', 'peer'], request)
  }

  *wait(delayMs: number): Steps {
    this.#isPaused = true
    this.context.after(delayMs, { kind: 'go-on' })
    while (this.#isPaused) yield
  }

  undelivered(): void {
    this.#replied(undefined)
    this.#proceed()
  }

  receive(message: MessengerMessage): void {
    if (message.kind === 'vnode-request-timeout') this.#vnodes.timedOut(message)
    else if (message.kind === 'go-on') this.#isPaused = false
    else if (message.kind !== 'ask-again') this.#replied(message)
    else {
      const question = this.#openQuestion(message.question)
      if (question !== undefined) this.#send(question)
    }
    this.#proceed()
  }

  #proceed(): void {
    if (this.#work?.steps.next().done === true) this.#end(undefined)
  }

  #end(why: Fault | undefined): void {
    const work = this.#work
    this.#work = undefined
    work?.ended(why)
  }

  *#askAll(sides: readonly Side[], request: ExchangeRequest): Steps<readonly ExchangeReply[]> {
    const [startMs, bytesBefore] = [this.context.now(), this.bytes]
    const questions = sides.map((side): Question => {
      const id = messengerCorrelations + (this.#asked++ % (vnodeRequestCorrelations - messengerCorrelations))
      return { id, side, request, reply: undefined, timer: undefined, attempt: 0 }
    })
    this.#questions = questions
    for (const question of questions) this.#send(question)
    while (questions.some(({ reply }) => reply === undefined)) yield
    // Below this limit, the budgets of the data threads set the pace.
    const { bytesPerSecondMax } = this.context.resources.exchange ?? exchangeDefaults
    const earlyMs = startMs + ((this.bytes - bytesBefore) * 1_000) / bytesPerSecondMax - this.context.now()
    if (earlyMs > 0) yield* this.wait(earlyMs)
    return questions.map(({ reply }) => reply!)
  }

  /** Every request may be repeated, because it only reads or merges. */
  #send(question: Question): void {
    const { id, side, request } = question
    const { name } = this.hosts[side]
    if (question.attempt === attemptsMax)
      return this.#end(fault('timeout', `${name} did not answer ${attemptsMax} requests in a row`))
    if (side === 'peer') this.#count('out', request)
    const responder = refTo<ExchangeMessage>(addressOf(threadAddressOf(name, 'system'), exchangeResponderName))
    this.context.send(responder, { replyTo: this.context.replyRef<ExchangeReply>(id), ...request }, timeoutMs)
    this.#askAgainAfter(backoffMs(question.attempt++, firstReplyMs, timeoutMs), question)
  }

  /** @param message undefined if the request was not delivered */
  #replied(message: VnodeReply | ExchangeReply | undefined): void {
    const { correlation } = this.context
    if (correlation >= vnodeRequestCorrelations)
      return this.#vnodes.replied(correlation, message as VnodeReply | undefined, this.context)
    const question = this.#openQuestion(correlation)
    if (question === undefined) return
    this.context.cancel(question.timer!)
    if (message === undefined) return this.#askAgainAfter(retryMs, question)
    question.reply = message as ExchangeReply
    if (question.side === 'peer') this.#count('in', message)
    if (message.kind === 'exchange-refused') this.#end(message.fault)
  }

  #askAgainAfter(delayMs: number, question: Question): void {
    question.timer = this.context.after(delayMs, { kind: 'ask-again', question: question.id })
  }

  #openQuestion(id: number): Question | undefined {
    return this.#questions.find(question => question.id === id && question.reply === undefined)
  }

  #count(direction: 'in' | 'out', message: object): void {
    const size = sizeOfMessage(message)
    this.bytes += size
    this.#counters[direction].add(size)
  }
}
