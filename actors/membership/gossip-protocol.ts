import { addressOf, type Ref, refTo, type ThreadAddress, threadAddressOf } from '../../bus/bus.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import type { ClockOffset } from '../../model/membership/clock-offset.ts'
import type { HostRun, RunHistory } from '../../model/membership/host-run.ts'
import type { MachineFacts } from '../../model/machine-facts.ts'
import type { Brief } from '../../model/membership/member-list.ts'
import type { HostState, Member, SuccessionNotice } from '../../model/membership/membership.ts'
import type { Succession } from '../../model/moves/succession.ts'
import type { Outage } from '../../model/moves/ring-of-two.ts'
import type { Promised } from '../../model/moves/ring-change.ts'
import type { StagedChange, WantedChange } from '../../model/moves/staged-plan.ts'
import type { Placement } from '../../model/ring/teams.ts'
import type { DescribeReach } from './reach-protocol.ts'
import type { HintsListed, Refused } from '../coordinator/coordinator-protocol.ts'
import type { BucketTable } from '../ring/bucket-table.ts'

/** Properties of a cluster that are fixed when it is founded. */
export interface ClusterShape {
  /** Random, to distinguish clusters with the same name. */
  readonly id: string
  readonly partitions: number
  /** Default N. */
  readonly replicas: number
  /** Undefined if 0.5.0 or an earlier release has founded the cluster, which means `spread`. */
  readonly placement: Placement | undefined
  /** Number of founding hosts. Not set if it was not configured, or once a ring has had that many hosts. */
  readonly foundingHosts?: number | undefined
}

/** A member as this host sees it. `state` is what the member itself says, or what another host suspects. */
export interface SeenMember extends Member {
  /** The state that this host uses: the same as `state`, but `down` if another host has taken the member's name. */
  readonly seenState: HostState
  readonly isBack: boolean
  /** Whether this host's own probes reach it; false if only other hosts can. */
  readonly isDirect: boolean
  /** Whether another host has come to take its name and place. It will be removed when that one has its data. */
  readonly isReplaced: boolean
  /** Whether an operator has declared it dead. It will be removed when others have its data. */
  readonly isRemoving: boolean
  /** See `HostView.isDeadHeir`. */
  readonly isDeadHeir?: boolean
  /** Whether this host has heard that it stops cleanly, and has not seen it start since. */
  readonly isStopping?: boolean
  /** As in its row. A host knows its own even while rows cannot have it. */
  readonly succession?: SuccessionNotice | undefined
}

/** The state that survives a restart of the host. */
export interface ClusterState {
  readonly cluster: ClusterShape
  readonly members: readonly Member[]
  readonly table: BucketTable
  /** The ring to which this host has promised to write. */
  readonly promised?: Promised | undefined
  /** The latest run of each member, by uid. This host's own run is listed once it is confirmed. */
  readonly runs?: readonly (readonly [uid: number, run: HostRun])[]
  /** Releases up to 0.9.0 ignore it, and save none. */
  readonly outage?: Outage | undefined
  /** Only with the setting `replaces`. Releases up to 0.9.0 ignore it. */
  readonly succession?: Succession | undefined
  /** This host's former uid, until it has joined under its new one. Releases up to 0.9.0 ignore it. */
  readonly formerly?: number | undefined
}

/**
 * How far the check of a host's run has got. `asking`: whether another host knows a later run. `claiming`: the others are to
 * record this run. `confirmed`: all members have recorded it.
 */
export const runStages = Object.freeze(['asking', 'claiming', 'confirmed'] as const)

/** What a host says about its run. */
export interface RunClaim {
  /** Id of its cluster; '' if it has none yet. */
  readonly cluster: string
  readonly history: RunHistory
  readonly stage: (typeof runStages)[number]
  /** Whether it is still waiting for verdicts, and sends no other gossip. */
  readonly isHeld: boolean
  /** Digest of its bucket table; earlier releases send none. */
  readonly table?: number
}

/** Proof that a member was alive when its heartbeat counter had this value. */
export interface Beat {
  readonly uid: number
  readonly incarnation: number
  readonly heartbeat: number
}

