import type { Ref } from '../../../bus/bus.ts'
import type { HostTime } from '../../../model/membership/clock-offset.ts'
import type { Fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import type { Obstacle } from '../../../model/deletes/hold.ts'
import type { Purges } from '../../../model/deletes/purges.ts'
import type { VersionVector } from '../../../model/versions/version-vector.ts'
import type { Durability } from '../../../storage/record-store.ts'
import type { BucketChoice, KeyClasses } from '../../ring/key-classes.ts'

/**
 * Messages of a restore from backup, handled by the vnode. A restore is *open* in a partition as long as records of the backup
 * may still arrive. Such records hold events that no store of the cluster has, and that are not obsolete. No floor is raised
 * until the restore is closed, and no expired value of its buckets is erased.
 * @see docs/decisions/0022-backup-and-restore.md
 */
export type RestoreMessage =
  /** Marks the restore as open. The reply is `stored` once the mark is flushed, or `failed`. */
  | {
      readonly kind: 'open-restore'
      readonly id: string
      /** Undefined if all buckets are restored. Hosts before wire version 21 always assume that. */
      readonly bucket?: string | undefined
      readonly replyTo: Ref<Settlement>
    }
  /**
   * Marks the restore as completed or abandoned. The reply is `stored`, even if it was not open, or `failed`. Without an id, hosts
   * of wire version 21 close all restores.
   */
  | { readonly kind: 'close-restore'; readonly id: string | undefined; readonly replyTo: Ref<Settlement> }
  /** The reply is `stored` once the receipt is flushed, or `failed`. Handled by hosts of wire version 12, like the next. */
  | { readonly kind: 'keep-receipt'; readonly cut: string; readonly receipt: CutReceipt; readonly replyTo: Ref<Settlement> }
  /** The reply is `receipts`. */
  | { readonly kind: 'list-receipts'; readonly cut: string; readonly replyTo: Ref<FloorReply | Settlement> }

/** Says that the cluster has held the records of a cut: see `ops/backup/receipts.ts`. */
export interface CutReceipt {
  /** '' for all buckets of the cut. */
  readonly bucket: string
  /** How many hosts must still have the receipt for it to count. */
  readonly needed: number
  /** `RingView.lost` when the receipt was left. */
  readonly lost: number
}

/** Messages about floors, handled by the vnode. They come from the same host only; see `model/deletes/floor.ts`. */
export type FloorMessage =
  /**
   * Another replica replied `obsolete` with this floor: drops the versions of the key that it covers. The reply is `stored` or
   * `failed`.
   */
  | {
      readonly kind: 'strip'
      readonly key: Key
      readonly floor: VersionVector
      /** Of the record that was obsolete. If the key has changed since, nothing is dropped. Earlier releases leave it out. */
      readonly digest?: number | undefined
      readonly replyTo: Ref<FloorReply | Settlement>
    }
  /** Sent by a restore to hosts of wire version 12. The reply is `purges`. */
  | { readonly kind: 'read-purges'; readonly key: Key; readonly replyTo: Ref<FloorReply | Settlement> }
  /** Sent to hosts of wire version 24. The reply is `floors`. */
  | { readonly kind: 'read-floors'; readonly replyTo: Ref<FloorReply | Settlement> }
  /** Asks whether this vnode keeps hints or records of `strays`, and under which ids it mints. The reply is `floor-guarded`. */
  | { readonly kind: 'guard-floor'; readonly strays?: BucketChoice | undefined; readonly replyTo: Ref<FloorReply | Settlement> }
  /** Starts tracking changes, because a floor may follow. The reply is `floor-prepared`. */
  | {
      readonly kind: 'prepare-floor'
      readonly n: number
      /** The most that the round can prove. Earlier releases leave it out. */
      readonly bound?: VersionVector | undefined
      readonly replyTo: Ref<FloorReply | Settlement>
    }
  /**
   * Keeps this floor, unless a change since `prepare-floor` would make it wrong. The reply is `stored` once it is flushed, or
   * `failed`.
   */
  | {
      readonly kind: 'raise-floor'
      readonly n: number
      readonly classes: KeyClasses
      readonly token: string
      readonly floor: VersionVector
      /** Those of all owners. Earlier releases leave it out, here and in `floor-prepared`. */
      readonly purges?: Purges | undefined
      readonly replyTo: Ref<FloorReply | Settlement>
    }

/** Messages about tombstones, handled by the vnode in `vnode-sweeper.ts`. */
export type SweepMessage =
  /** Asks whether the partition has tombstones. The reply is `floor-wanted`. */
  | { readonly kind: 'want-floor'; readonly classes: KeyClasses; readonly replyTo: Ref<FloorReply | Settlement> }
  /**
   * Erases the tombstones that the floor of class `n` covers, because all owners keep it. Earlier releases name no class, and mean
   * all. The reply is `swept`, after the last one. A long sweep replies earlier, with its figures so far, and goes on.
   */
  | {
      readonly kind: 'sweep'
      readonly n?: number
      /** What all owners keep. This one may have a higher floor by the time it purges. Earlier releases leave it out. */
      readonly floor?: VersionVector | undefined
      readonly replyTo: Ref<FloorReply | Settlement>
    }
  /** Timer of the vnode: continue a sweep. */
  | { readonly kind: 'sweep-slice' }

/** Replies of a vnode about floors, most of them handled by the floor agent. */
export type FloorReply =
  /**
   * Everything in the record was deleted and purged here, so nothing was stored. `floor` is what this vnode keeps for the key's
   * class.
   */
  | { readonly kind: 'obsolete'; readonly floor: VersionVector }
  /** The key's floor, and what purged tombstones of its bucket had covered. */
  | { readonly kind: 'purges'; readonly floor: VersionVector; readonly purged: VersionVector }
  /** The join of the floors of all classes; empty if there are none. */
  | { readonly kind: 'floors'; readonly joined: VersionVector }
  | { readonly kind: 'receipts'; readonly receipts: readonly CutReceipt[] }
  /** Classes that have tombstones, as far as the vnode knows. */
  | {
      readonly kind: 'floor-wanted'
      readonly partition: number
      readonly classes: readonly number[]
      /** Number of tombstones received since the vnode started. */
      readonly tombstones: number
      /** Number of deleted keys that wait for their purge; undefined while the partition is being counted. */
      readonly waiting?: number | undefined
    }
  /**
   * `ids` lists the ids that mint here. Each has the counter up to which everything it minted is still held or was handed over.
   * The list is flat, like a version vector.
   */
  | {
      readonly kind: 'floor-guarded'
      readonly partition: number
      /** Whether there are hints, or a restore is open. */
      readonly hints: boolean
      /** Whether a restore is open, so that records of a backup may still arrive: see `RestoreMessage`. */
      readonly restore?: boolean | undefined
      /** What makes `hints` true. Missing before wire version 21: see `obstaclesIn`. */
      readonly obstacles?: readonly Obstacle[] | undefined
      /** Whether there are user records, including damaged ones. */
      readonly records: boolean
      /** Whether there are records of the round's class, although this host does not own them. */
      readonly hasStrays?: boolean | undefined
      readonly ids: readonly number[]
      /** Missing before wire version 9. */
      readonly clock?: HostTime | undefined
    }
  | {
      readonly kind: 'floor-prepared'
      readonly partition: number
      /** To be returned with `raise-floor`; only the latest token is valid. */
      readonly token: string
      /** The floor that is kept now, and the hash of its classes. */
      readonly floor: VersionVector
      readonly classes?: number | undefined
      readonly purges?: Purges | undefined
    }
  | { readonly kind: 'swept'; readonly partition: number; readonly purged: number; readonly left: number }

/** The records that may still arrive from a host, or at it. An obstacle without a bucket concerns all buckets. */
export function obstaclesIn(reply: Extract<FloorReply, { kind: 'floor-guarded' }>, host: string): Obstacle[] {
  const { hints, restore, obstacles } = reply
  if (obstacles !== undefined) return obstacles.map(obstacle => ({ host, ...obstacle }))
  return hints ? [{ cause: restore === true ? 'restore' : 'hints', host }] : []
}

/** Outcome of a change. */
export type Settlement =
  { readonly kind: 'stored'; readonly durability: Durability } | { readonly kind: 'failed'; readonly fault: Fault }
