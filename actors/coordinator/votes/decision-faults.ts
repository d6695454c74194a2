import { type Fault, fault } from '../../../model/fault.ts'
import { quorumOf } from '../../../model/quorum.ts'
import type { ReplicaSet } from '../../ring/ring-index.ts'
import type { VoteRound } from './vote-round.ts'

/** Too few owners have voted. Fallbacks cannot vote in their place. */
export function tooFewVotes({ slots: { present, verdict }, storeFault }: VoteRound, set: ReplicaSet): Fault {
  const { needed, acknowledgements: answered } = present
  if (answered < needed || verdict === 'met') return votesFault(needed, answered, set, storeFault)
  const detail = "the ring is changing, and too few of the key's future owners voted: try again, or see carillon status"
  return fault('quorum_unavailable', detail, { needed, answered })
}

/** This host does not own the key, and cannot reach any host that does. */
export function noOwner(set: ReplicaSet): Fault {
  return votesFault(quorumOf(set.present), 0, set)
}

function votesFault(needed: number, answered: number, { present: n, replicas }: ReplicaSet, storeFault?: Fault): Fault {
  const away = replicas.filter(({ isReachable }) => !isReachable).map(({ host }) => `${host.name} (${host.state})`)
  const detail =
    `the bucket is consistent, so the request needs the votes of ${needed} of the key's ${n} owners, and ${answered} voted` +
    (away.length === 0 ? '' : `; unreachable: ${away.join(', ')}`) +
    (storeFault === undefined ? '' : `; an owner has failed with ${storeFault.code}`) +
    '. Use a host that can reach a majority of the owners, or try again'
  return fault('quorum_unavailable', detail, { needed, answered })
}

export const overtaken = fault(
  'unavailable',
  'another host changed the key at the same time, so this change may or may not have been applied: read the key before you try again'
)
export const movedAway = fault(
  'unavailable',
  'the key moved to other hosts while it was being changed, so the change may or may not have been applied: read the key before you try again'
)
export const damaged = fault('corrupt_record', 'the record on this host is damaged and is being repaired: try again')
export const tooLate = fault('timeout', 'the request timed out while waiting behind other requests for the same key: try again')
export const promisedTooLate = fault('timeout', 'the owners of the key did not answer before the timeout: try again')
/** Enough owners have answered, but each time another host had already started to change the key. */
export const contentionTimeout = fault(
  'timeout',
  'other hosts kept writing the same key until the request timed out: try again, or use a longer timeout'
)
export const ringChangeTimeout = fault(
  'timeout',
  'the owners of the key are changing, and the request timed out before the hosts agreed on them: try again'
)
for (const each of [overtaken, movedAway, damaged, tooLate, promisedTooLate, contentionTimeout, ringChangeTimeout])
  Object.freeze(each)
