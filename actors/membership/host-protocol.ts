import { addressOf, type Ref, refTo, threadAddressOf } from '../../bus/bus.ts'
import type { Context } from '../../runtime/actor.ts'
import type { AuditCheck, AuditFound, AuditQuery } from '../../model/audit/audit-note.ts'
import type { LoadSample } from '../../model/autoscale/load.ts'
import type { BusyNames } from '../../model/busiest/load-history.ts'
import type { HistoryShown } from '../../model/history/figure-history.ts'
import type { LinesFound, LogQuery } from '../../model/log/log-line.ts'
import type { LogLevelsChange, PartLevel } from '../../model/log/part-levels.ts'
import type { DataBytes, MachineFacts } from '../../model/machine-facts.ts'
import type { PeerConnection } from '../../model/membership/peer-connection.ts'
import type { ActorDescription } from '../../runtime/actor.ts'
import type { ActorAnswer, ActorOrder } from '../../runtime/inspection/actor-order.ts'
import type { ProfileTable } from '../../runtime/inspection/cpu-profile.ts'
import type { ScaleOrder } from '../moves/autoscaler-protocol.ts'
import type { DescribeReach } from './reach-protocol.ts'
import type { Refused } from '../coordinator/coordinator-protocol.ts'
import type { CrashLoop } from '../../runtime/supervision/crash.ts'

/** Handled by the inspector on a host's main thread: `HOST.main.host`. */
export type HostMessage =
  /** Describes the host's supervision tree; `brief`: only whether the host is ready. The reply is `host-description`. */
  | { readonly kind: 'describe-host'; readonly brief?: boolean | undefined; readonly replyTo: Ref<HostReply> }
  /** Returns the metrics of all threads as Prometheus text. The reply is `host-metrics`. */
  | { readonly kind: 'collect-metrics'; readonly replyTo: Ref<HostReply> }
  /**
   * Returns the latest figures of this host, at most `samplesMax` of each, or only the current values if `isLive`. The reply is
   * `host-history`.
   */
  | { readonly kind: 'read-history'; readonly samplesMax: number; readonly isLive: boolean; readonly replyTo: Ref<HostReply> }
  /** Finds entries of the host's audit. The reply is `host-audit`, or `refused` if it cannot be read. Earlier releases do not answer. */
  | { readonly kind: 'read-audit'; readonly query: AuditQuery; readonly replyTo: Ref<HostReply> }
  /** Checks whether the files of the audit were changed. The reply is `audit-checked`, or `refused`. */
  | { readonly kind: 'check-audit'; readonly replyTo: Ref<HostReply> }
  /** Changes the levels of the host's log, or only reads them. The reply is `log-levels`. Earlier releases do not answer. */
  | ({ readonly kind: 'change-log-levels'; readonly replyTo: Ref<HostReply> } & LogLevelsChange)
  /** Searches the latest lines of the host's log. The reply is `host-log`. Earlier releases do not answer. */
  | { readonly kind: 'read-log'; readonly query: LogQuery; readonly replyTo: Ref<HostReply> }
  /** Passed on to the gossip agent. Earlier releases do not answer. */
  | DescribeReach
  /**
   * Describes the connections to other hosts; unless `isWhole`, only those that are missing. The reply is `host-connections`.
   * Earlier releases do not answer.
   */
  | { readonly kind: 'describe-connections'; readonly isWhole: boolean; readonly replyTo: Ref<HostReply> }
  /** Returns the busiest clients, buckets and keys of the last hour. The reply is `host-busiest`. Earlier releases do not answer. */
  | { readonly kind: 'read-busiest'; readonly replyTo: Ref<HostReply> }
  /**
   * Starts a CPU profile of a thread. The reply is `profile-state`, or `refused` if the thread does not exist or another profile
   * is running.
   */
  | { readonly kind: 'begin-profile'; readonly thread: string; readonly seconds: number; readonly replyTo: Ref<HostReply> }
  /** Describes the last profile. The reply is `profile-state`, or `refused` if there is none. */
  | { readonly kind: 'describe-profile'; readonly rowsMax: number; readonly replyTo: Ref<HostReply> }
  /**
   * Reads a part of the profile's file. The reply is `profile-piece`, or `refused` if the file is gone or was too large to keep.
   */
  | { readonly kind: 'read-profile'; readonly id: string; readonly offset: number; readonly replyTo: Ref<HostReply> }

  /**
   * Shows, watches or changes one actor, `NAME` or `THREAD.NAME`. The reply is `actor-answer`, or `refused`. Earlier releases do
   * not answer.
   */
  | { readonly kind: 'order-actor'; readonly actor: string; readonly order: ActorOrder; readonly replyTo: Ref<HostReply> }
  /**
   * Records actors for some time. The reply is `recording-state`, or `refused` if there is no such actor, or a recording is
   * running. Earlier releases do not answer any of the four recording messages.
   */
  | ({ readonly kind: 'begin-recording'; readonly replyTo: Ref<HostReply> } & RecordingRequest)
  /** Describes the last recording. The reply is `recording-state`, or `refused` if there is none. */
  | { readonly kind: 'describe-recording'; readonly replyTo: Ref<HostReply> }
  /** Ends the recording. The reply is the same as for `describe-recording`. `discards`: also delete the recording. */
  | { readonly kind: 'end-recording'; readonly discards: boolean; readonly replyTo: Ref<HostReply> }
  /** Reads a part of the recording's file. The reply is `recording-piece`, or `refused` if it is gone or still running. */
  | { readonly kind: 'read-recording'; readonly id: string; readonly offset: number; readonly replyTo: Ref<HostReply> }
  /** Describes the machine: disk, memory, limits. The reply is `host-machine`. Earlier releases do not answer. */
  | { readonly kind: 'describe-machine'; readonly replyTo: Ref<HostReply> }
  /**
   * Starts a compaction unless one is running, or describes the last one. The reply is `compaction-state`, or `refused`. Releases
   * before wire version 11 do not answer.
   */
  | (CompactionTerms & { readonly kind: 'begin-compaction' | 'describe-compaction'; readonly replyTo: Ref<HostReply> })
  /** A good backup that began at this time is complete. The reply is `backup-noted`. Earlier releases do not answer. */
  | { readonly kind: 'note-backup'; readonly beganMs: number; readonly replyTo: Ref<HostReply> }
  /** Returns load figures of this host. The reply is `host-load`. */
  | { readonly kind: 'measure-load'; readonly replyTo: Ref<HostReply> }
  /** From the autoscaler of this host: a request to start or stop hosts. The reply is `scaled` or `refused`. */
  | { readonly kind: 'scale'; readonly order: ScaleOrder; readonly replyTo: Ref<HostReply> }
  /** From the gossip agent: this host has left the cluster, so its process may exit. */
  | { readonly kind: 'left' }

