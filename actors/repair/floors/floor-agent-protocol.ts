import type { Ref } from '../../../bus/bus.ts'
import type { VnodeReply } from '../../vnode/vnode-protocol.ts'

export const floorAgentName = 'floor-agent'

/** Handled by the floor agent of a host: `HOST.system.floor-agent`. */
export type FloorAgentMessage =
  /**
   * Sent by the floor agent of another host, which wants to prove a floor. If this host sees the same members and the same ring,
   * its vnode replies `floor-guarded`; otherwise the reply is `failed`.
   */
  | {
      readonly kind: 'ask-guard'
      readonly epoch: string
      readonly partition: number
      /** The class of keys that is to be purged, and the hash of the buckets' n, which this host has to share. */
      readonly purged?: { readonly n: number; readonly classes: number } | undefined
      readonly replyTo: Ref<VnodeReply>
    }
  /** Asks why the partition still has tombstones. The reply is `floor-described`. */
  | { readonly kind: 'describe-floor'; readonly partition: number; readonly replyTo: Ref<FloorAgentReply> }

/** Reply to `describe-floor`. */
export type FloorAgentReply = {
  readonly kind: 'floor-described'
  readonly host: string
  readonly partition: number
  /** The host whose agent proves the floors of the partition. */
  readonly leader: string
  /** Why the last attempt failed; '' if it did not, or if this host does not lead. */
  readonly why: string
}