/** Part of every message between the agents of a cluster. */
export interface Gist extends Beat {
  /** Id of the cluster. The uid, incarnation and heartbeat are the sender's. */
  readonly cluster: string
  /** The sender's name. */
  readonly from: string
  /** Digest of the sender's view. If it differs, the two hosts exchange rows. */
  readonly view: number
  /** Digest of the sender's bucket table. */
  readonly table: number
  readonly news: readonly Brief[]
  /** Heartbeats that the sender has just received directly. */
  readonly beats: readonly Beat[]
}

/** Digest of one row in a view. */
export interface RowDigest {
  readonly uid: number
  readonly digest: number
}

/** Handled by the gossip agent of another host, `HOST.system.gossip-agent`. */
export type SwimMessage =
  /** Asks whether the host is alive and is the one with the uid `target`. The reply is `gossip-ack`. */
  | { readonly kind: 'gossip-probe'; readonly gist: Gist; readonly target: number; readonly replyTo: Ref<SwimMessage> }
  /** Asks the receiver to probe `target`. The reply is `gossip-ack` if it is alive, `gossip-nack` if it does not reply. */
  | {
      readonly kind: 'gossip-relay'
      readonly gist: Gist
      readonly target: number
      readonly name: string
      readonly replyTo: Ref<SwimMessage>
    }
  /**
   * `wallMs` is the wall clock of the probed host. It is missing if another host forwards the reply, and in replies from earlier
   * releases.
   */
  | { readonly kind: 'gossip-ack'; readonly gist: Gist; readonly target: number; readonly wallMs?: number }
  /** The target did not reply to a relayed probe. */
  | { readonly kind: 'gossip-nack'; readonly gist: Gist; readonly target: number }
  /** News of members, without a request. */
  | { readonly kind: 'gossip-news'; readonly gist: Gist }
  /** Digests of all rows of the sender. The reply is `gossip-rows`. */
  | { readonly kind: 'gossip-sync'; readonly gist: Gist; readonly digests: readonly RowDigest[] }
  /** Complete rows. `wants` lists the uids whose rows the sender needs; `more` is the number of rows that did not fit. */
  | {
      readonly kind: 'gossip-rows'
      readonly gist: Gist
      readonly members: readonly Member[]
      readonly wants: readonly number[]
      readonly more: number
    }
  /** Bucket properties: all of them, or only the changed ones. `wantsReply` asks for the receiver's table. */
  | { readonly kind: 'gossip-table'; readonly gist: Gist; readonly table: BucketTable; readonly wantsReply: boolean }
  /**
   * Sent to all hosts by one that asks to be let in. `founded`: it has founded a cluster of its own, which it would give up.
   * `formerly`: the uid that it had before it lost its data; 0 if there is none. A member sends it too, to have its `run`
   * checked; `isKnock` tells the two apart. The reply to that is `gossip-verdict`.
   */
  | {
      readonly kind: 'gossip-hello'
      readonly member: Member
      readonly founded: boolean
      readonly formerly: number
      readonly run?: RunClaim | undefined
      readonly isKnock?: true
      /** Whether it is set up to found its datacenter. Releases up to 0.6.0 do not say. */
      readonly foundsDatacenter?: boolean | undefined
    }
  /** Judges the run with the id `run`. The `gist` lets hosts of earlier releases take it for plain gossip. */
  | {
      readonly kind: 'gossip-verdict'
      readonly gist: Gist
      readonly run: string
      /**
       * `passed`: the sender knows no later run. `recorded`: it has also saved this one. `outdated`: it knows a later run or
       * identity. `alive`: it has just heard from a process of that host. `copy`: it is that host. `gone`: the host has left or
       * was removed. `foreign`: the sender belongs to another cluster.
       */
      readonly verdict: 'passed' | 'recorded' | 'outdated' | 'alive' | 'copy' | 'gone' | 'foreign'
      /** Uids of the members that the sender suspects or considers down. */
      readonly away: readonly number[]
      /** For `passed`, if the host is held: the sender's table, so that the host does not begin with outdated properties. */
      readonly table?: BucketTable | undefined
      /** For `outdated`: the run that the directory lacks. */
      readonly later?: HostRun | undefined
      /** For `outdated`: the uid that the host has to give up. Releases up to 0.9.0 do not say. */
      readonly uid?: number
      /** For `outdated`: set if the reason is that the host has gained keys while it was declared dead. */
      readonly isDeadHeir?: true
      /** For `outdated` the sender's row, and for `gone` the receiver's. */
      readonly members?: readonly Member[]
    }
  /** Lets the host in. `ticket` and `seat` are the incarnation and the seat that it must take. For `table` see `gossip-table`. */
  | {
      readonly kind: 'gossip-welcome'
      readonly cluster: ClusterShape
      readonly from: string
      readonly uid: number
      readonly ticket: number
      readonly seat: number | undefined
      /** Weight and place of the host's former identity, if it replaces one. */
      readonly weight?: number | undefined
      readonly place?: string | undefined
      /** Whether it must wait until a plan with its join is committed. */
      readonly waits?: boolean | undefined
      readonly table: BucketTable
    }
  /** Refuses the host. `holder` is the uid of the living host with the same name; 0 if there is another reason. */
  | {
      readonly kind: 'gossip-unwelcome'
      readonly uid: number
      readonly holder: number
      readonly why: string
      /** Set if the host, or its former identity, is no longer a member. */
      readonly isRemoved?: true | undefined
    }

