import type { Written } from '../../actors/coordinator/coordinator-protocol.ts'
import type { Minted } from '../../actors/coordinator/writes/put-terms.ts'
import { decodeFloor, floorKeysOf, floorsEnd, floorsStart } from '../../actors/ring/floor-codec.ts'
import { vectorIn, withLookup } from '../../actors/vnode/deletes/kept-floors.ts'
import { hostOf } from '../../bus/bus.ts'
import { type CausalContext, covers } from '../../model/causal-context.ts'
import { isErased } from '../../model/deletes/erasure.ts'
import { bucketOf, type Key, keyText, partitionOf, positionOf } from '../../model/key.ts'
import { isEntry } from '../../model/mergeable/entry.ts'
import { expiredVersions } from '../../model/mergeable/folded.ts'
import { quorumOf } from '../../model/quorum.ts'
import { hintKeyOf } from '../../model/repair/hint.ts'
import { hasVersion, type Sibling, type Siblings, versionAt } from '../../model/versions/siblings.ts'
import { decodeSiblings, decodeSiblingsOrEmpty } from '../../model/versions/siblings-codec.ts'
import { counterOf, type Dot } from '../../model/versions/version-vector.ts'
import type { Machine, StoreWrite } from '../cluster/simulated-cluster.ts'
import type { SeenMessage } from '../cluster/watched-system.ts'
import { type DenseWorld, recordOn, usersKeyOf } from './dense-subject.ts'
import { recordText, versionText } from './dense-trace.ts'

/** A version that some store has taken. A touch makes further copies of it, with later stamps. */
interface Tracked {
  readonly key: Key
  latest: Sibling
  /** The latest copy that was acknowledged, and by how many replicas. */
  acknowledged: Sibling | undefined
  copies: number
  /** The versions of the records in which it was dropped. Undefined until it is replaced. */
  heirs: Set<Tracked> | undefined
  /** Whether an owner has purged a tombstone that had replaced it. */
  isPurged: boolean
}

/** Hears of a value that a write has replaced for the first time. @param record what the store has instead */
type OnReplaced = (key: Key, version: Sibling, record: Siblings) => void

const noBytes = new Uint8Array(0)
/** A change has reached a quick disk after this time. */
const commitMs = 2

/**
 * Checks on disks that floors, hints and erasure keep what was acknowledged, and let nothing return. These rules break long before
 * a client can see harm, which needs further coincidences.
 * @see docs/decisions/0009-tombstones-by-floors.md
 * @see docs/decisions/0035-erasing-expired-values.md
 */
export class ReplicaProof {
  readonly #world: DenseWorld
  readonly #onReplaced: OnReplaced
  readonly #byDot = new Map<string, Tracked>()
  readonly #byKey = new Map<Key, Tracked[]>()
  /** The record of each write, by the context that its reply will have. */
  readonly #minted = new WeakMap<CausalContext, Uint8Array>()
  /** Keys whose copies are about to be counted. */
  readonly #due = new Set<Key>()

  constructor(world: DenseWorld, onReplaced: OnReplaced) {
    this.#world = world
    this.#onReplaced = onReplaced
  }

