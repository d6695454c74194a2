import {
  type ChangeReply,
  type Gossip,
  gossipAgentOf,
  type GossipMessage,
  type PlanOrder
} from '../../actors/membership/gossip-protocol.ts'
import { followRing, type RenewRing } from '../../actors/membership/ring-keeper-protocol.ts'
import { gainsOf, mayCopy } from '../../actors/ring/gained-partitions.ts'
import { periodDefaults } from '../../actors/ring/periods.ts'
import type { RingNews } from '../../actors/ring/ring-news.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import { systemTree } from '../../actors/tree.ts'
import type { Message } from '../../bus/bus.ts'
import { isGone, type Member } from '../../model/membership/membership.ts'
import { arrivalOf } from '../../model/moves/ring-change.ts'
import { successionDelayMs } from '../../model/moves/succession.ts'
import { type Placement, seated } from '../../model/ring/teams.ts'
import { versionWithRange, wireOfSuccessors } from '../../model/wire-version.ts'
import type { Behaviour } from '../../runtime/actor.ts'
import type { ActorSystem } from '../../runtime/actor-system.ts'
import { treeOf } from '../clients/client-crew.ts'
import { memoryMembership } from '../cluster/memory-host.ts'
import { RingWatch } from '../checks/ring-watch.ts'
import { type Machine, SimulatedCluster } from '../cluster/simulated-cluster.ts'
import type { Violation } from '../checks/violation.ts'

/** The cluster did not get where it has to. */
export class Stuck extends Error {
  override readonly name = 'Stuck'
}

type Order = { [Kind in 'plan' | 'remove' | 'set-bucket']: Omit<Gossip<Kind>, 'replyTo'> }['plan' | 'remove' | 'set-bucket']

const partitions = 8
const healAfterMs = 1_000
/** Longer than a message takes, so that news and faults arrive while a save is open. */
const saveMs = 5
export const dayMs = 86_400_000
const olderVersion = versionWithRange('0.9.0', { least: 3, most: wireOfSuccessors - 1 })
const replyMsMax = 100
const patienceMs = 90_000
const pollMs = 50

/** How a cluster begins. */
interface Start {
  readonly owners: number
  readonly healsToTwo?: true
  /** A host that announces the wire versions of 0.9.0 until it restarts. */
  readonly older?: string
}

interface Transfers {
  /** Whether the host can complete its copy from these sources. */
  readonly canFetch: (host: string, sources: readonly number[]) => boolean
  view?: RingView
  arrival?: string
}

/** Takes the place of the transfer agent. There is no data, so a host has all of it as soon as it reaches its sources. */
const emptyTransfers: Behaviour<Transfers, RingNews | RenewRing, Transfers['canFetch']> = {
  kind: 'transfer-agent',
  start(canFetch, context) {
    followRing(context, undefined)
    return { canFetch }
  },
  receive(state, message, context) {
    if (message.kind === 'ring') state.view = message.view
    else followRing(context, state.view)
    const { view } = state
    const self = view?.hosts.findIndex(({ name }) => name === context.host) ?? -1
    if (view === undefined || self < 0 || view.moving === 0) return
    const arrival = arrivalOf(view.epoch, view.moving)
    const isFetched = (): boolean =>
      mayCopy(view) &&
      state.canFetch(
        context.host,
        gainsOf(view, {}, self).map(({ source }) => source)
      )
    if (state.arrival === arrival ? message.kind === 'ring' : !isFetched()) return
    state.arrival = arrival
    context.signal(gossipAgentOf(context.host), { kind: 'arrived', epoch: arrival })
  }
}

const inbox: Behaviour<Message[], Message, Message[]> = {
  kind: 'inbox',
  start: replies => replies,
  receive: (replies, message) => void replies.push(message)
}

/** The real gossip agents and ring keepers of a cluster without data. It has a consistent bucket, and healing is postponed. */
export class RingCluster {
  readonly hosts: SimulatedCluster
  readonly watch: RingWatch
  readonly violations: Violation[] = []
  /** Called whenever a host has saved its rows and its promise, before another hears of them. */
  onSave: ((machine: Machine) => void) | undefined
  /** While this is true of a host, it does not complete its copy. */
  isCopySlow: (host: string) => boolean = () => false
  /** Those of the latest `split`. */
  #groups: readonly (readonly string[])[] = []
  readonly #operator: ActorSystem<undefined>
  readonly #replies: Message[] = []
  readonly #onLine: ((line: string) => void) | undefined

