import { counted } from '../../api/wording.ts'
import type { CheckupShown } from '../cluster/checkup.ts'
import type { Finding } from './finding.ts'
import { found } from './health-table.ts'

/** A client with this share of the load can end the overload by sending less. */
const dominantShare = 0.5

/** One finding for all hosts that refuse requests, since a single client may be the cause at each of them. */
export function overloadFindings({ hosts, heaviest_client: heaviest }: CheckupShown): Finding[] {
  const overloaded = hosts.filter(host => host.overloaded !== undefined)
  if (overloaded.length === 0) return []
  const refusals = overloaded.reduce((sum, host) => sum + host.overloaded!, 0)
  const what = `refused ${counted(refusals, 'request')} in the last minute because of overload`
  const places = heaviest?.addresses?.length ? ` at ${heaviest.addresses.join(', ')}` : ''
  const name = heaviest?.client === undefined ? '' : `, ${JSON.stringify(heaviest.client)}${places},`
  const why = heaviest && `the busiest client${name} caused ${Math.round(100 * heaviest.share)} % of the load`
  const isOfOneClient = (heaviest?.share ?? 0) >= dominantShare
  return found('overloaded', { what, why, hosts: overloaded.map(({ host }) => host) }, { isOfOneClient })
}
