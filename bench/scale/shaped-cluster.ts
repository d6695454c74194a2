import { mkdirSync, mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { flagValue } from '../flag-value.ts'
import { createBucketAndFindLeader, natsKvRecipe, natsServerPath, urlOf } from '../peers/nats-kv.ts'
import { kvOperations } from '../peers/nats-kv-target.ts'
import type { NatsRequester } from '../peers/nats-requester.ts'
import { programVersion } from '../peers/program.ts'
import { type RunningPeer, startPeer } from '../peers/replicas.ts'
import type { Reply } from '../peers/target.ts'
import { say, type TargetSetting } from '../targets/setting.ts'
import { TargetCluster } from '../targets/target-cluster.ts'

const [hostsMin, hostsMax, threadsMax] = [3, 24, 16]
const noPayload = new Uint8Array(0)

export interface Shape {
  readonly system: 'Carillon' | 'NATS KV'
  readonly hosts: number
  /** Data threads of each host; 1 for NATS KV. */
  readonly threads: number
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
  stop(): Promise<void>
}

/** Reads `--clusters`: `6` is six hosts, `3x4` is three with four data threads each, and `kv6` is six servers of NATS KV. */
export function chosenShapes(fallback: string): Shape[] {
  return (flagValue('--clusters') ?? fallback).split(',').map(word => {
    const [, servers, hosts = servers, threads = 1] = /^(?:kv(\d+)|(\d+)(?:x([1-9]\d*))?)$/.exec(word) ?? []
    const shape: Shape = {
      system: servers === undefined ? 'Carillon' : 'NATS KV',
      hosts: Number(hosts),
      threads: Number(threads)
    }
    if (shape.hosts >= hostsMin && shape.hosts <= hostsMax && shape.threads <= threadsMax) return shape
    throw new RangeError(
      `--clusters has "${word}": write 6, 3x4 or kv6, with ${hostsMin} to ${hostsMax} hosts and at most ${threadsMax} threads`
    )
  })
}

/** Starts an empty cluster, which stops at the latest when the benchmark ends. */
export async function startShape(shape: Shape, setting: TargetSetting): Promise<ShapedCluster> {
  say(`starting ${shape.hosts} hosts of ${shape.system}`)
  const cluster = shape.system === 'Carillon' ? await startCarillon(shape, setting.data) : await startKvServers(shape)
  setting.atEnd(() => cluster.stop())
  return cluster
}

async function startCarillon(shape: Shape, data: string): Promise<ShapedCluster> {
  const { hosts, threads } = shape
  mkdirSync(data, { recursive: true })
  const environment = { CARILLON_THREADS: String(threads) }
  const cluster = await TargetCluster.start(mkdtempSync(join(data, 'hosts-')), hosts, undefined, undefined, '', environment)
  return {
    ...shape,
    name: `Carillon, ${hosts} hosts${threads > 1 ? ` with ${threads} threads` : ''}`,
    servers: cluster.servers,
    pids: cluster.pids,
    buckets: requester => [
      {
        get: key => requester.request(`carillon.kv.get.bench.${key}`, noPayload).then(rejectFailure),
        put: (key, value) => requester.request(`carillon.kv.set.bench.${key}`, value).then(rejectFailure)
      }
    ],
    metric: name => cluster.metric(name),
    stop: () => cluster.stop()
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
