import { type EnteredLoad, enteredMinutes, type HostCheckup, httpSeconds } from '../cluster/checkup.ts'
import type { HostShown } from '../cluster/cluster.ts'
import type { Finding } from './finding.ts'
import { found } from './health-table.ts'

/** Unless a host gets this many requests a second for each data thread, it does not matter where they enter. */
const perThreadMin = 500
/** A host is underused if it gets less than this part of its fair share. */
const underusedBelow = 0.5
/** If the underused hosts are a smaller part of the cluster than this, they would hardly relieve the others. */
const reliefMin = 0.2
const namedMax = 6
/** From this utilization on, the turns of the HTTP thread are so long that new connections wait. */
const saturatedFrom = 0.85

type Entry = EnteredLoad & Pick<HostShown, 'name' | 'weight' | 'partitions'>

/** Clients may be spread evenly, by the size of the hosts, or by what these own. Each of these is fair. */
const sizes: readonly ((entry: Entry) => number)[] = [() => 1, each => each.weight, each => each.threads, each => each.partitions]

/** Whether plain clients pass some hosts by, as they do after a cluster has grown. @param checkups of one datacenter */
export function entryFindings(checkups: readonly HostCheckup[], hosts: readonly HostShown[], replicas: number): Finding[] {
  const entries: Entry[] = []
  for (const host of hosts) {
    const checkup = checkups.find(each => each.host === host.name)
    if (checkup === undefined || host.waiting === true || host.state === 'left' || host.state === 'removed') continue
    // While a host restarts, joins or leaves, clients are right to avoid it. Without its figure, no share is known.
    if (host.state !== 'up' || checkup.entered === undefined) return []
    entries.push({ ...host, ...checkup.entered })
  }
  if (entries.length <= replicas || entries.every(each => rateOf(each) < perThreadMin * each.threads)) return []

  const total = sumOf(entries, rateOf)
  const fairShareOf = (entry: Entry): number => Math.min(...sizes.map(size => size(entry) / sumOf(entries, size)))
  const underused = entries.filter(each => rateOf(each) / total < underusedBelow * fairShareOf(each))
  if (underused.length / entries.length < reliefMin) return []

  const busy = entries.filter(each => !underused.includes(each)).sort((a, b) => rateOf(b) - rateOf(a))
  const percentOf = (some: readonly Entry[]): string => `${Math.round((100 * sumOf(some, rateOf)) / total)} %`
  const listOf = (some: readonly Entry[]): string => {
    const named = some.slice(0, namedMax).map(each => `${each.name} (${percentOf([each])})`)
    return `${named.join(', ')}${some.length > namedMax ? ` and ${some.length - namedMax} more` : ''}`
  }
  return found('clients_uneven', {
    what: `${percentOf(busy)} of plain NATS and HTTP requests arrive at ${busy.length} of ${entries.length} hosts`,
    why: `in the last ${enteredMinutes} minutes, most went to ${listOf(busy)}, and few to ${listOf(underused)}`
  })
}

/** Whether more HTTP requests arrive at a host than its one thread for them can serve. */
export function httpFindings({ host, http_utilization: share = 0 }: HostCheckup): Finding[] {
  if (share < saturatedFrom) return []
  const why = `it was busy ${Math.round(100 * share)} % of the time in the last ${httpSeconds} s`
  return found('http_saturated', { what: 'the HTTP thread is saturated', why, hosts: [host] })
}

function rateOf(entry: Entry): number {
  return entry.per_second
}

function sumOf(entries: readonly Entry[], figureOf: (entry: Entry) => number): number {
  return entries.reduce((sum, each) => sum + figureOf(each), 0)
}
