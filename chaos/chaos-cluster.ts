import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { makeCertificates } from '../deploy/security/certificates.ts'
import { freeBasePort } from '../test/cluster/cluster-rig.ts'
import { ChaosHost, type HostPlace } from './chaos-host.ts'
import { cutPower, Disk } from './disk.ts'
import type { Ground } from './ground.ts'
import { clockFile, linksOf, placesOf } from './host-places.ts'
import { Network } from './network.ts'
import { until } from '../bench/targets/waiting.ts'

export const readyMsMax = 60_000

export interface ClusterView {
  readonly epoch: string
  readonly hosts: readonly { readonly name: string; readonly state: string; readonly pid: number }[]
}

export interface ClusterOptions {
  /** Number of hosts in all datacenters together. */
  readonly hosts: number
  /** Number of datacenters, with an equal number of hosts each: `dc1`, `dc2`, … */
  readonly datacenters: number
  /** Number of initial members. The other hosts join later. Omitted: all. */
  readonly begins?: number
  readonly directory: string
  readonly ground: Ground
  /** Size of each host's disk. */
  readonly diskMegabytes: number
  /** Whether `setClock` can change the clocks of the hosts. */
  readonly skewed: boolean
  /** Further settings of the hosts, by flag. */
  readonly flags: HostPlace['flags']
  /** Whether all ports accept only TLS. */
  readonly hasTls?: boolean
  readonly hostProgram?: HostPlace['hostProgram']
}

/** The hosts, with their network and disks. */
export class ChaosCluster {
  /** All possible hosts, whether they run or not. */
  readonly hosts: readonly ChaosHost[]
  /** Current members as the rig sees them: started, and not told to leave. */
  members: readonly ChaosHost[]
  readonly network: Network | undefined
  /** One disk for each host; none if this machine does not allow separate disks. */
  readonly disks: readonly Disk[]
  readonly #directory: string

  private constructor(
    hosts: readonly ChaosHost[],
    begins: number,
    network: Network | undefined,
    disks: readonly Disk[],
    directory: string
  ) {
    this.hosts = hosts
    this.members = hosts.slice(0, begins)
    this.network = network
    this.disks = disks
    this.#directory = directory
  }

  /** Prepares everything without starting a host. */
  static async make(options: ClusterOptions): Promise<ChaosCluster> {
    const { hosts: count, begins = count, datacenters, directory, ground, diskMegabytes, skewed, flags, hostProgram } = options
    const network = ground.network === undefined ? await Network.create(count, directory) : undefined
    const base = join(directory, 'data')
    mkdirSync(base)
    mkdirSync(join(directory, 'logs'))
    const disks: Disk[] = []
    if (ground.disks === undefined) {
      await Disk.prepare(base)
      for (let number = 1; number <= count; number++) disks.push(await Disk.make(base, `host-${number}`, diskMegabytes))
    }
    const basePort = network === undefined ? await freeBasePort() : 7_070
    const places = placesOf({ count, datacenters, network, disks, basePort, directory, skewed, flags })
    const certificates = options.hasTls === true ? join(directory, 'certificates') : undefined
    const addresses = [...new Set(places.map(({ address }) => address))]
    if (certificates !== undefined) await makeCertificates({ directory: certificates, hosts: addresses, names: [], days: 30 })
    const hosts = places.map(place => new ChaosHost({ certificates, hostProgram, ...place }, linksOf(place, places, 'born')))
    return new ChaosCluster(hosts, begins, network, disks, directory)
  }

  get datacenters(): string[] {
    return [...new Set(this.hosts.map(({ place }) => place.dc))]
  }

  /** All possible hosts of a datacenter, for clients that should know every one. */
  hostsOf(dc: string): ChaosHost[] {
    return this.hosts.filter(({ place }) => place.dc === dc)
  }

  /** The first member of each datacenter, which can report on the replicas there. */
  get witnesses(): ChaosHost[] {
    return this.datacenters.map(dc => this.members.find(({ place }) => place.dc === dc)!)
  }

  host(number: number): ChaosHost {
    const host = this.hosts[number - 1]
    if (host === undefined) throw new RangeError(`there is no host ${number}`)
    return host
  }

  /** @returns milliseconds until every member saw all members as up */
  async start(): Promise<number> {
    for (const host of this.members) host.up()
    // Datacenters are founded one after the other, and their hosts join one by one.
    return this.settled(this.members, readyMsMax * this.datacenters.length)
  }

  async stop(): Promise<void> {
    await Promise.all(this.hosts.map(host => host.down()))
  }

  /** A host's view of the cluster; undefined if it does not answer. */
  async viewOf(host: ChaosHost): Promise<ClusterView | undefined> {
    return await host.ask<ClusterView>('/api/v1/cluster', 1_000).catch(() => undefined)
  }

  /** @returns milliseconds until every member sees every member as up, with its current process */
  async settled(hosts: readonly ChaosHost[] = this.members, timeoutMs = readyMsMax): Promise<number> {
    let lacking = ''
    const holds = async (): Promise<boolean> => {
      for (const host of hosts) {
        const view = await this.viewOf(host)
        const absent = hosts.find(
          other => !view?.hosts.some(seen => seen.name === other.name && seen.state === 'up' && seen.pid === other.pid)
        )
        if (absent !== undefined) {
          const seen = view?.hosts.find(each => each.name === absent.name)
          lacking = `${host.name} sees ${absent.name} as ${view === undefined ? 'nothing: it does not answer' : (seen?.state ?? 'unknown')}`
          return false
        }
      }
      return true
    }
    return until('every host sees every host as up', holds, timeoutMs).catch((error: unknown) => {
      throw new Error(`${(error as Error).message}; ${lacking}`)
    })
  }

  /** Cuts the power of these hosts at the same moment. Afterwards they are down, with only the flushed data on their disks. */
  async losePower(numbers: readonly number[]): Promise<void> {
    const disks = numbers.map(number => this.disks[number - 1]!)
    for (const number of numbers) this.host(number).freeze('host')
    await cutPower(disks.map(({ directory }) => directory))
    await Promise.all(numbers.map(number => this.host(number).down('SIGKILL')))
    for (const number of numbers) this.host(number).thaw()
    for (const disk of disks) {
      await disk.unmount()
      await disk.mount()
    }
  }

  /** Cuts the power of these hosts at the same moment if they have disks of their own; otherwise kills them. */
  async loseHosts(hosts: readonly ChaosHost[]): Promise<void> {
    if (this.disks.length > 0) return await this.losePower(hosts.map(({ place }) => place.number))
    await Promise.all(hosts.map(host => host.down('SIGKILL')))
  }

  /** Replaces the machines by others with the same names and addresses, but empty disks. The hosts have to be down. */
  replaceByEmpty(hosts: readonly ChaosHost[]): void {
    const places = this.hosts.map(({ place }) => place)
    for (const host of hosts) {
      rmSync(host.place.data, { recursive: true, force: true })
      host.link(linksOf(host.place, places, 'replaced'))
    }
  }

  /** Shifts a host's wall clock by this offset. */
  setClock(number: number, offsetMs: number): void {
    writeFileSync(clockFile(this.#directory, number), String(offsetMs))
  }
}
