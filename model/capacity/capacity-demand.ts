import { limits } from '../limits.ts'
import { capacityConstants as known } from './capacity-constants.ts'
import type { CapacityPlan } from './capacity-plan.ts'
import { type KeyHolder, type KeyMemory, keyMemoryOf } from './key-memory.ts'
import { type Outage, outageOf } from './outage.ts'
import { evenPartitions, partitionsFor } from './partition-count.ts'
import { foreignShare, forwardedShare, requestCost, type Routing } from './request-cost.ts'
import { type TablePages, tablePages, writtenPages } from './table-pages.ts'
import { partsFor, partsMemoryBytes } from '../table-parts.ts'

/** Resources that the fullest host of a cluster needs at a given size. */
export interface Demand {
  /** Chosen when the cluster is created: see `partitionsFor`. */
  readonly partitions: number
  readonly threads: number
  /** Highest share of all keys of which one host holds a replica. */
  readonly share: number
  /** Number of keys of which the host holds a replica. */
  readonly pairs: number
  readonly disk: { readonly table: number; readonly waiting: number; readonly log: number }
  readonly memory: KeyMemory['bytes'] & {
    readonly heaps: number
    readonly code: number
    readonly hotCache: number
    readonly memoryTable: number
    readonly trees: number
    readonly routes: number
    readonly parts: number
    readonly pageTables: number
    readonly pages: number
    readonly pageCache: number
  }
  readonly overBudget: readonly KeyHolder[]
  /** Disk operations a second. Each page counts as one, although the system may merge neighbours. */
  readonly iops: { readonly logFlushes: number; readonly tableWrites: number; readonly coldReads: number; readonly scrub: number }
  /** Share of the requests that take a hop to an owner. */
  readonly forwarded: number
  /** CPU time of a put and a get, in µs, summed over all participating hosts. */
  readonly putUs: number
  readonly getUs: number
  /** Number of cores used. */
  readonly cpu: number
  /** Bytes a second, in one direction. */
  readonly network: number
  /** How long the host needs to fetch its data when it joins. */
  readonly joinSeconds: number
  /** Number of hosts with which it shares data. */
  readonly mates: number
  /** How long they need to refill it after it has lost its disk, while they serve requests; undefined if it has no mates. */
  readonly refillSeconds: number | undefined
  readonly outage: Outage
}

const valueBytesMeasured = 100
/** With this many pairs, the fixed pages of a table do not matter. */
const manyPairs = 1e6
/** Setup of the measurements behind the service times: three hosts, N=3, R=2. */
const measured = { peers: 2, replicas: 3, reads: 2 }

