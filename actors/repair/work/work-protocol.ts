import { addressOf, type Ref, refTo, threadAddressOf } from '../../../bus/bus.ts'
import type { Comparison } from '../../../model/repair/comparison.ts'
import type { WorkKind } from '../../../model/repair/work-kinds.ts'

/** Hosts up to 0.5.0 also have `replicate/DC`, which sends another datacenter the writes that it lacks. */
type AnyWorkKind = WorkKind | 'replicate'

/** Progress of a run. The names depend on the kind of work (`keys`, `bytes`, `repaired`, …). */
export type WorkFigures = Readonly<Record<string, number>>

/**
 * Arguments of a worker actor, which holds the lease of one item. The worker sends `renew` in `start` and every
 * `workRenewMs` (`worker.ts`), and stops if the reply is `lapsed`. After a crash it is restarted with the same arguments, and
 * continues under the same lease.
 */
export interface WorkArguments {
  /** Name of the item: `KIND/SUBJECT`. */
  readonly job: string
  /** The host or thread that the work is about. If that host is no longer a member, its uid in 8 hex digits. */
  readonly subject: string
  /** Increases with each lease of the item. A worker with a lower fence has lost its lease. */
  readonly fence: number
  /** Set when the item's host comes back or this host starts; cleared when a run completes. */
  readonly afterReturn?: boolean
}

/** How long a lease is valid after the last `renew`. */
export const workLeaseMs = 5_000
/** How often a worker sends `renew`, at least. */
export const workRenewMs = 1_000
export const linkFullMs = 4_000

/** Handled by the work keeper of a host: `HOST.system.work-keeper`. */
export type WorkMessage =
  /** Renews a worker's lease; sent every `workRenewMs`. There is a reply, `lapsed`, only if the fence is outdated. */
  | {
      readonly kind: 'renew'
      readonly job: string
      readonly fence: number
      readonly figures: WorkFigures
      readonly replyTo: Ref<WorkReply>
    }
  /** Sent by a worker just before it exits. `again`: there is more to do soon (for a handoff, hints are left). */
  | {
      readonly kind: 'done'
      readonly job: string
      readonly fence: number
      readonly figures: WorkFigures
      readonly again: boolean
      /** Whether the run covered only some partitions, as it does after a host has come back. A full run follows soon. */
      readonly isPart?: boolean
      /** Time until the next run, if the worker keeps its own schedule. */
      readonly restMs?: number
    }
  /** The worker of an exchange has made progress. It is ignored if the fence is outdated. */
  | { readonly kind: 'keep-comparison'; readonly job: string; readonly fence: number; readonly comparison: Comparison }
  /** Sent by such a worker as it starts, also after a crash. */
  | { readonly kind: 'recall-comparison'; readonly job: string; readonly replyTo: Ref<ComparisonKept> }
  /**
   * Sent by the coordinators of this host, which have hints for the hosts with these uids. Their handoffs run soon, and are
   * repeated until one ends without `again`. If no member has the uid, it gets an item of its own, `handoff/UIDHEX` (8 hex
   * digits).
   */
  | { readonly kind: 'hints-pending'; readonly targets: readonly number[] }
  /**
   * Runs all items of these kinds now. Items that are running start again when they end. With `doubts`, the host first has
   * its stored trees checked. The reply is `work`, as it was before.
   */
  | { readonly kind: 'run'; readonly kinds: readonly AnyWorkKind[]; readonly doubts?: true; readonly replyTo: Ref<WorkReply> }
  /** Sent by a check of epochs that has found no hints. The first exchange with this host after a return need not wait for any. */
  | { readonly kind: 'owners-differ'; readonly host: string }
  /**
   * Sent every `linkFullMs` by a sender whose backlog fills the link to this datacenter. A bridge would send the same records
   * again, so it gives way. Releases up to 0.5.0 ignore it.
   */
  | { readonly kind: 'link-full'; readonly dc: string }
  | DescribeWork

export interface ComparisonKept {
  readonly kind: 'comparison-kept'
  readonly comparison: Comparison | undefined
}

export function workKeeperOf(host: string): Ref<WorkMessage> {
  return refTo(addressOf(threadAddressOf(host, 'system'), 'work-keeper'))
}

/** Lists all items. The reply is `work`. */
export interface DescribeWork {
  readonly kind: 'describe-work'
  /**
   * Asks only whether an exchange with a host has begun and completed within this time. If not, one runs soon. The reply is then
   * `compared`. Earlier releases ignore this member.
   */
  readonly exchange?: { readonly host: string; readonly withinMs: number }
  readonly replyTo: Ref<WorkReply>
}

/** Replies of the work keeper; workers handle `lapsed`. */
export type WorkReply =
  /** Another worker holds the lease: stop, and change nothing more. */
  | { readonly kind: 'lapsed' }
  | { readonly kind: 'work'; readonly host: string; readonly items: readonly WorkItem[] }
  | { readonly kind: 'compared'; readonly isCompared: boolean }

/** How a piece of work lost its worker, and what took over. */
export interface WorkLoss {
  /** When the keeper noticed it, in milliseconds since 1970. */
  readonly at_ms: number
  /** The worker crashed, did not renew its lease, or could not be started. */
  readonly cause: 'crash' | 'silence' | 'start'
  /** `restarted`: the same worker, under its lease. `new`: another one, with a higher fence. Null: none yet. */
  readonly successor: 'restarted' | 'new' | null
  /** Whether a run has completed since, with nothing left to do. */
  readonly completed: boolean
}

/** The progress of an exchange. */
export interface ComparisonShown {
  /** Partitions that the two hosts share, and how many of them the current or last comparison has done. */
  readonly partitions: number
  readonly compared: number
  /** Partitions that cannot count yet, since a host is checking its stored tree against the records. */
  readonly checking: number
  /** Partitions that differ, and have a pass or wait for one. */
  readonly differing: number
  /** About how many keys the passes in progress have done, and have in all. */
  readonly keys_done: number
  readonly keys: number
  /** The partition that has gone uncompared for the longest time, and that time. It is null if the hosts share none. */
  readonly oldest_partition: number | null
  readonly uncompared_ms: number
}

/** A piece of work, as `work` lists it. */
export interface WorkItem {
  readonly job: string
  readonly kind: AnyWorkKind
  readonly subject: string
  /** An exchange is `running` until its comparison is complete, also between two workers. */
  readonly state: 'waiting' | 'running'
  /** Whether the work can run now: its host is reachable. `clear` needs all hosts to be up, and none joining or leaving. */
  readonly ready: boolean
  readonly fence: number
  /** How often a lease expired or a worker crashed since the host started. */
  readonly lost: number
  /** The latest of these losses. */
  readonly last_loss?: WorkLoss
  /** Full runs since the host started; of an exchange, only complete comparisons. The next one covers what was written before it began. */
  readonly runs: number
  /** What `runs` was after the latest run that left nothing to do; 0 if none has. Releases up to 0.4.0 leave it out. */
  readonly last_complete_run?: number
  /** Whether work may be left, as after a run that ended early. Earlier releases leave it out. */
  readonly unfinished?: boolean
  /** Of an exchange that has begun. Releases up to 0.4.0 leave it out. */
  readonly comparison?: ComparisonShown
  /** Figures of the current run, or of the last one. */
  readonly figures: WorkFigures
  /** Sums over all runs since the host started. */
  readonly totals: WorkFigures
}
