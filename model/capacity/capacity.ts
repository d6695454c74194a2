import { limits } from '../limits.ts'
import { capacityConstants as known } from './capacity-constants.ts'
import { type Demand, demandOf, totalOf } from './capacity-demand.ts'
import { type CapacityPlan, checkedCapacityPlan } from './capacity-plan.ts'
import { callers, measuredCosts, usableCores } from './request-cost.ts'

export const capacityResources = ['cpu', 'memory', 'disk', 'network', 'iops'] as const
export type CapacityResource = (typeof capacityResources)[number]

/** How much of a resource is needed, and how much may be used. */
export interface ResourceUse {
  /** Cores, bytes, or bytes or disk operations a second. */
  readonly needed: number
  /** Capacity of a host times the share of it that may be in use. */
  readonly allowed: number
}

export interface CapacityEstimate {
  readonly plan: CapacityPlan
  readonly hosts: number
  /** The resource that was short with one host fewer; `replicas`: N hosts suffice for all of them. */
  readonly decidedBy: CapacityResource | 'replicas'
  /** Demand on the fullest host. */
  readonly host: Demand
  readonly use: Readonly<Record<CapacityResource, ResourceUse>>
}

/**
 * The smallest cluster whose fullest host has enough of every resource while the allowed number of hosts is down. It has at least
 * N hosts, and enough for R and W while those are down.
 * @returns undefined if it would exceed the maximum size of a cluster
 * @throws {RangeError} see `checkedCapacityPlan`
 */
export function estimateCapacity(plan: CapacityPlan): CapacityEstimate | undefined {
  checkedCapacityPlan(plan)
  let decidedBy: CapacityEstimate['decidedBy'] = 'replicas'
  for (let hosts = Math.max(plan.n, plan.failures + Math.max(plan.r, plan.w)); hosts <= limits.hostsMax; hosts++) {
    const host = demandOf(plan, hosts)
    const use = usedOf(plan, host)
    const short = mostUsed(use)
    if (use[short].needed <= use[short].allowed) return { plan, hosts, decidedBy, host, use }
    decidedBy = short
  }
  return undefined
}

/** The demand on a cluster of this size, whether or not the size is sufficient. @throws {RangeError} see `checkedCapacityPlan` */
export function capacityOf(plan: CapacityPlan, hosts: number): CapacityEstimate {
  checkedCapacityPlan(plan)
  if (!Number.isInteger(hosts) || hosts < plan.n || hosts > limits.hostsMax)
    throw new RangeError(`hosts is ${hosts}: use a whole number from n = ${plan.n} to ${limits.hostsMax}`)
  const host = demandOf(plan, hosts)
  const use = usedOf(plan, host)
  return { plan, hosts, decidedBy: mostUsed(use), host, use }
}

function usedOf(plan: CapacityPlan, host: Demand): Record<CapacityResource, ResourceUse> {
  return {
    cpu: { needed: host.cpu, allowed: usableCores(plan.caller, plan.hostCpu) * plan.cpuUse },
    memory: { needed: totalOf(host.memory), allowed: plan.hostMemory * plan.memoryUse },
    disk: { needed: totalOf(host.disk), allowed: plan.hostDisk * plan.diskUse },
    network: { needed: host.network, allowed: plan.hostNetwork * plan.networkUse },
    iops: { needed: totalOf(host.iops), allowed: plan.hostIops * plan.iopsUse }
  }
}

function mostUsed(use: Readonly<Record<CapacityResource, ResourceUse>>): CapacityResource {
  const share = (resource: CapacityResource): number => use[resource].needed / use[resource].allowed
  return capacityResources.reduce((most, one) => (share(one) > share(most) ? one : most))
}

const basesText = callers.map(caller => `${caller} ${measuredCosts.base[caller]}`).join(', ')

