import { isGone, type Member } from '../membership/membership.ts'
import { type HealingFacts, judgeHealing } from '../moves/healing.ts'

/**
 * The host whose healing is due, and lacks only a newcomer. Healing itself is asked what it would do with one, so no host is
 * requested on the smaller side of a split, during a postponement, or while healing is off.
 */
export function hostToReplace(facts: HealingFacts): Member | undefined {
  const { members } = facts
  const verdict = judgeHealing(facts)
  // If a newcomer runs but does not fit, the next one would probably be like it.
  if (verdict?.stands !== 'blocked' || members.some(({ state }) => state === 'joining')) return undefined
  const then = judgeHealing({ ...facts, members: [...members, spareFor(verdict.subject)] })
  return then?.stands === 'waiting' && then.leftMs === 0 ? then.subject : undefined
}

/** The row of an imagined newcomer in the same zone, with room for any data. No real host has its name or its uid. */
export function spareFor({ dc, zone, weight, threads, version }: Member): Member {
  const healing = { afterMs: 0, disk: { dataBytes: 0, roomBytes: Number.MAX_SAFE_INTEGER } }
  const blank = { name: '', incarnation: 0, heartbeat: 0, pid: 0, http: '', nats: '', route: '', seen: '', arrived: '' }
  return {
    uid: 2 ** 32,
    state: 'joining',
    standing: 'joining',
    isWaiting: true,
    dc,
    zone,
    weight,
    threads,
    version,
    healing,
    ...blank
  }
}

/** The names whose latest host was taken out as dead. */
export function lostNames(members: readonly Member[]): readonly string[] {
  const isLatest = (member: Member): boolean =>
    !members.some(other => other.name === member.name && (!isGone(other.state) || other.incarnation > member.incarnation))
  return members
    .filter(member => (member.state === 'removed' || member.isHealed === true) && isLatest(member))
    .map(({ name }) => name)
}
