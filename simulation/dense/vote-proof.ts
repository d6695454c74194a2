import type { Got } from '../../actors/coordinator/coordinator-protocol.ts'
import type { RingNews } from '../../actors/ring/ring-news.ts'
import { vnodeNameOf } from '../../actors/ring/ring-view.ts'
import type { FloorMessage } from '../../actors/vnode/deletes/floor-protocol.ts'
import { votingOf } from '../../actors/vnode/shared/replica-reader.ts'
import type { VoteMessage } from '../../actors/vnode/writes/vote-protocol.ts'
import { actorOf, type Address, hostOf, type Ref } from '../../bus/bus.ts'
import { type Ballot, ballotOf, compareBallots, isIntent, noBallot, roundsId } from '../../model/consistent/ballot.ts'
import { heldIn } from '../../model/consistent/held.ts'
import { covers } from '../../model/causal-context.ts'
import { type Key, keyText, partitionOf, positionOf } from '../../model/key.ts'
import { quorumOf } from '../../model/quorum.ts'
import type { Sibling } from '../../model/versions/siblings.ts'
import { contextOfBytes, decodeSiblings, decodeSiblingsOrEmpty } from '../../model/versions/siblings-codec.ts'
import type { Floor } from '../../model/deletes/floor.ts'
import { counterOf, join } from '../../model/versions/version-vector.ts'
import type { StoreWrite } from '../cluster/simulated-cluster.ts'
import type { SeenMessage } from '../cluster/watched-system.ts'
import { type DenseWorld, recordOn } from './dense-subject.ts'
import { recordText } from './dense-trace.ts'

type Raise = Extract<FloorMessage, { kind: 'raise-floor' }>

/** A value or a delete that a host has proposed. */
interface Proposal {
  readonly ballot: Ballot
  /** null for a delete. */
  readonly value: string | null
  readonly expiresMs: number
  readonly sentMs: number
  readonly voters: Set<string>
  isChosen: boolean
}

/** The name under which violations of the proof are reported. */
const invariant = 'I56'

/**
 * Checks the sentences of the proof on disks and votes. They break long before a client can see harm, which needs further
 * coincidences.
 * @see docs/decisions/0030-consistent-buckets.md#why-it-is-right
 */
export class VoteProof {
  readonly #world: DenseWorld
  /** The requests for votes, by the address for their replies. */
  readonly #asked = new Map<string, { readonly request: VoteMessage; readonly ballot: Ballot }>()
  /** The highest ballot that an owner has voted for, by owner, ring and key. */
  readonly #promised = new Map<string, Ballot>()
  /** The highest ballot that any host has erased. */
  readonly #purged = new Map<Key, Ballot>()
  /** The ballots that an owner has flushed. */
  readonly #flushed = new Map<Key, Set<Ballot>>()
  /** In the order of their ballots. */
  readonly #proposals = new Map<Key, Proposal[]>()
  /** The rings that each host has been told, in that order. */
  readonly #rings = new Map<string, string[]>()
  /** The place in that list of the ring in which each vnode has last voted. */
  readonly #ringPlaces = new Map<string, number>()
  /** All that the rounds have proved, by the name of the partition's vnodes. */
  readonly #floors = new Map<string, Floor>()
  /** The versions that a floor had covered before they reached an owner, as `owner vnode counter`. */
  readonly #obsolete = new Set<string>()
  /** The values that a purged record had seen, as `key value`, each with that record's round. */
  readonly #purgedValues = new Map<string, number>()

  constructor(world: DenseWorld) {
    this.#world = world
  }

