// Faults that a search has to find. Each has the kind of dense run, or `consumers`, and edits: [file, text, replacement].

const floor = 'model/deletes/floor.ts'
const held = 'model/consistent/held.ts'
const countedVersions = 'model/versions/counted-versions.ts'
const decision = 'actors/coordinator/votes/decision.ts'
const floorRound = 'actors/repair/floors/floor-round.ts'
const lockClaim = 'api/client/locks/lock-claim.ts'
const replicaWrite = 'actors/vnode/writes/replica-write.ts'
const voter = 'actors/vnode/writes/vnode-voter.ts'

const isBehind = 'const isBehind = records.some(({ context }) => !hasSeenAll(own.context, context))'
const holdOtherVersions = 'all.some(version => records.some(record => !hasVersion(record, version)))'
const knowsHigherRound = 'records.some(({ context }) => counterOf(context.vector, 1) > counterOf(own.context.vector, 1))'
/** A floor drops an intent or a delete from beside the value that it outranks, and the vote is refused instead. */
const splitsRecords = [
  [floor, ' || (version.tombstone && hasBallot(version)))', ')'],
  [
    voter,
    '    const merged = own === undefined',
    `if (!admitted.versions.some(({ vnode, counter }) => vnode === ballot.vnode && counter === ballot.counter))
      return context.send(replyTo, { kind: 'outvoted', round: purgedRound })
    const merged = own === undefined`
  ]
]

