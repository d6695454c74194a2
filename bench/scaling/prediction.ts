import { type BackgroundLoad, backgroundLoad, fixedUs } from './background-load.ts'
import { type ClusterLimit, clusterLimits, threadsOf } from './cluster-limits.ts'
import { checkedPlan, type ClusterPlan } from './cluster-plan.ts'
import { type RequestLoad, requestLoad } from './request-load.ts'
import { unevenness } from './ring-load.ts'
import type { ServiceTimes } from './service-times.ts'

/** The resource that limits throughput. `nats-server` stands for the cores that a nats-server may use. */
export type Bottleneck = 'cores' | 'data threads' | 'nats-server' | 'network'

export interface Prediction {
  readonly plan: ClusterPlan
  readonly put: RequestLoad
  readonly get: RequestLoad
  readonly background: BackgroundLoad
  /** Operations per second of the whole cluster, with the plan's share of gets. */
  readonly throughput: number
  /** Throughput if all operations are gets, and if all are puts. */
  readonly gets: number
  readonly puts: number
  readonly bottleneck: Bottleneck
  /** Throughput that each resource would allow. */
  readonly bounds: Readonly<Record<Bottleneck, number>>
  /** Share of the hosts' CPU that background work takes. */
  readonly fixedShare: number
  /** Share of the hosts' CPU that background work takes while a host is down. */
  readonly fixedShareAway: number
  /** Load of the fullest host, divided by the mean. */
  readonly unevenness: number
  /** Limits that the plan exceeds. Those that break something come first, then the most exceeded ones. */
  readonly exceeded: readonly ClusterLimit[]
}

/** A nats-server may use a quarter of the cores, as set by `goSettings` in `bus/nats-server.ts`. */
const coresPerNatsCore = 4

/**
 * Predicts the throughput of a cluster of equal hosts from service times measured on a small one. The fullest host decides: its
 * CPU, less the background work, is divided by the cost of an operation.
 * @throws {RangeError} if the plan describes an impossible cluster
 */
export function predict(plan: ClusterPlan, times: ServiceTimes): Prediction {
  checkedPlan(plan)
  const put = requestLoad('put', plan, times)
  const get = requestLoad('get', plan, times)
  const background = backgroundLoad(plan, times, threadsOf(plan))
  const bounds = boundsAt(plan.readShare)
  const [bottleneck, throughput] = leastOf(bounds)
  const cpu = plan.coresPerHost * 1e6
  const fixed = fixedUs(background)
  return {
    plan,
    put,
    get,
    background,
    throughput,
    gets: leastOf(boundsAt(1))[1],
    puts: leastOf(boundsAt(0))[1],
    bottleneck,
    bounds,
    fixedShare: fixed / cpu,
    fixedShareAway: (fixed + background.us.away) / cpu,
    unevenness: unevenness(plan),
    exceeded: clusterLimits
      .filter(limit => limit.used(plan, times) > 1)
      .sort((a, b) => a.effect.localeCompare(b.effect) || b.used(plan, times) - a.used(plan, times))
  }

  function boundsAt(readShare: number): Record<Bottleneck, number> {
    const mix = (of: (load: RequestLoad) => number): number => readShare * of(get) + (1 - readShare) * of(put)
    const { hosts, utilisation, coresPerHost, networkBytes } = plan
    const natsCores = Math.max(1, Math.floor(coresPerHost / coresPerNatsCore))
    const throughputOf = (perHost: number, perOperation: number): number =>
      (hosts * Math.max(0, perHost)) / perOperation / unevenness(plan)
    return {
      cores: throughputOf(
        coresPerHost * 1e6 * utilisation - fixedUs(background),
        mix(load => load.hostsUs + load.natsUs)
      ),
      'data threads': throughputOf(
        threadsOf(plan) * 1e6 * utilisation,
        readShare * times.get.dataThreadShare * get.hostsUs + (1 - readShare) * times.put.dataThreadShare * put.hostsUs
      ),
      'nats-server': throughputOf(
        natsCores * 1e6 * utilisation - background.us.routes,
        mix(load => load.natsUs)
      ),
      network: throughputOf(
        networkBytes * utilisation - background.bytes,
        mix(load => load.bytes)
      )
    }
  }
}

function leastOf(bounds: Readonly<Record<Bottleneck, number>>): [Bottleneck, number] {
  const entries = Object.entries(bounds) as [Bottleneck, number][]
  return entries.reduce((least, one) => (one[1] < least[1] ? one : least))
}
