import { limits } from '../limits.ts'
import { type Placement, placements } from '../ring/teams.ts'
import { type Caller, callers } from './request-cost.ts'
import { type KeyOrder, keyOrders } from './table-pages.ts'

/** Expected load of a cluster and the resources of its hosts. Bytes, seconds, and shares from 0 to 1. */
export interface CapacityPlan {
  /** Number of distinct keys today. */
  readonly keys: number
  /** Average size of a key without its bucket's name, and of a value as clients send it. */
  readonly keyBytes: number
  readonly valueBytes: number
  /** Share of a record's size that is left after the table has compressed it. */
  readonly compressTo: number
  readonly readsPerSecond: number
  readonly writesPerSecond: number
  readonly caller: Caller
  readonly n: number
  readonly r: number
  /** W decides what a client waits for. All N owners receive each write, so no figure here depends on it. */
  readonly w: number
  /** Growth of both keys and request rates: 0.5 is 50 % more each year. */
  readonly growthPerYear: number
  readonly years: number
  /** Share of the table that must fit into the page cache. */
  readonly hotShare: number
  /** Shares of the keys: in buckets that are listed often, in buckets with expiring values, and deleted but not yet purged. */
  readonly listedShare: number
  readonly expiringShare: number
  readonly deletedShare: number
  /** Share of the writes that create a key which later expires or is deleted. Such keys pile up while a host is away. */
  readonly shortLivedShare: number
  /** Share of the keys that have also been written at other replicas. Their versions have an entry for each. */
  readonly rewritten: number
  readonly keyOrder: KeyOrder
  readonly placement: Placement
  /** Number of hosts that may be down without overloading the others. */
  readonly failures: number
  /** Resources of one host: CPU in cores, memory and disk in bytes, network in bytes a second in one direction. */
  readonly hostCpu: number
  readonly hostMemory: number
  readonly hostDisk: number
  readonly hostNetwork: number
  /** Reads and writes a second of its disk. */
  readonly hostIops: number
  /** Share of each resource that may be in use. */
  readonly cpuUse: number
  readonly memoryUse: number
  readonly diskUse: number
  readonly networkUse: number
  readonly iopsUse: number
}

const anyOrder: KeyOrder = 'any'
const plainNats: Caller = 'nats'
const inTeams: Placement = 'teams'

/** A host with four cores, 16 GB of memory, a 500 GB SSD and a gigabit network. Keys, sizes and rates have no default. */
export const capacityDefaults = Object.freeze({
  caller: plainNats,
  n: 3,
  r: 2,
  w: 2,
  growthPerYear: 0,
  years: 0,
  // Random or encrypted values do not shrink.
  compressTo: 1,
  hotShare: 0.2,
  listedShare: 0,
  expiringShare: 0,
  deletedShare: 0,
  // The worst case, as with sessions.
  shortLivedShare: 1,
  rewritten: 1,
  keyOrder: anyOrder,
  placement: inTeams,
  failures: 1,
  hostCpu: 4,
  hostMemory: 16e9,
  hostDisk: 500e9,
  hostNetwork: 125e6,
  hostIops: 20_000,
  cpuUse: 0.6,
  memoryUse: 0.8,
  diskUse: 0.7,
  networkUse: 0.5,
  iopsUse: 0.7
})

interface Bound {
  readonly least: number
  readonly most: number
  readonly isInteger?: boolean
}

/** The members of a plan that are numbers. */
export type CapacityFigure = Exclude<keyof CapacityPlan, 'caller' | 'keyOrder' | 'placement'>

/** Accepted range of each figure. Beyond these the formulae are meaningless. */
export const capacityBounds: Readonly<Record<CapacityFigure, Bound>> = Object.freeze({
  keys: { least: 1, most: 1e13, isInteger: true },
  keyBytes: { least: 1, most: limits.keyBytesMax },
  valueBytes: { least: 0, most: limits.pairBytesCeiling },
  readsPerSecond: { least: 0, most: 1e9 },
  writesPerSecond: { least: 0, most: 1e9 },
  n: { least: 1, most: limits.replicasMax, isInteger: true },
  r: { least: 1, most: limits.replicasMax, isInteger: true },
  w: { least: 1, most: limits.replicasMax, isInteger: true },
  growthPerYear: { least: 0, most: 100 },
  years: { least: 0, most: 20 },
  hotShare: { least: 0, most: 1 },
  compressTo: { least: 0.01, most: 1 },
  listedShare: { least: 0, most: 1 },
  expiringShare: { least: 0, most: 1 },
  deletedShare: { least: 0, most: 1 },
  shortLivedShare: { least: 0, most: 1 },
  rewritten: { least: 0, most: 1 },
  failures: { least: 0, most: 64, isInteger: true },
  hostCpu: { least: 1, most: 1_024 },
  hostMemory: { least: 1e8, most: 1e14 },
  hostDisk: { least: 1e8, most: 1e16 },
  hostNetwork: { least: 1e5, most: 1e11 },
  hostIops: { least: 10, most: 1e9 },
  iopsUse: { least: 0.01, most: 1 },
  cpuUse: { least: 0.01, most: 1 },
  memoryUse: { least: 0.01, most: 1 },
  diskUse: { least: 0.01, most: 1 },
  networkUse: { least: 0.01, most: 1 }
})

/** @throws {RangeError} with the name of the figure, its value and the accepted range */
export function checkedCapacityPlan(plan: CapacityPlan): CapacityPlan {
  for (const [name, { least, most, isInteger }] of Object.entries(capacityBounds)) {
    const value = plan[name as CapacityFigure]
    if (value >= least && value <= most && (isInteger !== true || Number.isInteger(value))) continue
    throw new RangeError(
      `${name} is ${value}: use ${isInteger === true ? 'a whole number' : 'a number'} from ${least} to ${most}`
    )
  }
  if (!callers.includes(plan.caller)) throw new RangeError(`caller is ${plan.caller}: expected ${callers.join(' or ')}`)
  if (!keyOrders.includes(plan.keyOrder)) throw new RangeError(`keyOrder is ${plan.keyOrder}: expected ${keyOrders.join(' or ')}`)
  if (!placements.includes(plan.placement))
    throw new RangeError(`placement is ${plan.placement}: expected ${placements.join(' or ')}`)
  for (const name of ['r', 'w'] as const)
    if (plan[name] > plan.n) throw new RangeError(`${name} is ${plan[name]}: use at most n = ${plan.n}`)
  if (plan.compressTo < 1 && plan.valueBytes > limits.deflatedBytesMax)
    throw new RangeError(
      `compressTo is ${plan.compressTo}, but values of over ${limits.deflatedBytesMax} bytes are not compressed: use 1`
    )
  return plan
}
