import { drive } from '../peers/load.ts'
import { NatsRequester } from '../peers/nats-requester.ts'
import { Recorder } from '../peers/recorder.ts'
import { keysOf, valuesOf } from '../peers/workload.ts'
import type { Bench } from '../question.ts'
import { short } from '../targets/judgement.ts'
import { cpuUs } from '../targets/processes.ts'
import { say, type TargetSetting } from '../targets/setting.ts'
import { dataThreadsOf, type ShapedCluster } from './shaped-cluster.ts'

/** Keys grow with a cluster. Otherwise more sets of a larger one would replace each other before they reach a table. */
const keysPerThread = 6_000
const value = valuesOf(100, Math.random)
const inFlightPerThread = 128
/** At a fixed rate, a later reply counts as the failure `late`. */
const servedMsMax = 1_000
const warmUpSteps = 5

export interface MixedFigures {
  readonly sent: number
  readonly served: number
  readonly servedPerSecond: number
  /** CPU of all hosts and nats-servers for each served request. */
  readonly costUs: number
  readonly errors: ReadonlyMap<string, number>
}

/**
 * Sends gets and sets, half of each, from a plain NATS client at each host, and waits for their replies. Each load has new
 * connections, since a flooded server may close them.
 * @param rate requests a second to all hosts together; by default each reply causes the next request
 */
export async function mixedLoad(cluster: ShapedCluster, seconds: number, rate = 0): Promise<MixedFigures> {
  const keys = keysOf((keysPerThread * dataThreadsOf(cluster)) / cluster.clusters)
  const requesters: NatsRequester[] = []
  try {
    for (const server of cluster.servers) requesters.push(await NatsRequester.connect({ servers: [server] }))
    const failures = new Recorder()
    let [sent, served, elapsedMs] = [0, 0, seconds * 1_000]
    const observer = {
      failed: (error: unknown, atMs: number): void => failures.failed(error, atMs),
      succeeded(tookMs: number, atMs: number): void {
        if (rate > 0 && tookMs > servedMsMax) return failures.failed({ code: 'late' }, atMs)
        served++
        elapsedMs = Math.max(elapsedMs, atMs)
      }
    }
    // `isOver` ends the load, so that the requests still in flight count, as their CPU does.
    const load = { inFlight: inFlightPerThread * cluster.threads, rate: rate / cluster.hosts, seconds: Infinity, observer }
    const [fromUs, endMs] = [cpuUs(cluster.pids), performance.now() + seconds * 1_000]
    const isOver = (): boolean => performance.now() >= endMs
    const loads = requesters.map(requester => {
      const buckets = cluster.buckets(requester)
      const work = (): Promise<unknown> => {
        const index = Math.floor(Math.random() * keys.length)
        const bucket = buckets[index % buckets.length]!
        return sent++ % 2 === 0 ? bucket.get(keys[index]!) : bucket.put(keys[index]!, value())
      }
      return drive(work, load, undefined, isOver)
    })
    await Promise.all(loads)
    const costUs = (cpuUs(cluster.pids) - fromUs) / served
    return { sent, served, servedPerSecond: (1_000 * served) / elapsedMs, costUs, errors: failures.errors }
  } finally {
    await Promise.all(requesters.map(requester => requester.close()))
  }
}

/**
 * Loads a cluster for 5 s, and Carillon for `--warm-up` seconds more for each data thread, since each compiles its own code.
 * Prints the cost of each step, which shows whether it has stopped falling.
 * @returns the cost in the first step, in µs
 */
export async function warmUp(cluster: ShapedCluster, bench: Bench, { isQuick }: TargetSetting): Promise<number> {
  const threads = cluster.system === 'Carillon' ? dataThreadsOf(cluster) : 0
  const seconds = isQuick ? 0.5 : 5 + threads * bench.option('warm-up', 5)
  const costs: number[] = []
  say(`warming up for ${seconds} s`)
  while (costs.length < warmUpSteps) costs.push((await mixedLoad(cluster, seconds / warmUpSteps)).costUs)
  say(`${cluster.name}: a request cost ${costs.map(short).join(', ')} µs`)
  return costs[0]!
}
