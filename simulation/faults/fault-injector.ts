import type { ChangeOrder, ChangeReply, GossipMessage, PlanReply } from '../../actors/membership/gossip-protocol.ts'
import { refTo, addressOf, type Message, type Ref, threadAddressOf } from '../../bus/bus.ts'
import { healAfterMsOf } from '../../model/moves/healing.ts'
import { type Key, systemKeysEnd } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { ringMembers } from '../../model/membership/membership.ts'
import { isHealing } from '../../model/moves/ring-change.ts'
import type { ActorSystem } from '../../runtime/actor-system.ts'
import type { Random } from '../../runtime/random.ts'
import { faultText, makesSingleCopies, type PlannedFault } from './fault-plan.ts'
import { PlanOperator } from './plan-operator.ts'
import type { Machine, MachineSnapshot, SimulatedCluster } from '../cluster/simulated-cluster.ts'

/** How long the operator waits before it repeats an order. */
const orderMs = 2_000
/** Time between two checks whether healing has begun. */
const watchMs = 20
export const nobody: Ref<ChangeReply> = refTo(addressOf(threadAddressOf('operator', 'main'), 'nobody'))

const noPlanReply = nobody as Ref<never> as Ref<PlanReply>

/** Data that a machine is about to lose: its whole disk, unless `key` is set. */
export interface Loss {
  readonly machine: Machine
  /** The key of a record that is damaged. */
  readonly key?: Key
  /** The old copy that replaces the disk. */
  readonly snapshot?: MachineSnapshot
}

/** Injects planned faults into a cluster, and ends them. */
export class FaultInjector {
  readonly #cluster: SimulatedCluster
  readonly #chance: Random
  /** Number of current faults that keep each host from running. */
  readonly #down = new Map<string, number>()
  readonly #paused = new Map<string, number>()
  readonly #cuts = new Map<string, number>()
  readonly #onFault: (text: string) => void
  readonly #onLoss: (loss: Loss) => void
  readonly #plans: PlanOperator
  #buckets: readonly string[] = []

