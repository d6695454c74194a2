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

const longFaultMsMax = 30_000

/**
 * What happens to the hosts. Consumers count as connected throughout, except after a crash or freeze of a host that one of them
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
    world.say('all hosts are restored from their snapshots')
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

  /** One host is cut off from the others for a few seconds. */
  async partition(): Promise<void> {
    this.#split(pick(this.#world.hosts, this.#dice))
    await this.#world.pause(1_000 + this.#dice.next() * 11_000)
    this.#healNetwork()
    await this.settle()
  }

  /** A host is stopped as by SIGSTOP, and later continues with all that it had in memory. */
  async freeze(meanwhile: () => Promise<void>): Promise<void> {
    const host = this.#likelyOfGroup()
    this.#disconnectFrom([host])
    await this.#whileFrozen(host, meanwhile)
    await this.settle()
  }

  /** One host is cut off for up to a minute. Meanwhile it, or another host, may restart or freeze. */
  async cutOff(meanwhile: () => Promise<void>): Promise<void> {
    const world = this.#world
    const alone = await this.#stayCutOff(meanwhile)
    const host = this.#dice.next() < 0.7 ? alone : pick(world.hosts, this.#dice)
    const mishap = pick(['none', 'stop', 'kill', 'kill', 'freeze'] as const, this.#dice)
    if (mishap === 'freeze') await this.#whileFrozen(host, () => Promise.resolve())
    if (mishap === 'stop') this.stop(host)
    if (mishap === 'kill') this.#crash([host], false)
    if (!world.running.includes(host)) await this.#start([host])
    await world.pause(this.#dice.next() ** 2 * longFaultMsMax)
    this.#healNetwork()
    await this.settle()
  }

  /** A host stays cut off until the cluster has taken it out. It runs until then, and never returns. */
  async healCutOff(meanwhile: () => Promise<void>): Promise<void> {
    const world = this.#world
    const alone = await this.#stayCutOff(meanwhile)
    world.lost.add(alone)
    await settle(world, this.#operator, alone)
    this.#doubtLoneWrites(alone)
    this.#crash([alone], true)
    this.#healNetwork()
    await this.settle(alone)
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

  /** Mostly the host that serves a group. */
  #likelyOfGroup(): string {
    const { hosts } = this.#world
    const members = this.#followers.flatMap(({ plan, processes }) => (plan.isGroup ? [...processes.keys()] : []))
    const serving = members.map(({ core }) => core.feedHost).filter(host => hosts.includes(host))
    return pick(serving.length > 0 && this.#dice.next() < 0.75 ? serving : hosts, this.#dice)
  }

  /** Each consumer reaches both sides, or only one. */
  #split(alone: string): void {
    const sides = [[alone], this.#world.hosts.filter(host => host !== alone)]
    for (const follower of this.#followers) {
      follower.disconnectedUntilMs = Number.POSITIVE_INFINITY
      for (const { name } of follower.processes.keys()) sides[this.#dice.below(3)]?.push(name)
    }
    this.#begin(`the network splits: ${sides.map(side => side.join(' ')).join(' | ')}`)
    this.#world.cluster.network.partition(sides)
  }

  #healNetwork(): void {
    this.#begin('the network is healed')
    this.#world.cluster.network.heal()
  }

  /** @returns the host that is cut off */
  async #stayCutOff(meanwhile: () => Promise<void>): Promise<string> {
    const alone = this.#likelyOfGroup()
    this.#split(alone)
    await this.#world.pause(this.#dice.next() * 10_000)
    await meanwhile()
    await this.#world.pause(this.#dice.next() * longFaultMsMax)
    return alone
  }

  async #whileFrozen(host: string, meanwhile: () => Promise<void>): Promise<void> {
    const world = this.#world
    this.#begin(`${host} freezes`)
    world.cluster.host(host).pause()
    const ms = this.#dice.next() ** 2 * longFaultMsMax
    await world.pause(ms / 2)
    const work = meanwhile()
    await world.pause(ms / 2)
    this.#begin(`${host} continues`)
    world.cluster.host(host).resume()
    await work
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

  #disconnectFrom(hosts: readonly string[]): void {
    for (const follower of this.#followers)
      if (follower.plan.isGroup && [...follower.processes.keys()].some(({ core }) => hosts.includes(core.feedHost)))
        follower.disconnectedUntilMs = Number.POSITIVE_INFINITY
  }

  #crash(hosts: readonly string[], losesPower: boolean): void {
    this.#disconnectFrom(hosts)
    for (const host of hosts) {
      this.#begin(`${host} ${losesPower ? 'loses power' : 'is killed'}`)
      this.#world.cluster.kill(host, losesPower)
    }
  }

  async #startLater(hosts: readonly string[]): Promise<void> {
    await this.#start(hosts)
    await this.settle()
  }

  async #start(hosts: readonly string[]): Promise<void> {
    const world = this.#world
    await world.pause(pick([100, 2_000, 8_000], this.#dice))
    for (const host of hosts) {
      world.say(`${host} starts`)
      world.cluster.start(host)
      if (world.isLosingReplicas) this.#ledger.doubtAll()
      await world.pause(this.#dice.next() * 1_000)
    }
  }
}
