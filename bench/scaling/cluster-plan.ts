import { limits } from '../../model/limits.ts'

/** A cluster in the model. All hosts are equal and up, and all keys are equally popular. */
export interface ClusterPlan {
  readonly hosts: number
  /** Number of replicas, N. */
  readonly replicas: number
  /** Read quorum, R. */
  readonly reads: number
  /** Write quorum, W. It changes how long a client waits, but not the messages: each write goes to all N owners. */
  readonly writes: number
  readonly partitions: number
  readonly zones: number
  readonly coresPerHost: number
  /** Network bandwidth of a host in bytes per second, in each direction. */
  readonly networkBytes: number
  readonly memoryBytes: number
  readonly valueBytes: number
  /** Share of gets among the operations. */
  readonly readShare: number
  /** Share of the CPU that the cluster may use. Above it, latency grows. */
  readonly utilisation: number
  /** Operations in flight per host. */
  readonly inFlightPerHost: number
  /** TypeScript clients per host. */
  readonly clientsPerHost: number
  /** Probability that a get asks all owners. */
  readonly readRepairChance: number
  /** Mean time between failures of a host, in hours. */
  readonly hoursBetweenFailures: number
  /** Mean time until a failed host is back, in hours. */
  readonly hoursAway: number
}

/** The host of the tables in docs/scaling.md: two cores, 4 GB of memory, a network of 1 Gbit/s. */
export const planDefaults: Omit<ClusterPlan, 'hosts'> = Object.freeze({
  replicas: 3,
  reads: 2,
  writes: 2,
  partitions: 256,
  zones: 1,
  coresPerHost: 2,
  networkBytes: 125_000_000,
  memoryBytes: 4e9,
  valueBytes: 100,
  readShare: 0.5,
  utilisation: 1,
  inFlightPerHost: 85,
  clientsPerHost: 1,
  readRepairChance: 1 / 16,
  hoursBetweenFailures: 720,
  hoursAway: 0.25
})

/** Hosts with fewer partitions than this get uneven shares. See docs/decisions/0002-placement.md. */
export const shareWanted = 30

/** The smallest allowed number of partitions that gives each host at least `shareWanted`. */
export function partitionsFor(hosts: number, replicas: number): number {
  let partitions = planDefaults.partitions
  while (shareOf({ hosts, replicas, partitions }) < shareWanted && partitions < limits.partitionsMax) partitions *= 2
  return partitions
}

/** Average number of partitions that a host stores. */
export function shareOf({ hosts, replicas, partitions }: Pick<ClusterPlan, 'hosts' | 'replicas' | 'partitions'>): number {
  return (partitions * Math.min(replicas, hosts)) / hosts
}

/** @returns the plan, unchanged @throws {RangeError} if it describes an impossible cluster */
export function checkedPlan(plan: ClusterPlan): ClusterPlan {
  const integers = {
    hosts: plan.hosts,
    replicas: plan.replicas,
    reads: plan.reads,
    writes: plan.writes,
    partitions: plan.partitions
  }
  for (const [name, value] of Object.entries(integers))
    if (!Number.isInteger(value) || value < 1) throw new RangeError(`${name} is ${value}: use a whole number above 0`)
  if (Math.max(plan.reads, plan.writes) > plan.replicas)
    throw new RangeError(`R is ${plan.reads} and W is ${plan.writes}: use at most N = ${plan.replicas}`)
  if (!(plan.coresPerHost > 0)) throw new RangeError(`coresPerHost is ${plan.coresPerHost}: use a number above 0`)
  if (!(plan.readShare >= 0 && plan.readShare <= 1)) throw new RangeError(`readShare is ${plan.readShare}: use 0 to 1`)
  return plan
}
