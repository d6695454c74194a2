import type { Ref } from '../../bus/bus.ts'
import type { Fault } from '../../model/fault.ts'
import type { ExchangeMessage, ExchangeReply } from './exchange-protocol.ts'
import type { SystemResources } from '../ring/system-resources.ts'
import type { VnodeRequestTerms, VnodeRequest, VnodeReplies } from '../vnode/vnode-requests.ts'

/** What an exchange run needs from its actor. */
export interface ExchangePort {
  readonly resources: SystemResources
  /** Sends requests to vnodes of this host or of the peer. */
  askVnodes(asks: readonly VnodeRequest[], terms: VnodeRequestTerms, done: (replies: VnodeReplies) => void): void
  /** Sends a request to the peer's responder. If there is no reply, the run ends. */
  askPeer(
    message: (replyTo: Ref<ExchangeReply>) => ExchangeMessage,
    timeoutMs: number,
    done: (reply: ExchangeReply) => void
  ): void
  /** Continues once the pace allows for this many bytes. */
  pause(bytes: number, done: () => void): void
  wait(delayMs: number, done: () => void): void
  ended(again: boolean, why: Fault | undefined): void
}

/** Progress of an exchange. */
export interface ExchangeFigures {
  /** Trees that both hosts have. */
  trees: number
  /** How many of these differed. */
  differing: number
  /** Records that were merged here, and at the peer. */
  pulled: number
  pushed: number
  /** Keys that had been purged on one side, and are now purged on the other too. */
  purged: number
  /** Records that could not be merged, because they are damaged here or were refused. */
  failed: number
}
