import type { UserTable } from '../../model/access/user-table.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import type { Fault } from '../../model/fault.ts'
import type { HostRun, RunHistory } from '../../model/membership/host-run.ts'
import type { Member } from '../../model/membership/membership.ts'
import type { ScaleSettings } from '../moves/autoscaler-protocol.ts'
import type { ClusterShape, ClusterState } from '../membership/gossip-protocol.ts'
import type { Periods } from './periods.ts'

/** What the system thread provides to its actors. */
export interface SystemResources {
  /** Name of the cluster. */
  readonly clusterName: string
  /** This host's own membership entry. The gossip agent sets state, incarnation and heartbeat. */
  readonly self: Member
  /** Properties of a cluster that this host founds. */
  readonly birthShape: Omit<ClusterShape, 'id'>
  /** Whether the configuration names hosts to join. This host then waits for them, and does not found a cluster. */
  readonly joins: boolean
  /**
   * Whether new hosts must wait until a plan with their join is committed. This also applies to this host when it joins. Default
   * false.
   */
  readonly asksFirst?: boolean
  /** Name of the dead host whose place this one takes, if it is new. */
  readonly replaces?: string | undefined
  /** How long a host must be down before the cluster goes on without it. Default 0: never. */
  readonly healAfterMs?: number
  /** Whether three hosts may heal to two. Default false. */
  readonly healToTwo?: boolean
  /** The setting `storage.highWater`; undefined if there is no disk to measure, as in a simulation. */
  readonly diskHighWater?: number
  /**
   * Whether the configuration names no host of this datacenter. This host then founds the datacenter's ring, unless the cluster
   * already has one there.
   */
  readonly foundsDatacenter?: boolean
  readonly defaults: BucketProperties
  readonly clusterFile: ClusterFile
  /** undefined: the host's directory is not checked, as in a simulation of gossip alone. */
  readonly run?: RunPort
  readonly epochs?: EpochsPort
  /** undefined: the cluster has no users, as in a simulation. */
  readonly users?: UsersFile
  /** Called when this host was removed, or has left the cluster and the others know it. The process may then exit. */
  readonly left?: (isHealed: boolean) => void
  readonly gossip: GossipSettings
  /** Default `exchangeDefaults`. */
  readonly exchange?: ExchangeSettings
  /** Default `scrubDefaults`. */
  readonly scrub?: ScrubSettings
  /** Default `periodDefaults`. */
  readonly periods?: Periods | undefined
  /** undefined: the cluster is not scaled automatically. */
  readonly autoscale?: ScaleSettings | undefined
  /** Whether the host is starting or stopping. After a change, send `publish` to the gossip agent. */
  readonly isAside?: () => boolean
}

export interface ScrubSettings {
  /** Limit on the records read for verification. */
  readonly bytesPerSecond: number
  /** Mean pause between two passes. */
  readonly periodMs: number
}

export const scrubDefaults: ScrubSettings = Object.freeze({ bytesPerSecond: 8 * 1024 * 1024, periodMs: 86_400_000 })

/** Settings for the pace of exchanges, in bytes per second. */
export interface ExchangeSettings {
  readonly bytesPerSecondMax: number
}

export const exchangeDefaults: ExchangeSettings = Object.freeze({ bytesPerSecondMax: 16 * 1024 * 1024 })

export interface ClusterFile {
  load(): ClusterState | undefined
  /** Saves the state without blocking the thread. @param done called once it is durable or deferred, or with why it failed */
  save(state: ClusterState, done: (failure: string | undefined) => void): void
  /** Why a save is bound to fail now. A failed save crashes the gossip agent, so it refuses changes that can wait. */
  refusal?(): Fault | undefined
  /** The last state is only in memory until the host's directory is back. Meanwhile no other host may rely on it. */
  readonly isDeferred?: boolean
}

/** The runs that the host's directory lists, and what happens to the host if the others contradict them. */
export interface RunPort {
  /** As it is on disk. The last run is the current one. */
  history(): RunHistory
  /** The runs of the members, as they were saved with the last tick before this start. */
  readonly witnessed: readonly HostRun[]
  /** Starts to save a tick of the current run, together with the runs of the members. It may fail. */
  tick(witnessed: readonly HostRun[]): void
  /** The directory is an old copy: the host's threads must start over under a new uid. */
  outdated(): void
  /** The host must stop. @param why the cause, and what to do */
  refused(why: string): void
}

/** The epochs that the host's earlier runs have left: see `HostIdentity`. */
export interface EpochsPort {
  /** Their vnode ids. None of them mints in this run. */
  readonly unsettled: readonly number[]
  /** Every owner has all their versions, so later runs may continue them. */
  settle(): void
}

export interface UsersFile {
  load(): UserTable
  /** Saves all users without blocking the thread. @param done called once they are durable, or with why that failed */
  save(table: UserTable, done: (failure: Fault | undefined) => void): void
  /** Makes the doors of this host use these users. */
  use(table: UserTable): void
  /** The users that all doors of this host have accepted. */
  inUse(): UserTable
}

export interface GossipSettings {
  /** Time between two probes. It is stretched if this host itself is slow. */
  readonly periodMs: number
  /** How long to wait for a direct probe before other hosts are asked to probe. Less than half a period. */
  readonly probeTimeoutMs: number
  /** How long reads include a host after it has come back. */
  readonly backMs: number
}

/** Default settings. docs/failure-modes.md#timeouts-and-intervals has the times that follow from them. */
export const gossipDefaults: GossipSettings = Object.freeze({ periodMs: 500, probeTimeoutMs: 200, backMs: 600_000 })