  saw({ to, message }: SeenMessage): void {
    if (message.kind === 'minted') this.#minted.set((message as Minted).context, (message as Minted).siblings)
    if (message.kind !== 'written' || this.#world.cluster.machines.some(({ name }) => name === hostOf(to.address))) return
    const { context, answered } = message as Written
    const keys = new Set<Key>()
    for (const version of decodeSiblingsOrEmpty(this.#minted.get(context) ?? noBytes).versions) {
      const tracked = this.#byDot.get(idOf(version))
      if (tracked === undefined || !covers(context, version.vnode, version.counter)) continue
      if (isLater(version, tracked.acknowledged)) tracked.acknowledged = version
      // Hosts that are about to own the key answer as well.
      tracked.copies ||= Math.min(answered, quorumOf(this.#world.scenario.n))
      keys.add(tracked.key)
    }
    for (const key of keys) this.#audit(key)
  }

  /** Sees each write of any store, floors and hints included. */
  wrote(write: StoreWrite): void {
    if (write.key > floorsStart && write.key < floorsEnd) return this.#auditSoon(this.#byKey.keys())
    const key = usersKeyOf(write.key)
    const isHint = key !== write.key
    if (bucketOf(key) !== this.#world.bucket) return
    const [before, after] = [decodeSiblingsOrEmpty(write.before ?? noBytes), decodeSiblingsOrEmpty(write.record ?? noBytes)]
    const fresh = after.versions.filter(version => this.#track(key, version))
    this.#noteReplaced(key, before, after, fresh)
    if (before.versions.some(({ vnode, counter }) => !covers(after.context, vnode, counter))) this.#auditSoon([key])
    const owners = isHint ? undefined : this.#world.ownersOf(key)
    if (owners?.includes(write.machine) !== true || this.#world.isRolledBack(key, write.machine)) return
    if (write.record === undefined && before.versions.every(({ tombstone }) => tombstone)) this.#checkPurge(write, before, owners)
    // A host that joins copies what an old disk holds, if that has gone unnoticed.
    const { scenario, cluster } = this.#world
    if (cluster.machines.indexOf(write.machine) >= scenario.hosts * scenario.datacenters && this.#world.isRolledBack(key)) return
    const returned = after.versions.find(version => this.#byDot.get(idOf(version))!.isPurged && !hasVersion(before, version))
    if (returned !== undefined)
      this.#report(
        'I12',
        key,
        `the purged ${versionText(returned)} returns to ${write.machine.name} in ${recordText(write.record)}`
      )
  }

  /** In the end, an acknowledged value is there, or what has replaced it is, unless that was deleted or has expired. */
  check(key: Key): void {
    const record = decodeSiblingsOrEmpty(
      recordOn(this.#world.ownersOf(key)![0]!, key, this.#world.scenario.partitions) ?? noBytes
    )
    const all = this.#byKey.get(key) ?? []
    const accounted = new Set(all.filter(({ latest }) => latest.tombstone || hasVersion(record, latest)))
    for (let size = 0; size < accounted.size; ) {
      size = accounted.size
      for (const tracked of all.toReversed())
        if ([...(tracked.heirs ?? [])].some(heir => accounted.has(heir))) accounted.add(tracked)
    }
    const lost = all.find(tracked => tracked.acknowledged !== undefined && !accounted.has(tracked))
    if (lost !== undefined)
      this.#report('I5', key, `the acknowledged ${versionText(lost.latest)} is lost, with all that replaced it`)
  }

  /** @returns whether no store has had the version before */
  #track(key: Key, version: Sibling): boolean {
    const known = this.#byDot.get(idOf(version))
    if (known === undefined) {
      const tracked = { key, latest: version, acknowledged: undefined, copies: 0, heirs: undefined, isPurged: false }
      this.#byDot.set(idOf(version), tracked)
      if (this.#byKey.get(key)?.push(tracked) === undefined) this.#byKey.set(key, [tracked])
    } else if (known.key !== key || Buffer.compare(known.latest.value, version.value) !== 0)
      this.#report('I6', key, `${versionText(version)} has the dot of ${versionText(known.latest)} of ${keyText(known.key)}`)
    else if (isLater(version, known.latest)) known.latest = version
    return known === undefined
  }

  /** @param fresh the versions that this write has minted */
  #noteReplaced(key: Key, before: Siblings, after: Siblings, fresh: readonly Sibling[]): void {
    const dropped = (this.#byKey.get(key) ?? []).filter(
      ({ latest }) => hasReplaced(after, latest) && !hasReplaced(before, latest)
    )
    const first = dropped.filter(({ heirs, latest }) => heirs === undefined && !latest.tombstone)
    // A sibling goes without a new version only if it has expired.
    const isErasure = fresh.length === 0 ? this.#world.scenario.bucketKind === 'plain' : fresh.every(isErased)
    if (isErasure) this.#checkErasure(key, before, first)
    else for (const { latest } of first) this.#onReplaced(key, latest, after)
    for (const tracked of dropped) {
      tracked.heirs ??= new Set()
      for (const version of after.versions) tracked.heirs.add(this.#byDot.get(idOf(version))!)
    }
  }

  /** Erasure takes only what has expired, even by the renewals that this replica has missed. */
  #checkErasure(key: Key, before: Siblings, erased: readonly Tracked[]): void {
    if (erased.length === 0) return
    const wallMs = this.#world.cluster.clock.wallMs()
    const standing = this.#byKey.get(key)!.filter(({ heirs }) => heirs === undefined)
    const expiredOf = (versions: readonly Sibling[]): readonly Sibling[] => expiredVersions({ ...before, versions }, wallMs)
    const records = (this.#world.ownersOf(key) ?? []).flatMap(
      owner => recordOn(owner, key, this.#world.scenario.partitions) ?? []
    )
    const promised = standing.flatMap(({ latest, acknowledged }) => {
      // A touch that an owner has may still be acknowledged.
      if (!isEntry(latest) && records.some(record => versionAt(decodeSiblings(record), latest)?.modifiedMs === latest.modifiedMs))
        return latest
      const own = versionAt(before, latest)
      return own !== undefined && isLater(own, acknowledged) ? own : (acknowledged ?? [])
    })
    const expired = [...expiredOf(promised), ...expiredOf(standing.map(({ latest }) => latest))].map(idOf)
    const live = erased.find(({ latest, acknowledged }) => acknowledged !== undefined && !expired.includes(idOf(latest)))
    if (live === undefined || (isEntry(live.latest) && this.#world.isRolledBack(key))) return
    this.#report('I32', key, `${versionText(live.latest)} is erased, although it has not expired`)
  }

  /** An owner forgets no tombstone while another holds a value that it has replaced. */
  #checkPurge({ key, machine, before }: StoreWrite, purged: Siblings, owners: readonly Machine[]): void {
    const replaced = (this.#byKey.get(key) ?? []).filter(
      ({ latest, isPurged }) => !isPurged && !latest.tombstone && hasReplaced(purged, latest)
    )
    for (const tracked of replaced) tracked.isPurged = true
    for (const owner of owners) {
      if (owner === machine || this.#world.isRolledBack(key, owner)) continue
      const theirs = recordOn(owner, key, this.#world.scenario.partitions)
      if (theirs !== undefined && replaced.some(({ latest }) => hasVersion(decodeSiblings(theirs), latest)))
        this.#report('I12', key, `${machine.name} purges ${recordText(before)} while ${owner.name} holds ${recordText(theirs)}`)
    }
  }

  #auditSoon(keys: Iterable<Key>): void {
    const wasIdle = this.#due.size === 0
    for (const key of keys) this.#due.add(key)
    if (!wasIdle || this.#due.size === 0) return
    this.#world.cluster.clock.after(commitMs, () => {
      for (const key of this.#due) this.#audit(key)
      this.#due.clear()
    })
  }

  /** An acknowledged value that nothing has replaced is flushed on W hosts, and on each whose floor covers it. */
  #audit(key: Key): void {
    const standing = this.#byKey
      .get(key)
      ?.filter(({ acknowledged, heirs }) => acknowledged?.tombstone === false && heirs === undefined)
    if (standing === undefined || standing.length === 0) return
    const { cluster, scenario } = this.#world
    const partition = partitionOf(positionOf(key), scenario.partitions)
    const places = [key, ...cluster.machines.map(({ uid }) => hintKeyOf(uid, key))]
    const disks = cluster.machines.map(machine => {
      const pairs = machine.disk.flushedPairs(partition)
      const note = pairs?.get(floorKeysOf(scenario.n)[0])
      const kept = note && decodeFloor(note)
      const records = places.map(place => decodeSiblingsOrEmpty(pairs?.get(place) ?? noBytes))
      return { machine, records, floor: (kept && vectorIn([withLookup(kept)], key)) ?? [] }
    })
    for (const { latest, copies } of standing) {
      const what = `the acknowledged ${versionText(latest)}`
      const keepers = disks.filter(
        ({ machine, records }) => records.some(record => hasVersion(record, latest)) || this.#world.isRolledBack(key, machine)
      )
      if (keepers.length < copies) this.#report('I1', key, `${what} is flushed on ${keepers.length} hosts instead of ${copies}`)
      for (const { machine, records, floor } of disks)
        if (counterOf(floor, latest.vnode) >= latest.counter && !hasVersion(records[0]!, latest))
          this.#report('I5', key, `the floor of ${machine.name} covers ${what}, which it does not hold`)
    }
  }

  #report(invariant: string, key: Key, text: string): void {
    this.#world.report(invariant, key, `${keyText(key)}: ${text}`)
  }
}

function idOf({ vnode, counter }: Dot): string {
  return `${vnode}:${counter}`
}

function hasReplaced(record: Siblings, dot: Dot): boolean {
  return covers(record.context, dot.vnode, dot.counter) && !hasVersion(record, dot)
}

/** Of concurrent touches, the longer one wins. */
function isLater(copy: Sibling, other: Sibling | undefined): boolean {
  if (other === undefined || copy.modifiedMs !== other.modifiedMs)
    return other === undefined || copy.modifiedMs > other.modifiedMs
  return other.expiresMs !== 0 && (copy.expiresMs === 0 || copy.expiresMs > other.expiresMs)
}
