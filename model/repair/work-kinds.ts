import type { LogPart } from '../log/log-part.ts'

/**
 * What a host has one item of a kind for. That is the item's *subject*.
 *
 * - `hint target`: each other host, and each removed one that still has hints here; ready while it is reachable
 * - `neighbour`: each host that shares partitions with this one, and has a higher uid; ready while it is reachable
 * - `datacenter peer`: each host of another datacenter with which this one compares partitions
 * - `thread`: each data thread
 * - `settled host`: this host; ready while all hosts are up, and none joins or leaves
 * - `cluster`: the cluster, on only one of its hosts
 */
export type WorkScope = 'hint target' | 'neighbour' | 'datacenter peer' | 'thread' | 'settled host' | 'cluster'

/**
 * When a kind of work runs; docs/failure-modes.md#timeouts-and-intervals lists that for operators. Each interval is drawn at
 * random from ¾ to 5/4 of its value, so that hosts and items do not run in lockstep.
 */
export interface Rhythm {
  /** How long a due item gives way to kinds with a lower `yieldMs`. */
  readonly yieldMs: number
  /** The shortest and the longest delay before the first run. */
  readonly firstMs: readonly [least: number, most: number]
  readonly periodMs: number
  /** Replaces `periodMs` while work may be left, although the last run ended well. */
  readonly unfinishedMs?: number
  /** Delay after a run that left something to do. */
  readonly againMs: number
  /** Delay after the item's host came back, and after a change that `follows` names. */
  readonly backMs: number
  /** A change of the ring, or of a bucket's n, makes it due. */
  readonly follows?: readonly ('ring' | 'n')[]
}

export interface WorkKindRow {
  /** The kind of actor that does one run. */
  readonly agent: string
  readonly logPart: LogPart
  readonly scope: WorkScope
  readonly rhythm: Rhythm
  /** Set if a run is part of a comparison of trees, which may take many runs. */
  readonly compares?: true
  /** What the console calls an item. */
  readonly words: (subject: string) => string
}

const table = {
  handoff: {
    agent: 'handoff-agent',
    logPart: 'repair',
    scope: 'hint target',
    rhythm: { yieldMs: 0, firstMs: [0, 1_000], periodMs: 60_000, unfinishedMs: 10_000, againMs: 1_000, backMs: 200 },
    words: host => `hand off hints to ${host}`
  },
  exchange: {
    agent: 'exchange-agent',
    logPart: 'repair',
    scope: 'neighbour',
    rhythm: { yieldMs: 30_000, firstMs: [0, 10_000], periodMs: 20_000, againMs: 2_000, backMs: 4_000, follows: ['ring'] },
    compares: true,
    words: host => `compare replicas with ${host}`
  },
  scrub: {
    agent: 'scrub-agent',
    logPart: 'repair',
    scope: 'thread',
    // A host that has just started has more urgent work. The first run reads the stored schedule, and each plans the next.
    rhythm: { yieldMs: 600_000, firstMs: [450_000, 750_000], periodMs: 86_400_000, againMs: 5_000, backMs: 86_400_000 },
    words: thread => `scrub the records of thread ${thread}`
  },
  /** Evicts strays. Its name is public, and has nothing to do with a clear of keys. */
  clear: {
    agent: 'stray-agent',
    logPart: 'moves',
    scope: 'settled host',
    rhythm: { yieldMs: 60_000, firstMs: [0, 60_000], periodMs: 600_000, againMs: 15_000, backMs: 10_000, follows: ['ring', 'n'] },
    words: () => 'delete data that it no longer owns'
  },
  scale: {
    agent: 'autoscaler',
    logPart: 'moves',
    scope: 'cluster',
    // A run does not end by itself: it lasts as long as this host is the leader.
    rhythm: { yieldMs: 0, firstMs: [0, 1_000], periodMs: 1_000, againMs: 1_000, backMs: 1_000 },
    words: () => 'autoscale the cluster'
  },
  bridge: {
    agent: 'exchange-agent',
    logPart: 'repair',
    scope: 'datacenter peer',
    // An item is also new when its datacenter is back. The senders then need time to report a backlog.
    rhythm: { yieldMs: 60_000, firstMs: [5_000, 15_000], periodMs: 60_000, againMs: 5_000, backMs: 5_000, follows: ['ring'] },
    compares: true,
    words: host => `compare replicas with ${host}, in another datacenter`
  }
} as const satisfies Readonly<Record<string, WorkKindRow>>

export type WorkKind = keyof typeof table
export type WorkAgent = (typeof table)[WorkKind]['agent']

/**
 * The kinds of background work that the work keeper leases to workers. An item is named `KIND/SUBJECT`. Schedules, metrics, log
 * parts and the console's words are derived from this table.
 * @see docs/internals/extending.md#add-a-kind-of-background-work
 */
export const workKinds: Readonly<Record<WorkKind, WorkKindRow>> = table

export const workKindNames = Object.keys(table) as readonly WorkKind[]

/** Hosts of other releases may name other kinds. */
export function workKindNamed(name: string): WorkKindRow | undefined {
  return Object.hasOwn(table, name) ? table[name as WorkKind] : undefined
}