  constructor(cluster: SimulatedCluster, tell: (text: string) => void = () => {}, onLoss: (loss: Loss) => void = () => {}) {
    this.#cluster = cluster
    this.#chance = cluster.random.fork('faults')
    this.#onFault = tell
    this.#onLoss = onLoss
    this.#plans = new PlanOperator(cluster, this.#chance.fork('plans'), (host, order) =>
      this.order(host, { kind: 'plan', order, replyTo: noPlanReply })
    )
  }

  /** @param buckets those of the clients' workloads */
  schedule(faults: readonly PlannedFault[], buckets: readonly string[] = []): void {
    this.#buckets = buckets
    this.#plans.hasSingleCopies ||= faults.some(makesSingleCopies)
    const { simulation } = this.#cluster
    for (const fault of faults) {
      const actions = this.#actionsOf(fault)
      simulation.at(fault.atMs, () => {
        this.#log(faultText(fault))
        actions.begin()
      })
      simulation.at(fault.atMs + fault.lastsMs, () => {
        this.#log(`over: ${faultText(fault)}`)
        actions.end()
      })
    }
  }

  /** Ends all faults of links, disks and clocks, and starts all hosts. */
  heal(): void {
    const cluster = this.#cluster
    this.#log('all faults are healed')
    cluster.network.heal()
    this.#cuts.clear()
    this.#down.clear()
    this.#paused.clear()
    for (const machine of cluster.machines) {
      machine.disk.full = false
      machine.disk.failing = false
      cluster.host(machine.name).resume()
      cluster.start(machine.name)
    }
    cluster.simulation.at(cluster.clock.now() + orderMs, () => this.#plans.resume())
  }

  #log(text: string): void {
    this.#cluster.simulation.note(text)
    this.#onFault(text)
  }

  #actionsOf(fault: PlannedFault): { begin(): void; end(): void } {
    const cluster = this.#cluster
    switch (fault.kind) {
      case 'delay':
        return this.#weather(fault.from, fault.to, { delayMaxMs: fault.amount })
      case 'loss':
      case 'duplication':
      case 'reordering':
      case 'rerouting':
        return this.#weather(fault.from, fault.to, { [fault.kind]: fault.amount })
      case 'cut':
        return fault.holds === true ? this.#hold(fault.from, fault.to) : this.#cut([[fault.from, fault.to]])
      case 'partition':
      case 'dc-cut':
        return this.#cut(linksBetween(fault.groups, fault.isOneWay))
      case 'kill':
      case 'power':
        return {
          begin: () => {
            if (fault.isClean === true) cluster.stop(fault.host)
            this.#stop(fault.host, fault.kind === 'power')
          },
          end: () => this.#start(fault.host)
        }
      case 'pause':
        return this.#pause(fault.host)
      case 'skew':
        return { begin: () => cluster.host(fault.host).skew(fault.offsetMs), end: () => cluster.host(fault.host).skew(0) }
      case 'disk-full':
        return this.#disk(
          fault.host,
          disk => (disk.full = true),
          disk => (disk.full = false)
        )
      case 'disk-failing':
        return this.#disk(
          fault.host,
          disk => (disk.failing = true),
          disk => (disk.failing = false)
        )
      case 'thread':
        return { begin: () => cluster.restartThread(fault.host, fault.thread), end() {} }
      case 'join':
        return this.#join(fault)
      case 'leave': {
        const order = (order: ChangeOrder) => this.order(fault.host, { kind: 'leave', order, replyTo: nobody })
        return { begin: () => order('begin'), end: () => fault.isTakenBack && order('give-up') }
      }
      case 'remove':
        return this.#remove(fault)
      case 'replace':
      case 'weight':
        return this.#plan(fault)
      case 'replicas':
        return { begin: () => this.#changeN(fault), end() {} }
      case 'outage':
        return this.#outage(fault)
      case 'wipe':
        return this.#wipe(fault.host)
      case 'restore':
        return this.#restore(fault)
      case 'corrupt':
        return { begin: () => this.#corrupt(fault.host, fault.records), end() {} }
      default:
        throw new RangeError(`there is no fault ${JSON.stringify(fault)}`)
    }
  }

  /** Chooses among the buckets of the workloads, and those whose type the host knows, so that the change keeps their type. */
  #changeN({ host, bucket: chance, n }: Extract<PlannedFault, { kind: 'replicas' }>): void {
    const table = this.#cluster.machine(host).saved?.table ?? {}
    const buckets = [...new Set([...this.#buckets, ...Object.keys(table)])].filter(
      name => table[name]?.properties.type !== 'consistent'
    )
    const bucket = buckets[Math.floor(chance * buckets.length)]
    if (bucket !== undefined) this.order(host, { kind: 'set-bucket', bucket, properties: { n }, replyTo: refTo(nobody.address) })
  }

  #pause(host: string): { begin(): void; end(): void } {
    const cluster = this.#cluster
    return {
      begin: () => {
        this.#paused.set(host, (this.#paused.get(host) ?? 0) + 1)
        if (cluster.machine(host).isRunning) cluster.host(host).pause()
      },
      end: () => {
        const left = (this.#paused.get(host) ?? 1) - 1
        this.#paused.set(host, left)
        if (left <= 0) cluster.host(host).resume()
      }
    }
  }

  /** Clients still reach a host that is cut off. */
  #outage({ host, how, hasNewcomer, returnsMs }: Extract<PlannedFault, { kind: 'outage' }>): { begin(): void; end(): void } {
    const cluster = this.#cluster
    let away: { begin(): void; end(): void } | undefined
    const end = (): void => {
      away?.end()
      away = undefined
    }
    const watch = (): void => {
      if (away === undefined || returnsMs === undefined) return
      const hasBegun = cluster.machines.some(({ saved }) => saved?.members.some(isHealing))
      cluster.simulation.at(cluster.clock.now() + (hasBegun ? returnsMs : watchMs), hasBegun ? end : watch)
    }
    const begin = (): void => {
      if (hasNewcomer) cluster.start(cluster.add({ dc: cluster.machine(host).dc }).name)
      const others = cluster.machines.map(({ name }) => name).filter(name => name !== host)
      if (how === 'dead') away = { begin: () => this.#stop(host, true), end: () => this.#start(host) }
      else away = how === 'paused' ? this.#pause(host) : this.#cut(linksBetween([[host], others], how === 'unheard'))
      away.begin()
      watch()
    }
    return { begin, end }
  }

  /** From now on, hosts that are lost are left to the operator. */
  postponeHealing(): void {
    const order = { what: 'postpone', ms: limits.healAfterMsMax } as const
    for (const { name, saved } of this.#cluster.present)
      if (healAfterMsOf(saved?.members ?? []) > 0) this.order(name, { kind: 'plan', order, replyTo: noPlanReply })
  }

  #wipe(host: string): { begin(): void; end(): void } {
    return {
      begin: () => {
        if (this.#cluster.isGone(host) || this.#isOnlyOwner(host)) return
        this.#onLoss({ machine: this.#cluster.machine(host) })
        this.#stop(host, true)
        this.#cluster.wipe(host)
      },
      end: () => this.#start(host)
    }
  }

  #weather(from: string, to: string, weather: Record<string, number>): { begin(): void; end(): void } {
    const { network } = this.#cluster
    let before: Record<string, number> = {}
    return {
      begin: () => {
        before = Object.fromEntries(
          Object.keys(weather).map(name => [
            name,
            (network.linkWeather(from, to) as unknown as Record<string, number>)[name] ?? 0
          ])
        )
        network.setLinkWeather(from, to, weather)
      },
      end: () => network.setLinkWeather(from, to, before)
    }
  }

  #hold(from: string, to: string): { begin(): void; end(): void } {
    let release: () => void
    return { begin: () => (release = this.#cluster.network.hold(from, to)), end: () => release() }
  }

  #cut(links: readonly (readonly [string, string])[]): { begin(): void; end(): void } {
    const { network } = this.#cluster
    const count = (from: string, to: string, by: number): number => {
      const id = `${from} ${to}`
      const cuts = Math.max(0, (this.#cuts.get(id) ?? 0) + by)
      this.#cuts.set(id, cuts)
      return cuts
    }
    return {
      begin() {
        for (const [from, to] of links) if (count(from, to, 1) === 1) network.cut(from, to)
      },
      end() {
        for (const [from, to] of links) if (count(from, to, -1) === 0) network.mend(from, to)
      }
    }
  }

  #disk(
    host: string,
    begin: (disk: { full: boolean; failing: boolean }) => void,
    end: (disk: { full: boolean; failing: boolean }) => void
  ): { begin(): void; end(): void } {
    const { disk } = this.#cluster.machine(host)
    return { begin: () => begin(disk), end: () => end(disk) }
  }

  #join({ atMs, lastsMs, othersMs = [], mishap }: Extract<PlannedFault, { kind: 'join' }>): { begin(): void; end(): void } {
    const cluster = this.#cluster
    const names: string[] = []
    const launch = (): void => {
      names.push(cluster.add().name)
      cluster.start(names.at(-1)!)
      if (mishap === undefined || names.length <= othersMs.length) return
      const fromMs = cluster.clock.now() + mishap.afterMs
      const times = { atMs: fromMs, lastsMs: Math.max(0, atMs + lastsMs - fromMs) }
      const host = names[this.#chance.below(names.length)]!
      const groups: string[][] = [[], []]
      for (const { name } of cluster.machines) groups[this.#chance.below(2)]!.push(name)
      const { kind } = mishap
      this.schedule([kind === 'power' ? { kind, host, ...times } : { kind, groups, isOneWay: false, ...times }], this.#buckets)
    }
    const begin = (): void => {
      launch()
      for (const delayMs of othersMs) cluster.simulation.at(atMs + delayMs, launch)
    }
    return { begin, end() {} }
  }

  #stop(host: string, losesPower: boolean): void {
    this.#down.set(host, (this.#down.get(host) ?? 0) + 1)
    this.#cluster.kill(host, losesPower)
  }

  #start(host: string): void {
    const left = (this.#down.get(host) ?? 1) - 1
    this.#down.set(host, left)
    if (left <= 0) this.#cluster.start(host)
  }

  /** Kills the host, and repeats the order to remove it until it is gone. A host that has come back must not be removed. */
  #remove({ host, atMs, lastsMs, hasSuccessor }: Extract<PlannedFault, { kind: 'remove' }>): { begin(): void; end(): void } {
    const cluster = this.#cluster
    let successor: Machine | undefined
    const change = () => {
      const isDead = cluster.machines.some(({ saved }) =>
        saved?.members.some(({ name, state }) => name === host && state === 'down')
      )
      return successor === undefined || !isDead ? undefined : ({ kind: 'replace', host: successor.name, replaced: host } as const)
    }
    const course = this.#plans.carryOut(
      { atMs, lastsMs, isPaused: false, isAborted: false },
      change,
      () => cluster.machine(host).isRunning || cluster.isGone(host)
    )
    const order = (): void => {
      if (cluster.clock.now() >= atMs + lastsMs || cluster.machine(host).isRunning || cluster.isGone(host)) return
      const reachable = cluster.machines.filter(({ isRunning, name }) => isRunning && !cluster.host(name).isPaused)
      const asked = reachable[this.#chance.below(Math.max(1, reachable.length))]
      if (asked !== undefined) this.order(asked.name, { kind: 'remove', name: host, order: 'begin', replyTo: nobody })
      cluster.simulation.at(cluster.clock.now() + orderMs, order)
    }
    return {
      begin: () => {
        this.#stop(host, false)
        if (hasSuccessor !== true) return order()
        successor = this.#newcomer()
        course.begin()
      },
      end: () => this.#start(host)
    }
  }

  #plan(fault: Extract<PlannedFault, { kind: 'replace' | 'weight' }>): { begin(): void; end(): void } {
    const { host } = fault
    const machine = this.#cluster.machine(host)
    const { uid } = machine
    if (fault.kind === 'weight') {
      const { weight } = fault
      const change = () => ({ kind: 'weight', host, weight }) as const
      return this.#plans.carryOut(fault, change, () => machine.uid !== uid || this.#plans.hasWeight(machine, weight))
    }
    let newcomer: Machine | undefined
    const change = () =>
      newcomer === undefined ? undefined : ({ kind: 'replace', host: newcomer.name, replaced: host } as const)
    const course = this.#plans.carryOut(fault, change, () => machine.uid !== uid || this.#cluster.isGone(host))
    return {
      begin: () => {
        if (this.#cluster.isGone(host)) return
        newcomer = this.#newcomer()
        course.begin()
      },
      end: () => course.end()
    }
  }

  #newcomer(): Machine {
    const machine = this.#cluster.add({ asksFirst: true })
    this.#cluster.start(machine.name)
    return machine
  }

  /** Sends an operator's order to a host's gossip agent. The message may be lost. */
  order(host: string, order: GossipMessage): void {
    const to: Ref<GossipMessage> = refTo(addressOf(threadAddressOf(host, 'system'), 'gossip-agent'))
    this.#operator.signal<GossipMessage & Message>(to, order)
  }

  get #operator(): ActorSystem<unknown> {
    const host = this.#cluster.simulation.host('operator')
    return host.threads.get('main')?.system ?? host.thread('main')
  }

  #restore({ host, atMs, ageMs, isClean, isTwice }: Extract<PlannedFault, { kind: 'restore' }>): { begin(): void; end(): void } {
    const cluster = this.#cluster
    let backup: MachineSnapshot | undefined
    cluster.simulation.at(atMs - ageMs, () => {
      const restarts = isClean === true && cluster.machine(host).isRunning
      if (restarts) cluster.stop(host)
      backup = cluster.backUp(host)
      if (restarts) cluster.start(host)
    })
    const putBack = (): void => {
      if (backup === undefined || cluster.isGone(host) || this.#isOnlyOwner(host)) return
      this.#onLoss({ machine: cluster.machine(host), snapshot: backup })
      cluster.kill(host, true)
      cluster.restore(host, backup)
    }
    return {
      begin: () => {
        putBack()
        this.#stop(host, true)
        if (isTwice === true) this.#start(host)
      },
      end: () => {
        if (isTwice === true) {
          putBack()
          this.#stop(host, true)
        }
        this.#start(host)
      }
    }
  }

  /** While the others are still joining, this host has the only copy of its data. No store could survive its loss. */
  #isOnlyOwner(host: string): boolean {
    const { saved, uid } = this.#cluster.machine(host)
    const members = ringMembers(saved?.members ?? [])
    return members.length === 1 && members[0]?.uid === uid
  }

  /** Damages random records of users on the disk. */
  #corrupt(host: string, records: number): void {
    if (this.#isOnlyOwner(host)) return
    const machine = this.#cluster.machine(host)
    const { disk } = machine
    const found: { partition: number; key: Key }[] = []
    for (const partition of disk.partitions()) {
      for (const key of disk.pairs(partition)?.keys() ?? []) if (key > systemKeysEnd) found.push({ partition, key })
    }
    found.sort((a, b) => a.partition - b.partition || (a.key < b.key ? -1 : 1))
    for (let count = 0; count < records && found.length > 0; count++) {
      const [hit] = found.splice(this.#chance.below(found.length), 1)
      if (hit === undefined) return
      this.#onLoss({ machine, key: hit.key })
      disk.corrupt(hit.partition, hit.key)
    }
  }
}

function linksBetween(groups: readonly (readonly string[])[], isOneWay: boolean): [string, string][] {
  const links: [string, string][] = []
  for (const [index, group] of groups.entries()) {
    if (isOneWay && index > 0) break
    for (const other of groups) {
      if (other !== group) for (const from of group) for (const to of other) links.push([from, to])
    }
  }
  return links
}
