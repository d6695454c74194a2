import type { CoordinatorMessage, PutRequest, QuorumOptions, StoreReply } from '../../actors/coordinator/coordinator-protocol.ts'
import { vnodeNameOf } from '../../actors/ring/ring-view.ts'
import type { VnodeMessage, VnodeReply } from '../../actors/vnode/vnode-protocol.ts'
import type { WorkMessage, WorkReply } from '../../actors/repair/work/work-protocol.ts'
import { refTo, type Address, addressOf, type Message, type Ref, threadAddressOf } from '../../bus/bus.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import type { CausalContext } from '../../model/causal-context.ts'
import { type Key, keyOfText, partitionOf, positionOf } from '../../model/key.ts'
import { live } from '../../model/versions/siblings.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import type { Behaviour } from '../../runtime/actor.ts'
import { plainPut } from '../../simulation/clients/plain-put.ts'
import { SimulatedCluster, type SimulationOptions } from '../../simulation/cluster/simulated-cluster.ts'
import { rootTree } from './repair/root-tree.ts'

interface PendingRequest {
  readonly to: Address
  readonly message: (replyTo: Ref<any>) => Message
  readonly replies: Message[]
}

interface Outbox {
  readonly requests: PendingRequest[]
}

type RequesterMessage = StoreReply | VnodeReply | WorkReply | { readonly kind: 'poll' }

const pollMs = 1

const requester: Behaviour<{ sent: PendingRequest[] }, RequesterMessage, undefined, Outbox> = {
  kind: 'asker',
  start(_, context) {
    context.after(pollMs, { kind: 'poll' })
    return { sent: [] }
  },
  receive(state, message, context) {
    if (message.kind !== 'poll') {
      state.sent[context.correlation - 1]?.replies.push(message)
      return
    }
    for (const request of context.resources.requests.splice(0)) {
      state.sent.push(request)
      const to: Ref<Message> = refTo(request.to)
      context.send(to, request.message(context.replyRef(state.sent.length)), 2_000)
    }
    context.after(pollMs, { kind: 'poll' })
  }
}

/** A client that sends one request at a time. The simulation runs until the reply arrives. */
export class SimulatedClient {
  readonly #cluster: SimulatedCluster
  readonly #partitions: number
  readonly #outbox: Outbox = { requests: [] }

