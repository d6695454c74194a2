import type { Line } from '../../bus/memory/memory-bus.ts'
import type { Random } from '../../runtime/random.ts'
import { pick } from '../operator/act.ts'
import type { ProgramWorld } from '../programs/program-world.ts'
import { arrivalMsMax, graceMs, type ProgressWatch } from './progress-watch.ts'
import type { Episode, SlowFault } from './slow-scenario.ts'

export const narrowBytesPerSecond = 125_000

/** One way, between datacenters. */
const distance = Object.freeze({ delayMinMs: 40, delayMaxMs: 41 })
const flaps = 3
const flapMsMax = 8_000

/** Makes one host slow, or all disks, or the link between two datacenters. */
export class SlowFaults {
  /** The host that is struck whenever only one is. */
  readonly ill: string
  /** Hosts whose disks have been slow at any time. */
  readonly slowDisks = new Set<string>()
  readonly #world: ProgramWorld
  readonly #watch: ProgressWatch
  readonly #dice: Random
  readonly #lines: Line[] = []

  constructor(world: ProgramWorld, watch: ProgressWatch) {
    this.#world = world
    this.#watch = watch
    this.#dice = world.cluster.random.fork('slow-faults')
    this.ill = pick(world.hosts, this.#dice)
  }

  /** Puts a distance between the datacenters, with one line out of each. */
  separate(ends: readonly { readonly name: string; readonly dc: string | undefined }[]): void {
    const { network } = this.#world.cluster
    for (const own of new Set(ends.map(({ dc }) => dc))) {
      const near = ends.filter(({ dc }) => dc === own).map(({ name }) => name)
      const far = ends.filter(({ dc }) => dc !== own).map(({ name }) => name)
      for (const from of near) for (const to of far) network.setLinkWeather(from, to, distance)
      this.#lines.push(network.narrow(near, far, Number.POSITIVE_INFINITY))
    }
  }

  /** Resolves when the fault is over. Some last so long that jobs and changes have to arrive meanwhile. */
  async play({ fault, isFlapping }: Episode): Promise<void> {
    const world = this.#world
    for (let left = isFlapping ? flaps : 1; left > 0; left--) {
      const isBrief = isFlapping || fault === 'all-disks'
      const moreMs = (): number => (fault === 'narrow-link' ? arrivalMsMax : pick([2_000, 2_000, arrivalMsMax], this.#dice))
      const lastsMs = isBrief ? this.#dice.next() * flapMsMax : 2 * graceMs + moreMs()
      this.begin(fault)
      if (fault === 'all-disks') this.#watch.excuse(lastsMs)
      await world.pause(lastsMs)
      this.#end()
      await world.pause(this.#dice.next() * flapMsMax)
    }
  }

  begin(fault: SlowFault): void {
    const world = this.#world
    this.#watch.excuse()
    switch (fault) {
      case 'slow-disk':
        return this.#slowDown([this.ill], pick([500, 500, 1_500], this.#dice))
      case 'hanging-disk':
        return this.#slowDown([this.ill], Number.POSITIVE_INFINITY)
      case 'all-disks':
        return this.#slowDown(world.hosts, Number.POSITIVE_INFINITY)
      case 'late-host':
        world.say(`fault: ${this.ill} is 200 ms late`)
        return world.cluster.network.setLate(this.ill, 200)
      case 'narrow-link':
        world.say('fault: the link between the datacenters is narrow')
        for (const line of this.#lines) line.bytesPerSecond = narrowBytesPerSecond
    }
  }

  #slowDown(hosts: readonly string[], slowMs: number): void {
    this.#world.say(`fault: the flushes of ${hosts.join(', ')} ${Number.isFinite(slowMs) ? `take ${slowMs} ms` : 'hang'}`)
    for (const host of hosts) {
      this.slowDisks.add(host)
      this.#world.cluster.machine(host).disk.slowMs = slowMs
    }
  }

  #end(): void {
    const { machines, network } = this.#world.cluster
    this.#world.say('the fault is over')
    for (const { disk } of machines) disk.slowMs = 0
    for (const line of this.#lines) line.bytesPerSecond = Number.POSITIVE_INFINITY
    network.setLate(this.ill, 0)
  }
}