  /** Starts hosts that are members already. @param onLine gets a line for each saved state and each act */
  constructor(
    seed: number,
    { owners, healsToTwo, older }: Start,
    placement: Placement = 'teams',
    onLine?: (line: string) => void
  ) {
    this.#onLine = onLine
    const tree = systemTree()
    const real = tree.children.filter(({ name }) => name === 'ring-keeper' || name === 'gossip-agent')
    const args: Transfers['canFetch'] = (host, sources) =>
      !this.isCopySlow(host) &&
      sources.every(source => this.running.some(({ name, uid }) => uid === source && this.hosts.network.isOpen(host, name)))
    this.hosts = new SimulatedCluster({
      ...{ seed, hosts: owners, threads: 0, partitions, placement, healAfterMs, saveMs, encode: false },
      healToTwo: healsToTwo === true,
      periods: { ...periodDefaults, haste: successionDelayMs / healAfterMs },
      weather: { delayMinMs: 0.2, delayMaxMs: 2 },
      systemTree: { ...tree, children: [...real, { type: 'actor', name: 'transfer-agent', behaviour: emptyTransfers, args }] },
      onSave: machine => {
        if (onLine !== undefined) this.say(savedText(machine))
        this.onSave?.(machine)
      }
    })
    this.watch = new RingWatch(this.hosts, (invariant, text) => this.violate(invariant, text))
    this.hosts.simulation.watch(seen => this.watch.see(seen))
    this.#operator = this.hosts.simulation.host('operator').thread('main', { tree: treeOf(inbox, this.#replies) })
    if (older !== undefined) this.hosts.machine(older).version = olderVersion
    const members: Member[] = []
    // These hosts measure no disk, so their rows keep what they say at the start.
    const disk = healsToTwo && { disk: { dataBytes: 0, roomBytes: 0 } }
    for (const { name, uid, dc, version = versionWithRange('0') } of this.hosts.machines) {
      const { self, birthShape } = memoryMembership({ name, uid, dc, threads: 0, version }, partitions, 3, placement)
      members.push({
        ...seated(members, [self], birthShape)[0]!,
        healing: { afterMs: healAfterMs, postponement: { id: 1, ms: dayMs }, ...disk }
      })
    }
    for (const machine of this.hosts.machines)
      machine.saved = { cluster: { id: '0123456789abcdef', partitions, replicas: 3, placement }, members, table: {} }
    for (const { name } of this.hosts.machines) this.hosts.start(name)
    this.until('the cluster has started', () => this.unrest() === undefined)
    if (older !== undefined) this.hosts.machine(older).version = undefined
    this.order('h1', { kind: 'set-bucket', bucket: 'votes', properties: { type: 'consistent' } })
  }

  get running(): readonly Machine[] {
    return this.hosts.machines.filter(({ isRunning }) => isRunning)
  }

  say(text: string): void {
    this.#onLine?.(`${(this.hosts.clock.now() / 1_000).toFixed(3).padStart(8)} ${text}`)
  }

  violate(invariant: string, text: string): void {
    this.say(`==== VIOLATION ${invariant}: ${text}`)
    this.violations.push({ invariant, atMs: this.hosts.clock.now(), key: undefined, text })
  }

  run(ms: number): void {
    this.hosts.simulation.run(this.hosts.clock.now() + ms)
  }

  /** @returns whether `holds` became true in time */
  within(ms: number, holds: () => boolean): boolean {
    return this.hosts.simulation.runUntil(holds, ms, pollMs)
  }

  /** @throws {Stuck} */
  until(what: string, holds: () => boolean): void {
    if (!this.within(patienceMs, holds)) throw new Stuck(`not within ${patienceMs / 1_000} s: ${what}`)
  }

  /** Starts a new host. @param asksFirst whether it waits for a plan */
  launch(asksFirst = false): string {
    return this.#start(this.hosts.add({ asksFirst }))
  }

  /** Starts a new host with the setting `replaces`. Here it waits for a second, not a minute. */
  launchSuccessor(replaces: string): string {
    const machine = this.hosts.add()
    machine.replaces = replaces
    return this.#start(machine)
  }

  /** A new host must not connect the sides of a split. */
  #start({ name }: Machine): string {
    if (this.#groups.length > 0) this.split(...this.#groups)
    this.hosts.start(name)
    return name
  }

