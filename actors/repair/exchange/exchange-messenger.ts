import { addressOf, type Ref, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { backoffMs } from '../../../model/backoff.ts'
import { fault, type Fault } from '../../../model/fault.ts'
import type { Side } from '../../../model/repair/comparison.ts'
import type { Context } from '../../../runtime/actor.ts'
import type { Counter } from '../../../runtime/metrics/metrics.ts'
import { type HostView, vnodeAddressOf } from '../../ring/ring-view.ts'
import { exchangeDefaults, type SystemResources } from '../../ring/system-resources.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import { type Request, type Steps, Task, type Waiter, type Wake } from '../waiter.ts'
import { type ExchangeMessage, type ExchangeReply, exchangeResponderName } from './exchange-protocol.ts'
import { sizeOfMessage } from './exchange-records.ts'
import { askVnodes, type VnodeReplies, type VnodeRequest } from './vnode-requests.ts'

export type MessengerReply = VnodeReply | ExchangeReply

type WithoutReplyTo<M> = M extends unknown ? Omit<M, 'replyTo'> : never
export type ExchangeRequest = WithoutReplyTo<ExchangeMessage>

const timeoutMs = 30_000
/** Every request may be repeated, because it only reads or merges. The wait doubles, since the host may be busy. */
const repeats = { attemptsMax: 5, replyMs: (attempt: number) => backoffMs(attempt, 4_000, timeoutMs), undeliveredMs: 300 }
const vnodeAsksAtOnce = 64

/**
 * Sends the requests of an exchange, counts their bytes, and keeps to the pace. If a responder refuses or stays silent, the
 * exchange is abandoned.
 */
export class ExchangeMessenger {
  readonly hosts: Readonly<Record<Side, HostView>>
  readonly context: Context<Wake, SystemResources>
  readonly task: Task<MessengerReply, Fault>
  /** Bytes moved between the hosts so far, in both directions. */
  bytes = 0
  readonly #counters: Readonly<Record<'in' | 'out', Counter>>

  constructor(waiter: Waiter<MessengerReply>, context: Context<Wake, SystemResources>, self: HostView, peer: HostView) {
    this.context = context
    this.task = new Task(waiter)
    this.hosts = { self, peer }
    const counter = (direction: string): Counter =>
      context.metrics.counter('exchange_bytes_total', 'Bytes of exchanges between hosts', { direction })
    this.#counters = { in: counter('in'), out: counter('out') }
  }

  askVnodes(asks: readonly VnodeRequest[]): Steps<VnodeReplies> {
    return askVnodes(this.task, asks, { inFlightMax: vnodeAsksAtOnce, timeoutMs })
  }

  tellVnodes(partition: number, message: VnodeMessage): void {
    for (const host of Object.values(this.hosts)) this.context.send(refTo<VnodeMessage>(vnodeAddressOf(host, partition)), message)
  }

  *ask(side: Side, request: ExchangeRequest): Steps<ExchangeReply> {
    return (yield* this.#askAll([side], request))[0]!
  }

  /** Asks both hosts at once. @returns the reply of this host, and that of the peer */
  askBoth(request: ExchangeRequest): Steps<readonly ExchangeReply[]> {
    return this.#askAll(['self', 'peer'], request)
  }

  *#askAll(sides: readonly Side[], request: ExchangeRequest): Steps<readonly ExchangeReply[]> {
    const [startMs, bytesBefore] = [this.context.now(), this.bytes]
    const requests = sides.map(side => this.#toResponder(side, request))
    const replies = yield* this.task.askEach(requests, { budgetMs: timeoutMs, repeats })
    // Below this limit, the budgets of the data threads set the pace.
    const { bytesPerSecondMax } = this.context.resources.exchange ?? exchangeDefaults
    const earlyMs = startMs + ((this.bytes - bytesBefore) * 1_000) / bytesPerSecondMax - this.context.now()
    if (earlyMs > 0) yield* this.task.pause(earlyMs)
    return replies as ExchangeReply[]
  }

  #toResponder(side: Side, request: ExchangeRequest): Request<ExchangeMessage, MessengerReply> {
    const { name } = this.hosts[side]
    return {
      to: refTo(addressOf(threadAddressOf(name, 'system'), exchangeResponderName)),
      message: (replyTo: Ref<ExchangeReply>) => {
        if (side === 'peer') this.#count('out', request)
        return { replyTo, ...request }
      },
      onReply: reply => {
        if (side === 'peer') this.#count('in', reply)
        if (reply.kind === 'exchange-refused') this.task.abandon(reply.fault)
      },
      onSilence: () => this.task.abandon(fault('timeout', `${name} did not answer ${repeats.attemptsMax} requests in a row`))
    }
  }

  #count(direction: 'in' | 'out', message: object): void {
    const size = sizeOfMessage(message)
    this.bytes += size
    this.#counters[direction].add(size)
  }
}
