import { assert, costlyAssertions } from '../../../model/assertion.ts'
import { covers, descends } from '../../../model/causal-context.ts'
import { isIntent } from '../../../model/consistent/ballot.ts'
import { nextExpiryOf } from '../../../model/deletes/erasure.ts'
import { bucketOf, type Key } from '../../../model/key.ts'
import { hasVersion, merge } from '../../../model/versions/siblings.ts'
import { decodeSiblings, haveEqualHeaders, outlineOf, type SiblingsOutline } from '../../../model/versions/siblings-codec.ts'
import type { Completion, Durability } from '../../../storage/record-store.ts'
import { entryOf, propertiesOf, replicaCountsOf } from '../../ring/bucket-table.ts'
import { ownersOf } from '../../ring/ring-view.ts'
import type { ChangeList, NotedWrite } from '../changes/change-list.ts'
import { isNotedErasure } from '../changes/change-lists.ts'
import { notedOfWrite } from '../changes/change-note.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { VnodeTree } from '../repair/vnode-tree.ts'

/** Where a record comes from. This decides what the feeds are told. */
export type Origin =
  /** A client's write, with the latest dot of this thread. Feeds get the record. */
  | 'minted'
  /** Another replica's record, unchanged. A feed that has delivered it skips it. */
  | 'copied'
  /** A merge, a vote, a repair or an erasure. Feeds have to read the key. */
  | 'merged'
  /** A transfer, or the removal of what was deleted. Clients see no difference, so feeds are not told. */
  | 'upkeep'

export interface Commit {
  readonly key: Key
  /** What the store returned for the key in this turn; undefined if it had no sound record. */
  readonly before: Uint8Array | undefined
  /** If it equals `before`, it is written all the same: a reply promises durability, and it may not be flushed yet. */
  readonly after: Uint8Array
  /** The outline of `after`, if the caller has it already. */
  readonly outline?: SiblingsOutline | undefined
  readonly origin: Origin
  readonly durability: Durability
  /** Set if background work has brought the record. */
  readonly isRepair?: boolean
}

/** Is told of a key that has no value left. @param hasTombstone false if it has only intents, which a value usually follows */
type OnEmpty = (key: Key, hasTombstone: boolean) => void

/**
 * The only way in which a vnode changes the record of a user's key. If the store takes a change, then the Merkle tree, the floors,
 * the expiry lists, the key index and the feeds learn of it in the same turn. If the store refuses it, none of them does.
 */
export class VnodeRecords {
  readonly #partition: number
  readonly #tree: VnodeTree
  readonly #onEmpty: OnEmpty
  /** By list: the change of n in which this replica was last filled without notes. */
  readonly #fills = new Map<number, string>()

  constructor(partition: number, tree: VnodeTree, onEmpty: OnEmpty) {
    this.#partition = partition
    this.#tree = tree
    this.#onEmpty = onEmpty
  }

  /** @returns false if the store refuses at once; `done` is still called */
  commit(commit: Commit, done: Completion, context: VnodeContext): boolean {
    const { key, before, after, origin, durability } = commit
    const { store, shared } = context.resources
    if (before !== undefined && haveEqualHeaders(before, after)) return store.write(this.#partition, key, after, durability, done)
    const outline = commit.outline ?? outlineOf(after)
    if (costlyAssertions.areOn) assertFollows(commit, outline, context)
    const list = shared.changes.listOfKey(key, context)
    const noted = list === undefined || origin === 'upkeep' ? undefined : this.#note(list, commit, outline, done, context)
    if (noted?.isTaken === false || !store.write(this.#partition, key, after, durability, noted?.expect() ?? done)) return false
    this.#tree.changed(key, before, after, outline.context)
    if (before === undefined) shared.indexes.added(this.#partition, key)
    if (outline.hasTombstone) this.#noteTombstones(key, after)
    if (outline.expiresMs !== 0) this.#noteExpiry(key, after, outline, list !== undefined, context)
    return true
  }

  /** For a record that is purged or handed over, never for a client's delete. @returns as `commit` */
  erase(key: Key, before: Uint8Array | undefined, done: Completion, { resources }: VnodeContext): boolean {
    if (!resources.store.erase(this.#partition, key, done, before?.length)) return false
    this.#tree.changed(key, before, undefined)
    resources.shared.indexes.erased(this.#partition, key)
    return true
  }

  /** @returns undefined if feeds need not learn of the change here */
  #note(
    list: ChangeList,
    commit: Commit,
    outline: SiblingsOutline,
    done: Completion,
    context: VnodeContext
  ): NotedWrite | undefined {
    const { key, before, after, origin, durability, isRepair } = commit
    assert(origin !== 'upkeep', 'upkeep has no notes')
    if (origin !== 'minted' && isNotedErasure(list, before, after, context.wallMs())) return undefined
    if (isRepair === true && this.#isFilling(list, key, context)) return undefined
    const noted = notedOfWrite(key, origin, before, after, outline)
    return noted && list.note(noted, noted.kind === 'minted' ? after : undefined, durability, done, context)
  }

  /** Whether this replica gets all keys of a bucket, because its n was raised. The former owners have noted what has changed. */
  #isFilling(list: ChangeList, key: Key, context: VnodeContext): boolean {
    const { news, resizes } = context.resources.shared.ring
    const entry = news && entryOf(news.table, bucketOf(key))
    if (news === undefined || entry?.resize === undefined) return false
    const filled = ownersOf(news.view, this.#partition, replicaCountsOf(entry, news.view.replicas).at(-1)!)
    if (filled.some(({ name }) => name === context.host)) return false
    if (this.#fills.get(list.id) !== resizes) list.beginIntake([this.#partition], undefined, context)
    this.#fills.set(list.id, resizes)
    return true
  }

  /** A tombstone beside a value cannot be purged, so the floors need not know of it. */
  #noteTombstones(key: Key, record: Uint8Array): void {
    const { versions } = decodeSiblings(record)
    if (versions.every(({ tombstone }) => tombstone)) this.#onEmpty(key, !versions.every(isIntent))
  }

  #noteExpiry(key: Key, record: Uint8Array, outline: SiblingsOutline, isFollowed: boolean, context: VnodeContext): void {
    const { shared } = context.resources
    // The parts of a counter, set or map expire together, which the outline does not show.
    const expiresMs = outline.dots.length > 2 ? nextExpiryOf(decodeSiblings(record)) : outline.expiresMs
    if (isFollowed) shared.changes.expiries.add(this.#partition, key, expiresMs)
    shared.erasable.add(this.#partition, key, expiresMs)
  }
}

function assertFollows({ before, after, origin, key }: Commit, outline: SiblingsOutline, { resources }: VnodeContext): void {
  assert(outline.dots.join() === outlineOf(after).dots.join(), 'the outline of a commit is that of its record')
  // What upkeep drops is covered by a floor from then on.
  if (before === undefined || origin === 'upkeep') return
  const [earlier, later] = [decodeSiblings(before), decodeSiblings(after)]
  assert(descends(later.context, earlier.context), 'a record never forgets what it has seen')
  const { resolver } = propertiesOf(resources.shared.ring.news?.table ?? {}, bucketOf(key), resources.settings.defaults)
  // One that has only lost by its stamp may: see `mergeBy`.
  if (resolver === 'last-write-wins' && merge(earlier, later).versions.length === 0) return
  assert(
    later.versions.every(version => hasVersion(earlier, version) || !covers(earlier.context, version.vnode, version.counter)),
    'a version that was replaced never comes back'
  )
}
