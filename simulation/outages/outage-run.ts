import { bucketOf, systemKeysEnd } from '../../model/key.ts'
import { isGone, type Member } from '../../model/membership/membership.ts'
import type { Random } from '../../runtime/random.ts'
import { disagreements } from '../checks/replica-check.ts'
import type { Violation } from '../checks/violation.ts'
import { pick } from '../operator/act.ts'
import { DeadEnd } from '../operator/way-back.ts'
import { ClientProcess } from '../programs/client-process.ts'
import { patienceMs, ProgramWorld } from '../programs/program-world.ts'
import { settle } from '../programs/settling.ts'
import { OutageLoad, sessionBucket, sessionBytes } from './outage-load.ts'
import type { OutageScenario } from './outage-scenario.ts'

export interface OutageOutcome {
  readonly seed: number
  /** Messages handled and timers fired. */
  readonly events: number
  readonly writes: number
  readonly calls: number
  /** Writes that were refused for lack of room. */
  readonly refused: number
  readonly traceHash: string
  readonly violations: readonly Violation[]
}

const diskHighWater = 0.9
const blowMsMax = 3_000
/** With an obstacle, the disks stay full for this long. */
const fullMs = 5_000

/**
 * Takes one of three hosts away, without a newcomer, for longer than the disks of the others last.
 * @param onLine gets the history as text: faults and messages
 */
export async function runOutage(scenario: OutageScenario, onLine?: (line: string) => void): Promise<OutageOutcome> {
  const { seed, threads, placement, periods, healAfterMs } = scenario
  const options = { seed, hosts: 3, threads, placement, periods, healAfterMs, healToTwo: true, diskHighWater }
  const world = new ProgramWorld(options, sessionBucket, onLine)
  const load = new OutageLoad(world)
  await world.judge(new OutageRun(world, scenario, load).play())
  const { writes, calls, refused } = load
  const { simulation, traceHash } = world.cluster
  return { seed, events: simulation.events, writes, calls, refused, traceHash, violations: world.violations }
}

/** The script of a run: the outage, the way to two hosts, the return, and the last checks. */
class OutageRun {
  readonly #world: ProgramWorld
  readonly #scenario: OutageScenario
  readonly #load: OutageLoad
  readonly #dice: Random
  readonly #survivors: readonly string[]
  /** A program that stays with the absent host if that is cut off. */
  readonly #neighbour: ClientProcess
  /** The absent host's, before the outage. */
  readonly #uid: number

  constructor(world: ProgramWorld, scenario: OutageScenario, load: OutageLoad) {
    this.#world = world
    this.#scenario = scenario
    this.#load = load
    this.#dice = world.cluster.random.fork('outage-run')
    this.#survivors = world.hosts.filter(name => name !== scenario.absent)
    this.#neighbour = new ClientProcess(world, 'neighbour')
    this.#uid = world.cluster.machine(scenario.absent).uid
  }