  saw({ from, to, message }: SeenMessage): void {
    if (message.kind === 'vote' || message.kind === 'confirm') this.#noteAsked(message as VoteMessage)
    if (message.kind === 'ring' && actorOf(to.address) === 'coordinator') this.#noteRing(hostOf(to.address), message as RingNews)
    if (message.kind === 'raise-floor') this.#noteFloor(actorOf(to.address), message as Raise)
    if (message.kind === 'got' && (message as Got).isExpired === true) this.#checkExpiry(message as Got)
    const asked = message.kind === 'voted' ? this.#asked.get(idOf(to)) : undefined
    if (asked === undefined || from === undefined || asked.ballot.round === 0) return
    this.#checkPromise(hostOf(from), asked.request, asked.ballot)
    this.#countVote(hostOf(from), asked.request.key, asked.ballot)
    const { kind, key } = asked.request
    if (kind === 'confirm') this.#checkFlushed(hostOf(from), key, asked.ballot)
    else this.#checkVote(from, asked.request, asked.ballot)
    if (kind === 'vote' && this.#world.ownersOf(key) !== undefined)
      this.#flushed.set(key, (this.#flushed.get(key) ?? new Set()).add(asked.ballot))
  }

  wrote({ machine, key, before, record }: StoreWrite): void {
    if (record !== undefined) this.#checkContext(key, record)
    if (record !== undefined) this.#noteObsolete(machine.name, key, before, record)
    const passed = record === undefined && before !== undefined ? this.#takeFlushed(key, before) : []
    const owners = before === undefined ? undefined : this.#world.ownersOf(key)
    if (owners?.includes(machine) !== true) return
    const [held, after] = [valueIn(before), valueIn(record)]
    const change = (): string => `${machine.name} replaces ${recordText(before)} by ${recordText(record)}`
    const isPurge = record === undefined && held?.tombstone !== false
    if (!isPurge && isBelow(after, held)) this.#report(key, `an owner's value never falls, but ${change()}`)
    if (record !== undefined) {
      // What an owner would refuse is up to the product's own reading of its record.
      const [promised, kept] = [before!, record].map(each => heldIn(decodeSiblings(each)).ballot)
      if (kept!.round < promised!.round) this.#report(key, `an owner's round never falls, but ${change()}`)
      return
    }
    this.#checkPurge(machine.name, key, before!, passed)
    // An owner forgets no promise and no delete while another owner holds a value below it.
    const highest = highestOf(decodeSiblings(before!).versions)
    for (const owner of owners) {
      const theirs = valueIn(recordOn(owner, key, this.#world.scenario.partitions))
      if (owner !== machine && theirs?.tombstone === false && isBelow(theirs, highest))
        this.#report(key, `${change()} while ${owner.name} holds a value of round ${ballotOf(theirs).round}`)
    }
  }

  #noteRing(host: string, { view }: RingNews): void {
    this.#rings.set(host, [...(this.#rings.get(host) ?? []), votingOf(view)])
  }

  #noteFloor(vnode: string, { floor }: Raise): void {
    this.#floors.set(vnode, join(this.#floors.get(vnode) ?? [], floor))
  }

  #noteObsolete(owner: string, key: Key, before: Uint8Array | undefined, record: Uint8Array): void {
    const floor = this.#floors.get(vnodeNameOf(partitionOf(positionOf(key), this.#world.scenario.partitions))) ?? []
    for (const { vnode, counter } of decodeSiblings(record).versions)
      if (counterOf(floor, vnode) >= counter && (before === undefined || !covers(contextOfBytes(before), vnode, counter)))
        this.#obsolete.add(`${owner} ${vnode} ${counter}`)
  }

  /** An owner votes only in the ring that it serves, and for nothing that another owner may take for obsolete. */
  #checkVote(voter: Address, { key, ring }: VoteMessage, { round, vnode, counter }: Ballot): void {
    const owner = hostOf(voter)
    const place = this.#rings.get(owner)?.indexOf(ring, this.#ringPlaces.get(voter)) ?? -1
    if (place >= 0) this.#ringPlaces.set(voter, place)
    else this.#report(key, `${owner} votes in the ring ${ring}, which it has left or does not know`)
    if (this.#obsolete.has(`${owner} ${vnode} ${counter}`))
      this.#report(key, `${owner} votes for a version of round ${round} that a proved floor calls obsolete`)
  }

  /** An answer that relies on an expiry rests on a vote from after it, unless the key has had a sole owner. */
  #checkExpiry({ siblings }: Got): void {
    if (this.#world.scenario.hosts === 1) return
    const { value, expiresMs } = decodeSiblings(siblings).versions[0]!
    const text = Buffer.from(value).toString()
    for (const [key, proposals] of this.#proposals)
      if (
        proposals.some(each => each.value === text && each.expiresMs === expiresMs) &&
        proposals.every(({ sentMs }) => sentMs < expiresMs)
      )
        this.#report(key, `a get finds the value ${text} expired, although no host has asked for a vote since`)
  }

  /** A value counts only when flushed. */
  #checkFlushed(owner: string, key: Key, ballot: Ballot): void {
    const { cluster, scenario } = this.#world
    const record = cluster
      .machine(owner)
      .disk.flushedPairs(partitionOf(positionOf(key), scenario.partitions))
      ?.get(key)
    const value = valueIn(record)
    if (value === undefined || compareBallots(ballotOf(value), ballot) < 0)
      this.#report(key, `${owner} confirms a value of round ${ballot.round}, but has only flushed ${recordText(record)}`)
  }

  /** A purge waits until its record has seen every lower version that an owner has flushed, so that the floor refuses their copies. */
  #checkPurge(owner: string, key: Key, record: Uint8Array, passed: readonly Ballot[]): void {
    const { context } = decodeSiblings(record)
    for (const { ballot, value } of this.#proposals.get(key) ?? [])
      if (value !== null && covers(context, ballot.vnode, ballot.counter))
        this.#purgedValues.set(
          `${key} ${value}`,
          Math.max(this.#purgedValues.get(`${key} ${value}`) ?? 0, counterOf(context.vector, roundsId))
        )
    const unseen = passed.find(({ vnode, counter }) => !covers(context, vnode, counter))
    if (unseen !== undefined)
      this.#report(key, `${owner} purges ${recordText(record)}, which has not seen a version of round ${unseen.round}`)
  }

