import { setTimeout as wait } from 'node:timers/promises'
import { claimBasePort } from '../peers/free-ports.ts'
import { type DevHost, devHosts } from '../../deploy/dev.ts'
import { RepairProgress } from '../../ops/repair/repair-progress.ts'
import { cpuUs } from './processes.ts'
import { TargetHost } from './target-host.ts'
import { until } from './waiting.ts'

const settleMsMax = 60_000
/** Hosts write a few bytes every few seconds, to check that their disk works. */
export const probesBytesMax = 8 * 1024
const upMsMax = 300_000
const compareMsMax = 300_000
/** Hosts count as idle if together they use less than this share of one core. Probes and open connections need some CPU. */
const idleShareMax = 0.15
const windowMs = 250

/** The hosts of a cluster, each in its own process with one data thread. Reserves ports for one host that may join later. */
export class TargetCluster {
  readonly hosts: TargetHost[]
  readonly basePort: number
  readonly #places: readonly DevHost[]
  readonly #token: string

  private constructor(places: readonly DevHost[], basePort: number, hosts: number, token: string) {
    this.#places = places
    this.#token = token
    this.basePort = basePort
    this.hosts = []
    const routes = places.slice(0, hosts).map(place => `127.0.0.1:${place.routePort}`)
    // The first host founds the cluster. The others join through any host that answers.
    for (const [index, place] of places.slice(0, hosts).entries())
      this.hosts.push(new TargetHost(place, index === 0 ? [] : routes.toSpliced(index, 1), token))
  }

  /**
   * @param basePort first port of an earlier start with the same data; by default free ports are chosen
   * @param program `deploy/carillon.js` of another build; by default this build runs
   * @param token the cluster's token; by default it needs none
   * @param environment more variables for the hosts; `CARILLON_THREADS` gives them more data threads. A function gets
   * the number of each host, from 1, and the base port.
   */
  static async start(
    data: string,
    hosts: number,
    basePort?: number,
    program?: string,
    token = '',
    environment: NodeJS.ProcessEnv | ((number: number, basePort: number) => NodeJS.ProcessEnv) = {}
  ): Promise<TargetCluster> {
    const base = basePort ?? (await claimBasePort(hosts + 1))
    const cluster = new TargetCluster(devHosts({ hosts: hosts + 1, data, basePort: base }), base, hosts, token)
    try {
      for (const [index, host] of cluster.hosts.entries()) {
        host.program = program ?? host.program
        host.environment = typeof environment === 'function' ? environment(index + 1, base) : environment
        host.start()
      }
      await cluster.ready()
    } catch (error) {
      await cluster.stop()
      throw error
    }
    return cluster
  }

  get servers(): string[] {
    return this.hosts.map(host => host.nats)
  }

  get pids(): number[] {
    return this.hosts.flatMap(host => host.pids)
  }

  /** Starts one more host, which joins the cluster. @param program see `start` */
  join(program?: string, terms: Partial<Pick<TargetHost, 'environment' | 'launcher'>> = {}): TargetHost {
    const place = this.#places[this.hosts.length]
    if (place === undefined) throw new RangeError(`the cluster already has ${this.hosts.length} hosts: start it with more places`)
    const host = new TargetHost(
      place,
      this.hosts.map(each => `127.0.0.1:${each.place.routePort}`),
      this.#token
    )
    this.hosts.push(host)
    host.program = program ?? host.program
    Object.assign(host, terms).start()
    return host
  }

  /** Waits until each host is ready and sees all others up. */
  async ready(): Promise<void> {
    for (const host of this.hosts) await host.ready()
    await until('every host sees all hosts up', () => this.allUp(), upMsMax)
  }

  async allUp(): Promise<boolean> {
    const views = await Promise.all(this.hosts.map(host => host.cluster()))
    const isUp = (name: string, view: (typeof views)[number]): boolean =>
      view.hosts.some(each => each.name === name && each.state === 'up' && each.partitions > 0)
    return views.every(view => this.hosts.every(({ name }) => isUp(name, view)))
  }

  /** Sum of a metric over all hosts. */
  async metric(name: string): Promise<number> {
    const figures = await Promise.all(this.hosts.map(host => host.metric(name)))
    return figures.reduce((sum, each) => sum + each, 0)
  }

  /** Waits until all writes have moved from the logs to the tables, and the hosts are idle. */
  async settle(): Promise<void> {
    await until(
      'all writes are in the tables',
      async () => (await this.metric('memory_table_bytes')) < probesBytesMax,
      settleMsMax
    )
    const { pids } = this
    for (const endMs = performance.now() + settleMsMax; performance.now() < endMs; ) {
      const before = cpuUs(pids)
      await wait(windowMs)
      if (cpuUs(pids) - before < windowMs * 1_000 * idleShareMax) return
    }
  }

  /** Compares the replicas of all hosts until no differences are left. Afterwards all Merkle trees are built. */
  async compareReplicas(): Promise<void> {
    const host = this.hosts[0]!
    for (;;) {
      const repair = new RepairProgress(await host.repair(), performance.now())
      const isComplete = async (): Promise<boolean> => {
        repair.follow(await host.work(), performance.now())
        return repair.hasEnded && repair.failure === undefined
      }
      await until('all hosts have compared their trees', isComplete, compareMsMax)
      await this.settle()
      if (repair.figures.repaired === 0) return
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.hosts.map(host => host.stop()))
  }
}
