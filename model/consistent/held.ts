import { type CausalContext, covers, emptyContext, withCounter, withDot } from '../causal-context.ts'
import { emptySiblings, merge, type Sibling, type Siblings, write } from '../versions/siblings.ts'
import { decodeSiblings, holdsAllOf, type SiblingsOutline } from '../versions/siblings-codec.ts'
import { counterOf, type Dot } from '../versions/version-vector.ts'
import {
  type Ballot,
  ballotOf,
  balloted,
  compareBallots,
  hasBallot,
  intentType,
  isIntent,
  noBallot,
  roundsId,
  withoutBallot
} from './ballot.ts'

/** The state of a key in a consistent bucket, according to one record. */
export interface Held {
  /** The value or delete with the highest ballot; undefined if there is none. */
  readonly value: Sibling | undefined
  /** The highest ballot, intents included. That of an intent which only the context remembers is the last of its round. */
  readonly ballot: Ballot
  /** Whether the highest ballot is an intent's. If so, a newer value may follow, or may already be on another replica. */
  readonly isOpen: boolean
}

const nothing: Held = Object.freeze({ value: undefined, ballot: noBallot, isOpen: false })

/**
 * A value's context claims all earlier dots of its host, and so may cover an intent of a higher round that this host never stored.
 * A merge then drops that intent, and with it the lower ones that it had replaced. The context still has the round, which keeps
 * all these promises.
 */
export function heldIn({ context, versions }: Siblings): Held {
  const held = highestOf(versions)
  const round = roundOf(context)
  return round <= held.ballot.round ? held : { value: held.value, ballot: { round, vnode: last, counter: last }, isOpen: true }
}

const last = Number.MAX_SAFE_INTEGER

/** The highest round that a record has seen; 0 if its key was never voted on. */
export function roundOf(context: CausalContext): number {
  return counterOf(context.vector, roundsId)
}

/** As `heldIn`, by the versions alone. For a proposal, this is what its host asks a vote for. */
export function highestOf(versions: readonly Sibling[]): Held {
  if (versions.length === 1 && !isIntent(versions[0]!))
    return { value: versions[0], ballot: ballotOf(versions[0]!), isOpen: false }
  let { value, ballot, isOpen }: Held = nothing
  let valueBallot = noBallot
  for (const version of versions) {
    const own = ballotOf(version)
    const isValue = !isIntent(version)
    if (isValue && (value === undefined || compareBallots(own, valueBallot) > 0)) {
      value = version
      valueBallot = own
    }
    if (compareBallots(own, ballot) < 0) continue
    ballot = own
    isOpen = !isValue
  }
  return { value, ballot, isOpen }
}

/**
 * Builds a record that announces a round. It carries nothing else that its host knows, since that may be deleted and purged by the
 * time it arrives.
 */
export function intentOf(round: number, { vnode, counter }: Dot): Siblings {
  const intent: Sibling = {
    vnode,
    counter,
    value: noBytes,
    contentType: intentType(round),
    modifiedMs: 0,
    expiresMs: 0,
    tombstone: true
  }
  // This host's earlier versions may exist only on other replicas. A single dot claims nothing about them.
  const { context, versions } = write(emptySiblings, emptyContext, intent, false)
  return { context: withCounter(context, roundsId, round), versions }
}

/**
 * Builds a record with a new value or a delete. It replaces every version that its host knows, all of which have lower ballots.
 * @param round replaces the round that the value has if it was written before
 * @param known what a majority has answered to the intent; without an intent, what the host holds
 * @param hasNoGaps see `DotClock`
 */
export function withValue(known: Siblings, round: number, value: Sibling, hasNoGaps: boolean): Siblings {
  const { vnode, counter, modifiedMs, expiresMs, tombstone } = value
  const contentType = balloted(round, withoutBallot(value.contentType))
  const seen: CausalContext = hasNoGaps ? withCounter(known.context, vnode, counter) : withDot(known.context, vnode, counter)
  return {
    context: withCounter(seen, roundsId, round),
    versions: [{ vnode, counter, value: value.value, contentType, modifiedMs, expiresMs, tombstone }]
  }
}

/**
 * Merges two records and drops outdated versions. Of those with a ballot it keeps only the highest value, plus the highest
 * intent if that ballot is higher still.
 * @returns one of the arguments itself if the other adds nothing
 */
export function mergeHeld(a: Siblings, b: Siblings): Siblings {
  const merged = merge(a, b)
  if (merged.versions.length < 2) return merged
  const { value, ballot, isOpen } = highestOf(merged.versions)
  const versions = merged.versions.filter(
    version =>
      version === value || isUnvoted(version) || (isOpen && version.vnode === ballot.vnode && version.counter === ballot.counter)
  )
  return versions.length === merged.versions.length ? merged : { context: merged.context, versions }
}

/**
 * A merge can drop an intent and keep a lower value of the same round. The context cannot name a ballot between two of one round,
 * so it gets the next round, which keeps every promise that either record has made.
 * @param merged the merge of `a` and `b`
 * @returns `merged` itself if its ballot is as high as theirs, as in all other types of bucket
 */
export function withPromisesOf(merged: Siblings, a: Siblings, b: Siblings): Siblings {
  const round = roundOf(merged.context)
  if (round === 0) return merged
  const { ballot } = heldIn(merged)
  if ([a, b].every(record => compareBallots(heldIn(record).ballot, ballot) <= 0)) return merged
  return { context: withCounter(merged.context, roundsId, round + 1), versions: merged.versions }
}

/**
 * Drops the values that have lost to a higher ballot. The winner's context does not cover one that no promising owner had.
 * @returns `siblings` itself if there is none, as in all other types of bucket
 */
export function withoutOutranked(siblings: Siblings): Siblings {
  if (siblings.versions.length < 2 || !siblings.versions.some(hasBallot)) return siblings
  const { value } = highestOf(siblings.versions)
  const versions = siblings.versions.filter(version => version === value || version.tombstone || !hasBallot(version))
  return versions.length === siblings.versions.length ? siblings : { context: siblings.context, versions }
}

/**
 * Whether a value was written without a vote. Only a write that a majority has promised may replace it, since this host may have
 * missed that the bucket was dropped.
 */
function isUnvoted(version: Sibling): boolean {
  return !version.tombstone && !hasBallot(version)
}

/**
 * Whether a replica votes for a version. It refuses a late intent that its context already covers, since it could not store it.
 * @param own the replica's record; undefined if it has none
 * @param purgedRound the highest round that may have been purged along with the record
 */
export function votesFor(asked: Ballot, own: Siblings | undefined, purgedRound: number): boolean {
  if (own === undefined) return asked.round > purgedRound
  const order = compareBallots(asked, heldIn(own).ballot)
  return order === 0 || (order > 0 && !covers(own.context, asked.vnode, asked.counter))
}

/**
 * Whether a value outranks everything that a replica holds, and its host had seen it all. If so, the replica votes for the value,
 * and `mergeHeld` would return the new record. This is the usual case, and the check avoids decoding and merging the new record.
 * @param asked the record with the value
 * @param before the replica's record. If its context has no round, it says nothing about what its host had seen
 */
export function replacesAll(asked: SiblingsOutline, before: Uint8Array): boolean {
  if (asked.hasTombstone) return false
  const own = decodeSiblings(before)
  if (roundOf(own.context) === 0 || !holdsAllOf(asked, before, own.context)) return false
  const ballot = { round: roundOf(asked.context), vnode: asked.dots[0]!, counter: asked.dots[1]! }
  return compareBallots(ballot, heldIn(own).ballot) >= 0
}

const noBytes = new Uint8Array(0)
