import { limits } from '../../model/limits.ts'
import type { Random } from '../../runtime/random.ts'
import { pick, shuffled } from '../operator/act.ts'
import type { ClientProcess } from '../programs/client-process.ts'
import type { ProgramWorld } from '../programs/program-world.ts'
import type { HostEvent } from './job-scenario.ts'

/** Some faults outlast a lease. */
const faultMsMax = 1.5 * limits.jobLeaseMs

/** What happens to hosts and programs. Each method resolves when its fault is over. */
export class JobFaults {
  readonly #world: ProgramWorld
  readonly #dice: Random

  constructor(world: ProgramWorld) {
    this.#world = world
    this.#dice = world.cluster.random.fork('job-faults')
  }

  /** @param programs in a partition, each reaches both sides or only one */
  async strikeHosts(event: HostEvent, programs: readonly ClientProcess[]): Promise<void> {
    const { cluster, hosts } = this.#world
    const [host = '', ...others] = shuffled(hosts, this.#dice)
    switch (event) {
      case 'kill':
        cluster.kill(host, false)
        await this.#last(`${host} is killed`)
        return cluster.start(host)
      case 'power':
        for (const each of hosts) cluster.kill(each, true)
        await this.#last('all hosts lose power')
        return hosts.forEach(each => cluster.start(each))
      case 'pause':
        cluster.host(host).pause()
        await this.#last(`${host} is paused`)
        return cluster.host(host).resume()
      case 'partition': {
        const sides = [[host], others]
        for (const { name } of programs) sides[this.#dice.below(3)]?.push(name)
        cluster.network.partition(sides)
        await this.#last(`the network splits: ${sides.map(side => side.join(' ')).join(' | ')}`)
        return cluster.network.heal()
      }
      case 'loss':
        cluster.network.setWeather({ loss: 0.05 })
        await this.#last('messages are lost')
        return cluster.network.setWeather({ loss: 0 })
      case 'join':
        cluster.start(cluster.add().name)
        return this.#last('a host joins')
    }
  }

  /** It may never resolve if the program dies. */
  async strike(program: ClientProcess): Promise<void> {
    const { cluster, hosts } = this.#world
    const { name } = program
    switch (pick(['kill', 'close', 'pause', 'pause', 'cut', 'deaf'] as const, this.#dice)) {
      case 'kill':
        return program.kill()
      case 'close':
        await program.store.close()
        return program.kill()
      case 'pause':
        return program.freeze(() => this.#world.pause(this.#dice.next() * faultMsMax))
      case 'cut':
        cluster.network.partition([[name], hosts])
        await this.#last(`${name} is cut off`)
        break
      case 'deaf':
        for (const host of hosts) cluster.network.cut(host, name)
        await this.#last(`${name} gets no answers`)
    }
    for (const host of hosts) {
      cluster.network.mend(host, name)
      cluster.network.mend(name, host)
    }
  }

  async #last(fault: string): Promise<void> {
    this.#world.say(fault)
    await this.#world.pause(this.#dice.next() * faultMsMax)
    this.#world.say(`over: ${fault}`)
  }
}
