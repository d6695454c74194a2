import { type ChangesPulled, feedServerOf, type PullChanges } from '../../../actors/feed/feed-protocol.ts'
import { gossipAgentOf } from '../../../actors/membership/gossip-protocol.ts'
import { notesEnd, notesStart } from '../../../actors/vnode/changes/list-keys.ts'
import { type Message, type Ref, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { live } from '../../../model/versions/siblings.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import type { Behaviour } from '../../../runtime/actor.ts'
import { treeOf } from '../../../simulation/clients/client-crew.ts'
import { FeedLedger } from '../../../simulation/checks/feed-ledger.ts'
import { valuesOf } from '../../../simulation/checks/final-reader.ts'
import type { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { servingCluster } from '../serving-cluster.ts'

let askers = 0

/** Sends one request. @returns the list to which its reply will be added */
export function startAsking<R>(cluster: SimulatedCluster, to: Ref<never>, request: Message): R[] {
  const replies: R[] = []
  const behaviour: Behaviour<void, Message> = {
    kind: 'asker',
    start: (_, context) => context.send(to as Ref<Message>, { ...request, replyTo: context.replyRef(1) }, 20_000),
    receive: (_, message) => void replies.push(message as R)
  }
  cluster.simulation.host(`asker-${++askers}`).thread('client', { tree: treeOf(behaviour, undefined) })
  return replies
}

/** Sends one request for changes. @returns the list to which its reply will be added */
export function startPull(
  cluster: SimulatedCluster,
  host: string,
  asked: Pick<PullChanges, 'since' | 'waitMs' | 'share'> & { bucket?: string; prefix?: string }
): ChangesPulled[] {
  const request = { kind: 'pull-changes', bucket: 'b', prefix: '', ...asked }
  return startAsking(cluster, refTo(feedServerOf(threadAddressOf(host, 'data-0'))), request)
}

/** One request for changes, and its reply. */
export function pull(cluster: SimulatedCluster, host: string, since: string, waitMs = 5_000, bucket = 'b'): ChangesPulled {
  const replies = startPull(cluster, host, { since, waitMs, bucket })
  if (!cluster.simulation.runUntil(() => replies.length > 0, 20_000, 10)) throw new Error(`no answer from ${host}`)
  const [reply] = replies
  if (reply!.kind !== 'changes-pulled') throw new Error(JSON.stringify(reply))
  return reply!
}

export function shown(changes: ChangesPulled['changes']): string[] {
  return changes
    .map(({ op, key, siblings }) =>
      `${op} ${key.slice(key.indexOf('\0') + 1)} ${op === 'put' ? valuesOf(siblings).join() : ''}`.trim()
    )
    .sort()
}

/** The keys of the notes on a host's disk, each with its partition. */
export function notesOn(cluster: SimulatedCluster, host: string): (readonly [partition: number, key: Key])[] {
  const { disk } = cluster.machine(host)
  const keysIn = (partition: number): Key[] => [...(disk.pairs(partition)?.keys() ?? [])]
  return disk
    .partitions()
    .flatMap(partition =>
      keysIn(partition).flatMap(key => (key > notesStart && key < notesEnd ? [[partition, key] as const] : []))
    )
}

type Rig = ReturnType<typeof servingCluster>

/** A cluster with a consumer of the bucket `b`, which keeps its position while it is away. */
export class FollowedCluster {
  readonly cluster: Rig['cluster']
  readonly client: Rig['client']
  readonly ledger = new FeedLedger((_, text) => this.#faults.push(text))
  position: string
  readonly #faults: string[] = []

  /** @param before runs before the consumer begins */
  constructor(seed: number, hosts: number, before: (rig: FollowedCluster) => void = () => {}) {
    ;({ cluster: this.cluster, client: this.client } = servingCluster({ seed, hosts, partitions: 8, isRepairing: true }))
    before(this)
    this.position = pull(this.cluster, 'h1', '').position
  }

  /** A host that runs. */
  get host(): string {
    return this.cluster.present.find(({ isRunning }) => isRunning)!.name
  }

  /** Replaces the key's value. */
  set(name: string, value: string, ttlSeconds = 0, host = this.host): void {
    this.client.put(host, keyOfText('b', name), value, undefined, {}, { ttlSeconds, mode: 'set' })
  }

  delete(name: string, host = this.host): void {
    this.client.delete(host, keyOfText('b', name))
  }

  wait(ms: number): void {
    this.cluster.simulation.run(this.cluster.clock.now() + ms)
  }

  /** Waits until all hosts are up, and serve. */
  serve(): void {
    const { cluster, client } = this
    const serves = ({ name, saved }: Rig['cluster']['machines'][number]): boolean =>
      saved?.members.filter(({ state }) => state === 'up').length === cluster.present.length &&
      client.get(name, keyOfText('b', 'probe'), { level: 'all' })?.kind === 'got'
    if (!cluster.simulation.runUntil(() => cluster.present.every(serves), 120_000, 200))
      throw new Error('the cluster does not serve')
  }

  restart(host: string, meanwhile: () => void = () => {}): void {
    this.cluster.stop(host)
    meanwhile()
    this.cluster.start(host)
    this.serve()
  }

  /** All hosts lose their power, and start again. */
  crash(): void {
    for (const { name } of this.cluster.present) this.cluster.kill(name, true)
    for (const { name } of this.cluster.present) this.cluster.start(name)
    this.serve()
  }

  join(): void {
    this.cluster.start(this.cluster.add().name)
    this.serve()
  }

  leave(host: string): void {
    startAsking(this.cluster, gossipAgentOf(host), { kind: 'leave', order: 'begin' } as Message)
    if (!this.cluster.simulation.runUntil(() => !this.cluster.machine(host).isRunning, 180_000, 200))
      throw new Error(`${host} stays`)
    this.serve()
  }

  /** Pulls until the feed has been silent for a while. @param pullsMax fewer leave the consumer behind */
  follow(pullsMax = 100): string[] {
    const found: string[] = []
    for (let count = 0; count < pullsMax; count++) {
      const pulled = pull(this.cluster, this.host, this.position, 2_500)
      this.ledger.take(pulled, pulled.changes.length)
      found.push(...shown(pulled.changes))
      this.position = pulled.position
      if (pulled.changes.length === 0 && pulled.gap === undefined && !pulled.isCurrent) break
    }
    return found.sort()
  }

  /** How the consumer's view differs from the store. */
  faultsOf(names: readonly string[]): string[] {
    const faultOf = (key: Key): string | undefined => {
      const got = this.client.get(this.host, key, { level: 'all' })
      const versions =
        got?.kind !== 'got' || got.siblings.length === 0 ? [] : live(decodeSiblings(got.siblings), this.cluster.clock.wallMs())
      return this.ledger.faultOf(
        key,
        versions.map(({ value }) => Buffer.from(value).toString())
      )
    }
    return [...this.#faults, ...names.flatMap(name => faultOf(keyOfText('b', name)) ?? [])]
  }
}