/** Handled by the gossip agent of a host: `HOST.system.gossip-agent`. */
export type GossipMessage =
  | SwimMessage
  /**
   * Sets and clears properties of a bucket, and spreads them at once. A bucket that has none left no longer counts towards the
   * limit. The reply is `bucket-set` or `refused`.
   */
  | {
      readonly kind: 'set-bucket'
      readonly bucket: string
      readonly properties: Partial<BucketProperties>
      readonly cleared?: readonly (keyof BucketProperties)[] | 'all'
      /** For a drop: the version of the properties that it removes. If the bucket has another one, nothing changes. */
      readonly dropsVersion?: number
      /** See `BucketEntry`. Default: as before. */
      readonly isUnconfirmed?: boolean
      readonly replyTo: Ref<BucketReply>
    }
  /** From a coordinator of this host: saves the datacenter that decides locks. There is no reply. */
  | { readonly kind: 'save-lock-home'; readonly home: string }
  /** Makes this host give up its place on the ring, hand over its data, and stop. The reply is `change-told` or `refused`. */
  | { readonly kind: 'leave'; readonly order: ChangeOrder; readonly ignoresRoom?: boolean; readonly replyTo: Ref<ChangeReply> }
  /** Removes a dead host; forwarded to the host that is already responsible for it. The reply is the same as for `leave`. */
  | {
      readonly kind: 'remove'
      readonly name: string
      readonly order: ChangeOrder
      /** The operator accepts that writes may be lost, and that fewer hosts may remain than a bucket has replicas. */
      readonly acceptsLoss?: boolean
      readonly ignoresRoom?: boolean
      readonly isPassedOn?: true
      readonly replyTo: Ref<ChangeReply>
    }
  /** Removes a datacenter whose hosts are all down for good. The reply is `datacenter-removed` or `refused`. */
  | { readonly kind: 'remove-datacenter'; readonly dc: string; readonly replyTo: Ref<DatacenterReply> }
  /** An operator's request about staged changes; forwarded to the host that keeps them. The reply is `plan-told` or `refused`. */
  | { readonly kind: 'plan'; readonly order: PlanOrder; readonly isPassedOn?: true; readonly replyTo: Ref<PlanReply> }
  /** Asks how far the hosts' wall clocks are apart. The reply is `clocks`. */
  | { readonly kind: 'describe-clocks'; readonly replyTo: Ref<ClocksReply> }
  | DescribeReach
  /** From the inspector of this host, which this agent asks for its disk. */
  | { readonly kind: 'host-machine'; readonly machine: MachineFacts }
  /** From the data threads of this host while it is drained: the hints that they still have. */
  | HintsListed
  /** From the transfer agent: everything that this host will own in the future ring has arrived. For `epoch` see `arrivalOf`. */
  | { readonly kind: 'arrived'; readonly epoch: string }
  /**
   * From a coordinator of this host: its thread has no requests in flight that started under any ring but the one with this
   * `epoch`, or without knowing these changes of n.
   */
  | { readonly kind: 'settled'; readonly thread: ThreadAddress; readonly epoch: string; readonly resizes?: string }
  /**
   * From the work keeper: this host has completed its exchanges for these changes of n, see `resizesOf`. `isComplete`: all hosts
   * have, in this `ring`.
   */
  | { readonly kind: 'filled'; readonly resizes: string; readonly ring: string; readonly isComplete: boolean }
  /** Timers of the gossip agent. */
  | { readonly kind: 'round' }
  | { readonly kind: 'spread' }
  | { readonly kind: 'publish' }
  | { readonly kind: 'probe-late'; readonly sequence: number }
  | { readonly kind: 'probe-over'; readonly sequence: number }
  | { readonly kind: 'suspicion-over'; readonly uid: number; readonly incarnation: number }

