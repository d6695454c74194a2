import type { HostReadiness, Strain } from '../../actors/membership/host-protocol.ts'
import { blockedJoinText } from '../../actors/ring/blocked-join.ts'
import { takesPart } from '../../actors/ring/participants.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import { reasonOf } from '../findings/health-table.ts'
import { heldReasons } from './cluster-health.ts'
import type { ProbeFault } from './host-probe.ts'
import { foundingOf, partitionsBelowQuorum } from './ring-quorum.ts'

/** Limit on the partitions that `missing` lists; the rest are only counted. */
const shownMax = 3

/** Results of the host's probes. */
export interface Probed {
  readonly isTried: boolean
  readonly faults: readonly ProbeFault[]
}

/**
 * @param view undefined if this host does not know the ring yet
 * @param host name of this host
 * @param probed undefined if the host is not probed
 */
export function readinessOf(view: RingView | undefined, host: string, probed?: Probed): HostReadiness {
  if (view === undefined) return { ready: false, missing: ['the ring is not known yet'], serves: false }
  const own = ownMissing(view, host, probed)
  const missing = [...own, ...ringMissing(view, host), ...(probed?.faults ?? []).filter(fault => !fault.isOwn).map(textOf)]
  const strain = strainOf(probed?.faults.filter(fault => fault.isOwn) ?? [])
  return { ready: missing.length === 0, missing, serves: own.length === 0, ...(strain && { strain }) }
}

/** Undefined unless load can explain each of the faults. */
function strainOf(faults: readonly ProbeFault[]): Strain | undefined {
  const strains = faults.map(({ strain }) => strain)
  if (strains.includes(undefined)) return undefined
  return strains.includes('overloaded') ? 'overloaded' : strains[0]
}

/** Like a full disk, a table that takes no writes leaves the host serving. @param stall why it takes none; undefined if it does */
export function withStall(readiness: HostReadiness, stall: string | undefined): HostReadiness {
  return stall === undefined ? readiness : { ready: false, missing: [stall, ...readiness.missing], serves: readiness.serves }
}

/** A host that stops fails both probes while it still serves, so that load balancers turn away in time. */
export function stoppingReadiness(host: string): HostReadiness {
  return { ready: false, missing: [`${host} is stopping`], serves: false }
}

/** Reasons why this host cannot serve requests, regardless of other hosts. */
function ownMissing({ hosts }: RingView, host: string, probed: Probed | undefined): string[] {
  const self = hosts.find(({ name }) => name === host)
  if (self === undefined) return [`${host} is not on the ring`]
  // A host that waits for an operator forwards requests meanwhile, and its plan may need other hosts to start first.
  if (self.state === 'joining' && takesPart(self)) return [`${host} is still joining the ring`]
  if (probed === undefined) return []
  const faults = probed.faults.filter(({ isOwn }) => isOwn).map(textOf)
  return faults.length > 0 || probed.isTried ? faults : [`${host} has not answered a request yet`]
}

function ringMissing(view: RingView, host: string): string[] {
  const isWaiting = view.hosts.some(each => each.name === host && !takesPart(each))
  const self = view.hosts.find(({ name }) => name === host)
  const held = self?.state === 'joining' ? heldReasons(view).find(reason => reason.host === host)?.detail : undefined
  const missing = held !== undefined ? [held] : isWaiting ? [`${host} is waiting for a plan that lets it join`] : []
  const blocked = self && blockedJoinText(view, self)
  if (blocked !== undefined) missing.push(blocked)
  const below = partitionsBelowQuorum(view)
  const founding = below.length === 0 ? undefined : foundingOf(view)
  if (founding !== undefined) missing.push(reasonOf('founding', null, founding).detail)
  for (const { partition, reachable, owners, needed } of below.slice(0, shownMax))
    missing.push(`partition ${partition} has ${reachable} of ${owners} reachable owners, but needs ${needed}`)
  if (below.length > shownMax) missing.push(`and ${below.length - shownMax} more partitions`)
  return missing
}

function textOf({ thread, operation, detail }: ProbeFault): string {
  return `${operation}s fail on ${thread}: ${detail}`
}