/** The formulae with their constants filled in, as shown by the command and in the documentation. */
export const capacityFormulae: readonly (readonly [name: string, formula: string])[] = Object.freeze([
  ['growth', '(1 + growth per year) ^ years, of keys and rates'],
  ['share', `min(1, ${known.loadFactor.value} × n ÷ hosts + 1 ÷ fewest partitions), of the keys on the fullest host`],
  [
    'partitions',
    `a power of two from 256, at the fewest ${known.shareWanted.value} replicas a host; more for as many a data thread and ${known.partitionPairsWanted.value} keys each, up to ${known.threadPartitionsMax.value} a data thread and ${known.ringPlacesMax.value} ÷ hosts`
  ],
  ['pairs', 'keys × growth × share'],
  [
    'record',
    `value + ${known.recordBytes.value} B + rewritten × (n − 1) × ${known.vectorEntryBytes.value} B; key + ${known.keyBytes.value} B; in the table ${known.nodeBytes.value} B more`
  ],
  ['k', `⌊(${known.pageBytes.value} − ${known.pageHeaderBytes.value}) ÷ (key + record × compress to)⌋ pairs to a full leaf`],
  [
    'leaf',
    `ascending keys ${known.ascendingFill.value} k; any order ${known.splitFill.value} (k + 1)(H(k + 1) − H((k + 1) ÷ 2)); records above half a page get pages of their own`
  ],
  [
    'disk',
    `pages × ${known.pageBytes.value} B + ${known.copiesOfTouched.value} × pages that a batch touches + ${known.segmentsOnDisk.value} segments of each data thread`
  ],
  ['segment', `min(${known.segmentBytes.value / 2 ** 20} MiB, ${known.segmentSeconds.value} s of writes)`],
  [
    'memory',
    `${(known.heapBytes.value + known.codeBytes.value) / 1e6} MB + ${known.youngHeapBytes.value / 2 ** 20} MiB a data thread + hot cache + memory table + ${known.treeBytes.value} B a partition + ${known.routeBytes.value / 1e6} MB a route + ${known.partBytes.value / 2 ** 20} MiB and a commit a part + page tables + pages of a batch + key indexes + lists + page cache`
  ],
  [
    'hot cache',
    `(record + ${known.hotEntryBytes.value} B) × pairs, at most ${known.hotCacheBytesMin.value / 2 ** 20} MiB a data thread`
  ],
  ['page cache', 'hot share × table'],
  ['key indexes', `listed share × pairs × key × ${known.indexByteBytes.value}, within their budget`],
  [
    'lists',
    `2 (key + ${known.listEntryBytes.value} B) × pairs × (deleted share + 2 × ${limits.expiriesHeldShare} × expiring share), within their budgets`
  ],
  [
    'memory table',
    `2 × ${known.segmentSeconds.value} s of writes × (key + record + ${known.memoryEntryBytes.value} B), at most ${known.memoryTableBytesMax.value / 2 ** 20} MiB a data thread`
  ],
  ['forwarded share', 'by caller: nats 1 − n ÷ (hosts × data threads), owner 0, client 0, http 1'],
  [
    'cost of size',
    `base (${basesText}) × bus messages ÷ those at n = 3 and r = 2 + forwarded share × ${measuredCosts.hop}; from bench/scale.ts of 0.8.0 on an Intel Xeon`
  ],
  [
    'CPU of a put',
    `${known.putUs.value} µs × cost of size; a byte of value beyond 100: ${known.putByteUs.value} µs on each replica`
  ],
  ['CPU of a get', `${known.getUs.value} µs × cost of size; a byte ${known.getByteUs.value} µs for each of R`],
  ['bus messages', `put 2 + 2 (n − 1), get 2 + 2 (r − 1) + ${2 * known.askAllShare.value} (n − r)`],
  [
    'request share',
    `${known.loadFactor.value} ÷ (hosts − failures); in teams at least ${known.loadFactor.value} ÷ hosts × n ÷ (n − min(failures, ⌊n ÷ 2⌋))`
  ],
  ['cores', '(puts a second × µs + gets a second × µs) × request share'],
  ['usable cores', `all of a host; for http at most 1 ÷ ${measuredCosts.httpThreadShare}, the share of its one HTTP thread`],
  ['network', 'bytes of puts and gets, by the request share, one way; for nats and http, 1 − n ÷ hosts of them travel once more'],
  [
    'log flushes',
    `one for each write, at most ${known.flushesMax.value} a second on a data thread, and ${known.flushShareMax.value.toFixed(2)} of the allowed IOPS`
  ],
  [
    'table writes',
    `for a batch of b writes, p (1 − e^(−b ÷ p)) of the p pages on each level of the tree + 1 a long record + ${known.commitPages.value} a commit, or ${known.partCommitPages.value} a commit to a part`
  ],
  ['cold share', '1 − (allowed memory that is left for the page cache) ÷ table'],
  ['cold reads', 'cold share × (reads + writes of replicas) × (1 + pages of a long record)'],
  ['scrub', `cold share × pages that it reads a second; in a divided table × (1 − cold share + 1 ÷ ${known.sweepPages.value})`],
  [
    'join',
    `pairs × (${known.joinPairUs.value} µs + ${known.joinByteUs.value} µs a byte), or as long as the network needs, or the disk at ${known.joinRequestBytes.value} B a request`
  ],
  ['refill', 'as a join, or as long as the mates need with the network that requests leave them; a team has n − 1 mates'],
  [
    'outage',
    `room below the default high-water mark ÷ (writes × share × disk of a pair × (short-lived share + hint share)); the hint share is ${known.loadFactor.value} ÷ (hosts − n), at most 1, and 0 with n hosts; a key has at most one hint`
  ],
  ['hosts', 'the smallest number, at least n, that keeps CPU, memory, disk, IOPS and network within their allowed shares']
])
