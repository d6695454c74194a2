import { type Message, type Ref, refTo } from '../../../bus/bus.ts'
import { type HostView, vnodeAddressOf } from '../../ring/ring-view.ts'
import type { VnodeMessage, VnodeReply } from '../../vnode/vnode-protocol.ts'
import type { Steps, Task } from '../waiter.ts'

/** A request to the vnode of a partition. */
export interface VnodeRequest {
  readonly host: HostView
  readonly partition: number
  readonly message: (replyTo: Ref<VnodeReply>) => VnodeMessage
}

export interface VnodeRequestTerms {
  readonly inFlightMax: number
  readonly timeoutMs: number
  /** Called with each reply; if it returns true, no further requests are sent. */
  readonly isEnough?: (reply: VnodeReply) => boolean
}

/** Replies in the order of the requests; undefined if there was no reply in time, or the request was not sent. */
export type VnodeReplies = readonly (VnodeReply | undefined)[]

export function* askVnodes<R extends Message, Why>(
  task: Task<VnodeReply | R, Why>,
  asks: readonly VnodeRequest[],
  { inFlightMax, timeoutMs, isEnough }: VnodeRequestTerms
): Steps<VnodeReplies> {
  let hasEnough = false
  const onReply = (reply: VnodeReply | R): void => void (hasEnough ||= isEnough?.(reply as VnodeReply) === true)
  const requests = asks.map(({ host, partition, message }) => ({
    to: refTo<VnodeMessage>(vnodeAddressOf(host, partition)),
    message,
    onReply
  }))
  const terms = { budgetMs: timeoutMs, withinMs: timeoutMs, inFlightMax, isEnough: () => hasEnough }
  return (yield* task.askEach(requests, terms)) as VnodeReplies
}
