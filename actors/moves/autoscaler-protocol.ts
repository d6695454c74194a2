import type { AutoscaleSettings } from '../../model/autoscale/autoscale.ts'

/** Settings of the autoscaler. They are the same on all hosts, because any of them may come to run it. */
export interface ScaleSettings extends AutoscaleSettings {
  /** Time between two checks. */
  readonly periodMs: number
}

/** A request to start or stop hosts, for the system that manages them. */
export interface ScaleOrder {
  readonly cluster: string
  /** Number of hosts that the cluster should have. */
  readonly hosts: number
  /** Number of hosts that it has now. */
  readonly present: number
  /** The zone of each host to start; empty if one is to be stopped. */
  readonly zones?: readonly string[]
  /** Names of all members, including those that wait to join. None of them may be stopped. */
  readonly members: readonly string[]
  /** Names of hosts that were taken out as dead, and have not returned. Their machines may still be listed, but do not run. */
  readonly lost?: readonly string[]
  /** The reason, as the second half of a sentence. */
  readonly why: string
  /** Name of the host to stop: it has already left the ring. '' if hosts are to be started. */
  readonly left: string
}
