import type { Test } from 'tap'
import type {
  ChangeOrder,
  HealingStatus,
  PlanOrder,
  PlanReply,
  WantedChange
} from '../../../actors/membership/gossip-protocol.ts'
import type { ReachReply } from '../../../actors/membership/reach-protocol.ts'
import { handoffAgent } from '../../../actors/repair/handoff/handoff-agent.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { isGone, type Member } from '../../../model/membership/membership.ts'
import { changesOf } from '../../../model/moves/ring-change.ts'
import type { MachineSnapshot, SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { Operator, operator } from '../operator.ts'
import { servingCluster, type SimulatedClient } from '../serving-cluster.ts'

export const partitions = 8
export const keys = ['plain', 'voted'].flatMap(bucket => Array.from({ length: 12 }, (_, index) => keyOfText(bucket, `k${index}`)))
/** Within this time, a host that was killed is considered down. */
export const downMs = 20_000

/** Hosts with plain and consistent keys. Exchanges are off, so that only changes of the ring move records. */
export class LostHostsRig {
  readonly cluster: SimulatedCluster
  readonly client: SimulatedClient
  readonly #operator: Operator

  constructor(seed: number, hosts: number, { hasVotes = true, isRepairing = false, datacenters = 1, healAfterMs = 0 } = {}) {
    const work = isRepairing ? { isRepairing } : { workBehaviours: { handoff: handoffAgent } }
    const { cluster, client } = servingCluster({ seed, hosts, datacenters, partitions, threads: 1, healAfterMs, ...work })
    this.cluster = cluster
    this.client = client
    this.#operator = new Operator(cluster)
    if (hasVotes) client.setBucket('voted', { type: 'consistent' })
    for (const key of keys) client.put('h1', key, valueOf(key), undefined, { level: 'all' })
    this.run(500)
  }

  get running(): string[] {
    return this.cluster.machines.filter(({ isRunning }) => isRunning).map(({ name }) => name)
  }

  run(ms: number): void {
    this.cluster.clock.run(this.cluster.clock.now() + ms)
  }

  /** Kills hosts, and waits until they are considered down. */
  lose(...hosts: string[]): void {
    for (const host of hosts) this.cluster.kill(host, true)
    this.run(downMs)
  }

  /** Restarts a host with an old copy of its disk, or with an empty one. */
  putBack(host: string, copy?: MachineSnapshot): void {
    this.cluster.kill(host, true)
    if (copy === undefined) this.cluster.wipe(host)
    else this.cluster.restore(host, copy)
    this.cluster.start(host)
  }

  /** Starts a host that waits for a plan. @returns its name */
  newcomer(): string {
    const { name } = this.cluster.add({ asksFirst: true })
    this.cluster.start(name)
    this.run(3_000)
    return name
  }

  /** @returns why it was refused, or else what the plan waits for */
  plan(host: string, order: PlanOrder): string {
    const reply = this.#operator.ask(host, replyTo => ({ kind: 'plan', order, replyTo }))
    return reply?.kind === 'refused' ? reply.fault.detail : reply?.kind === 'plan-told' ? reply.waitsFor.join('; ') : 'no answer'
  }

  healing(host: string): HealingStatus | undefined {
    return this.told(host)?.healing
  }

  /** What a host knows at the moment, saved or not. */
  told(host: string): Extract<PlanReply, { kind: 'plan-told' }> | undefined {
    const reply = this.#operator.ask(host, replyTo => ({ kind: 'plan', order: { what: 'tell' }, replyTo }))
    return reply?.kind === 'plan-told' ? reply : undefined
  }

  /** The names of the members that a host does not reach directly. */
  unreached(host: string): string[] {
    const question = { kind: 'describe-reach', isWhole: false, replyTo: operator }
    return (this.#operator.askActor(host, 'gossip-agent', question) as ReachReply).members.map(({ name }) => name)
  }

  /** Commits a plan that takes a few seconds for each change, and returns while the first one runs. */
  commit(host: string, ...changes: WantedChange[]): void {
    for (const change of changes) this.plan(host, { what: 'stage', change })
    this.plan(host, { what: 'throttle', bytesPerSecond: 1_024 })
    this.plan(host, { what: 'commit' })
    this.run(100)
  }

  /** @returns why it was refused, or else the status, what it waits for, and the warning */
  remove(host: string, name: string, acceptsLoss = false, order: ChangeOrder = 'begin'): string {
    const reply = this.#operator.ask(host, replyTo => ({ kind: 'remove', name, order, acceptsLoss, replyTo }))
    if (reply?.kind === 'change-told') return [reply.stands, ...reply.waitsFor, reply.warning ?? []].flat().join('; ')
    return reply?.kind === 'refused' ? reply.fault.detail : 'no answer'
  }

  /** @returns '' if it was done, otherwise why it was refused */
  removeDatacenter(host: string, dc: string): string {
    return this.#operator.say(host, replyTo => ({ kind: 'remove-datacenter', dc, replyTo }))
  }

  /** @returns '' if it has begun, otherwise why it was refused */
  leave(host: string): string {
    return this.#operator.say(host, replyTo => ({ kind: 'leave', order: 'begin', replyTo }))
  }

  /** Removes a host, with a confirmation only if the refusal asks for it. */
  removeAsTold(host: string, name: string): string {
    const reply = this.remove(host, name)
    return reply.endsWith(`carillon remove ${name} --accept-loss`) ? this.remove(host, name, true) : reply
  }

  members(host: string): Member[] {
    return this.cluster.machine(host).saved?.members.filter(({ state }) => !isGone(state)) ?? []
  }

  /** Waits until the hosts that run are the only members, and no change is left. */
  settles(withinMs = 90_000): boolean {
    const isSettled = (): boolean => {
      const uids = this.running.map(name => this.cluster.machine(name).uid).sort((a, b) => a - b)
      return this.running.every(name => {
        const members = this.members(name)
        const isBusy = members.some(({ dead, removing, replaces }) => (dead ?? removing ?? replaces) !== undefined)
        return !isBusy && changesOf(members).length === 0 && members.map(({ uid }) => uid).join() === uids.join()
      })
    }
    return this.cluster.simulation.runUntil(() => isSettled() && (this.run(4_000), isSettled()), withinMs, 500)
  }

  /** The keys whose value a strict read through this host does not return. */
  missing(host: string): Key[] {
    return keys.filter(key => this.client.values(host, key, { sloppy: false })?.join() !== valueOf(key))
  }

  /** The new keys, plain and consistent, that this host fails to write. */
  unwritable(host: string, suffix = 'new'): Key[] {
    return keys.filter(
      key => this.client.put(host, `${key}-${suffix}` as Key, 'v', undefined, { sloppy: false })?.kind !== 'written'
    )
  }

  expectService(t: Test, owners: readonly string[], lost: readonly Key[] = []): void {
    t.ok(this.settles(), 'the ring has settled')
    const up = this.members(owners[0]!).filter(({ standing }) => standing === 'up')
    t.same(up.map(({ name }) => name).sort(), owners)
    for (const host of owners) t.same(this.missing(host), lost, `${host} reads all that is left`)
    t.same(this.unwritable(owners[0]!), [])
    t.same(this.cluster.crashes, [])
  }
}

/** Long enough for a throttled transfer to take seconds. */
function valueOf(key: Key): string {
  return key.padEnd(400, '.')
}
