import type { HostView, RingView } from './ring-view.ts'

/**
 * Says which dead hosts keep a newcomer from joining, and gives the command that ends the wait.
 * @returns undefined if the host is not joining, or no dead host is in its way
 */
export function blockedJoinText({ hosts, pace }: Pick<RingView, 'hosts' | 'pace'>, newcomer: HostView): string | undefined {
  // A successor says itself what it waits for.
  if (newcomer.state !== 'joining' || newcomer.succession !== undefined) return undefined
  const dead = hosts.filter(
    ({ state, standing, isReplaced, isRemoving }) =>
      state === 'down' && (standing === 'up' || standing === 'leaving') && !isReplaced && !isRemoving
  )
  const [first] = dead
  if (first === undefined) return undefined
  const { name, uid, zone } = newcomer
  const blocked = `${name} cannot join while ${dead.map(each => each.name).join(', ')} ${dead.length === 1 ? 'is' : 'are'} down`
  const heir = hosts.find(
    ({ state, succession }) => state === 'joining' && succession?.of === first.name && succession.stage !== 'refused'
  )
  const sequel =
    first.locksPlan === true && pace !== undefined
      ? `${first.name} manages the plan, so stage the join again`
      : 'the join continues'
  if (dead.length === 1 && heir !== undefined) return `${blocked}: ${sequel} once ${heir.name} has replaced ${first.name}`
  const isFree = !hosts.some(({ successor }) => successor === uid)
  if (dead.length > 1 || first.standing !== 'up' || first.zone !== zone || !isFree || first.locksPlan === true)
    return `${blocked}: run carillon doctor`
  // A plan in progress waits for the dead host too, and takes no further change.
  const command = `${pace === undefined ? '' : 'carillon abort && '}carillon replace ${first.name} ${name} --commit`
  return `${blocked}. If ${first.name} is gone for good, let ${name} take its place: ${command}`
}