  constructor(cluster: SimulatedCluster, partitions: number) {
    this.#cluster = cluster
    this.#partitions = partitions
    cluster.client('tester', this.#outbox).start(rootTree({ type: 'actor', name: 'asker', behaviour: requester }))
  }

  put(
    host: string,
    key: Key,
    value: string,
    seen?: CausalContext,
    options: QuorumOptions = {},
    condition: Partial<Pick<PutRequest, 'mode' | 'ifMatch' | 'ttlSeconds' | 'contentType'>> = {}
  ): StoreReply | undefined {
    return this.#coordinator(host, key, replyTo => ({
      ...plainPut({ key, value: Buffer.from(value), replyTo }),
      context: seen,
      options,
      ...condition
    }))
  }

  /** Sends a put without waiting for its reply. @returns the list that receives the reply */
  startPut(
    host: string,
    key: Key,
    value: string | Uint8Array,
    ttlSeconds = 0,
    terms: Partial<PutRequest> = {}
  ): readonly Message[] {
    const message = (replyTo: Ref<any>): PutRequest => ({
      ...plainPut({ key, value: Buffer.from(value), replyTo }),
      ttlSeconds,
      ...terms
    })
    const request: PendingRequest = { to: this.#coordinatorOf(host, key), message, replies: [] }
    this.#outbox.requests.push(request)
    return request.replies
  }

  delete(host: string, key: Key, options: QuorumOptions = {}): StoreReply | undefined {
    return this.#coordinator(host, key, replyTo => ({
      kind: 'delete',
      key,
      context: undefined,
      ifMatch: '',
      options,
      hops: 0,
      replyTo
    }))
  }

  get(host: string, key: Key, options: QuorumOptions = {}): StoreReply | undefined {
    return this.#coordinator(host, key, replyTo => ({ kind: 'get', key, options, hops: 0, replyTo }))
  }

  /** The values that a get returns; undefined if it was refused or timed out. */
  values(host: string, key: Key, options: QuorumOptions = {}): string[] | undefined {
    const reply = this.get(host, key, options)
    if (reply?.kind !== 'got') return undefined
    return reply.siblings.length === 0
      ? []
      : live(decodeSiblings(reply.siblings))
          .map(version => Buffer.from(version.value).toString())
          .sort()
  }

  /** Sets properties of a bucket, and gives them time to spread. */
  setBucket(bucket: string, properties: Partial<BucketProperties>, spreadMs = 3_000, host = 'h1'): Message | undefined {
    const to = addressOf(threadAddressOf(host, 'system'), 'gossip-agent')
    const reply = this.#ask(to, replyTo => ({ kind: 'set-bucket', bucket, properties, replyTo }))
    this.#cluster.clock.run(this.#cluster.clock.now() + spreadMs)
    return reply
  }

  vnode(host: string, key: Key, message: (replyTo: Ref<VnodeReply>) => VnodeMessage): VnodeReply | undefined {
    const partition = partitionOf(positionOf(key), this.#partitions)
    const to = addressOf(threadAddressOf(host, `data-${partition % this.#cluster.threads}`), vnodeNameOf(partition))
    return this.#ask(to, message as PendingRequest['message']) as VnodeReply | undefined
  }

  work(host: string, message: (replyTo: Ref<WorkReply>) => WorkMessage): WorkReply | undefined {
    const to = addressOf(threadAddressOf(host, 'system'), 'work-keeper')
    return this.#ask(to, message as PendingRequest['message']) as WorkReply | undefined
  }

  #coordinator(host: string, key: Key, message: (replyTo: Ref<any>) => CoordinatorMessage): StoreReply | undefined {
    return this.#ask(this.#coordinatorOf(host, key), message) as StoreReply | undefined
  }

  #coordinatorOf(host: string, key: Key): Address {
    const partition = partitionOf(positionOf(key), this.#partitions)
    return addressOf(threadAddressOf(host, `data-${partition % this.#cluster.threads}`), 'coordinator')
  }

  #ask(to: Address, message: PendingRequest['message']): Message | undefined {
    const request: PendingRequest = { to, message, replies: [] }
    this.#outbox.requests.push(request)
    this.#cluster.simulation.runUntil(() => request.replies.length > 0, 4_000, 1)
    return request.replies[0]
  }
}

/**
 * Starts a cluster with a client, and waits until all hosts serve requests. By default no exchanges run, so that they do not repair
 * what a test checks.
 */
export function servingCluster(options: SimulationOptions & { readonly partitions: number; readonly isRepairing?: boolean }): {
  readonly cluster: SimulatedCluster
  readonly client: SimulatedClient
} {
  const weather = { delayMinMs: 0.1, delayMaxMs: 2 }
  const cluster = new SimulatedCluster({ weather, ...(options.isRepairing === true ? {} : { workBehaviours: {} }), ...options })
  for (const { name } of cluster.machines) cluster.start(name)
  const client = new SimulatedClient(cluster, options.partitions)
  const count = cluster.machines.length
  const serves = () =>
    cluster.machines.every(({ name, saved }) => {
      if (saved?.members.length !== count || !saved.members.every(({ standing }) => standing === 'up')) return false
      const reply = client.get(name, probeKey, { level: 'all' })
      return reply?.kind === 'got' && reply.answered === Math.min(options.replicas ?? 3, count / (options.datacenters ?? 1))
    })
  if (!cluster.simulation.runUntil(serves, 120_000, 500)) throw new Error('the cluster does not serve requests')
  return { cluster, client }
}

const probeKey = keyOfText('b', 'probe')
