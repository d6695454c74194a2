import type { ChangeReply, DatacenterReply, GossipMessage, PlanReply } from '../../actors/membership/gossip-protocol.ts'
import { addressOf, type Message, type Ref, threadAddressOf } from '../../bus/bus.ts'
import type { SimulatedCluster } from '../../simulation/cluster/simulated-cluster.ts'
import type { SeenMessage } from '../../simulation/cluster/watched-system.ts'

type OperatorReply = PlanReply | ChangeReply | DatacenterReply
export type OperatorRef = Ref<PlanReply> & Ref<ChangeReply> & Ref<DatacenterReply>

export const operator = {
  address: addressOf(threadAddressOf('operator', 'main'), 'nobody'),
  correlation: 0,
  incarnation: 0
} as OperatorRef

/** Sends orders to gossip agents, as the interfaces do for an operator. At most one per cluster. */
export class Operator {
  readonly #cluster: SimulatedCluster
  readonly #replies: OperatorReply[] = []

  /** @param onMessage sees every message, since a simulation has only one observer */
  constructor(cluster: SimulatedCluster, onMessage?: (seen: SeenMessage) => void) {
    this.#cluster = cluster
    cluster.simulation.host('operator').thread('main')
    cluster.simulation.watch(seen => {
      const { to, message, isArrival } = seen
      onMessage?.(seen)
      if (isArrival && to.address === operator.address) this.#replies.push(message as OperatorReply)
    })
  }

  /** @returns undefined if there was no reply */
  ask(host: string, message: (replyTo: OperatorRef) => GossipMessage): OperatorReply | undefined {
    return this.askActor(host, 'gossip-agent', message(operator)) as OperatorReply | undefined
  }

  /** Asks any actor of a host's system thread. The question must have `operator` as its `replyTo`. */
  askActor(host: string, actor: string, question: Message): Message | undefined {
    const to = { address: addressOf(threadAddressOf(host, 'system'), actor), correlation: 0, incarnation: 0 }
    const { simulation } = this.#cluster
    const { system } = simulation.host('operator').threads.get('main')!
    const before = this.#replies.length
    system.signal<Message>(to, question)
    simulation.runUntil(() => this.#replies.length > before, 2_000, 1)
    return this.#replies[before]
  }

  /** Gives an order, and waits until other hosts know of it. @returns '' if it was accepted, otherwise the reason */
  say(host: string, message: (replyTo: OperatorRef) => GossipMessage): string {
    const reply = this.ask(host, message)
    const { clock } = this.#cluster
    clock.run(clock.now() + 100)
    return reply === undefined ? 'no answer' : reply.kind === 'refused' ? reply.fault.detail : ''
  }
}