/** Replies of the inspector. */
export type HostReply =
  | {
      readonly kind: 'host-description'
      readonly host: string
      readonly tree: ActorDescription
      /** Only set if requested; earlier releases leave it out. */
      readonly readiness?: HostReadiness | undefined
      readonly data?: DataBytes | undefined
      readonly uptimeSeconds?: number | undefined
      /** Whether its disk has no room for new values. Releases up to 0.6.0 leave it out. */
      readonly lacksRoom?: boolean | undefined
      /** See `HostRoom`. Earlier releases leave it out. */
      readonly blocksPuts?: boolean | undefined
      readonly crashLoops?: readonly CrashLoop[] | undefined
    }
  | { readonly kind: 'host-metrics'; readonly host: string; readonly text: string }
  | ({ readonly kind: 'host-history'; readonly host: string } & HistoryShown)
  | ({ readonly kind: 'host-audit'; readonly host: string } & AuditFound)
  | ({ readonly kind: 'audit-checked'; readonly host: string } & AuditCheck)
  | { readonly kind: 'log-levels'; readonly host: string; readonly levels: readonly PartLevel[] }
  | ({ readonly kind: 'host-log'; readonly host: string } & LinesFound)
  | ({ readonly kind: 'host-connections' } & HostConnections)
  | ({ readonly kind: 'host-busiest' } & BusiestShown)
  | ({ readonly kind: 'profile-state'; readonly host: string } & ProfileState)
  | ({ readonly kind: 'profile-piece' } & ProfilePiece)
  | { readonly kind: 'actor-answer'; readonly host: string; readonly actor: string; readonly answer: ActorAnswer }
  | ({ readonly kind: 'recording-state'; readonly host: string } & RecordingState)
  | ({ readonly kind: 'recording-piece' } & ProfilePiece)
  | { readonly kind: 'host-machine'; readonly machine: MachineFacts }
  | ({ readonly kind: 'compaction-state'; readonly host: string } & CompactionState)
  | { readonly kind: 'host-load'; readonly sample: LoadSample }
  | { readonly kind: 'scaled' }
  | { readonly kind: 'backup-noted' }
  | Refused

