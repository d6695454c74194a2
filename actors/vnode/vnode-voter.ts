import type { Ref } from '../../bus/bus.ts'
import { bucketOf, type Key } from '../../model/key.ts'
import { compareBallots, isIntent, noBallot, roundsId } from '../../model/consistent/ballot.ts'
import { heldIn, mergeHeld, replacesAll, votesFor } from '../../model/consistent/held.ts'
import { hasVersion } from '../../model/siblings.ts'
import { decodeSiblings, encodeSiblings, outlineOf } from '../../model/siblings-codec.ts'
import { counterOf } from '../../model/version-vector.ts'
import { takesNoVotes } from '../ring/bucket-table.ts'
import { Acknowledgement } from './acknowledgement.ts'
import { ReplicaSpan } from './replica-span.ts'
import { noteExpiry, type VnodeContext } from './store-resources.ts'
import type { VnodeFloors } from './vnode-floor.ts'
import type { VnodeReply } from './vnode-protocol.ts'
import type { VnodeTree } from './vnode-tree.ts'
import type { VoteMessage, VoteReply } from './vote-protocol.ts'

type Vote = Extract<VoteMessage, { kind: 'vote' }>
type Confirm = Extract<VoteMessage, { kind: 'confirm' }>

const voted: VoteReply = Object.freeze({ kind: 'voted' })
const abstained: VoteReply = Object.freeze({ kind: 'abstained' })

/**
 * One owner's votes on the keys of consistent buckets. The record of a key holds what the owner has voted for: the value, and the
 * intent of a host that may write next.
 * @see Rystsov, CASPaxos: Replicated State Machines without logs (2018), section 2.2: acceptors
 */
export class VnodeVoter {
  readonly #partition: number
  readonly #tree: VnodeTree
  readonly #floors: VnodeFloors
  /** Number of votes that are not flushed yet. */
  readonly #votes: { readonly partition: number; unsettled: number }

  constructor(partition: number, tree: VnodeTree, floors: VnodeFloors) {
    this.#partition = partition
    this.#votes = { partition, unsettled: 0 }
    this.#tree = tree
    this.#floors = floors
  }

  get isIdle(): boolean {
    return this.#votes.unsettled === 0
  }

  receive(message: VoteMessage, context: VnodeContext): void {
    const { voting, news } = context.resources.shared.ring
    if (voting !== message.ring || (news !== undefined && takesNoVotes(news.table, bucketOf(message.key))))
      return context.send<VoteReply>(message.replyTo, abstained)
    if (message.kind === 'vote') this.#vote(message, context)
    else this.#confirm(message, context)
  }

  #confirm({ key, round, vnode, counter, replyTo }: Confirm, context: VnodeContext): void {
    const span = ReplicaSpan.begin('read', key, context)
    const { store } = context.resources
    const before = store.read(this.#partition, key)
    context.resources.shared.reader.count(this.#partition)
    const { ballot, isOpen } = before === undefined ? nothingHeld : heldIn(decodeSiblings(before))
    // A value that is not flushed could be lost after a reader has seen it. Such a value may also have come from a repair.
    const isSame = !isOpen && store.isSettled(this.#partition, key) && compareBallots(ballot, { round, vnode, counter }) === 0
    span?.end()
    context.send<VoteReply>(replyTo, isSame ? voted : { kind: 'outvoted', round: ballot.round })
  }

  #vote(message: Vote, context: VnodeContext): void {
    const { key, replyTo, siblings } = message
    const before = context.resources.store.read(this.#partition, key)
    if (before !== undefined) {
      const outline = outlineOf(siblings)
      if (replacesAll(outline, before) && this.#floors.admitsAll(key, outline.dots))
        return this.#write(message, before, siblings, outline.expiresMs, voted, context)
    }
    const own = before === undefined ? undefined : decodeSiblings(before)
    const proposed = decodeSiblings(siblings)
    const { ballot, isOpen } = heldIn(proposed)
    const held = own === undefined ? undefined : heldIn(own)
    const purgedRound = this.#purgedRound(key)
    if (!votesFor(ballot, held, purgedRound))
      return context.send<VoteReply>(replyTo, { kind: 'outvoted', round: Math.max(held?.ballot.round ?? 0, purgedRound) })
    const admitted = this.#floors.isAny ? this.#floors.admit(key, before, proposed, undefined, replyTo, context) : proposed
    // The floors refused the whole record, and have replied to the sender.
    if (admitted === undefined) return
    if (admitted !== proposed && !hasVersion(admitted, ballot))
      return context.send<VoteReply>(replyTo, { kind: 'outvoted', round: purgedRound })
    const merged = own === undefined ? admitted : mergeHeld(own, admitted)
    const record = merged === own ? before! : merged === proposed ? siblings : encodeSiblings(merged)
    if (merged.versions.some(version => version.tombstone && !isIntent(version))) this.#floors.tombstoneCame(key)
    // Most intents are soon replaced by a value. The others are counted the next time that the floors look for tombstones.
    else if (isOpen) this.#floors.mayBeDeleted(key)
    const reply: VoteReply = isOpen && merged !== proposed ? { kind: 'voted', siblings: record } : voted
    this.#write(message, before, record, isOpen ? 0 : outlineOf(record).expiresMs, reply, context)
  }

  /** Writes the record even if it is already here: a vote promises durability, and the stored record may not be flushed yet. */
  #write(
    { key, replyTo }: Vote,
    before: Uint8Array | undefined,
    record: Uint8Array,
    expiresMs: number,
    reply: VoteReply,
    context: VnodeContext
  ): void {
    const { store, shared } = context.resources
    const done = new Acknowledgement(replyTo as Ref<VnodeReply>, key, this.#votes, context, reply)
    if (!store.write(this.#partition, key, record, 'flushed', done)) return
    this.#tree.changed(key, before, record)
    noteExpiry(shared, this.#partition, key, expiresMs)
    // Feeds have to read the key, since a single vote does not decide its value.
    if (shared.changes.isNews(before, record, context)) done.listed = shared.changes.merged(key, [], context)
    if (done.listed !== undefined) done.listed.expires = expiresMs !== 0
  }

  /** The highest round that a record purged from this replica can have had. */
  #purgedRound(key: Key): number {
    const floor = this.#floors.isAny ? this.#floors.vectorFor(key) : undefined
    return floor === undefined ? 0 : counterOf(floor, roundsId)
  }
}

const nothingHeld = Object.freeze({ ballot: noBallot, isOpen: false })
