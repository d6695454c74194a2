import { assert, costlyAssertions } from '../../../model/assertion.ts'
import { covers, descends } from '../../../model/causal-context.ts'
import { isIntent } from '../../../model/consistent/ballot.ts'
import { nextExpiryOf } from '../../../model/deletes/erasure.ts'
import type { Fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import { hasVersion } from '../../../model/versions/siblings.ts'
import {
  contextOfBytes,
  decodeSiblings,
  haveEqualHeaders,
  outlineOf,
  type SiblingsOutline
} from '../../../model/versions/siblings-codec.ts'
import type { Completion, Durability } from '../../../storage/record-store.ts'
import { changeListerOn } from '../../feed/change-lister-protocol.ts'
import type { ListedChange } from '../shared/change-list.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { VnodeTree } from '../repair/vnode-tree.ts'

/** Where a record comes from. This decides what the feeds are told. */
export type Origin =
  /** A client's write, with the latest dot of this thread. Feeds get the record. */
  | 'minted'
  /** Another replica's record, unchanged. A feed that has delivered its dot skips it. */
  | 'copied'
  /** A merge, a vote or a repair. Feeds have to read the key. */
  | 'merged'
  /** A transfer, or the removal of what was deleted or has expired. Clients see no difference, so feeds are not told. */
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
}

/** Is told of a key that has no value left. @param hasTombstone false if it has only intents, which a value usually follows */
type OnEmpty = (key: Key, hasTombstone: boolean) => void

const noDots: readonly number[] = Object.freeze([])

/**
 * The only way in which a vnode changes the record of a user's key. If the store takes a change, then the Merkle tree, the floors,
 * the expiry lists and the feeds learn of it in the same turn. If the store refuses it, none of them does.
 */
export class VnodeRecords {
  readonly #partition: number
  readonly #tree: VnodeTree
  readonly #onEmpty: OnEmpty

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
    if (costlyAssertions.areOn) assertFollows(commit, outline)
    const isNews =
      origin === 'minted' ? shared.changes.isOpen : origin !== 'upkeep' && shared.changes.isNews(before, after, context)
    const listed = isNews ? new ListedWrite(done, context) : undefined
    if (!store.write(this.#partition, key, after, durability, listed ?? done)) return false
    this.#tree.changed(key, before, after, outline.context)
    if (outline.hasTombstone) this.#noteTombstones(key, after)
    if (outline.expiresMs !== 0) this.#noteExpiry(key, after, outline, context)
    if (listed !== undefined) listed.change = listChange(commit, outline, context)
    return true
  }

  /** For a record that is purged or handed over, never for a client's delete. @returns as `commit` */
  erase(key: Key, before: Uint8Array | undefined, done: Completion, { resources }: VnodeContext): boolean {
    if (!resources.store.erase(this.#partition, key, done)) return false
    this.#tree.changed(key, before, undefined)
    return true
  }

  /** A tombstone beside a value cannot be purged, so the floors need not know of it. */
  #noteTombstones(key: Key, record: Uint8Array): void {
    const { versions } = decodeSiblings(record)
    if (versions.every(({ tombstone }) => tombstone)) this.#onEmpty(key, !versions.every(isIntent))
  }

  #noteExpiry(key: Key, record: Uint8Array, outline: SiblingsOutline, { resources: { shared } }: VnodeContext): void {
    // The parts of a counter, set or map expire together, which the outline does not show.
    const expiresMs = outline.dots.length > 2 ? nextExpiryOf(decodeSiblings(record)) : outline.expiresMs
    shared.changes.expires(this.#partition, key, expiresMs)
    shared.erasable.add(this.#partition, key, expiresMs)
  }
}

/** Feeds wait at a change until its write has settled. */
class ListedWrite implements Completion {
  readonly #done: Completion
  readonly #context: VnodeContext
  change: ListedChange | undefined = undefined

  constructor(done: Completion, context: VnodeContext) {
    this.#done = done
    this.#context = context
  }

  settled(why: Fault | undefined): void {
    const isFirstUnread = this.change?.settled(why === undefined)
    if (isFirstUnread === true) this.#context.signal(changeListerOn(this.#context.thread), { kind: 'change-settled' })
    this.#done.settled(why)
  }
}

function listChange(
  { key, before, after, origin }: Commit,
  outline: SiblingsOutline,
  context: VnodeContext
): ListedChange | undefined {
  const { changes } = context.resources.shared
  const change =
    origin === 'minted'
      ? changes.minted(key, after, context)
      : changes.merged(key, origin === 'copied' ? newDots(outline.dots, before) : noDots, context)
  if (change !== undefined) change.expires = outline.expiresMs !== 0
  return change
}

/** A touch leaves the dot as it is, so a feed that knows the dot may still lack the change. */
function newDots(dots: readonly number[], before: Uint8Array | undefined): readonly number[] {
  return before !== undefined && dots.length > 0 && covers(contextOfBytes(before), dots[0]!, dots[1]!) ? noDots : dots
}

function assertFollows({ before, after, origin }: Commit, outline: SiblingsOutline): void {
  assert(outline.dots.join() === outlineOf(after).dots.join(), 'the outline of a commit is that of its record')
  // What upkeep drops is covered by a floor from then on.
  if (before === undefined || origin === 'upkeep') return
  const [earlier, later] = [decodeSiblings(before), decodeSiblings(after)]
  assert(descends(later.context, earlier.context), 'a record never forgets what it has seen')
  assert(
    later.versions.every(version => hasVersion(earlier, version) || !covers(earlier.context, version.vnode, version.counter)),
    'a version that was replaced never comes back'
  )
}
