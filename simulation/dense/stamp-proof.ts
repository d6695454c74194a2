import { restampsMax } from '../../actors/coordinator/writes/put-rules.ts'
import { covers } from '../../model/causal-context.ts'
import { isErased } from '../../model/deletes/erasure.ts'
import { bucketOf, type Key, keyText } from '../../model/key.ts'
import { isHintKey, keyOfHint } from '../../model/repair/hint.ts'
import { fineStepMs, isStampOfTouch, newest, type Sibling } from '../../model/versions/siblings.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { epochOf, isSameDot, fallbackEpochs, uidOf } from '../../model/versions/version-vector.ts'
import type { Machine, StoreWrite } from '../cluster/simulated-cluster.ts'
import { type CallHistory, idOf, type Write } from './call-history.ts'
import type { DenseWorld } from './dense-subject.ts'
import { versionText } from './dense-trace.ts'

/** A version that an owner has minted for a put. A put that is stamped again has several. */
interface Stamped {
  readonly version: Sibling
  readonly write: Write
  /** The tombstones of the key that this owner had purged before. */
  readonly purged: readonly Sibling[]
  /** Set once it is purged, or replaced by an earlier stamp. Later writes need not exceed its stamp then. */
  isForgotten: boolean
}

/**
 * Checks on disks that a later write wins, if the last write does. The check of reads has to excuse each loss that a concurrent write
 * might explain, which in a dense run is nearly every one.
 */
export class StampProof {
  readonly #world: DenseWorld
  readonly #history: CallHistory
  readonly #stamped = new Map<Key, Stamped[]>()
  /** By host and key. */
  readonly #purged = new Map<string, readonly Sibling[]>()
  /** The latest stamp that each key has had, erasures aside. */
  readonly #latestMs = new Map<Key, number>()
  /** The first version of each put, by its id. */
  readonly #first = new Map<number, Sibling>()

  constructor(world: DenseWorld, history: CallHistory) {
    this.#world = world
    this.#history = history
  }

  wrote({ machine, key, before, record }: StoreWrite): void {
    const siblings = decodeSiblings((record ?? before)!)
    const winner = newest(siblings)!
    this.#checkErasure(key, winner)
    this.#checkSeen(key, winner)
    const place = `${machine.name} ${key}`
    const purged = this.#purged.get(place) ?? []
    const all = this.#stamped.get(key) ?? []
    this.#stamped.set(key, all)
    if (record === undefined) {
      if (winner.tombstone && this.#world.ownersOf(key)?.includes(machine) === true) this.#purged.set(place, [...purged, winner])
    } else if (isPutOf(machine, winner) && !all.some(({ version }) => isSameDot(version, winner))) {
      const write = this.#history.write(idOf(winner))!
      all.push({ version: winner, write, purged: this.#world.isRolledBack(key, machine) ? [] : purged, isForgotten: false })
    }
    for (const stamped of all) {
      const { version } = stamped
      if (!covers(siblings.context, version.vnode, version.counter)) continue
      stamped.isForgotten ||= record === undefined || winner.modifiedMs < version.modifiedMs
      if (stamped.purged.some(tombstone => isSameDot(tombstone, winner)))
        this.#world.report('I12', key, `${keyText(key)}: ${versionText(version)} loses to the purged ${versionText(winner)}`)
    }
  }

  /** Sees the hints. */
  noted({ key, record }: StoreWrite): void {
    if (record !== undefined && isHintKey(key) && bucketOf(keyOfHint(key)) === this.#world.bucket)
      this.#checkSeen(keyOfHint(key), newest(decodeSiblings(record))!)
  }

  /** A put has a later millisecond than each value that its client has seen, whichever hosts have minted the two. */
  #checkSeen(key: Key, version: Sibling): void {
    if (version.tombstone) return
    const id = idOf(version)
    if (this.#first.has(id)) return
    this.#first.set(id, version)
    for (const seen of this.#history.write(id)!.seen.flatMap(each => this.#first.get(each) ?? []))
      if (Math.floor(version.modifiedMs) <= Math.floor(seen.modifiedMs))
        this.#world.report('I8', key, `${keyText(key)}: ${versionText(version)} would lose to a touch of ${versionText(seen)}`)
  }

  /** An erasure is stamped just after what has expired, so that it loses against a later write that it has missed. */
  #checkErasure(key: Key, version: Sibling): void {
    const latestMs = this.#latestMs.get(key) ?? 0
    if (!isErased(version)) this.#latestMs.set(key, Math.max(latestMs, version.modifiedMs))
    else if (version.modifiedMs >= latestMs + fineStepMs)
      this.#world.report('I32', key, `${keyText(key)}: the erasure ${versionText(version)} would outrank the next write`)
  }

  /** A put has a later millisecond than each that it follows, since a touch or an erasure moves that stamp within its millisecond. */
  answered(write: Write): void {
    const { key } = write.event
    const all = this.#stamped.get(key) ?? []
    const own = all.filter(each => each.write === write)
    if (own.length === 0 || own.length > restampsMax) return
    const { version } = own.at(-1)!
    const rival = all.find(
      earlier =>
        !earlier.isForgotten &&
        this.#history.follows(write, earlier.write) &&
        Math.floor(earlier.version.modifiedMs) >= Math.floor(version.modifiedMs)
    )
    if (rival !== undefined)
      this.#world.report(
        'I35',
        key,
        `${keyText(key)}: ${versionText(version)} is not stamped after ${versionText(rival.version)}`
      )
  }
}

function isPutOf({ uid }: Machine, { vnode, tombstone, modifiedMs }: Sibling): boolean {
  return !tombstone && !isStampOfTouch(modifiedMs) && uidOf(vnode) === uid && epochOf(vnode) < fallbackEpochs
}