  async play(): Promise<void> {
    const world = this.#world
    const load = this.#load
    const { obstacle, returns } = this.#scenario
    await this.#prepare()
    const working = Promise.all([load.keepWriting(), load.keepTouching(this.#neighbour)])
    world.spawn(working)
    await world.pause(5_000 * this.#dice.next())
    this.#takeAway()
    if (obstacle === 'none') await this.#await('the healing has not begun', () => this.#isGoing, 50)
    else await this.#fillUp()
    await Promise.all([
      this.#strike(),
      returns === 'early' ? world.pause(blowMsMax * this.#dice.next() ** 3) : this.#serveAsTwo()
    ])
    this.#bringBack()
    await this.#strike()
    await settle(world, load.program)
    load.end()
    await working
    if (obstacle === 'none' && load.refused > 0)
      world.report('I60', undefined, `${load.refused} writes were refused for lack of disk space`)
    await this.#checkEnd()
  }

  async #prepare(): Promise<void> {
    const world = this.#world
    const { cluster } = world
    const { obstacle, hasZones, diskBytes } = this.#scenario
    if (obstacle === 'setting') cluster.machine(pick(this.#survivors, this.#dice)).healToTwo = false
    for (const machine of cluster.machines) {
      if (hasZones) machine.settings = { zone: `zone-of-${machine.name}` }
      cluster.resize(machine.name, diskBytes)
      cluster.start(machine.name)
    }
    const { program } = this.#load
    await settle(world, program)
    if (obstacle === 'w=1' || obstacle === 'w=3')
      await world.insist('bucket set', () => program.store.bucket('other').configure({ w: obstacle === 'w=1' ? 1 : 3 }))
    await this.#load.prepare()
  }

  /** The rows that the survivors have saved. */
  get #rows(): readonly Member[] {
    return this.#survivors.flatMap(name => this.#world.cluster.machine(name).saved?.members ?? [])
  }

  get #isOut(): boolean {
    return this.#rows.some(({ uid, state }) => uid === this.#uid && isGone(state))
  }

  get #isGoing(): boolean {
    return this.#isOut || this.#rows.some(({ removing }) => removing === this.#uid)
  }

  /** @throws {DeadEnd} */
  async #await(failure: string, holds: () => boolean, everyMs = 1_000): Promise<void> {
    if (!(await this.#world.until(holds, patienceMs, everyMs))) throw new DeadEnd(`${failure} after ${patienceMs / 1000} s`)
  }

  #takeAway(): void {
    const { cluster } = this.#world
    const { absent, how } = this.#scenario
    this.#world.say(`${absent} becomes unavailable: ${how}`)
    if (how === 'pause') cluster.host(absent).pause()
    else if (how !== 'cut') cluster.kill(absent, how === 'power')
    else
      cluster.network.partition([
        [absent, this.#neighbour.name],
        [...this.#survivors, this.#load.program.name]
      ])
  }

  /** The cluster has to keep the host, whatever that costs. Only an operator may remove it. */
  async #fillUp(): Promise<void> {
    const world = this.#world
    const { absent, obstacle, returns } = this.#scenario
    await this.#await('no write was refused', () => this.#load.refused > 0 || this.#isGoing)
    await world.pause(fullMs)
    if (this.#isGoing) world.report('I60', undefined, `${absent} is removed, despite the obstacle ${obstacle}`)
    if (returns === 'early') return
    world.say(`an operator removes ${absent}`)
    world.cluster.kill(absent, true)
    await world.insist('remove', () => this.#load.program.store.admin('remove', { host: absent, accept_loss: true }))
  }

  async #serveAsTwo(): Promise<void> {
    await this.#await('the absent host has not been removed', () => this.#isOut)
    this.#world.say('two hosts remain')
    const enough = this.#load.sessions + this.#scenario.diskBytes / sessionBytes
    await this.#await('the two hosts have not accepted enough writes to fill a disk', () => this.#load.sessions >= enough)
  }

  #bringBack(): void {
    const { cluster } = this.#world
    const { absent, how } = this.#scenario
    this.#world.say(`${absent} returns`)
    cluster.network.heal()
    if (how === 'pause') cluster.host(absent).resume()
    if (cluster.isGone(absent)) cluster.wipe(absent)
    cluster.start(absent)
  }

  async #strike(): Promise<void> {
    const world = this.#world
    const { cluster } = world
    const { blow } = this.#scenario
    if (blow === 'none') return
    await world.pause(blowMsMax * this.#dice.next() ** 3)
    const host = pick(this.#survivors, this.#dice)
    world.say(blow === 'loss' ? 'messages are lost' : `${host} loses power`)
    if (blow === 'loss') cluster.network.setWeather({ loss: 0.05 })
    else cluster.kill(host, true)
    await world.pause(blowMsMax * this.#dice.next())
    cluster.network.setWeather({ loss: 0 })
    cluster.start(host)
  }

  async #checkEnd(): Promise<void> {
    const world = this.#world
    const { cluster } = world
    await this.#load.checkAll()
    const view = await this.#load.program.ringOf(this.#scenario.absent)
    const difference = (): string | undefined => disagreements(cluster, [view], view.replicas)[0]?.text
    const sessionsLeft = (): number =>
      cluster.machines
        .flatMap(({ disk }) => disk.partitions().flatMap(partition => [...(disk.pairs(partition)?.keys() ?? [])]))
        .filter(key => key > systemKeysEnd && bucketOf(key) === sessionBucket).length
    await world.until(() => sessionsLeft() === 0 && difference() === undefined, patienceMs, 2_300)
    if (sessionsLeft() > 0) world.report('I32', undefined, `${sessionsLeft()} records of expired sessions are still on the disks`)
    if (difference() !== undefined) world.report('I9', undefined, difference()!)
    await this.#load.checkAll()
  }
}