  /** The flushed ballots that the purge of this record is the first to pass. */
  #takeFlushed(key: Key, record: Uint8Array): Ballot[] {
    const highest = ballotOf(highestOf(decodeSiblings(record).versions)!)
    const earlier = this.#purged.get(key) ?? noBallot
    if (compareBallots(highest, earlier) <= 0) return []
    this.#purged.set(key, highest)
    return [...(this.#flushed.get(key) ?? [])].filter(
      each => compareBallots(each, earlier) > 0 && compareBallots(each, highest) <= 0
    )
  }

  #noteAsked(request: VoteMessage): void {
    const version = request.kind === 'vote' ? highestOf(decodeSiblings(request.siblings).versions)! : undefined
    const ballot = request.kind === 'vote' ? ballotOf(version!) : request
    this.#asked.set(idOf(request.replyTo), { request, ballot })
    const proposals = this.#proposals.get(request.key) ?? []
    if (version === undefined || isIntent(version) || proposals.some(each => compareBallots(each.ballot, ballot) === 0)) return
    const value = version.tombstone ? null : Buffer.from(version.value).toString()
    // No owner can tell any more whether it had taken effect, so its request must not be run again.
    if (value !== null && ballot.round > (this.#purgedValues.get(`${request.key} ${value}`) ?? ballot.round))
      this.#report(request.key, `the value ${value} is proposed again after its purge`)
    proposals.push({
      ballot,
      value,
      expiresMs: version.expiresMs,
      sentMs: this.#world.cluster.clock.wallMs(),
      voters: new Set(),
      isChosen: false
    })
    this.#proposals.set(
      request.key,
      proposals.sort((a, b) => compareBallots(a.ballot, b.ballot))
    )
  }

  /** An owner never votes below a ballot that it has voted for, whatever was repaired or purged since. */
  #checkPromise(owner: string, { key, ring }: VoteMessage, ballot: Ballot): void {
    const place = `${owner} ${ring} ${key}`
    const promised = this.#promised.get(place) ?? noBallot
    if (compareBallots(ballot, promised) >= 0) this.#promised.set(place, ballot)
    else this.#report(key, `${owner} votes for round ${ballot.round} after it has voted for round ${promised.round}`)
  }

  /** Every later value is based on the chosen one. So once a value is replaced, it is never chosen again. */
  #countVote(voter: string, key: Key, ballot: Ballot): void {
    const proposals = this.#proposals.get(key) ?? []
    const proposal = proposals.find(each => compareBallots(each.ballot, ballot) === 0)
    if (proposal === undefined || proposal.isChosen) return
    const owners = this.#world.ownersOf(key)?.filter(({ dc }) => dc === this.#world.cluster.machine(voter).dc)
    if (owners === undefined || proposal.voters.add(voter).size < quorumOf(owners.length)) return
    proposal.isChosen = true
    const chosen = proposals.filter(({ isChosen }) => isChosen).map(({ value }) => value)
    const revived = chosen.find((value, at) => value !== null && value !== chosen[at - 1] && chosen.indexOf(value) < at)
    if (revived !== undefined) this.#report(key, `the value ${revived} is chosen again after it was replaced`)
  }

  /** A record's context covers no value with a higher ballot than its own, so a merge keeps the highest. */
  #checkContext(key: Key, record: Uint8Array): void {
    const { context, versions } = decodeSiblings(record)
    const highest = highestOf(versions)
    const higher = this.#proposals
      .get(key)
      ?.find(
        ({ ballot, voters }) =>
          voters.size > 0 &&
          covers(context, ballot.vnode, ballot.counter) &&
          (highest === undefined || compareBallots(ballot, ballotOf(highest)) > 0)
      )
    if (higher !== undefined) this.#report(key, `${recordText(record)} covers a value of round ${higher.ballot.round}`)
  }

  #report(key: Key, text: string): void {
    this.#world.report(invariant, key, `${keyText(key)}: ${text}`)
  }
}

function idOf({ address, incarnation, correlation }: Ref): string {
  return `${address} ${incarnation} ${correlation}`
}

/** This file reads records by itself, so that a fault in the product's reading cannot hide. */
function highestOf(versions: readonly Sibling[]): Sibling | undefined {
  return versions.reduce<Sibling | undefined>((highest, each) => (isBelow(highest, each) ? each : highest), undefined)
}

function valueIn(record: Uint8Array | undefined): Sibling | undefined {
  return record && highestOf(decodeSiblingsOrEmpty(record).versions.filter(version => !isIntent(version)))
}

function isBelow(a: Sibling | undefined, b: Sibling | undefined): boolean {
  return b !== undefined && (a === undefined || compareBallots(ballotOf(a), ballotOf(b)) < 0)
}
