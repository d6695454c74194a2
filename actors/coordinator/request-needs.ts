import { fault, type Fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { type QuorumAsked, type QuorumNeeds, quorumOf, resolveQuorum, strength } from '../../model/quorum.ts'
import type { RingView } from '../ring/ring-view.ts'
import type { Strength } from './coordinator-protocol.ts'
import { type CoordinatorContext, quorumFault, type Route, type RoutedRequest } from './coordinator-state.ts'
import { type GroupNeeds, ReplicaSlots } from './replica-slots.ts'

/** Deadline of the current request, on the clock of `now`. */
export function deadlineOf({ deadlineMs, resources }: CoordinatorContext, nowMs: number): number {
  if (deadlineMs === Number.POSITIVE_INFINITY) return nowMs + resources.settings.requestTimeoutMs
  return Math.min(deadlineMs, nowMs + limits.requestTimeoutMsMax)
}

const plainNeeds = Array.from({ length: limits.replicasMax + 1 }, (_, needed) => ({ needed, primaries: 0, durable: 0 }))

/** Number of replies that the request needs from the present owners. */
export function needsOf(asked: QuorumAsked, { set, properties, view }: Route, kind: 'read' | 'write'): QuorumNeeds | Fault {
  const usual = kind === 'read' ? properties.r : properties.w
  const isPlain = asked.level === undefined && !asked.replicas && !asked.primaries && !asked.durable
  if (isPlain && set.present === properties.n && usual <= set.present) return plainNeeds[usual || quorumOf(set.present)]!
  const needs = resolveQuorum(asked, properties.n, kind, usual)
  if ('code' in needs) return needs
  const { foundingHosts = 0 } = view
  const owners = Math.max(set.present, Math.min(properties.n, foundingHosts))
  const needed = Math.max(neededOf(asked, owners, usual, kind), needs.primaries, needs.durable)
  if (needed <= set.present) return { ...needs, needed }
  return owners > set.present ? foundingFault(kind, needed, view) : quorumFault(kind, needed, 0, set, 'refused')
}

function foundingFault(kind: string, needed: number, { hosts, foundingHosts = 0 }: RingView): Fault {
  const present = hosts.filter(host => host.standing !== 'joining').length
  const detail =
    `the ${kind} needs ${needed} replicas, but only ${present} of the ${foundingHosts} founding hosts ` +
    `${present === 1 ? 'has' : 'have'} joined: start the others, or ask for fewer replicas`
  return fault('quorum_unavailable', detail, { needed, answered: 0, outcome: 'refused' })
}

/** What a read or write of the request asks for. A read before a write follows its level, and needs as many owners. */
export function askedOf({ kind, options }: RoutedRequest['request'], step: 'read' | 'write'): QuorumAsked {
  return step === 'read' && kind !== 'get' ? { level: options.level, primaries: options.primaries } : options
}

/** The guarantee of a read with a quorum of `needed`. */
export function readStrengthOf({ set, properties }: Route, needed: number, isStrict: boolean): Strength {
  return strength(needed, properties.w || quorumOf(set.present), set.present, !isStrict)
}

/** The slots for one read or write of a request. @param id of the operation */
export function slotsOf(
  id: number,
  { request, route, needs, trace }: RoutedRequest,
  step: 'read' | 'write',
  startedMs: number
): ReplicaSlots {
  const isSloppy = request.options.sloppy !== false
  const groups = groupNeedsOf(request, route, step)
  const { needed, primaries: primariesNeeded, durable: durableNeeded } = needs
  const leavesHints = step === 'write'
  return new ReplicaSlots(route.set, {
    id,
    needed,
    groups,
    primariesNeeded,
    durableNeeded,
    isSloppy,
    leavesHints,
    startedMs,
    trace
  })
}

/**
 * What the request needs from the other lists of owners. A sloppy request stays available without them, except that a write has to
 * reach the future owners: a leaving host takes its copy with it.
 */
export function groupNeedsOf(
  request: RoutedRequest['request'],
  { set, properties }: Route,
  kind: 'read' | 'write'
): readonly GroupNeeds[] {
  if (set.groups.length === 0) return noGroups
  const asked = askedOf(request, kind)
  const isSloppy = request.options.sloppy !== false
  return set.groups.map(({ slots, smaller }) => {
    const { r, w } = smaller ?? properties
    const needed = Math.min(slots.length, neededOf(asked, slots.length, kind === 'read' ? r : w, kind))
    return { slots, needed, isOptional: isSloppy && (kind === 'read' || smaller !== undefined) }
  })
}

const noGroups: readonly GroupNeeds[] = Object.freeze([])

/** In a cluster smaller than N, the quorum is based on the owners that exist, unless the request gives a number. */
function neededOf(asked: QuorumAsked, n: number, usual: number, kind: 'read' | 'write'): number {
  if (asked.replicas) return asked.replicas
  const needs = resolveQuorum({ level: asked.level }, n, kind, Math.min(usual, n))
  return 'code' in needs ? n : needs.needed
}