export const mutants = {
  // An intent carries what its host has read, and the next value is based on that too.
  'stale-value': {
    kind: 'consistent',
    edits: [
      [
        decision,
        'this.#known = intentOf(ballot.round, ballot)',
        `const alone = intentOf(ballot.round, ballot)
        this.#known = mergeHeld(this.#known, alone)`
      ],
      [
        decision,
        'ballot, encodeSiblings(this.#known), state',
        'ballot, encodeSiblings(this.#sent.isAny ? alone : this.#known), state'
      ],
      [floor, isBehind, `${isBehind} && !${holdOtherVersions}`],
      ...splitsRecords
    ]
  },
  // An owner purges an intent while the others hold a value below it.
  'purged-promise': {
    kind: 'consistent',
    edits: [[floor, isBehind, `${isBehind} && (!${holdOtherVersions} || ${knowsHigherRound})`], ...splitsRecords]
  },
  // A failed write stays beside the delete that has outranked it.
  'outranked-write': {
    kind: 'consistent',
    edits: [[held, 'if (siblings.versions.length < 2 || !siblings.versions.some(hasBallot)) return siblings', 'return siblings']]
  },
  // An answer relies on an expiry without a vote.
  'unvoted-expiry': {
    kind: 'consistent',
    edits: [['actors/coordinator/votes/proposer-rules.ts', ' || (facts.isNewlyExpired && mayMissRenewal)', '']]
  },
  // An owner forgets its promises once repair has dropped their intent.
  'repaired-promise': {
    kind: 'consistent',
    edits: [[held, 'return round <= held.ballot.round ? held :', 'return true ? held :']]
  },
  // An owner purges a delete without having seen a write that has lost to it, and a late repair brings that write.
  'late-loser': {
    kind: 'consistent',
    edits: [[floor, isBehind, `${isBehind} && ${holdOtherVersions}`]]
  },
  // A floor covers the writes that are in flight during its round.
  'hasty-floor': {
    kind: 'plain',
    edits: [
      [floorRound, 'witnesses, [...minting, ...unsettled])', 'witnesses, minting)'],
      [floor, '!covers(own, vnode, counter)) return true', 'false) return true']
    ]
  },
  // A floor is proved while a host keeps hints.
  'floor-over-hints': {
    kind: 'plain',
    edits: [[floorRound, 'if (obstacle !== undefined) return', 'if (false) return']]
  },
  // The eraser ignores a touch that only other owners have.
  'erased-renewal': {
    kind: 'plain',
    edits: [['actors/repair/erasure/key-erasure.ts', 'return !isRenewed', 'return true']]
  },
  // An operation brings back what it has read before a purge.
  'purged-read': {
    kind: 'mergeable',
    edits: [[replicaWrite, 'state.floors.isAny ? admittedWrite(state, message, local) : message', 'message']]
  },
  // An owner confirms a value that it has not flushed.
  'unflushed-confirmation': {
    kind: 'consistent',
    edits: [['actors/vnode/writes/vnode-voter.ts', '!isOpen && store.isSettled(this.#partition, key) && ', '!isOpen && ']]
  },
  // A host writes without an intent on top of its own value that no majority voted for.
  'unchosen-base': {
    kind: 'consistent',
    edits: [['actors/coordinator/votes/decision-queue.ts', ' && !this.#unsettled.has(key)', '']]
  },
  // A record that was purged and written again counts as proof that a value in doubt had no effect.
  'purged-proof': {
    kind: 'consistent',
    edits: [['actors/coordinator/votes/sent-values.ts', 'covers(context, this.#before.vnode, this.#before.counter)', 'true']]
  },
  // A floor covers counters that the owners saw only after the hosts were asked.
  'floor-over-new-ids': {
    kind: 'plain',
    edits: [['model/deletes/floor.ts', 'counterOf(seen, vnode), counterOf(seenBefore, vnode))', 'counterOf(seen, vnode))']]
  },
  // A fallback still claims all its earlier dots after it has delivered and erased their hint.
  'forgetful-stand-in': {
    kind: 'plain',
    edits: [
      ['actors/vnode/repair/vnode-hints.ts', 'counterSeen(decodeSiblings(record).context, fallbackIdOf(dots.vnode)) > 0', 'false']
    ]
  },
  // A hint is erased on delivery although a later write was merged into it meanwhile.
  'erased-hint': { kind: 'plain', edits: [['actors/vnode/repair/vnode-hints.ts', 'digestOf(record) !== digest', 'false']] },
  // The eraser erases an expired value while a hint holds the touch that renewed it.
  'erased-hinted-renewal': {
    kind: 'plain',
    edits: [['actors/repair/erasure/key-erasure.ts', 'if (obstacle !== undefined) return', 'if (false) return']]
  },
  // The tombstone of an expired value is stamped with the time of erasure.
  'late-erasure-stamp': {
    kind: 'last-write-wins',
    edits: [
      [
        'model/deletes/erasure.ts',
        'newest(siblings)!.modifiedMs + stampStepMs',
        'Math.max(byMs, newest(siblings)!.modifiedMs + stampStepMs)'
      ]
    ]
  },
  // A write forgets that a purged delete had a later stamp, and loses to an owner that still has it.
  'purged-stamp': {
    kind: 'last-write-wins',
    edits: [[replicaWrite, 'state.floors.withPurgedRivals(message.key, added, modifiedMs)', 'added']]
  },
  // A write keeps the millisecond of the version that it replaces, and loses to a touch or an erasure of that.
  'shared-millisecond': {
    kind: 'last-write-wins',
    edits: [
      ['actors/vnode/writes/minting.ts', 'return held.modifiedMs + stepOf(received.modifiedMs, mayBeFine)', 'return undefined']
    ]
  },
  // A write is stamped before a value that only its client has seen, and loses to a touch or an erasure of that.
  'unseen-stamp': {
    kind: 'last-write-wins',
    edits: [['actors/vnode/writes/minting.ts', 'unknownStampOf(message, known, heldMs)', '-1']]
  },
  // An owner votes for a version that the floor of another owner covers.
  'vote-under-floor': {
    kind: 'consistent',
    edits: [['actors/vnode/deletes/vnode-floor.ts', 'return covers(this.#bound, vnode, counter)', 'return false']]
  },
  // An owner votes although the proposer counts by another ring.
  'vote-in-other-ring': { kind: 'consistent', edits: [[voter, 'voting !== message.ring || ', '']] },
  // A write gets its whole budget when it arrives.
  'ageless-write': { kind: 'plain', edits: [['runtime/actor-system.ts', '(budgetMs - ageMs)', 'budgetMs']] },
  // Only puts have an age.
  'ageless-delete': {
    kind: 'plain',
    edits: [['actors/coordinator/wire/request-wire.ts', "'delete',\n  isPerishable: true", "'delete'"]]
  },
  // A write counts as new if its sender's clock is unknown.
  'unknown-clock': {
    kind: 'plain',
    edits: [['bus/delivery/peer-clock.ts', 'this.#ownLeadMs) : undefined', 'this.#ownLeadMs) : 0']]
  },
  // A write counts as new once it has waited for its sender's clock.
  'free-wait-for-clock': { kind: 'plain', edits: [['bus/delivery/undated-messages.ts', 'ageOf(each)!', '0']] },
  // The wait for credit is not part of a write's age.
  'free-wait-for-credit': { kind: 'plain', edits: [['bus/delivery/outbox.ts', 'this.#date(destination, atMs, budgetMs)', '']] },
  // A restarted thread believes what a frame says about the clock of its earlier life.
  'own-earlier-clock': { kind: 'plain', edits: [['bus/delivery/inbox.ts', 'peer === account?.id ?', 'true ?']] },
  // A sender keeps what it knew of a thread's clock when that thread restarts.
  'kept-peer-clock': { kind: 'plain', edits: [['bus/delivery/credit.ts', 'account.clock = account.clock.next()', '']] },
  // A write whose time ran out during its read gets another millisecond to mint.
  'late-mint': { kind: 'mergeable', edits: [['actors/coordinator/coordinator-state.ts', 'Number.MIN_VALUE', '1']] },
  // A vnode mints whatever its mailbox has let through.
  'unchecked-mint': { kind: 'mergeable', edits: [[replicaWrite, 'context.now() >= context.deadlineMs', 'false']] },
  // A write is forwarded after its deadline, with another millisecond.
  'late-forward': {
    kind: 'plain',
    edits: [
      ['actors/coordinator/request-service.ts', 'late ?? state', 'state'],
      ['actors/coordinator/request-route.ts', 'if (late !== undefined) return late', ''],
      ['actors/coordinator/request-route.ts', 'Number.MIN_VALUE', '1']
    ]
  },
  // A host proposes a value although the promises came after the deadline.
  'late-proposal': {
    kind: 'consistent',
    edits: [[decision, 'requests.refuseDue(context.now(), promisedTooLate, state, context)', '']]
  },
  // The release of a lock ends while an unanswered take may still arrive.
  'hasty-release': {
    kind: 'consistent',
    edits: [[lockClaim, 'if (this.#lateUntilMs === undefined) this.#finish()', 'if (true) this.#finish()']]
  },
  // A release takes the time at which a take was given up for its deadline.
  'short-release': { kind: 'consistent', edits: [['api/client/calls/late-attempts.ts', ' + timeoutMs)', ')']] },
  // A write whose message arrives twice is carried out twice.
  'repeated-write': {
    kind: 'plain',
    edits: [['actors/coordinator/request-service.ts', '!state.recent.begin(request.replyTo, request.hops)', 'false']]
  },
  // A count that is concurrent with a delete continues from the deleted number.
  'undone-delete': { kind: 'plain-counts', edits: [[countedVersions, ' || versions.some(isDelete)', '']] },
  // The same for a set.
  'undone-set': {
    kind: 'plain-counts',
    edits: [[countedVersions, 'if (written.length > 0 || ', 'if (']]
  },
  // A count at another owner has missed a delete or set, and wins against the counts that have followed that.
  'missed-reset': {
    kind: 'plain-counts',
    edits: [[countedVersions, 'other !== count && hasMissedReset(count, other)', 'false']]
  },
  // The counts of one decision all add to the same number.
  'shared-number': {
    kind: 'consistent-counts',
    edits: [
      [
        'actors/coordinator/votes/decided-request.ts',
        'stepOf(request, value, wallMs)',
        'stepOf(request, request.count ? before : value, wallMs)'
      ]
    ]
  },
  // A host goes on serving a group after its lease has ended.
  'ignored-lease': {
    kind: 'consumers',
    edits: [['actors/feed/groups/group-lease.ts', 'this.#msSince(this.#confirmed!) >= trustedMs', 'false']]
  }
}

/**
 * The source of a file with the edits of a mutant.
 * @throws {Error} if an edit does not fit exactly one place
 */
export function mutated(name, file, source) {
  return mutants[name].edits.reduce((edited, [where, text, replacement]) => {
    if (where !== file) return edited
    if (edited.split(text).length !== 2) throw new Error(`the mutant ${name} no longer fits ${file}: update its edit of ${text}`)
    return edited.replace(text, () => replacement)
  }, source)
}
