/**
 * The rules of the host that decides a key: how an attempt begins, and what follows each count of votes. `Decision` carries them
 * out. Words in quotes begin a point of the proof, under "Why it is right".
 * @see docs/decisions/0030-consistent-buckets.md
 */
import { assert } from '../../../model/assertion.ts'

/**
 * The phases in which a decision waits for the owners of its key.
 * - `confirming`: it has asked whether its replica's ballot is still the highest
 * - `announcing`: it has sent an intent, and asked what the owners hold
 * - `writing`: it has sent a value, in a round that a majority has promised
 * - `writing-alone`: it is the sole owner, and has sent a value without an intent, together with the record that it has read
 */
export type VotingPhase = 'confirming' | 'announcing' | 'writing' | 'writing-alone'

/**
 * - `starting`: the decision reads its host's replica, and begins an attempt
 * - `pausing`: it waits for a random time, and starts again with the requests that have time left
 * - `answered`, `failed`: it has ended. If it has `failed`, the remaining requests were refused or forwarded
 */
export type Phase = 'starting' | VotingPhase | 'pausing' | 'answered' | 'failed'

/** What a host knows when it begins an attempt. */
export interface AttemptFacts {
  /** An earlier attempt has sent a value that may still be chosen. */
  readonly hasValueInDoubt: boolean
  /** The highest ballot on this host's replica is an intent's. */
  readonly isOpen: boolean
  /** The requests change the value on this host's replica. */
  readonly isChange: boolean
  /** Their answers rely on that value's expiry, and this host has won no vote on it since it expired. */
  readonly isNewlyExpired: boolean
  /** This host wrote that value, in this ring and under its present id, and a majority voted for it. */
  readonly wroteLast: boolean
  readonly isLock: boolean
  /** The key has no other owner, present or future, and the cluster has no other datacenter. */
  readonly isSoleOwner: boolean
  /** This host has lost no write under its present id, and no write of the key waits for its disk. */
  readonly isDiskSound: boolean
}

/** How an attempt begins. The first row that fits decides. `writing` continues the round of the value that the replica holds. */
export function firstPhase(facts: AttemptFacts): VotingPhase {
  // "A value is chosen": only the owners' reports can show whether this one was.
  if (facts.hasValueInDoubt) return 'announcing'
  // "Repair may copy versions at any time": a value below an intent is not trusted, since a later one may have been chosen.
  if (facts.isOpen) return 'announcing'
  // "Expiry": the value is written again, to outrank a renewal that a confirmation would miss. A sole owner holds each renewal,
  // unless its disk has failed to write it. Among several owners, the renewal of a lock has an intent.
  const mayMissRenewal = facts.isSoleOwner ? !facts.isDiskSound : !facts.isLock
  const needsVote = facts.isChange || (facts.isNewlyExpired && mayMissRenewal)
  // "Repair may copy versions at any time": a read trusts a majority of equal versions, if none has a higher intent.
  if (!needsVote) return 'confirming'
  // "Without an intent": the next dot follows the chosen value directly. A lock needs a new round, which is its fence.
  if (facts.wroteLast && !facts.isLock) return 'writing'
  // "A sole owner" is every majority. With a doubtful disk it announces: if that fails, the requests certainly had no effect.
  // "A round that a sole owner has not flushed" may be used again, so no other datacenter may be there to copy its value.
  if (facts.isSoleOwner && facts.isDiskSound) return 'writing-alone'
  // "A value is chosen": the intent reaches an owner that reports it, or a later one.
  return 'announcing'
}

/**
 * How a round of votes has ended.
 * - `outvoted`: there is no majority, and an owner has seen a higher round or serves another ring
 * - `too-few`: there is no majority, because owners are unreachable or have failed
 * - `late`: the earliest deadline of the requests has passed
 * - `bypassed`: this host has become degraded, and has sent no value yet
 */
export type VoteResult = 'won' | 'outvoted' | 'too-few' | 'late' | 'bypassed'

export interface VoteCount {
  readonly result: VoteResult
  readonly isFirstAttempt: boolean
  /** This host has taken a new id for its dots since it asked. */
  readonly hasNewId: boolean
  /** The store of an owner has refused the record, and certainly has not kept it. */
  readonly isRefusedByStore: boolean
}

/**
 * What has become of a value that was sent.
 * - `chosen`: a majority has voted for it
 * - `in-doubt`: an owner may have it, so a later attempt of any host may complete it
 * - `unflushed`: in doubt, and the disk of the sole owner may still be writing it
 * - `unstored`: no replica has it, or ever will
 */
export type ValueFate = 'chosen' | 'in-doubt' | 'unflushed' | 'unstored'

export interface DecisionStep {
  readonly next: Exclude<Phase, 'confirming' | 'writing-alone'>
  /** Set if the vote was on a value. */
  readonly value?: ValueFate
}

/** A result that is missing cannot occur: a host that has sent a value keeps its requests, even if it is degraded. */
const steps: Record<VotingPhase, Partial<Record<VoteResult, DecisionStep>>> = {
  confirming: {
    // "Repair may copy versions at any time": any later intent meets one of these owners.
    won: { next: 'answered' },
    // The owners differ, or "A value counts only when flushed". Neither shows that another host competes, so there is no pause.
    outvoted: { next: 'announcing' },
    'too-few': { next: 'failed' },
    late: { next: 'pausing' },
    bypassed: { next: 'pausing' }
  },
  announcing: {
    // "A value is chosen": if one was, it or a later one is among the reports. Even a read writes it again, for a majority.
    won: { next: 'writing' },
    outvoted: { next: 'pausing' },
    'too-few': { next: 'failed' },
    late: { next: 'pausing' },
    bypassed: { next: 'pausing' }
  },
  writing: {
    // "A value is chosen" once a majority has voted for it.
    won: { next: 'answered', value: 'chosen' },
    outvoted: { next: 'pausing', value: 'in-doubt' },
    'too-few': { next: 'failed', value: 'in-doubt' },
    late: { next: 'pausing', value: 'in-doubt' }
  },
  'writing-alone': {
    // "A sole owner" checks and writes in one step, so it stores nothing of a value that it votes against.
    won: { next: 'answered', value: 'chosen' },
    outvoted: { next: 'pausing', value: 'unstored' },
    // "A round that a sole owner has not flushed": transfers have to wait for the disk.
    'too-few': { next: 'failed', value: 'unflushed' },
    late: { next: 'pausing', value: 'unflushed' }
  }
}

/** What follows a count of votes: the row of `steps`, with three exceptions. */
export function stepAfter(phase: VotingPhase, { result, isFirstAttempt, hasNewId, isRefusedByStore }: VoteCount): DecisionStep {
  const step = steps[phase][result]
  assert(step !== undefined, 'a vote on a value is never given up for a degraded host')
  // The id is part of the ballot. Under a new one, the value could rank below versions that the promise was to rule out.
  if (step.next === 'writing' && hasNewId) return { next: 'announcing' }
  // Usually the round of the sole owner was below a floor, which needs no pause.
  if (step.value === 'unstored' && isFirstAttempt) return { next: 'starting', value: 'unstored' }
  // There is no write to wait for, and no other owner that could have the value.
  if (step.value === 'unflushed' && isRefusedByStore) return { next: step.next, value: 'unstored' }
  return step
}
