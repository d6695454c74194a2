import { hostOf, type Ref } from '../../../bus/bus.ts'
import { assert, costlyAssertions } from '../../../model/assertion.ts'
import { bucketOf, type Key } from '../../../model/key.ts'
import { type Ballot, compareBallots, noBallot, roundsId } from '../../../model/consistent/ballot.ts'
import { heldIn, highestOf, mergeHeld, replacesAll, votesFor } from '../../../model/consistent/held.ts'
import { decodeSiblings, encodeSiblings, outlineOf, type SiblingsOutline } from '../../../model/versions/siblings-codec.ts'
import { counterOf } from '../../../model/versions/version-vector.ts'
import { takesNoVotes } from '../../ring/bucket-table.ts'
import { Acknowledgement } from './acknowledgement.ts'
import { declineVote } from './declined-values.ts'
import { ReplicaSpan } from '../replica-span.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { VnodeFloors } from '../deletes/vnode-floor.ts'
import type { VnodeReply } from '../vnode-protocol.ts'
import type { VnodeRecords } from './vnode-records.ts'
import type { VoteMessage, VoteReply } from './vote-protocol.ts'
import { owedTagOf } from '../../../model/repair/owed.ts'
import { reached } from '../../../model/rare-branches.ts'
import type { VnodeOwed } from '../repair/vnode-owed.ts'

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
  readonly #records: VnodeRecords
  readonly #floors: VnodeFloors
  readonly #owed: VnodeOwed
  /** Number of votes that are not flushed yet. */
  readonly #votes: { readonly partition: number; unsettled: number }

  constructor(partition: number, records: VnodeRecords, floors: VnodeFloors, owed: VnodeOwed) {
    this.#partition = partition
    this.#votes = { partition, unsettled: 0 }
    this.#records = records
    this.#floors = floors
    this.#owed = owed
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
    const { key, replyTo, siblings, basis } = message
    const before = context.resources.store.read(this.#partition, key)
    if (basis !== undefined && !isSameRecord(before, basis))
      return context.send<VoteReply>(replyTo, { kind: 'outvoted', round: this.#purgedRound(key) })
    if (before !== undefined) {
      const outline = outlineOf(siblings)
      const { dots } = outline
      if (replacesAll(outline, before) && this.#floors.admitsAll(key, dots) && !this.#floors.mayCover(dots[0]!, dots[1]!))
        return this.#write(message, before, siblings, outline, voted, context)
    }
    const own = before === undefined ? undefined : decodeSiblings(before)
    const proposed = decodeSiblings(siblings)
    const { ballot, isOpen } = highestOf(proposed.versions)
    const purgedRound = this.#purgedRound(key)
    const isOutranked = !votesFor(ballot, own, purgedRound)
    // An owner with a floor takes a covered version that it lacks for obsolete, so such a version must never be chosen.
    if (isOutranked || this.#floors.mayCover(ballot.vnode, ballot.counter)) {
      if (!isOutranked) reached('a vote comes after its floor')
      else if (own === undefined) reached('a floor refuses a round')
      const round = Math.max(own === undefined ? 0 : heldIn(own).ballot.round, purgedRound)
      return context.send<VoteReply>(replyTo, { kind: 'outvoted', round })
    }
    const admitted = this.#floors.isAny ? this.#floors.admit(key, before, proposed, undefined, replyTo, context) : proposed
    // The floors refused the whole record, and have replied to the sender.
    if (admitted === undefined) return
    const merged = own === undefined ? admitted : mergeHeld(own, admitted)
    const record = merged === own ? before! : merged === proposed ? siblings : encodeSiblings(merged)
    const reply: VoteReply = isOpen && merged !== proposed ? { kind: 'voted', siblings: record } : voted
    this.#write(message, before, record, undefined, reply, context)
  }

  /** Writes the record even if it is already here: a vote promises durability, and the stored record may not be flushed yet. */
  #write(
    { key, replyTo, siblings }: Vote,
    before: Uint8Array | undefined,
    record: Uint8Array,
    outline: SiblingsOutline | undefined,
    reply: VoteReply,
    context: VnodeContext
  ): void {
    if (costlyAssertions.areOn && before !== undefined) assertMayVote(before, siblings, record)
    // A proposer relies on the vote of its own host.
    if (context.resources.shared.room.declinesValues && hostOf(replyTo.address) !== context.host) {
      const fault = declineVote(this.#partition, key, record.length - (before?.length ?? 0), context)
      if (fault !== undefined) return context.send(replyTo, { kind: 'failed', fault })
    }
    const done = new Acknowledgement(replyTo as Ref<VnodeReply>, key, this.#votes, context, reply)
    const others = context.resources.shared.ring.news?.view.others
    // As with other writes, the host that made a value owes it to the other datacenters. They need no intents.
    if (
      others !== undefined &&
      hostOf(replyTo.address) === context.host &&
      !highestOf(decodeSiblings(siblings).versions).isOpen
    ) {
      const tags = others.map(({ dc }) => owedTagOf(dc))
      this.#owed.owe(key, tags, siblings, true, 'siblings', context)
    }
    // Feeds have to read the key, since a single vote does not decide its value.
    this.#records.commit({ key, before, after: record, outline, origin: 'merged', durability: 'flushed' }, done, context)
  }

  /** The highest round that a record purged from this replica can have had. */
  #purgedRound(key: Key): number {
    const floor = this.#floors.isAny ? this.#floors.vectorFor(key) : undefined
    return floor === undefined ? 0 : counterOf(floor, roundsId)
  }
}

function isSameRecord(held: Uint8Array | undefined, basis: Uint8Array): boolean {
  return held === undefined ? basis.length === 0 : held === basis || Buffer.compare(held, basis) === 0
}

/** What Paxos needs of an acceptor. The shortcut for a value that replaces everything has to keep it too. */
function assertMayVote(before: Uint8Array, proposed: Uint8Array, after: Uint8Array): void {
  const highestIn = (record: Uint8Array): Ballot => heldIn(decodeSiblings(record)).ballot
  assert(compareBallots(highestIn(proposed), highestIn(before)) >= 0, 'an owner never votes below a ballot that it holds')
  assert(compareBallots(highestIn(proposed), highestIn(after)) === 0, 'an owner stores the ballot that it votes for')
}

const nothingHeld = Object.freeze({ ballot: noBallot, isOpen: false })