/** @param hosts at least N */
export function demandOf(plan: CapacityPlan, hosts: number): Demand {
  const { n, hostCpu } = plan
  const share = Math.min(1, (known.loadFactor.value * n) / hosts + 1 / evenPartitions(hosts, n))
  const growth = (1 + plan.growthPerYear) ** plan.years
  const [reads, writes] = [plan.readsPerSecond * growth, plan.writesPerSecond * growth]
  const pairs = plan.keys * growth * share
  const threads = Math.min(limits.dataThreadsMax, Math.max(1, Math.floor(hostCpu) - 1))
  const recordBytes = plan.valueBytes + known.recordBytes.value + plan.rewritten * (n - 1) * known.vectorEntryBytes.value
  const keyBytes = plan.keyBytes + known.keyBytes.value
  const copyPages = tablePages(plan.keys * growth, keyBytes, recordBytes * plan.compressTo, plan.keyOrder, 1, 0).used
  const copyMemories = (copyPages * known.pageBytes.value) / plan.hostMemory
  const partitions = partitionsFor(plan.keys * growth, hosts, threads, n, copyMemories)
  const entryBytes = keyBytes + recordBytes + known.logEntryBytes.value
  const cachedBytes = recordBytes + known.hotEntryBytes.value
  // Data moved to the table in one batch: the segments of all threads. Larger records do not reduce the number of pairs.
  const batchPairs = writes * share * known.segmentSeconds.value
  const segmentBytes = Math.min(known.segmentBytes.value, (batchPairs * entryBytes) / threads)
  const pages = tablePages(pairs, keyBytes, recordBytes * plan.compressTo, plan.keyOrder, partitions * share, batchPairs)
  const routing = { caller: plan.caller, hosts, threads, n }
  const [putUs, getUs] = [putTime(plan, routing), getTime(plan, routing)]
  const requestShare = requestShareOf(plan, hosts)
  const disk = diskOf(pages, segmentBytes * threads)
  const parts = partsOf(plan, pages, partitions)
  const keyMemory = keyMemoryOf(plan, pairs, threads)
  const memory = {
    heaps: known.heapBytes.value + threads * known.youngHeapBytes.value,
    code: known.codeBytes.value,
    hotCache: Math.min(threads * known.hotCacheBytesMin.value, pairs * cachedBytes),
    memoryTable: Math.min(
      threads * known.memoryTableBytesMax.value,
      2 * batchPairs * (entryBytes + known.memoryEntryBytes.value)
    ),
    trees: partitions * share * known.treeBytes.value,
    routes: (hosts - 1) * known.routeBytes.value,
    parts: partsMemoryBytes(parts),
    pageTables: disk.table * known.pageTableShare.value,
    pages: disk.waiting,
    pageCache: plan.hotShare * disk.table,
    ...keyMemory.bytes
  }
  // The page cache takes all memory that is left, which may be more than the hot share.
  const cachedShare = Math.max(0, plan.hostMemory * plan.memoryUse - totalOf(memory) + memory.pageCache) / disk.table
  const load = {
    parts,
    // The writes of a host that is down reach the others as hints.
    writes: writes * Math.min(1, n * evenShareOf(plan, hosts)),
    reads: reads * Math.min(1, replicasAsked(n, plan.r) * requestShare),
    coldShare: Math.max(0, 1 - cachedShare),
    entryBytes,
    threads
  }
  const network = (writes * putBytes(plan, routing) + reads * getBytes(plan, routing)) * requestShare + known.gossipBytes.value
  const pairBytes =
    (tablePages(manyPairs, keyBytes, recordBytes * plan.compressTo, plan.keyOrder, 1, 0).used * known.pageBytes.value) / manyPairs
  return {
    partitions,
    threads,
    share,
    pairs,
    disk,
    memory,
    overBudget: keyMemory.overBudget,
    iops: iopsOf(plan, pages, load),
    forwarded: forwardedShare(routing),
    putUs,
    getUs,
    cpu: ((writes * putUs + reads * getUs) * requestShare + (hosts - 1) * known.routeSecondUs.value) / 1e6,
    network,
    outage: outageOf(plan, hosts, { pairs, writes: writes * share, usedBytes: totalOf(disk), pairBytes }),
    ...transfersOf(plan, hosts, pairs, keyBytes + recordBytes, network)
  }
}

/** The fullest host's share of the work that all hosts take over from those that are down. */
function evenShareOf({ failures }: CapacityPlan, hosts: number): number {
  return Math.min(1, known.loadFactor.value / Math.max(1, hosts - failures))
}

/**
 * The busiest host's share of the requests while hosts are down. In a team, only its mates take over a host's requests. At most half
 * of one team counts as down: beyond that its keys lack a majority, however large the hosts are.
 */
function requestShareOf(plan: CapacityPlan, hosts: number): number {
  const { n, failures, placement } = plan
  const running = placement === 'teams' ? n - Math.min(failures, Math.floor(n / 2)) : n
  return Math.max(evenShareOf(plan, hosts), Math.min(1, (known.loadFactor.value * n) / running / hosts))
}

function matesOf({ n, placement }: CapacityPlan, hosts: number): number {
  return (placement === 'teams' ? n : hosts) - 1
}

/** Share of its network that a mate has for a refill, even if requests would take all of it. */
const refillShareMin = 0.05

/** @param network what requests need at each mate */
function transfersOf(
  plan: CapacityPlan,
  hosts: number,
  pairs: number,
  pairBytes: number,
  network: number
): Pick<Demand, 'joinSeconds' | 'mates' | 'refillSeconds'> {
  const { n, hostNetwork } = plan
  const pairUs = known.joinPairUs.value + (plan.keyBytes + plan.valueBytes) * known.joinByteUs.value
  const diskBytesPerSecond = plan.hostIops * plan.iopsUse * known.joinRequestBytes.value
  const joinSeconds = pairs * Math.max(pairUs / 1e6, pairBytes / hostNetwork, pairBytes / diskBytesPerSecond)
  if (n === 1) return { joinSeconds, mates: 0, refillSeconds: undefined }
  const mates = matesOf(plan, hosts)
  const spare = Math.max(hostNetwork - network, refillShareMin * hostNetwork)
  return { joinSeconds, mates, refillSeconds: Math.max(joinSeconds, (pairs * pairBytes) / mates / spare) }
}

/** What the store of one host has to do. */
interface StoreLoad {
  /** Records a second. */
  readonly writes: number
  readonly reads: number
  /** Share of the table that is not in the page cache. */
  readonly coldShare: number
  readonly entryBytes: number
  readonly threads: number
  readonly parts: number
}

