import type { StoreReply, StoreRequest } from '../../../actors/coordinator/coordinator-protocol.ts'
import { periodDefaults, type Periods } from '../../../actors/ring/periods.ts'
import { actorOf, addressOf, hostOf, type Ref, refTo, threadAddressOf } from '../../../bus/bus.ts'
import type { BucketProperties } from '../../../model/bucket-properties.ts'
import { ballotOf, compareBallots, isIntent } from '../../../model/consistent/ballot.ts'
import { type Key, keyOfText, lockBucket } from '../../../model/key.ts'
import { decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import type { Behaviour } from '../../../runtime/actor.ts'
import type { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import type { SeenMessage } from '../../../simulation/cluster/watched-system.ts'
import { rootTree } from '../repair/root-tree.ts'
import { type SimulatedClient, servingCluster } from '../serving-cluster.ts'
import { kindOf, MessageRules } from './message-rules.ts'

export interface RaceSetting {
  /** Default 3. All of them own all keys. */
  readonly hosts?: number
  /** Whether the keys are locks; default false. */
  readonly hasLocks?: boolean
  /** Default: those of a consistent bucket. */
  readonly properties?: Partial<BucketProperties>
}

/** A request on its way. */
export interface Call {
  readonly host: string
  readonly withinMs: number
  readonly requestOf: (replyTo: Ref<StoreReply>) => StoreRequest
  reply?: StoreReply
}

const caller: Behaviour<object, StoreReply, undefined, Call> = {
  kind: 'caller',
  start(_, context) {
    const { host, withinMs, requestOf } = context.resources
    const coordinator = refTo<StoreRequest>(addressOf(threadAddressOf(host, 'data-0'), 'coordinator'))
    context.send(coordinator, requestOf(context.replyRef(1)), withinMs)
    return {}
  },
  receive(_, reply, context) {
    context.resources.reply = reply
  }
}

/** Floors are always due, so that one can begin at any line. Exchanges are never due by themselves. */
export const racePeriods: Periods = { ...periodDefaults, floors: { roundMs: 10, pauseMsMax: 10 }, haste: 1e-5, settleMs: 5 }

/** Real hosts with one partition of a bucket, which repair and purge only when they are told to. */
export class RaceCluster {
  readonly cluster: SimulatedCluster
  readonly rules = new MessageRules()
  readonly #client: SimulatedClient
  readonly #bucket: string
  /** The votes that each host has asked for since the last `takeVotes`. */
  readonly #votes = new Map<string, string[]>()
  /** While this is false, the floor agent does not learn of tombstones. */
  #mayPurge = false
  #calls = 0

  constructor({ hosts = 3, hasLocks = false, properties = { type: 'consistent' } }: RaceSetting) {
    const weather = { delayMinMs: 0.2, delayMaxMs: 0.2 }
    const options = { seed: 1, hosts, threads: 1, partitions: 1, weather, isRepairing: true, periods: racePeriods }
    const { cluster, client } = servingCluster({ replicas: hosts, defaults: properties, ...options })
    this.cluster = cluster
    cluster.clock.hasWholeWallMs = properties.type !== 'consistent'
    this.#client = client
    this.#bucket = hasLocks ? lockBucket : 'races'
    cluster.simulation.watch(seen => this.#note(seen))
    cluster.network.intercept((from, envelope, deliver) =>
      envelope.message.kind === 'want-floor' ? !this.#mayPurge : this.rules.intercept(from, envelope, deliver)
    )
  }

  get hosts(): string[] {
    return this.cluster.machines.map(({ name }) => name)
  }

  keyOf(name: string): Key {
    return keyOfText(this.#bucket, name)
  }

  wait(ms: number): void {
    this.cluster.simulation.run(this.cluster.clock.now() + ms)
  }

  start(call: Call): void {
    this.cluster.client(`caller${++this.#calls}`, call).start(rootTree({ type: 'actor', name: 'caller', behaviour: caller }))
  }

  /** Runs until the reply has come. @returns undefined if there is none by the deadline */
  finish(call: Call): StoreReply | undefined {
    this.cluster.simulation.runUntil(() => call.reply !== undefined, call.withinMs + 200, 1)
    return call.reply
  }

  /** Runs until one round for a floor has begun. @throws {Error} none begins */
  startPurge(): void {
    this.#mayPurge = true
    if (!this.cluster.simulation.runUntil(() => !this.#mayPurge, 100, 1)) throw new Error('the first owner has nothing to purge')
  }

  /** Begins the exchanges that this host leads: those with the hosts after it. */
  startRepair(host: string): void {
    this.#client.work(host, replyTo => ({ kind: 'run', kinds: ['exchange'], replyTo }))
  }

  /** The versions on a host's disk, by rising ballot. Each is a value, `deleted` or `intent`. */
  versionsOn(host: string, key: Key): string[] {
    const record = this.cluster.machine(host).disk.pairs(0)?.get(key) ?? new Uint8Array(0)
    return [...decodeSiblingsOrEmpty(record).versions]
      .sort((a, b) => compareBallots(ballotOf(a), ballotOf(b)))
      .map(version => (isIntent(version) ? 'intent' : version.tombstone ? 'deleted' : Buffer.from(version.value).toString()))
  }

  takeVotes(host: string): string[] {
    return this.#votes.get(host)?.splice(0) ?? []
  }

  #note({ from, to, message }: SeenMessage): void {
    if (message.kind === 'prepare-floor') this.#mayPurge = false
    if (from === undefined || actorOf(from) !== 'coordinator' || !['vote', 'confirm'].includes(message.kind)) return
    const host = hostOf(from)
    // Each round of votes has exactly one message to the host's own vnode.
    if (hostOf(to.address) !== host) return
    const isAlone = 'basis' in message && message.basis !== undefined
    this.#votes.set(host, [...(this.#votes.get(host) ?? []), isAlone ? 'value-alone' : kindOf(message)])
  }
}
