import type { Ref } from '../../bus/bus.ts'
import type { Key } from '../../model/key.ts'

/**
 * Handled by the change lister of a data thread: asks for that thread's changes in a bucket. The reply is `changes-listed`, sent
 * as soon as there is something to report, or after `waitMs`.
 */
export interface ListChanges {
  readonly kind: 'list-changes'
  /** Selects the keys that start with this: the bucket, then a key prefix. */
  readonly prefix: Key
  /** Vnode id in the thread's last reply. 0 in the first request, which lists changes from now on. */
  readonly vnode: number
  /** Where the last reply ended, for versions that the thread minted and for those that it merged from other replicas. */
  readonly minted: number
  readonly merged: number
  /** Whether to list merged versions, too. */
  readonly isMerging: boolean
  /**
   * Flat list `[vnode, from, recent, to, …]`: what the feed has from each thread, so that no replica has to repeat it. The feed
   * has all versions above `from` and up to `to`, and still remembers those above `recent`. The first request carries the marks
   * of a position instead: `[vnode, from, to, …]`.
   */
  readonly known: readonly number[]
  /** How long ago the feed began, and (`rememberedMs`) how far back it remembers what it has delivered. */
  readonly begunMs: number
  readonly rememberedMs: number
  readonly waitMs: number
  /** Whether the feed understands `movedFrom` and `carriedTo`. For earlier releases, a restart breaks the list. */
  readonly followsMoves?: boolean | undefined
  readonly replyTo: Ref<ChangesListed>
}

export interface ChangesListed {
  readonly kind: 'changes-listed'
  readonly vnode: number
  readonly minted: number
  readonly merged: number
  /** The list contains every change with a number above this one. */
  readonly from: number
  /** How long ago the list began or was interrupted, if that was after the last reply. Undefined if nothing is missing. */
  readonly brokenMs: number | undefined
  /** Set if the feed's place under this vnode id has new numbers since an orderly restart. The reply gives them, and no changes. */
  readonly movedFrom?: number | undefined
  /** Numbers up to this one are changes from before a restart. They say nothing about versions with these counters. */
  readonly carriedTo?: number | undefined
  /** Whether more changes can be listed right away. */
  readonly isMore: boolean
  /** Records that were minted within the time that the feed remembers, and their keys. */
  readonly keys: readonly Key[]
  readonly records: readonly Uint8Array[]
  /** How long ago the oldest of these records was minted. */
  readonly oldestMs: number
  /** Keys whose records the feed has to read, and how long ago each changed. */
  readonly others: readonly Key[]
  readonly agesMs: readonly number[]
  /** Those of `others` whose last value had a time to live. If they have no record any more, they have expired. */
  readonly expiring?: readonly Key[] | undefined
  /** The thread's wall clock, in milliseconds since 1970. The thread uses it to decide which values have expired. */
  readonly wallMs: number
}

/** The `vnode` in the first request of a feed that resumes from a position. The thread then looks for its mark in `known`. */
export const resumed = -1

/** Handled by the change lister of a data thread: counts its changes after a position. */
export interface CountChanges {
  readonly kind: 'count-changes'
  /** The bucket, NUL, and a key prefix. */
  readonly prefix: string
  /** See `FeedPosition`. */
  readonly marks: readonly number[]
  readonly replyTo: Ref<ChangesCounted>
}

export interface ChangesCounted {
  readonly kind: 'changes-counted'
  readonly count: number
  /** Age of the oldest; undefined if there is none, or if it is from before a restart. */
  readonly oldestMs: number | undefined
  /** Whether the list does not reach back to the position. Nothing is counted then. */
  readonly isBroken: boolean
}

export type ListerReply = ChangesListed | ChangesCounted
