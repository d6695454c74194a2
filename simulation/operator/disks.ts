import { reportExpiryMs } from '../../actors/coordinator/admission/full-hosts.ts'
import { floorsEnd, floorsStart } from '../../actors/ring/floor-codec.ts'
import { keptFreeBytes, movableBytesOf } from '../../model/load/high-water.ts'
import type { Machine } from '../cluster/simulated-cluster.ts'
import type { Operator } from './operator.ts'
import type { Site } from './site.ts'

/** The operator's setting `storage.highWater`. */
const highWater = 0.9
/**
 * Size of a disk, in its largest partitions. A move may overshoot by one page, which a real disk has room for above its mark.
 * Here a page is a whole partition, so the space above the mark is three of them.
 */
const diskPartitions = 30
/** By then each host has measured its disk, and all have heard of it. */
export const announceMs = 4_000
/** A host does not announce that its disk has room again, so the others refuse writes until its last report has expired. */
export const resumeMs = announceMs + reportExpiryMs

/** Restarts the hosts in turn that do not watch their disks yet. Only those that do can tell whether the cluster is healthy. */
export async function watchDisks(operator: Operator): Promise<void> {
  const { site, ports } = operator
  for (const machine of site.cluster.present) {
    if (!machine.isRunning || machine.highWater !== undefined) continue
    ports.say(`${machine.name} restarts with storage.highWater ${highWater}`)
    site.cluster.stop(machine.name)
    machine.highWater = highWater
    site.cluster.start(machine.name)
    await operator.awaitService()
  }
}

/** The disks of a cluster with data. All have one size, and other files decide how much room each has. */
export class Disks {
  /** The space above the mark. */
  readonly keptBytes: number
  /** The part of that space which a move may use. */
  readonly movableBytes: number
  readonly #bytes: number
  readonly #operator: Operator
  /** The room that each disk was left below its mark, and the size of its floors at that time. */
  readonly #filled = new Map<string, { readonly floorBytes: number; readonly roomBytes: number }>()

  constructor(operator: Operator) {
    this.#operator = operator
    const largest = Math.max(...partitionBytesOf(operator.site))
    this.#bytes = diskPartitions * largest
    this.keptBytes = keptFreeBytes(highWater, this.#bytes)
    this.movableBytes = movableBytesOf({ bytes: this.#bytes, freeBytes: this.keptBytes, keptBytes: this.keptBytes })
  }

  /** @param roomBytes what stays free below the mark of each disk; negative: the disks are above it */
  fillUp(hosts: readonly string[], roomBytes: number): void {
    const { site, ports } = this.#operator
    ports.say(`the disks of ${hosts.join(', ')} have ${Math.round(roomBytes)} bytes left below their marks`)
    for (const host of hosts) {
      const { disk } = site.cluster.machine(host)
      const otherBytes = Math.round(this.#bytes - this.keptBytes - roomBytes - disk.dataBytes)
      disk.otherBytes = Math.max(0, otherBytes)
      site.cluster.resize(host, this.#bytes - Math.min(0, otherBytes))
      if (roomBytes > 0) this.#filled.set(host, { floorBytes: floorBytesOf(disk), roomBytes })
    }
  }

  /**
   * The floors of earlier deletes grow by a few kilobytes, which can fill a disk this small. If they alone have taken a disk's room,
   * other files give it back, with the margin after which a host accepts writes again.
   * @returns whether any disk needed that
   */
  makeUpForFloors(marginBytes: number): boolean {
    const { site, ports } = this.#operator
    const filledBefore = this.#filled.size
    for (const [host, { floorBytes, roomBytes }] of this.#filled) {
      const { disk } = site.cluster.machine(host)
      const grownBytes = floorBytesOf(disk) - floorBytes
      if (grownBytes < roomBytes) continue
      ports.say(`floors have taken ${grownBytes} bytes of the disk of ${host}, and other files make up for that`)
      disk.otherBytes = Math.max(0, Math.round(disk.otherBytes - grownBytes - marginBytes))
      this.#filled.delete(host)
    }
    return this.#filled.size < filledBefore
  }

  /** Gives disks room for this and all later acts. */
  enlarge(hosts: readonly string[]): void {
    const { site, ports } = this.#operator
    ports.say(`the disks of ${hosts.join(', ')} are enlarged`)
    for (const host of hosts) site.cluster.resize(host, 100 * this.#bytes)
  }
}

function floorBytesOf(disk: Machine['disk']): number {
  return disk
    .partitions()
    .flatMap(partition => [...disk.pairs(partition)!])
    .reduce((sum, [key, record]) => sum + (key >= floorsStart && key < floorsEnd ? key.length + record.length : 0), 0)
}

function partitionBytesOf({ cluster, hosts }: Site): number[] {
  const bytesOf = ({ disk }: Machine, partition: number): number =>
    [...disk.pairs(partition)!].reduce((sum, [key, record]) => sum + key.length + record.length, 0)
  return hosts.map(host => cluster.machine(host)).flatMap(each => each.disk.partitions().map(at => bytesOf(each, at)))
}
