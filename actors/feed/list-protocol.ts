import { addressOf, type Ref, refTo, type ThreadAddress } from '../../bus/bus.ts'
import type { Key } from '../../model/key.ts'
import type { Coverage, Lack, ListRuns } from '../vnode/changes/list-head.ts'
import { changeListerName } from './feed-protocol.ts'

/**
 * Handled by the change lister of a data thread: asks for that thread's changes in a bucket, which is followed from then on. The
 * reply is `notes-listed`, sent as soon as there is something to report, or after `waitMs`.
 */
export interface ListNotes {
  readonly kind: 'list-notes'
  /** Selects the keys that start with this: the bucket, then a key prefix. */
  readonly prefix: Key
  /** The feed's marks, as in `FeedPosition`; undefined in the first request of a feed that begins now. */
  readonly marks: readonly number[] | undefined
  /** Set if `marks` has only those of the thread's list. The reply may then be `marks-needed`. See `wireOfOwnMarks`. */
  readonly isPartial?: boolean
  /** How far back the feed remembers what it has delivered. Older records are of no use to it. */
  readonly rememberedMs: number
  readonly waitMs: number
  readonly replyTo: Ref<NotesListed | MarksNeeded>
}

/** The reply depends on the marks of other lists, so the feed has to ask again with all of them. */
export interface MarksNeeded {
  readonly kind: 'marks-needed'
}

export interface NotesListed {
  readonly kind: 'notes-listed'
  /** The id of the list, and the number up to which it was read. */
  readonly list: number
  readonly to: number
  /** Set if the list may lack changes that the feed needs. */
  readonly lack: Lack | undefined
  /** Whether more changes can be listed right away. */
  readonly isMore: boolean
  /** See `encodeNotes`. */
  readonly frame: Uint8Array
  /** See `ChangeLists.minter`. */
  readonly minter: readonly [vnode: number, above: number]
  /** The thread's wall clock, in milliseconds since 1970. The thread uses it to decide which values have expired. */
  readonly wallMs: number
}

/** Handled by the change lister of a data thread: counts the keys that have changed after a position. */
export interface CountChanges {
  readonly kind: 'count-changes'
  /** The bucket, NUL, and a key prefix. */
  readonly prefix: string
  /** See `FeedPosition`. */
  readonly marks: readonly number[]
  readonly recent?: readonly number[] | undefined
  /** Keys that do not count. */
  readonly except?: readonly Key[] | undefined
  readonly replyTo: Ref<ChangesCounted>
}

export interface ChangesCounted {
  readonly kind: 'changes-counted'
  readonly count: number
  /** Age of the oldest; undefined if there is none, or if it is not known. */
  readonly oldestMs: number | undefined
  /** Whether the list does not reach back to the position for any partition. Nothing is counted then. */
  readonly isBroken: boolean
  /** The count of each partition that has any. Earlier releases leave out this and `lack`. */
  readonly counts?: readonly (readonly [partition: number, count: number])[] | undefined
  readonly lack?: Lack | undefined
}

/** Handled by the change lister of a data thread: asks for the runs of a bucket's list. Hosts up to wire 16 may ignore it. */
export interface DescribeList {
  readonly kind: 'describe-list'
  readonly bucket: string
  readonly replyTo: Ref<ListDescribed>
}

export interface ListDescribed {
  readonly kind: 'list-described'
  /** Missing if the bucket is not followed. */
  readonly head?: ListRuns | undefined
  /** The number of the last note that is stored. See `wireOfLeads`. */
  readonly end?: number | undefined
}

/** A partition of which a data thread has got records without notes, for the buckets with `n` replicas. */
export interface ListGain {
  readonly partition: number
  readonly n: number
  /** The threads whose lists have its changes. */
  readonly sources: readonly ThreadAddress[]
  /** Whether the thread's own list has all its changes, too. */
  readonly isComplete: boolean
}

/**
 * Handled by the change lister of a data thread: takes over the notes of partitions that the thread has fetched. The transfer
 * agent repeats the order until it gets `lists-adopted`.
 */
export interface AdoptLists {
  readonly kind: 'adopt-lists'
  readonly id: string
  readonly gains: readonly ListGain[]
  readonly replyTo: Ref<ListsAdopted>
}

export interface ListsAdopted {
  readonly kind: 'lists-adopted'
  readonly id: string
}