/** How a host is connected to the others. */
export interface HostConnections {
  /** Routes of its nats-server to those of its datacenter; null if it has none of its own, or the server does not answer. */
  readonly routes: readonly PeerConnection[] | null
  /** Direct links from its threads. There are none to hosts that it rarely talks to. */
  readonly links: readonly PeerConnection[]
}

/** What causes most of a host's load. */
export interface BusiestShown {
  readonly clients: BusyNames
  readonly buckets: BusyNames
  /** Each name is a `Key`. */
  readonly keys: BusyNames
}

/** Whether a host can serve. */
export interface HostReadiness {
  /** Whether it is a member of the ring, answers requests, and sees a quorum of every partition: `/readyz`. */
  readonly ready: boolean
  /** What is missing, in sentences; empty if ready. */
  readonly missing: readonly string[]
  /**
   * Whether the host itself can take requests, whatever the state of the others: `/healthz?ready`. If this required a quorum,
   * hosts could not be started one by one after all of them had stopped.
   */
  readonly serves: boolean
  /** Set if load may be all that keeps it from serving. Hosts before wire version 22 leave it out. */
  readonly strain?: Strain
}

/** `overloaded`: a host refuses its own test requests. `late`: they time out, which an overload and a hang both cause. */
export type Strain = 'overloaded' | 'late'

/** A host's last CPU profile, which covers one thread. */
export interface ProfileState {
  readonly id: string
  readonly thread: string
  readonly seconds: number
  readonly state: 'running' | 'done' | 'failed'
  /** Time left to record. Processing takes a moment more. */
  readonly left_ms: number
  /** Why it failed; otherwise ''. */
  readonly error: string
  /** Size of the file for Chrome DevTools; 0 until it is done. */
  readonly file_bytes: number
  /** null until it is done. */
  readonly table: ProfileTable | null
}

/** Whether a table packs its records with dictionaries. */
export type Packing = 'on' | 'off'

/** What a compaction does besides returning space. */
export interface CompactionTerms {
  /** Set if it also packs or unpacks the records. */
  readonly packing?: Packing | undefined
  /** Set if it also divides a table that is one file. */
  readonly divide?: true | undefined
}

/** A host's last compaction. */
export interface CompactionState extends CompactionTerms {
  readonly state: 'running' | 'done' | 'failed'
  /** Wall-clock time of its beginning, which also identifies it. */
  readonly began_ms: number
  /** From 0 to 1. */
  readonly done_share: number
  /** Size of all files of the host. */
  readonly bytes_before: number
  /** null until it is done. */
  readonly bytes_after: number | null
  /** Why it failed; otherwise ''. */
  readonly error: string
}

export interface RecordingRequest {
  readonly seconds: number
  /** `NAME`, `THREAD.NAME`, or a prefix followed by `*`. If empty, all actors except the vnodes are recorded. */
  readonly actors: readonly string[]
  readonly bytesMax: number
}

/** The last recording of a host's actors. */
export interface RecordingState {
  readonly id: string
  readonly state: 'running' | 'done'
  readonly left_ms: number
  /** Bytes recorded so far. */
  readonly bytes: number
  /** `THREAD.NAME` of each actor that was recorded from the beginning. */
  readonly actors: readonly string[]
  /** Why it has ended; '' while it is running. */
  readonly ended: string
  /** Size of the file; 0 until it is done. */
  readonly file_bytes: number
}

/** Part of the file of a profile or a recording. */
export interface ProfilePiece {
  readonly id: string
  readonly offset: number
  /** Size of the whole file. */
  readonly size: number
  readonly bytes: Uint8Array
}

/** Asks this host's inspector for its disk, among other facts. The reply is `host-machine`. */
export function askForMachine(
  correlation: number,
  timeoutMs: number,
  context: Pick<Context, 'host' | 'send' | 'replyRef'>
): void {
  const inspector = refTo<HostMessage>(addressOf(threadAddressOf(context.host, 'main'), 'host'))
  context.send(inspector, { kind: 'describe-machine', replyTo: context.replyRef<HostReply>(correlation) }, timeoutMs)
}
