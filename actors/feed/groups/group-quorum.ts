import { quorumOf } from '../../../model/quorum.ts'
import { type HostView, ownersOf, type RingView } from '../../ring/ring-view.ts'

/** The records of all groups lie in one partition, so that one scan lists and counts them. */
export const groupPartition = 0

/** Why the records of a datacenter's groups can be neither read nor stored. */
export interface GroupOutage {
  /** Names of the hosts that store the records, and those of them that cannot be reached. */
  readonly owners: readonly string[]
  readonly unreachable: readonly string[]
  /** How many of `owners` have to answer. */
  readonly needed: number
  /** Set if `owners` are those after the current change of the ring. */
  readonly future?: true
}

type Ring = Pick<RingView, 'hosts' | 'owners'> & Partial<Pick<RingView, 'future' | 'foundingHosts'>>

/**
 * A request for a record needs a quorum of the present owners and one of the future owners, for each n that is in use.
 * @returns undefined if it has them, or if it only lacks founding hosts that have not joined yet
 */
export function groupOutageOf(
  { hosts, owners, future = [], foundingHosts = 0 }: Ring,
  replicaCounts: readonly number[],
  reaches: (host: HostView) => boolean
): GroupOutage | undefined {
  for (const lists of [owners, future])
    for (const n of replicaCounts) {
      const asked = ownersOf({ hosts, owners: lists }, groupPartition, n)
      const unreachable = asked.filter(host => !reaches(host))
      const needed = quorumOf(Math.max(asked.length, lists === owners ? Math.min(n, foundingHosts) : 0))
      if (unreachable.length > 0 && asked.length - unreachable.length < needed)
        return { owners: namesOf(asked), unreachable: namesOf(unreachable), needed, ...(lists === future && { future: true }) }
    }
  return undefined
}

function namesOf(hosts: readonly HostView[]): string[] {
  return hosts.map(({ name }) => name).sort()
}
