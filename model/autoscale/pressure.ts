import { burdenOf, type Layout } from './layout.ts'
import type { HostLoad } from './load.ts'

/** Highest intended load of a host. 0: no target. */
export interface AutoscaleTargets {
  /** Share of what a host could serve. */
  readonly utilization: number
  /** Share of the cores in use. */
  readonly cpu: number
  readonly requestsPerSecond: number
  readonly p99Ms: number
  /** Share of the disk in use. */
  readonly disk: number
}

export interface LoadedHost {
  readonly name: string
  readonly load: HostLoad
  /** It has yet to delete records that it no longer owns. */
  readonly isEvicting?: boolean
}

/** The use of one resource, relative to its target. */
export interface Use {
  readonly resource: string
  readonly pressure: number
  /** If the pressure is an average: that of the host with the largest part of the ring. */
  readonly peak?: number
  /** It shows that hosts are missing, but not how many. */
  readonly isSymptom?: boolean
  /** Of a disk: its host. */
  readonly host?: string
  /** Why no host should be added for it, as the end of a sentence. */
  readonly excuse?: string | undefined
}

/** The factors by which a change of the ring multiplies the hosts' figures. */
export interface Effect {
  /** For the mean of their requests, and for the mean of their work. */
  readonly spread: number
  readonly work: number
  /** From the mean to the host with the largest part of the ring. */
  readonly skew: number
  /** For the data of a host; undefined if it leaves. */
  dataOf(host: string): number | undefined
}

const noEffect: Effect = Object.freeze({ spread: 1, work: 1, skew: 1, dataOf: () => 1 })
const refusalPressure = 1.5

/** @param cost the factor for the CPU of a request */
export function effectOf(before: Layout, after: Layout, cost: number): Effect {
  const sharesOf = ({ hosts }: Layout) => new Map(hosts.map(({ name, share }) => [name, share]))
  const [had, has] = [sharesOf(before), sharesOf(after)]
  const { mean, most } = burdenOf(after)
  return {
    spread: had.size / has.size,
    work: (mean / burdenOf(before).mean) * cost,
    skew: most / mean,
    dataOf: host => (!has.has(host) ? undefined : had.get(host) === 0 ? 1 : has.get(host)! / had.get(host)!)
  }
}

/**
 * The use of each resource, now or after a change. Utilization, CPU and request rate are averaged over the hosts. For p99 the
 * worst host counts, and each disk counts by itself. Refused messages count as above any target.
 */
export function usesOf(targets: AutoscaleTargets, hosts: readonly LoadedHost[], effect = noEffect): readonly Use[] {
  const { spread, work, skew } = effect
  const loads = hosts.map(({ load }) => load)
  const mean = (figure: 'utilization' | 'cpu' | 'requestsPerSecond' | 'refusedPerSecond'): number =>
    loads.reduce((sum, load) => sum + load[figure], 0) / loads.length
  const averaged = (resource: string, pressure: number): Use => ({ resource, pressure, peak: pressure * skew })
  return [
    averaged('utilization', share(mean('utilization'), targets.utilization) * work),
    averaged('CPU', share(mean('cpu'), targets.cpu) * work),
    averaged('request rate', share(mean('requestsPerSecond'), targets.requestsPerSecond) * spread),
    // Clients wait for the slowest host.
    { resource: 'p99', pressure: share(Math.max(...loads.map(load => load.p99Ms)), targets.p99Ms) * work, isSymptom: true },
    { resource: 'refused requests', pressure: mean('refusedPerSecond') > 0 ? refusalPressure : 0, isSymptom: true },
    ...hosts.map(host => diskUseOf(host, targets.disk, effect.dataOf(host.name)))
  ]
}

/** Only a host's data follows the ring. Other files on its disk stay. */
function diskUseOf({ name, load, isEvicting }: LoadedHost, target: number, factor: number | undefined): Use {
  const others = load.disk - load.diskData
  const pressure = factor === undefined ? 0 : share(load.disk + load.diskData * (factor - 1), target)
  const evicting = isEvicting === true ? `${name} is still deleting data that it no longer owns` : undefined
  const excuse = share(others, target) >= 1 ? `the disk of ${name} is filled by files other than its data` : evicting
  return { resource: 'disk', pressure, host: name, excuse }
}

function share(value: number, target: number): number {
  return target > 0 ? value / target : 0
}

export function highestOf(uses: readonly Use[]): Use {
  return uses.reduce((top, use) => (use.pressure > top.pressure ? use : top))
}

/** The highest pressure at any host. */
export function peakOf(uses: readonly Use[]): number {
  return Math.max(0, ...uses.map(({ pressure, peak }) => peak ?? pressure))
}
