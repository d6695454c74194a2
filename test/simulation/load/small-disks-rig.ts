import type { StoreError } from '../../../api/requests/errors.ts'
import type { HealthReason } from '../../../ops/findings/health-table.ts'
import type { SimulatedCluster, SimulationOptions } from '../../../simulation/cluster/simulated-cluster.ts'
import { refusalOf } from '../../../simulation/operator/room-probe.ts'
import { Site } from '../../../simulation/operator/site.ts'
import { servingCluster } from '../serving-cluster.ts'

export const value = 'x'.repeat(2_000)
/** By then, all hosts know that one is down or back, and have heard of each disk. */
export const noticedMs = 15_000

/** Hosts whose disks have their marks at 80 %, and a client. */
export class SmallDisks {
  readonly cluster: SimulatedCluster
  readonly site: Site
  /** The highest share of any disk that was in use after a write. */
  peakShare = 0
  #keys = 0

  /** @param kilobytes the size of each host's disk */
  constructor(kilobytes: readonly number[], options: Partial<SimulationOptions> = {}) {
    const shape = {
      hosts: kilobytes.length / (options.datacenters ?? 1),
      partitions: 16,
      diskHighWater: 0.8,
      encode: true,
      isRepairing: true
    }
    this.cluster = servingCluster({ seed: 1, threads: 1, ...options, ...shape }).cluster
    this.site = new Site(this.cluster)
    for (const [at, { name, disk }] of this.cluster.machines.entries()) {
      this.cluster.resize(name, 1_000 * kilobytes[at]!)
      const write = disk.write.bind(disk)
      disk.write = changes => {
        write(changes)
        this.peakShare = Math.max(this.peakShare, 1 - disk.freeBytes / disk.bytes)
      }
    }
    this.site.wait(2_000)
  }

  shareOf(host: string): number {
    const { disk } = this.cluster.machine(host)
    return disk.dataBytes / disk.bytes
  }

  /** Sets new keys, a few at a time. They are numbered from 0, through all buckets. @returns the errors */
  async fill(bucket: string, count: number, options: { readonly ttl?: number } = {}): Promise<StoreError[]> {
    const { site } = this
    await site.describe(site.running[0]!)
    const set = () => refusalOf(site.store.bucket(bucket).set(`k${this.#keys++}`, value, options))
    const errors: (StoreError | undefined)[] = []
    while (errors.length < count) errors.push(...(await site.during(Promise.all([set(), set()]))))
    return errors.filter(error => error !== undefined)
  }

  /** @throws {StoreError} */
  async delete(bucket: string, key: number): Promise<void> {
    await this.site.during(this.site.store.bucket(bucket).delete(`k${key}`))
  }

  /** @throws {StoreError} */
  async clear(bucket: string): Promise<void> {
    await this.site.during(this.site.store.bucket(bucket).clear())
  }

  reasons(): Promise<readonly HealthReason[]> {
    return this.site.healthReasons(this.site.running[0]!)
  }

  kill(host: string): void {
    this.cluster.kill(host, true)
    this.site.wait(noticedMs)
  }

  start(host: string): void {
    this.cluster.start(host)
    this.site.wait(noticedMs)
  }

  /** @returns whether all disks have fallen below that share within ten minutes */
  drainsTo(share: number): boolean {
    const isDrained = () => this.site.running.every(host => this.shareOf(host) < share)
    return this.cluster.simulation.runUntil(isDrained, 600_000, 1_000)
  }
}
