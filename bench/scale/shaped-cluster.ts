import { mkdirSync, mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { flagValue } from '../flag-value.ts'
import { createBucketAndFindLeader, natsKvRecipe, natsServerPath, urlOf } from '../peers/nats-kv.ts'
import { kvOperations } from '../peers/nats-kv-target.ts'
import type { NatsRequester } from '../peers/nats-requester.ts'
import { programVersion } from '../peers/program.ts'
import { type RunningPeer, startPeer } from '../peers/replicas.ts'
import type { Reply } from '../peers/target.ts'
import { say, type TargetSetting } from '../targets/setting.ts'
import { TargetCluster } from '../targets/target-cluster.ts'
import type { TargetHost } from '../targets/target-host.ts'
import type { Slowdown } from './slow-clocks.ts'

const [hostsMin, hostsMax, threadsMax] = [3, 24, 16]
/** Time for the order to slow the clocks to reach all hosts. */
const slowdownAheadMs = 1_000
const noPayload = new Uint8Array(0)

export interface Shape {
  readonly system: 'Carillon' | 'NATS KV'
  readonly hosts: number
  /** Data threads of each host; 1 for NATS KV. */
  readonly threads: number
  /** Separate clusters that the hosts form. Several are a control: they scale perfectly, and show what sharing a machine costs. */
  readonly clusters: number
}

export function dataThreadsOf({ hosts, threads }: Shape): number {
  return hosts * threads
}

/** Requests to one bucket. A get of a missing key succeeds. */
interface Requests {
  get(key: string): Promise<unknown>
  /** Replaces whatever the key holds. */
  put(key: string, value: Uint8Array): Promise<unknown>
}

/** A running cluster of either system, as plain NATS clients use it. */
export interface ShapedCluster extends Shape {
  readonly name: string
  readonly servers: readonly string[]
  readonly pids: readonly number[]
  /** The buckets that share the keys. */
  buckets(requester: NatsRequester): readonly Requests[]
  /** Sum of a metric over all hosts. Only Carillon has it. */
  metric?(name: string): Promise<number>
  /** From now on, a second of the hosts lasts `factor` seconds. */
  slowClocks?(factor: number): Promise<void>
  stop(): Promise<void>
}

/**
 * Reads `--clusters`: `6` is six hosts, `3x4` is three with four data threads each, `6/3` is six in separate clusters of three,
 * and `kv6` is six servers of NATS KV.
 */
export function chosenShapes(fallback: string): Shape[] {
  return (flagValue('--clusters') ?? fallback).split(',').map(word => {
    const [, servers, hosts = servers, each = hosts, threads = 1] =
      /^(?:kv(\d+)|(\d+)(?:\/(\d+))?(?:x([1-9]\d*))?)$/.exec(word) ?? []
    const shape: Shape = {
      system: servers === undefined ? 'Carillon' : 'NATS KV',
      hosts: Number(hosts),
      threads: Number(threads),
      clusters: Number(hosts) / Number(each)
    }
    const isDivided = Number.isInteger(shape.clusters) && shape.clusters > 0 && Number(each) >= hostsMin
    if (isDivided && shape.hosts <= hostsMax && shape.threads <= threadsMax) return shape
    throw new RangeError(
      `--clusters has "${word}": write 6, 3x4, 6/3 or kv6, with up to ${hostsMax} hosts in equal clusters of at least ${hostsMin}, and at most ${threadsMax} threads`
    )
  })
}

/**
 * Starts an empty cluster, which stops at the latest when the benchmark ends.
 * @param canSlow whether Carillon's hosts get `slowClocks`
 */
export async function startShape(shape: Shape, setting: TargetSetting, canSlow = false): Promise<ShapedCluster> {
  say(`starting ${shape.hosts} hosts of ${shape.system}`)
  if (shape.system === 'Carillon') return startCarillon(shape, setting, canSlow)
  const cluster = await startKvServers(shape)
  setting.atEnd(() => cluster.stop())
  return cluster
}

async function startCarillon(shape: Shape, { data, atEnd }: TargetSetting, canSlow: boolean): Promise<ShapedCluster> {
  const { threads, clusters } = shape
  const preload = `${process.env['NODE_OPTIONS'] ?? ''} --import ${new URL('./slow-clocks.js', import.meta.url).href}`
  const environment = { CARILLON_THREADS: String(threads), ...(canSlow && { NODE_OPTIONS: preload }) }
  const hosts: TargetHost[] = []
  // The data is not needed again, and with slow clocks a clean stop would take long.
  const stop = async (): Promise<void> => void (await Promise.all(hosts.map(host => host.stop('SIGKILL'))))
  atEnd(stop)
  mkdirSync(data, { recursive: true })
  while (hosts.length < shape.hosts) {
    const folder = mkdtempSync(join(data, 'hosts-'))
    hosts.push(...(await TargetCluster.start(folder, shape.hosts / clusters, undefined, undefined, '', environment)).hosts)
  }
  const slowClocks = async (factor: number): Promise<void> => {
    const slowdown: Slowdown = { kind: 'slow-clocks', factor, fromMs: Date.now() + slowdownAheadMs }
    for (const host of hosts) host.send(slowdown)
    await wait(slowdownAheadMs)
  }
  return {
    ...shape,
    ...(canSlow && { slowClocks }),
    name: `Carillon, ${shape.hosts} hosts${threads > 1 ? ` with ${threads} threads` : ''}${clusters > 1 ? ` in ${clusters} clusters` : ''}`,
    servers: hosts.map(host => host.nats),
    pids: hosts.flatMap(host => host.pids),
    buckets: requester => [
      {
        get: key => requester.request(`carillon.kv.get.bench.${key}`, noPayload).then(rejectFailure),
        put: (key, value) => requester.request(`carillon.kv.set.bench.${key}`, value).then(rejectFailure)
      }
    ],
    metric: async name => (await Promise.all(hosts.map(host => host.metric(name)))).reduce((sum, each) => sum + each),
    stop
  }
}

/** Rejects with a bare code: in overload, the stack traces of errors would take CPU from the hosts. */
function rejectFailure({ head }: Reply): Promise<never> | undefined {
  const status = /^Nats-Service-Error-Code: *(\d+)/m.exec(head)?.[1]
  return status === undefined || status === '404' ? undefined : Promise.reject({ code: `status_${status}` })
}

/** One server orders all writes of a bucket, so there are as many buckets as servers. */
async function startKvServers(shape: Shape): Promise<ShapedCluster> {
  const path = await natsServerPath()
  const buckets = Array.from({ length: shape.hosts }, (_, index) => `bench${index}`)
  const open = async (ports: readonly number[], running: RunningPeer): Promise<ShapedCluster> => {
    for (const bucket of buckets) await createBucketAndFindLeader(ports, running, bucket)
    return {
      ...shape,
      name: `NATS KV ${await programVersion(path)}, ${shape.hosts} servers`,
      servers: ports.slice(0, shape.hosts).map(urlOf),
      pids: running.processes().map(({ pid }) => pid),
      buckets: requester => buckets.map(bucket => kvOperations(requester, bucket)),
      stop: () => running.stop()
    }
  }
  return startPeer(natsKvRecipe(path, open, shape.hosts), undefined)
}
