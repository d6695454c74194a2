import { keyOfText } from '../../model/key.ts'
import type { Random } from '../../runtime/random.ts'
import { includes, recordOn } from '../checks/stored-record.ts'
import { pick, shuffled } from '../operator/act.ts'
import type { ClientProcess } from '../programs/client-process.ts'
import { settle } from '../programs/settling.ts'
import type { MachineSnapshot } from '../cluster/simulated-cluster.ts'
import { type ConsumerWorld, followedBucket, reconnectMs } from './consumer-world.ts'
import type { Follower } from './follower.ts'
import type { WriteLedger } from './write-ledger.ts'

/**
 * What happens to the hosts. Consumers count as connected throughout, except after a crash of a host that one of their follower
 * was asking, and after a split of the network. Orderly restarts, joins and leaves excuse nothing.
 */
export class ClusterActs {
  readonly #world: ConsumerWorld
  readonly #operator: ClientProcess
  readonly #ledger: WriteLedger
  readonly #followers: readonly Follower[]
  readonly #dice: Random

  constructor(world: ConsumerWorld, operator: ClientProcess, ledger: WriteLedger, followers: readonly Follower[]) {
    this.#world = world
    this.#operator = operator
    this.#ledger = ledger
    this.#followers = followers
    this.#dice = world.cluster.random.fork('cluster-acts')
  }

  /** Stops one host in order, or all in turn. */
  async restart(all: boolean): Promise<void> {
    for (const host of this.#some(all)) await this.#startLater([this.stop(host)])
  }

  /** Stops a host in order. @returns its name */
  stop(host = pick(this.#world.hosts, this.#dice)): string {
    this.#begin(`${host} stops`)
    this.#world.cluster.stop(host)
    return host
  }

  async kill(all: boolean, losesPower: boolean): Promise<void> {
    const hosts = this.#some(all)
    this.#crash(hosts, losesPower)
    await this.#startLater(hosts)
  }

  power(): Promise<void> {
    return this.kill(this.#dice.next() < 0.4, true)
  }

  async join(): Promise<void> {
    const { cluster } = this.#world
    const { name } = cluster.add()
    this.#begin(`${name} joins`)
    cluster.start(name)
    await this.settle()
  }

  async leave(host = pick(this.#world.hosts, this.#dice)): Promise<void> {
    const world = this.#world
    this.#begin(`${host} leaves`)
    await world.insist(`leave ${host}`, async () => world.cluster.isGone(host) || this.#operator.store.admin('leave', { host }))
    await this.settle(host)
  }

  /** A machine dies, and the cluster takes it out by itself. */
  async heal(): Promise<void> {
    const [host = ''] = this.#some(false)
    this.#doubtLoneWrites(host)
    this.#crash([host], true)
    this.#world.lost.add(host)
    await this.settle(host)
  }

  /** A host returns with an empty disk. */
  async wipe(): Promise<void> {
    const world = this.#world
    const [host = ''] = this.#some(false)
    this.#doubtLoneWrites(host)
    this.#crash([host], true)
    world.say(`${host} loses its disk`)
    world.cluster.wipe(host)
    if (world.scenario.n === 1) world.replicasLostUntilMs = Number.POSITIVE_INFINITY
    await this.#startLater([host])
  }

  /** All hosts stop, and start from their snapshots. */
  async putBack(snapshots: ReadonlyMap<string, MachineSnapshot>): Promise<void> {
    const world = this.#world
    const hosts = this.#some(true)
    for (const host of hosts) this.stop(host)
    for (const host of hosts) world.cluster.restore(host, snapshots.get(host)!)
    world.say('all hosts are put back')
    world.replicasLostUntilMs = Number.POSITIVE_INFINITY
    await this.#startLater(hosts)
  }

  /** Each host in turn leaves after a new one has joined. */
  async replaceAll(): Promise<void> {
    for (const host of this.#world.hosts) {
      await this.join()
      await this.leave(host)
    }
  }

  /** One host is cut off from the others for a few seconds. Each consumer reaches both sides, or only one. */
  async partition(): Promise<void> {
    const world = this.#world
    const [alone = '', ...others] = shuffled(world.hosts, this.#dice)
    const sides = [[alone], others]
    for (const follower of this.#followers) {
      follower.disconnectedUntilMs = Number.POSITIVE_INFINITY
      for (const { name } of follower.processes.keys()) sides[this.#dice.below(4)]?.push(name)
    }
    this.#begin(`the network splits: ${sides.map(side => side.join(' ')).join(' | ')}`)
    world.splitUntilMs = Number.POSITIVE_INFINITY
    world.cluster.network.partition(sides)
    await world.pause(1_000 + this.#dice.next() * 11_000)
    this.#begin('the network is whole')
    world.cluster.network.heal()
    await this.settle()
    world.splitUntilMs = world.nowMs + reconnectMs
  }

  /** Waits until the cluster has settled, which ends the consumers' excuses. @param gone a host that has to be out @throws {DeadEnd} */
  async settle(gone?: string): Promise<void> {
    const world = this.#world
    await settle(world, this.#operator, gone)
    world.calmSinceMs = world.nowMs
    if (world.isLosingReplicas) {
      this.#ledger.doubtAll()
      world.replicasLostUntilMs = world.nowMs + reconnectMs
    }
    for (const follower of this.#followers)
      follower.disconnectedUntilMs = Math.min(follower.disconnectedUntilMs, world.nowMs + reconnectMs)
  }

  #some(all: boolean): string[] {
    return shuffled(this.#world.hosts, this.#dice).slice(0, all ? undefined : 1)
  }

  /** Call before the host's disk is lost. */
  #doubtLoneWrites(host: string): void {
    const { cluster, hosts } = this.#world
    const others = hosts.filter(name => name !== host).map(name => cluster.machine(name).disk)
    for (const name of this.#ledger.keys.keys()) {
      const key = keyOfText(followedBucket, name)
      const record = recordOn(cluster.machine(host).disk, key)
      if (record !== undefined && !others.some(disk => includes(recordOn(disk, key), record))) this.#ledger.doubt(name)
    }
  }

  #begin(text: string): void {
    this.#world.say(text)
    this.#world.calmSinceMs = Number.POSITIVE_INFINITY
    this.#world.hostEvents++
  }

  #crash(hosts: readonly string[], losesPower: boolean): void {
    for (const follower of this.#followers)
      if (follower.plan.isGroup && [...follower.processes.keys()].some(({ core }) => hosts.includes(core.feedHost)))
        follower.disconnectedUntilMs = Number.POSITIVE_INFINITY
    for (const host of hosts) {
      this.#begin(`${host} ${losesPower ? 'loses power' : 'is killed'}`)
      this.#world.cluster.kill(host, losesPower)
    }
  }

  async #startLater(hosts: readonly string[]): Promise<void> {
    const world = this.#world
    await world.pause(pick([100, 2_000, 8_000], this.#dice))
    for (const host of hosts) {
      world.say(`${host} starts`)
      world.cluster.start(host)
      if (world.isLosingReplicas) this.#ledger.doubtAll()
      await world.pause(this.#dice.next() * 1_000)
    }
    await this.settle()
  }
}
