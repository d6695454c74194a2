import { floorDefaults } from '../../actors/ring/system-resources.ts'
import { rhythms } from '../../actors/repair/work-item.ts'
import { type ClusterPlan, shareOf } from './cluster-plan.ts'
import { gossipLoad } from './gossip-load.ts'
import { peersOf, ringBytes } from './ring-load.ts'
import type { ServiceTimes } from './service-times.ts'

/** Background work of an idle host, per second. */
export interface BackgroundLoad {
  /** Messages sent to other hosts. */
  readonly between: number
  /** Messages between its own threads. */
  readonly within: number
  /** Bytes sent to other hosts, without the overhead of NATS. */
  readonly bytes: number
  /** Connections of the host's nats-server to other servers. */
  readonly routes: number
  /** Exchanges with other hosts. The host starts half of them. */
  readonly exchanges: number
  readonly handoffs: number
  /** CPU in µs, for each kind of work. */
  readonly us: Readonly<Record<BackgroundWork, number>>
}

/** `away` is the additional cost while a host is down, since clients then request the ring once a second. */
export type BackgroundWork = 'gossip' | 'ring' | 'exchanges' | 'handoffs' | 'floors' | 'routes' | 'clients' | 'away'

/** Size of an exchange without differences: both messages with their frames. See docs/repair.md. */
const exchangeBytes = 180
/** A vnode without tombstones is asked only every second round, since its pause ends just after a round. */
const roundsPerFloorRequest = 2
/**
 * Ring messages per data thread and second. Every two seconds a thread renews its subscription to the ring, and confirms that it
 * uses the ring.
 */
const ringMessages = 1
/** How often a client requests the ring: while all hosts are up, and while one is down. */
const [calmSeconds, alertSeconds] = [15, 1]
/** Cost to start and stop an actor under a supervisor. See docs/runtime.md. */
const workerUs = 50

/** @param threads data threads of each host */
export function backgroundLoad(plan: ClusterPlan, times: ServiceTimes, threads: number): BackgroundLoad {
  const { hosts, partitions, replicas } = plan
  const gossip = gossipLoad(hosts)
  const peers = peersOf(plan)
  const exchanges = (peers * 1_000) / rhythms.exchange.periodMs
  // For each shared partition, both sides request the tree roots from their own vnodes.
  const roots = (2 * shareOf(plan) * (Math.min(replicas, hosts) - 1) * 1_000) / rhythms.exchange.periodMs
  const handoffs = ((hosts - 1) * 1_000) / rhythms.handoff.periodMs
  const floors = (2 * partitions * 1_000) / hosts / (roundsPerFloorRequest * floorDefaults.roundMs)
  const lists = handoffs * 2 * threads
  const ring = ringMessages * threads
  const lone = times.lone.hosts + times.lone.nats
  // A message within a host goes through one nats-server, not two.
  const inside = times.lone.hosts + times.lone.nats / 2
  const { json } = ringBytes(plan)
  const ringUs = plan.clientsPerHost * (json * times.ringJsonByte + lone)
  return {
    between: gossip.messages + exchanges,
    within: roots + floors + lists + ring,
    bytes: gossip.bytes + (exchanges * exchangeBytes) / 2,
    routes: hosts - 1,
    exchanges,
    handoffs,
    us: {
      gossip: gossip.messages * lone,
      ring: ring * inside,
      exchanges: exchanges * lone + roots * times.within,
      handoffs: handoffs * workerUs + lists * inside,
      floors: floors * times.within,
      routes: (hosts - 1) * times.routeSecond,
      clients: ringUs / calmSeconds,
      away: ringUs / alertSeconds - ringUs / calmSeconds
    }
  }
}

/** Messages per second that a host sends to raise floors, if every partition has tombstones. Each round asks all hosts. */
export function floorMessages({ hosts, partitions, replicas }: ClusterPlan): number {
  const rounds = (partitions * 1_000) / hosts / (roundsPerFloorRequest * floorDefaults.roundMs)
  return rounds * 2 * (hosts + floorPhases * Math.min(replicas, hosts))
}

/** Number of phases that ask the owners: before, prepare, roots, raise, sweep. */
const floorPhases = 5

/** Share of the time in which all hosts are up. Joins and floors wait for such a moment. */
export function allUpShare({ hosts, hoursAway, hoursBetweenFailures }: ClusterPlan): number {
  return (hoursBetweenFailures / (hoursBetweenFailures + hoursAway)) ** hosts
}

export function fixedUs({ us }: BackgroundLoad): number {
  const { away: _, ...always } = us
  return Object.values(always).reduce((sum, one) => sum + one, 0)
}
