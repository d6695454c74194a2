import type { Ref } from '../../bus/bus.ts'

/** How a host's probes reach another host: directly, only through other hosts, or not at all. */
export type ProbesReach = 'directly' | 'through_others' | 'not'

export interface ReachedMember {
  readonly name: string
  readonly probes: ProbesReach
  /** How long `probes` has had this value, in milliseconds; null if this host has never heard of the member. */
  readonly forMs: number | null
}

/**
 * Handled by the gossip agent: asks how this host reaches the others. The reply is `reach`. Sent only within a host, since agents
 * of earlier releases would fail on it.
 */
export interface DescribeReach {
  readonly kind: 'describe-reach'
  /** Whether to list all members. If false, only those that are not reached directly are listed. */
  readonly isWhole: boolean
  readonly replyTo: Ref<ReachReply>
}

export interface ReachReply {
  readonly kind: 'reach'
  readonly members: readonly ReachedMember[]
}
