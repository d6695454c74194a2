import { type Member, withState } from './membership.ts'

/*
 * The removal of a datacenter also has to cover the hosts that it lets in while it is cut off, which the others have never heard
 * of. So the removed rows get an incarnation that no host reaches by counting: the barrier. A newcomer starts above all incarnations
 * known to the member that lets it in. It is therefore above the barrier only if that member knew of the removal.
 * See docs/decisions/0027-removing-a-datacenter.md.
 */

/** Barriers are multiples of this. A host that raised its incarnation twice a second would need 15 years to reach the next one. */
const barrierStep = 1_000_000_000

/** The barrier for a removal. Two hosts that remove a datacenter at the same time choose the same one. */
export function nextBarrier(members: readonly Member[]): number {
  const highest = members.reduce((most, { incarnation }) => Math.max(most, incarnation), 0)
  return (Math.floor(highest / barrierStep) + 1) * barrierStep
}

/** Whether this is the row of a host that was removed together with its datacenter. */
export function isBarrier({ state, incarnation }: Member): boolean {
  return state === 'removed' && incarnation > 0 && incarnation % barrierStep === 0
}

/** The barrier of the latest removal of this datacenter, or of any if `dc` is undefined; 0 if there is none. */
export function barrierOf(members: readonly Member[], dc?: string): number {
  const barriers = members.filter(member => isBarrier(member) && (dc === undefined || member.dc === dc))
  return barriers.reduce((most, { incarnation }) => Math.max(most, incarnation), 0)
}

/** Whether this identity belongs to a datacenter that was removed, as opposed to a later one with the same name. */
export function isOfRemovedDatacenter({ dc, incarnation }: Member, members: readonly Member[]): boolean {
  const barrier = barrierOf(members, dc)
  return barrier > 0 && incarnation <= barrier
}

/** The row of a host that is removed together with its datacenter. It wins over every other row of that host. */
export function barrierRow(member: Member, barrier: number): Member {
  const { isHealed: _, ...row } = member
  return withState({ ...row, incarnation: barrier }, 'removed')
}
