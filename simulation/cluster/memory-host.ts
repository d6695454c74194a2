import { gossipDefaults, type SystemResources } from '../../actors/ring/system-resources.ts'
import type { StoreSettings } from '../../actors/vnode/shared/store-resources.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import type { Member } from '../../model/membership/membership.ts'
import { defaultZone, type Placement } from '../../model/ring/teams.ts'

/** What a host without a machine says about itself. */
export type MemoryMember = Pick<Member, 'name' | 'uid' | 'dc' | 'threads' | 'version'> & Partial<Pick<Member, 'zone' | 'weight'>>

/** The membership of a host in memory, as in a simulation or a test store. It has no addresses. */
export function memoryMembership(
  member: MemoryMember,
  partitions: number,
  replicas = 3,
  placement: Placement = 'spread'
): Pick<SystemResources, 'self' | 'birthShape' | 'gossip'> {
  const addresses = { http: '', nats: '', route: '', pid: 1 }
  const start = { incarnation: 1, state: 'up', standing: 'up', heartbeat: 0, seen: '', arrived: '' } as const
  return {
    self: { zone: placement === 'teams' ? defaultZone : 'z1', weight: 1, ...member, ...start, ...addresses },
    birthShape: { partitions, replicas, placement },
    gossip: gossipDefaults
  }
}

/** The settings of the data threads of a host in memory. */
export function memorySettings(defaults: BucketProperties, pairBytesMax: number, events: boolean): StoreSettings {
  const times = { requestTimeoutMs: 2_000, hedgeMs: 50, slowRequestMs: 250 }
  return { defaults, pairBytesMax, ...times, readRepairChance: 0.1, traceShare: 0, events }
}
