import type { PlanReply } from '../../actors/membership/gossip-protocol.ts'
import { badRequest } from '../../api/requests/errors.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { planIn } from '../../model/moves/plan.ts'
import { changeOf, isOpen, whyNotPlanned } from '../../model/moves/plan-rules.ts'
import { outlookOf, whyNoRoom } from '../../model/moves/room.ts'
import { isSameChange, type StagedChange } from '../../model/moves/staged-plan.ts'

/** Hosts that are to leave in one plan. */
interface Leaves {
  readonly hosts: readonly string[]
  /** Whether the plan begins at once. It then has no other changes. */
  readonly commits: boolean
  readonly ignoresRoom: boolean
}

/** @param hosts as a user sent them @throws {StoreError} */
export function leavesOf(hosts: unknown, commits: boolean, ignoresRoom: boolean): Leaves {
  const isName = (each: unknown): each is string => typeof each === 'string' && each !== ''
  if (!Array.isArray(hosts) || hosts.length === 0 || !hosts.every(isName))
    throw badRequest(`hosts is ${JSON.stringify(hosts)?.slice(0, 80)}: expected a list of host names`)
  if (hosts.length > limits.planChangesMax)
    throw badRequest(
      `${hosts.length} hosts are named, over the limit of ${limits.planChangesMax} for a plan: let them leave in smaller batches`
    )
  const twice = hosts.find((host, at) => hosts.indexOf(host) !== at)
  if (twice !== undefined) throw badRequest(`${JSON.stringify(twice.slice(0, 64))} is named twice: name each host once`)
  if (ignoresRoom && !commits) throw badRequest('ignore_room has no effect without commit: pass it to plan.commit instead')
  return { hosts, commits, ignoresRoom }
}

/**
 * Checks all leaves by the rules of the plan's keeper, before the first is staged. A keeper takes one change at a time, and cannot
 * drop one of them.
 * @param asked the host that will keep a new plan
 */
export function whyNotLeaves(
  { hosts, commits, ignoresRoom }: Leaves,
  { members, hostsNeeded, cluster }: Extract<PlanReply, { kind: 'plan-told' }>,
  asked: string
): Fault | undefined {
  const plan = planIn(members)?.plan
  if (plan?.isCommitted === true)
    return fault('bad_request', 'a plan is in progress: wait for it to complete (carillon commit --wait), or abort it')
  const changes: StagedChange[] = (plan?.changes ?? []).filter(change => isOpen(members, change))
  if (commits && changes.length > 0) return othersStaged
  // The keeper leaves last.
  for (const host of hosts.toSorted((a, b) => Number(a === asked) - Number(b === asked))) {
    const change = changeOf(members, { kind: 'leave', host })
    if (isFault(change)) return change
    if (!changes.some(staged => isSameChange(staged, change))) changes.push(change)
  }
  const why = whyNotPlanned(changes, { members, hostsNeeded })
  if (why !== undefined || !commits || ignoresRoom) return why
  const turns = changes.map(change => [change])
  const remedy = 'Enlarge the disks, delete keys, or let fewer hosts leave. To proceed anyway, add --ignore-room'
  return whyNoRoom(outlookOf(turns, members, cluster), 'the plan', remedy)
}

export const othersStaged = fault(
  'bad_request',
  'other changes are already staged: review them with carillon plan, then run carillon commit or carillon abort'
)
