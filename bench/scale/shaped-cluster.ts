import { mkdirSync, mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { portsAt } from '../../deploy/host-process.ts'
import { flagValue } from '../flag-value.ts'
import { createBucketAndFindLeader, natsKvRecipe, natsServerPath, urlOf } from '../peers/nats-kv.ts'
import type { NatsKvName } from '../peers/peer-names.ts'
import { programVersion } from '../peers/program.ts'
import { type RunningPeer, startPeer } from '../peers/replicas.ts'
import { PeerMissing } from '../peers/target.ts'
import type { Bench } from '../question.ts'
import { say, type TargetSetting } from '../targets/setting.ts'
import { TargetCluster } from '../targets/target-cluster.ts'
import { metricIn, type TargetHost } from '../targets/target-host.ts'
import type { Door, Site } from './callers.ts'
import type { Slowdown } from './slow-clocks.ts'

const [hostsMin, hostsMax, threadsMax] = [3, 24, 16]
/** Keys grow with a cluster. Otherwise more sets of a larger one would replace each other before they reach a table. */
const keysPerThread = 6_000

export interface Shape {
  readonly system: 'Carillon' | 'NATS KV' | 'NATS KV, flushed'
  readonly hosts: number
  /** Data threads of each host; 1 for NATS KV. */
  readonly threads: number
  /** Separate clusters that the hosts form. Several are a control: they scale perfectly, and show what sharing a machine costs. */
  readonly clusters: number
}

export function dataThreadsOf({ hosts, threads }: Shape): number {
  return hosts * threads
}

/** A host of Carillon, or a server of NATS KV. */
export interface ShapedHost {
  readonly door: Door
  pids(): number[]
  kill(): Promise<void>
  /** Starts it again with its data, and does not wait until it is ready. */
  restart(): void
}

/** A running cluster of either system. */
export interface ShapedCluster extends Shape {
  readonly name: string
  readonly site: Site
  /** The hosts that it started with, in the order of the site's doors. */
  readonly members: readonly ShapedHost[]
  /** Starts one more host, at most once. Only Carillon can. */
  join?(): ShapedHost & { hasJoined(): Promise<boolean> }
  /** Sums of metrics over all hosts, each under the name that it is given here. Only Carillon has them. */
  metrics?(names: Readonly<Record<string, string>>): Promise<Record<string, number>>
  stop(): Promise<void>
}

/**
 * Reads `--clusters`: `6` is six hosts, `3x4` is three with four data threads each, `6/3` is six in separate clusters of three,
 * `kv6` is six servers of NATS KV, and `kv6-flushed` six that flush each write. A peer that this machine lacks is left out, and
 * its row says what it needs.
 */
export async function chosenShapes(bench: Bench, fallback: string): Promise<Shape[]> {
  const shapes: Shape[] = []
  for (const shape of shapesOf(flagValue('--clusters') ?? fallback)) {
    try {
      if (shape.system !== 'Carillon') await natsServerPath(peerOf(shape))
      shapes.push(shape)
    } catch (error) {
      if (!(error instanceof PeerMissing)) throw error
      bench.row({ what: shape.system, skipped: error.message })
    }
  }
  return shapes
}

function peerOf({ system }: Shape): NatsKvName {
  return system === 'NATS KV' ? 'nats-kv' : 'nats-kv-flushed'
}

function shapesOf(words: string): Shape[] {
  return words.split(',').map(word => {
    const [, servers, hosts = servers, each = hosts, threads = 1] =
      /^(?:kv(\d+)(?:-flushed)?|(\d+)(?:\/(\d+))?(?:x([1-9]\d*))?)$/.exec(word) ?? []
    const shape: Shape = {
      system: servers === undefined ? 'Carillon' : word.endsWith('-flushed') ? 'NATS KV, flushed' : 'NATS KV',
      hosts: Number(hosts),
      threads: Number(threads),
      clusters: Number(hosts) / Number(each)
    }
    const isDivided = Number.isInteger(shape.clusters) && shape.clusters > 0 && Number(each) >= hostsMin
    if (isDivided && shape.hosts <= hostsMax && shape.threads <= threadsMax) return shape
    throw new RangeError(
      `--clusters has "${word}": write 6, 3x4, 6/3, kv6 or kv6-flushed, with up to ${hostsMax} hosts in equal clusters of at least ${hostsMin}, and at most ${threadsMax} threads`
    )
  })
}

/** The variables that make a process load a module of this folder first. */
export function preloading(file: string): NodeJS.ProcessEnv {
  return { NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --import ${new URL(file, import.meta.url).href}` }
}

/** The variables that make a second of a process last `factor` seconds. */
export function slowClocks(factor: number): NodeJS.ProcessEnv {
  return { ...preloading('slow-clocks.js'), SLOW_CLOCKS: JSON.stringify({ factor, fromMs: Date.now() } satisfies Slowdown) }
}

/**
 * Starts an empty cluster, which stops at the latest when the benchmark ends.
 * @param variables for Carillon's hosts
 */
export async function startShape(
  shape: Shape,
  setting: TargetSetting,
  variables: NodeJS.ProcessEnv = {}
): Promise<ShapedCluster> {
  say(`starting ${shape.hosts} hosts of ${shape.system}`)
  if (shape.system === 'Carillon') return startCarillon(shape, setting, variables)
  const cluster = await startKvServers(shape)
  setting.atEnd(() => cluster.stop())
  return cluster
}

async function startCarillon(shape: Shape, { data, atEnd }: TargetSetting, variables: NodeJS.ProcessEnv): Promise<ShapedCluster> {
  const { threads, clusters } = shape
  // These hosts have no gateways, so those ports are free for operations.
  const environmentOf = (number: number, basePort: number): NodeJS.ProcessEnv => ({
    CARILLON_THREADS: String(threads),
    CARILLON_OPS_PORT: String(portsAt(basePort, number).gatewayPort),
    ...variables
  })
  const started: TargetCluster[] = []
  const allHosts = (): TargetHost[] => started.flatMap(cluster => cluster.hosts)
  // The data is not needed again, and with slow clocks a clean stop would take long.
  const stop = async (): Promise<void> => void (await Promise.all(allHosts().map(host => host.stop('SIGKILL'))))
  atEnd(stop)
  mkdirSync(data, { recursive: true })
  while (started.length < clusters) {
    const folder = mkdtempSync(join(data, 'hosts-'))
    started.push(await TargetCluster.start(folder, shape.hosts / clusters, undefined, undefined, '', environmentOf))
  }
  return {
    ...shape,
    name: `Carillon, ${shape.hosts} hosts${threads > 1 ? ` with ${threads} threads` : ''}${clusters > 1 ? ` in ${clusters} clusters` : ''}`,
    site: siteOf(allHosts(), threads, clusters),
    members: allHosts().map(memberOf),
    join() {
      const cluster = started[0]!
      const host = cluster.join(undefined, { environment: environmentOf(cluster.hosts.length + 1, cluster.basePort) })
      const hasJoined = async (): Promise<boolean> =>
        (await cluster.hosts[0]!.cluster()).hosts.some(({ name, state }) => name === host.name && state === 'up')
      return { ...memberOf(host), hasJoined }
    },
    async metrics(names) {
      const text = (await Promise.all(allHosts().map(async host => (await host.ask('/metrics')).text()))).join('\n')
      return Object.fromEntries(Object.entries(names).map(([column, name]) => [column, metricIn(text, name)]))
    },
    stop
  }
}

function memberOf(host: TargetHost): ShapedHost {
  return { door: doorOf(host), pids: () => host.pids, kill: () => host.stop('SIGKILL'), restart: () => host.start() }
}

function doorOf({ nats, place, ops }: TargetHost): Door {
  return { nats, http: `http://127.0.0.1:${place.httpPort}`, ops }
}

export function siteOf(hosts: readonly TargetHost[], threads = 1, clusters = 1): Site {
  return {
    doors: hosts.map(doorOf),
    threads,
    keys: (keysPerThread * hosts.length * threads) / clusters,
    pids: hosts.flatMap(host => host.pids)
  }
}

/** One server orders all writes of a bucket, so there are as many buckets as servers. */
async function startKvServers(shape: Shape): Promise<ShapedCluster> {
  const path = await natsServerPath(peerOf(shape))
  const buckets = Array.from({ length: shape.hosts }, (_, index) => `bench${index}`)
  const open = async (ports: readonly number[], running: RunningPeer): Promise<ShapedCluster> => {
    for (const bucket of buckets) await createBucketAndFindLeader(ports, running, bucket)
    const doors = ports.slice(0, shape.hosts).map(port => ({ nats: urlOf(port) }))
    return {
      ...shape,
      name: `${shape.system} ${await programVersion(path)}, ${shape.hosts} servers`,
      site: {
        doors,
        threads: 1,
        keys: keysPerThread * shape.hosts,
        kvBuckets: buckets,
        pids: running.processes().map(({ pid }) => pid)
      },
      members: doors.map((door, index) => ({
        door,
        pids: () => [running.processes()[index]!.pid],
        kill: () => running.kill(index),
        restart: () => running.restart(index)
      })),
      stop: () => running.stop()
    }
  }
  return startPeer(natsKvRecipe(peerOf(shape), path, open, shape.hosts), undefined)
}