/** 0 if the table is one file. */
function partsOf(plan: CapacityPlan, table: TablePages, partitions: number): number {
  const dividedBytes = Math.max(known.dividedBytesMin.value, plan.hostMemory * known.dividedMemoryShare.value)
  return table.used * known.pageBytes.value < dividedBytes ? 0 : partsFor(partitions, plan.hostDisk, plan.hostMemory)
}

function iopsOf(plan: CapacityPlan, table: TablePages, load: StoreLoad): Demand['iops'] {
  const { writes, reads, coldShare, entryBytes, threads } = load
  const batchSeconds = Math.min(known.segmentSeconds.value, (threads * known.segmentBytes.value) / (writes * entryBytes))
  // Even if new keys ascend, overwrites go anywhere.
  const scatteredShare = plan.keyOrder === 'ascending' ? plan.rewritten : 1
  const parts = Math.min(table.ends, load.parts)
  const scrubbedPages = ((threads * known.scrubBytes.value) / entryBytes) * (table.used / Math.max(1, table.pairs))
  return {
    logFlushes: Math.min(writes, threads * known.flushesMax.value, plan.hostIops * plan.iopsUse * known.flushShareMax.value),
    tableWrites: writtenPages(table, writes * batchSeconds, scatteredShare, threads, parts) / batchSeconds,
    // A write first reads its record. Branches are few, and stay in the cache.
    coldReads: (reads + writes * scatteredShare) * coldShare * (1 + table.ownPages),
    // A sweep is broken up by the pages that are cached.
    scrub: scrubbedPages * coldShare * (parts === 0 ? 1 : 1 - coldShare + 1 / known.sweepPages.value)
  }
}

export function totalOf(parts: Readonly<Record<string, number>>): number {
  return Object.values(parts).reduce((sum, one) => sum + one, 0)
}

function diskOf({ used, waiting }: TablePages, segmentBytes: number): Demand['disk'] {
  const page = known.pageBytes.value
  return { table: used * page, waiting: waiting * page, log: known.segmentsOnDisk.value * segmentBytes }
}

const putMessages = (n: number): number => 2 + 2 * (n - 1)
const replicasAsked = (n: number, r: number): number => r + known.askAllShare.value * (n - r)
const getMessages = (n: number, r: number): number => 2 * replicasAsked(n, r)

/** The measured time grows with the number of bus messages. */
function putTime({ n, valueBytes }: CapacityPlan, routing: Routing): number {
  const value = Math.max(0, valueBytes - valueBytesMeasured) * n * known.putByteUs.value
  return known.putUs.value * requestCost(routing, putMessages(n) / putMessages(measured.replicas)) + value
}

function getTime({ n, r, valueBytes }: CapacityPlan, routing: Routing): number {
  const value = Math.max(0, valueBytes - valueBytesMeasured) * r * known.getByteUs.value
  return known.getUs.value * requestCost(routing, getMessages(n, r) / getMessages(measured.replicas, measured.reads)) + value
}

/**
 * NATS messages per request. A thread sends one to each host that it addresses in a turn. The more mates it has, the fewer
 * messages share a NATS message.
 */
function batchesOf(perBatch: number, messages: number, mates: number): number {
  const turn = perBatch * measured.peers
  const hit = (peers: number): number => (peers <= 1 ? 1 : peers * (1 - (1 - 1 / peers) ** turn))
  return (messages * hit(Math.max(measured.peers, mates))) / turn
}

/** A hop to another host carries the value once more. Its request and its reply share no batch. */
function hopBytes({ valueBytes }: CapacityPlan, routing: Routing, headBytes: number): number {
  return foreignShare(routing) * (valueBytes + 2 * (headBytes + known.natsBytes.value))
}

function putBytes(plan: CapacityPlan, routing: Routing): number {
  const messages = putMessages(plan.n)
  const head = (known.putBytes.value - measured.replicas * valueBytesMeasured) / putMessages(measured.replicas)
  const batches = batchesOf(known.putMessagesPerBatch.value, messages, matesOf(plan, routing.hosts))
  return head * messages + plan.n * plan.valueBytes + batches * known.natsBytes.value + hopBytes(plan, routing, head)
}

function getBytes(plan: CapacityPlan, routing: Routing): number {
  const messages = getMessages(plan.n, plan.r)
  const head = (known.getBytes.value - valueBytesMeasured) / getMessages(measured.replicas, measured.reads)
  const batches = batchesOf(known.getMessagesPerBatch.value, messages, matesOf(plan, routing.hosts))
  return head * messages + plan.valueBytes + batches * known.natsBytes.value + hopBytes(plan, routing, head)
}
