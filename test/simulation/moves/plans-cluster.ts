import { handoffAgent } from '../../../actors/repair/handoff/handoff-agent.ts'
import type { ChangeOrder, PlanOrder, WantedChange } from '../../../actors/membership/gossip-protocol.ts'
import type { RingKeeperReply } from '../../../actors/membership/ring-keeper-protocol.ts'
import type { TransferStatus } from '../../../actors/moves/transfer-protocol.ts'
import { preferenceOf } from '../../../actors/ring/ring-view.ts'
import { type Key, keyOfText, partitionOf, positionOf } from '../../../model/key.ts'
import { isGone, type Member } from '../../../model/membership/membership.ts'
import { type KeptPlan, planIn } from '../../../model/moves/plan.ts'
import { atTurn } from '../../../model/moves/ring-change.ts'
import { type Ring, ringOf } from '../../../model/ring/ring.ts'
import type { Placement } from '../../../model/ring/teams.ts'
import { type MovesShown, movesShown } from '../../../ops/plans/moves.ts'
import type { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import type { SeenMessage } from '../../../simulation/cluster/watched-system.ts'
import { rowOf } from '../repair/exchange-cluster.ts'
import { type SimulatedClient, servingCluster } from '../serving-cluster.ts'
import { Operator, operator } from '../operator.ts'

export const partitions = 16
export const keys = Array.from({ length: 40 }, (_, index) => keyOfText('b', `key-${index}`))

/** Hosts with some keys. Exchanges are off, so that only changes of the ring move records. */
export class PlansRig {
  readonly cluster: SimulatedCluster
  readonly client: SimulatedClient
  /** They see every message. */
  readonly watchers: ((seen: SeenMessage) => void)[] = []
  readonly #operator: Operator

  constructor(seed: number, hosts: number, placement?: Placement) {
    const workBehaviours = { handoff: handoffAgent }
    const { cluster, client } = servingCluster({ seed, hosts, partitions, placement, workBehaviours })
    this.cluster = cluster
    this.client = client
    this.#operator = new Operator(cluster, seen => {
      for (const watcher of this.watchers) watcher(seen)
    })
    for (const key of keys) client.put('h1', key, key, undefined, { level: 'all' })
  }

  /** @returns '' if it was done, otherwise why it was refused */
  order(host: string, order: PlanOrder): string {
    return this.#operator.say(host, replyTo => ({ kind: 'plan', order, replyTo }))
  }

  /** The changes of the plan that has just ended, as a host reports them. */
  ended(host: string): unknown {
    const reply = this.#operator.ask(host, replyTo => ({ kind: 'plan', order: { what: 'tell' }, replyTo }))
    return reply?.kind === 'plan-told' ? reply.ended : 'no answer'
  }

  stage(host: string, change: WantedChange): string {
    return this.order(host, { what: 'stage', change })
  }

  remove(host: string, name: string): string {
    return this.#operator.say(host, replyTo => ({ kind: 'remove', name, order: 'begin', replyTo }))
  }

  /** Orders a host to leave, or to remove a dead one. @returns the status of the change, or why it was refused */
  change(host: string, message: { kind: 'leave' } | { kind: 'remove'; name: string }, order: ChangeOrder = 'begin'): string {
    const reply = this.#operator.ask(host, replyTo => ({ ...message, order, replyTo }))
    if (reply?.kind === 'refused') return reply.fault.detail
    return reply?.kind === 'change-told' ? reply.stands : 'no answer'
  }

  /** Starts a host that waits for a plan. @returns its name */
  newcomer(): string {
    const { name } = this.cluster.add({ asksFirst: true })
    this.cluster.start(name)
    const isKnown = () =>
      this.cluster.machine('h1').saved?.members.some(row => row.name === name && row.isWaiting === true) === true
    this.until(() => this.row(name)?.isWaiting === true && isKnown())
    return name
  }

  /** The moves, with the progress that `host` reports of its own. */
  moves(host: string): MovesShown {
    const ask = (actor: string, kind: string) => {
      const question = { kind, replyTo: operator }
      return this.#operator.askActor(host, actor, question)
    }
    const { view } = ask('ring-keeper', 'describe-cluster') as RingKeeperReply
    return movesShown(view, [{ host, ...(ask('transfer-agent', 'describe-transfer') as TransferStatus) }])
  }

  /** A host's own row. */
  row(name: string): Member | undefined {
    return rowOf(this.cluster.machine(name))
  }

  standing(name: string): string | undefined {
    const row = this.row(name)
    return row === undefined || isGone(row.state) ? row?.state : row.standing
  }

  /** The plan in effect, according to `host`. */
  plan(host: string): KeptPlan | undefined {
    return planIn(this.cluster.machine(host).saved?.members ?? [])
  }

  run(ms: number): void {
    this.cluster.clock.run(this.cluster.clock.now() + ms)
  }

  until(holds: () => boolean, withinMs = 60_000): boolean {
    return this.cluster.simulation.runUntil(holds, withinMs, 50)
  }

  /** The ring according to `host`, without pending changes. */
  ring(host: string): Ring {
    return ringOf(atTurn(this.cluster.machine(host).saved?.members ?? [], undefined), {
      partitions,
      replicas: 3,
      placement: this.cluster.machine(host).saved?.cluster.placement
    })
  }

  /** Whether all running hosts have the same ring. */
  get isAgreed(): boolean {
    const running = this.cluster.present.filter(({ isRunning }) => isRunning)
    return new Set(running.map(({ name }) => JSON.stringify(this.ring(name)))).size === 1
  }

  /** Keys that a present owner does not have on its disk. */
  missingKeys(host = 'h1'): string[] {
    const lists = this.ring(host).owners.map(own =>
      own.map(name => this.cluster.machines.findIndex(machine => machine.name === name))
    )
    const isMissing = (key: Key): boolean => {
      const partition = partitionOf(positionOf(key), partitions)
      return preferenceOf(lists, partition, 3).some(
        index => this.cluster.machines[index]!.disk.pairs(partition)?.has(key) !== true
      )
    }
    return keys.filter(isMissing)
  }
}