/** Handled by the change lister of a data thread, and sent by one that adopts its notes. */
export type LendRequest =
  /** Asks which buckets are followed. */
  | { readonly kind: 'name-lists'; readonly replyTo: Ref<LendReply> }
  /** Asks for the next notes of some partitions. `after` is 0 at first. */
  | {
      readonly kind: 'lend-notes'
      readonly bucket: string
      readonly partitions: readonly number[]
      readonly after: number
      readonly replyTo: Ref<LendReply>
    }

export type LendReply = ListsNamed | NotesLent

export interface ListsNamed {
  readonly kind: 'lists-named'
  readonly lists: readonly (readonly [bucket: string, idleMs: number])[]
}

export interface NotesLent extends Pick<NotesListed, 'to' | 'isMore' | 'frame'> {
  readonly kind: 'notes-lent'
  /** 0 if the bucket is no longer followed. */
  readonly list: number
  readonly coverage: readonly Coverage[]
  readonly expiredToMs: number
}

/** Handled by the change lister, and sent by the actors of its thread: a list has grown, the first since the lister last looked. */
export interface ChangeSettled {
  readonly kind: 'change-settled'
}

/**
 * Handled by the change lister of a data thread, and sent by the host that has dropped a bucket. Its list stays for the consumers
 * that lack the deletes, but is the first to make room. Earlier releases ignore it.
 */
export interface BucketDropped {
  readonly kind: 'bucket-dropped'
  readonly bucket: string
}

/**
 * Handled by the change lister of a data thread, in `list-reset.ts`. With `pause`, it stops serving its lists for `listPauseMs`. With
 * `replace`, it replaces them by empty ones, and goes on. With `cancel`, it only goes on. See `wireOfFeedResets`.
 */
export interface ResetLists {
  readonly kind: 'reset-lists'
  readonly step: 'pause' | 'replace' | 'cancel'
  /** The same in all steps of one reset. */
  readonly id: string
  readonly replyTo: Ref<ResetStepTaken>
}

export interface ResetStepTaken {
  readonly kind: 'reset-step-taken'
  /** Why the step has failed. */
  readonly failure?: string | undefined
}

/** Shorter than a feed's patience with silent owners, so that a pause alone gives it no gap. */
export const listPauseMs = 10_000

/** As `ListNotes`, between hosts of which one is older than `wireOfStoredLists`. The reply is `changes-listed`. */
export interface ListChanges {
  readonly kind: 'list-changes'
  readonly prefix: Key
  /** The `vnode` of the last reply; 0 to begin now; or `resumed`. */
  readonly vnode: number
  /** Where the last reply ended, for versions that the thread minted and for those that it merged from other replicas. */
  readonly minted: number
  readonly merged: number
  /** Whether to list merged versions, too. */
  readonly isMerging: boolean
  /** With `resumed`: the marks of the position. Otherwise versions that need not be listed, which only earlier releases use. */
  readonly known: readonly number[]
  /** How long ago the feed began, and (`rememberedMs`) how far back it remembers what it has delivered. */
  readonly begunMs: number
  readonly rememberedMs: number
  readonly waitMs: number
  /** Whether the feed understands `movedFrom`. */
  readonly followsMoves?: boolean | undefined
  readonly replyTo: Ref<ChangesListed>
}

export interface ChangesListed {
  readonly kind: 'changes-listed'
  /** The id of the list. */
  readonly vnode: number
  readonly minted: number
  readonly merged: number
  /** The list contains every change with a number above this one. */
  readonly from: number
  /** How long ago the list began or was interrupted, if that was after the last reply. Undefined if nothing is missing. */
  readonly brokenMs: number | undefined
  /** Set if the feed's place under this id has new numbers. The reply gives them, and no changes. */
  readonly movedFrom?: number | undefined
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
  readonly wallMs: number
}

/** The `vnode` in the first request of a feed that resumes from a position. The thread then looks for its mark in `known`. */
export const resumed = -1

/** The replies that a feed server gets. */
export type ListerReply = NotesListed | MarksNeeded | ChangesListed | ChangesCounted | ListDescribed

export function listerOn(thread: ThreadAddress): Ref<ChangeSettled | AdoptLists | LendRequest> {
  return refTo(addressOf(thread, changeListerName))
}