  /** Starts a host again with an empty disk. */
  wipe(name: string): void {
    this.say(`==== ${name} loses its disk`)
    this.watch.lose(this.hosts.machine(name).uid)
    this.hosts.kill(name, true)
    this.hosts.wipe(name)
    this.hosts.start(name)
  }

  /** Cuts these groups of hosts off from each other and from the rest, and restores all other links. */
  split(...groups: readonly (readonly string[])[]): void {
    this.#groups = groups
    const rest = this.hosts.machines.map(({ name }) => name).filter(name => !groups.flat().includes(name))
    const all = [...groups, rest].filter(group => group.length > 0)
    this.say(`==== the network is ${all.map(group => group.join(' ')).join(' | ')}`)
    this.hosts.network.heal()
    this.hosts.network.partition(all)
  }

  /** Sends an operator's request. @returns why it is refused, or what it waits for; undefined without a reply */
  order(at: string, order: Order): { readonly isRefused: boolean; readonly text: string } | undefined {
    this.#replies.length = 0
    this.#operator.signal(gossipAgentOf(at), { ...order, replyTo: this.#operator.lookup('main')! } as GossipMessage)
    this.hosts.simulation.runUntil(() => this.#replies.length > 0, replyMsMax, 1)
    const reply = this.#replies[0] as ChangeReply | undefined
    const text = reply?.kind === 'refused' ? reply.fault.detail : (reply?.waitsFor?.join('; ') ?? '')
    this.say(`==== at ${at}: ${JSON.stringify(order)} → ${reply?.kind} ${text}`)
    return reply && { isRefused: reply.kind === 'refused', text }
  }

  plan(at: string, order: PlanOrder): void {
    this.order(at, { kind: 'plan', order })
  }

  /** Whether each host considers exactly those members down that it cannot reach. */
  isNoticed(): boolean {
    const { running } = this
    return running.every(({ name }) =>
      (this.watch.viewAt(name)?.hosts ?? []).every(({ uid, state }) => {
        const isReached = running.some(other => other.uid === uid && this.hosts.network.isOpen(name, other.name))
        return state !== 'suspect' && isReached === (state !== 'down')
      })
    )
  }

  /**
   * @param outside hosts that run, but are not to be members
   * @returns undefined if the running hosts are the only members, agree on the ring, and have no change left; else what is amiss
   */
  unrest(outside: readonly string[] = []): string | undefined {
    const running = this.running.filter(({ name }) => !outside.includes(name))
    for (const { name, saved } of running) {
      const view = this.watch.viewAt(name)
      if (view === undefined || saved === undefined) return `${name} has no ring`
      const odd = view.hosts.find(host => host.state !== (host.isWaiting ? 'joining' : 'up') || host.seen !== view.epoch)
      if (odd !== undefined)
        return `at ${name}, ${odd.name} is ${odd.state}${odd.seen === view.epoch ? '' : ' with another ring'}`
      if (view.hosts.length !== running.length || !running.every(({ uid }) => view.hosts.some(host => host.uid === uid)))
        return `${name} lists members other than the running hosts`
      const busy = saved.members.find(row => !isGone(row.state) && announcementsOf(row) !== '')
      if (busy !== undefined) return `at ${name}, ${busy.name} still announces ${announcementsOf(busy)}`
      if (saved.promised !== undefined) return `${name} still keeps a promise`
    }
    return undefined
  }
}

/** What a row says about changes in progress, apart from its standing. */
export function announcementsOf({ removing, replaces, nextWeight, dead, plan, standing, joinsWith }: Member): string {
  const group = standing === 'joining' ? joinsWith?.map(({ uid }) => uid) : undefined
  const said = { removing, nextWeight, dead: dead?.map(each => `${each.uid}:${each.order}`), plan: plan?.id, replaces, group }
  return Object.entries(said)
    .flatMap(([name, value]) => (value === undefined ? [] : `${name}=${value}`))
    .join(' ')
}

function savedText({ name, saved }: Machine): string {
  const rows = saved!.members.map(row => {
    const words = new Set([`${row.name}#${row.uid}.${row.incarnation}`, row.state, row.standing, announcementsOf(row)])
    return [...words, row.isWaiting && 'waits', row.isHealed && 'healed'].filter(Boolean).join(' ')
  })
  return `${name} saves ${rows.join(' | ')}${saved!.promised ? ` | PROMISED ${JSON.stringify(saved!.promised.announced)}` : ''}`
}
