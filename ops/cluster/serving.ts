import type { HostReadiness } from '../../actors/membership/host-protocol.ts'
import { hostsOfAll, type RingView } from '../../actors/ring/ring-view.ts'
import type { StoreCore } from '../../api/client/store-core.ts'
import { partitionsBelowQuorum } from './ring-quorum.ts'
import { answered, askHost } from '../host-questions.ts'

/** Readiness that each host reports, by name. Hosts of an earlier release do not report it, and are omitted. */
export type ReadinessOfHosts = ReadonlyMap<string, HostReadiness>

const silent: HostReadiness = Object.freeze({
  ready: false,
  serves: false,
  missing: ['it does not report whether it answers requests']
})

export async function readinessOfHosts(core: StoreCore, view: RingView, timeoutMs: number): Promise<ReadinessOfHosts> {
  const present = hostsOfAll(view).filter(({ state }) => state === 'up' || state === 'leaving')
  const reports = await Promise.all(present.map(async ({ name }) => [name, await readinessOf(core, name, timeoutMs)] as const))
  return new Map(reports.flatMap(([name, readiness]) => (readiness === undefined ? [] : [[name, readiness] as const])))
}

async function readinessOf(core: StoreCore, host: string, timeoutMs: number): Promise<HostReadiness | undefined> {
  const asked = askHost(core, host, { kind: 'describe-host', brief: true }, 'host-description', timeoutMs)
  // A host of an earlier release sends its full description, which lacks the readiness.
  return ((await answered(asked)) ?? { readiness: silent }).readiness
}

/**
 * Reasons why hosts do not answer requests properly, by name. A missing quorum, which affects all hosts, is reported for the ring
 * instead.
 */
export function unreadyOf(view: RingView, readiness: ReadinessOfHosts): ReadonlyMap<string, string> {
  const isRingWell = partitionsBelowQuorum(view).length === 0
  const unready = [...readiness].filter(([, { ready, serves }]) => !serves || (!ready && isRingWell))
  return new Map(unready.map(([name, { missing }]) => [name, missing.join('; ')]))
}