/** Start the change, cancel it (possible until the ring has changed), or only report its status. */
export type ChangeOrder = 'begin' | 'give-up' | 'tell'

/** Status of a host's change of place on the ring. */
export type ChangeReply =
  | {
      readonly kind: 'change-told'
      readonly host: string
      /**
       * Current standing of the host: `joining`, `up`, `leaving`, `drained`, `left` or `removed`; `removing` while others fetch
       * the data of a dead host.
       */
      readonly stands: string
      /** What the change is waiting for, in sentences; empty if there is no change. */
      readonly waitsFor: readonly string[]
      /** What a removal in progress may lose. */
      readonly warning?: string
    }
  | Refused

/** Replies to `remove-datacenter`. */
export type DatacenterReply =
  { readonly kind: 'datacenter-removed'; readonly dc: string; readonly hosts: readonly string[] } | Refused

/** Offset of one host's wall clock from those of the others. */
export interface HostClockOffset extends ClockOffset {
  readonly uid: number
}

/** Living hosts whose clocks this one has read, including itself; empty if there is no other. */
export interface ClocksReply {
  readonly kind: 'clocks'
  readonly clocks: readonly HostClockOffset[]
}

export type { WantedChange }

/** What an operator, or the autoscaler, wants of the plan. */
export type PlanOrder =
  | { readonly what: 'tell' | 'pause' | 'resume' | 'abort' }
  /** `ignoresRoom`: the plan begins even if the disks are expected to lack room for it. */
  | { readonly what: 'commit'; readonly ignoresRoom?: boolean }
  | { readonly what: 'stage'; readonly change: WantedChange }
  /** From the autoscaler on the same host: creates and commits a plan with these changes, unless there is a plan already. */
  | { readonly what: 'submit'; readonly changes: readonly WantedChange[] }
  /** Pace for each host; 0: no limit. */
  | { readonly what: 'throttle'; readonly bytesPerSecond: number }
  /** No healing for this long; 0 ends a postponement. */
  | { readonly what: 'postpone'; readonly ms: number }

/** What the cluster does about a host that is down, as one host sees it. */
export interface HealingStatus {
  readonly stands: 'waiting' | 'postponed' | 'blocked' | 'under way'
  /** Absent if healing is postponed while no host is down. */
  readonly host?: string
  /** Time until the cluster acts; absent if it will not. */
  readonly leftMs?: number
  readonly postponedMs: number
  /** A sentence without the times. */
  readonly text: string
}

/** Replies to `plan`. */
export type PlanReply =
  | {
      readonly kind: 'plan-told'
      readonly cluster: ClusterShape
      /** Highest n of any bucket. */
      readonly hostsNeeded: number
      /** All values of n that any bucket uses. Hosts of 0.9.0 and earlier leave it out. */
      readonly replicaCounts?: readonly number[]
      /**
       * The members as the replying host sees them. The plan, its progress, and the rings before and after it are derived from
       * them.
       */
      readonly members: readonly Member[]
      /** What the current change is waiting for, in sentences. */
      readonly waitsFor: readonly string[]
      readonly healing?: HealingStatus
      /** The changes of an operator's plan that was completed or aborted a moment ago. */
      readonly ended?: readonly StagedChange[]
    }
  | Refused

/** Replies to `set-bucket`. */
export type BucketReply = { readonly kind: 'bucket-set' } | Refused

/** The message of one kind. */
export type Gossip<K extends GossipMessage['kind']> = Extract<GossipMessage, { kind: K }>

export function gossipAgentOf(host: string): Ref<GossipMessage> {
  return refTo(addressOf(threadAddressOf(host, 'system'), 'gossip-agent'))
}
