import type { PlanShown } from './plan.ts'

/** Why the commit of a staged plan would be refused; undefined if the disks have room for it. */
export function lackOfRoomText({ disks = [] }: Pick<PlanShown, 'disks'>): string | undefined {
  const full = disks.filter(({ fits }) => !fits).map(({ host }) => host)
  return full.length === 0 ? undefined : `the plan would fill ${full.join(', ')} beyond the high-water mark`
}
