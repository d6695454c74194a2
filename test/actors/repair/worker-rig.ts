import type { HintsListed } from '../../../actors/coordinator/coordinator-protocol.ts'
import type { RingKeeperReply } from '../../../actors/membership/ring-keeper-protocol.ts'
import type { WorkArguments, WorkMessage } from '../../../actors/repair/work/work-protocol.ts'
import type { HostView } from '../../../actors/ring/ring-view.ts'
import type { VnodeMessage, VnodeReply } from '../../../actors/vnode/vnode-protocol.ts'
import type { Envelope, Message, Ref, UndeliveredReason } from '../../../bus/bus.ts'
import { bucketDefaults } from '../../../model/bucket-properties.ts'
import type { Behaviour } from '../../../runtime/actor.ts'
import { ActorSystem } from '../../../runtime/actor-system.ts'
import { silentLog } from '../../../runtime/log.ts'
import { silentMetrics } from '../../../runtime/metrics/metrics.ts'
import { SeededRandom } from '../../../runtime/random.ts'
import { undeliveredMessage } from '../../../runtime/scheduling/signal.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { ringViewOf } from '../host-views.ts'

export type SentMessage = Message & { readonly replyTo?: Ref }
export type WorkDone = Extract<WorkMessage, { kind: 'done' }>

/** What a ring keeper answers about a cluster of four partitions. */
export function clusterOf(
  hosts: readonly HostView[],
  owners: readonly (readonly number[])[],
  change: Partial<RingKeeperReply['view']> = {}
): RingKeeperReply {
  return {
    kind: 'cluster',
    cluster: { name: 'rig', partitions: 4, replicas: 3, at: 0 } as never,
    view: ringViewOf(hosts, owners, { cluster: 'rig', ...change }),
    table: {},
    defaults: bucketDefaults
  }
}

/** A repair worker of host h4 on virtual time. The test sees its messages to data threads, and answers them. */
export class WorkerRig {
  readonly clock = new VirtualClock()
  /** Messages that the worker has sent to data threads, unless the test has taken them. */
  readonly sent: { readonly to: string; readonly message: SentMessage }[] = []
  /** Reports to the work keeper that the work has ended. */
  readonly ends: WorkDone[] = []
  /** What the ring keeper answers from now on. */
  cluster: RingKeeperReply
  readonly #system: ActorSystem<unknown>

  constructor(behaviour: Behaviour<any, any, WorkArguments, any>, job: string, subject: string, cluster: RingKeeperReply) {
    this.cluster = cluster
    const gateway = {
      send: ({ to, message }: Envelope) => {
        this.sent.push({ to: to.address, message })
        return true
      },
      flush() {}
    }
    this.#system = new ActorSystem({
      host: 'h4',
      thread: 'system',
      clock: this.clock.host('h4'),
      random: new SeededRandom(1),
      gateways: new Map(['h1', 'h2', 'h3', 'h4'].map(name => [name, gateway])),
      resources: { defaults: bucketDefaults },
      log: silentLog,
      metrics: silentMetrics
    })
    const workKeeper: Behaviour<undefined, WorkMessage> = {
      kind: 'work-keeper',
      start: () => undefined,
      receive: (_, message) => {
        if (message.kind === 'done') this.ends.push(message)
      }
    }
    const ringKeeper: Behaviour<undefined, { readonly kind: 'describe-cluster'; readonly replyTo: Ref<RingKeeperReply> }> = {
      kind: 'ring-keeper',
      start: () => undefined,
      receive: (_, { replyTo }, context) => context.send(replyTo, this.cluster)
    }
    const args: WorkArguments = { job, subject, fence: 1 }
    this.#system.start({
      type: 'supervisor',
      name: 'root',
      strategy: 'one-for-one',
      intensity: 0,
      periodMs: 1_000,
      children: [
        { type: 'actor', name: 'ring-keeper', behaviour: ringKeeper },
        { type: 'actor', name: 'work-keeper', behaviour: workKeeper },
        { type: 'actor', name: 'worker', behaviour, args, restart: 'temporary' }
      ]
    })
    this.run()
  }

  run(ms = 1): void {
    this.clock.run(this.clock.now() + ms)
  }

  /**
   * Takes the oldest message of a kind out of `sent`.
   * @param to start of the receiver's address
   * @throws {RangeError} there is none
   */
  take<K extends VnodeMessage['kind']>(to: string, kind: K): Extract<VnodeMessage, { kind: K }>
  take(to: string, kind: string): SentMessage
  take(to: string, kind: string): SentMessage {
    const index = this.sent.findIndex(each => each.to.startsWith(to) && each.message.kind === kind)
    if (index < 0) throw new RangeError(`no ${kind} was sent to ${to}`)
    return this.sent.splice(index, 1)[0]!.message
  }

  reply(to: { readonly replyTo?: unknown }, reply: VnodeReply | HintsListed): void {
    this.#system.send(to.replyTo as Ref<Message>, reply)
    this.run()
  }

  /** Reports that a message was not delivered. */
  undelivered(to: { readonly replyTo?: unknown }, reason: UndeliveredReason): void {
    const message = undeliveredMessage(reason)
    this.#system.deliver({ to: to.replyTo as Ref, lane: 'control', budgetMs: 0, traceparent: undefined, message })
    this.#system.delivered()
    this.run()
  }

  get crashes(): readonly string[] {
    return this.#system.crashes().map(({ error, stack }) => `${error} ${stack}`)
  }
}
