import assert from 'node:assert/strict'
import type { RingNews } from '../../actors/ring/ring-news.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import { type KeyStore, StoreCore } from '../../api/requests/store-core.ts'
import { addressOf, type Envelope, hostOf, refTo, threadAddressOf } from '../../bus/bus.ts'
import type { Key } from '../../model/key.ts'
import { merge, type Siblings } from '../../model/versions/siblings.ts'
import { decodeSiblings, encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { undeliveredMessage } from '../../runtime/scheduling/signal.ts'
import { withHostChanges } from '../actors/host-views.ts'
import { MemoryHosts, userKeyOf } from './memory-hosts.ts'

/**
 * Hosts that replicate only as far as a quorum requires, so that a read of other owners misses a write. Their messages to each
 * other are held, and delivered one by one until the request has its reply. The others fail. The test decides who is down.
 */
export class SessionRig {
  readonly cluster: MemoryHosts
  readonly datacenters: readonly Datacenter[]
  /** Chooses coordinators, and the order of messages. */
  random = (): number => 0
  table: RingNews['table'] = {}
  readonly #held: Envelope[] = []

  /** @param datacenters the names of the hosts in each */
  constructor(...datacenters: readonly (readonly string[])[]) {
    const members = Object.fromEntries(datacenters.flatMap((names, at) => names.map(name => [name, { dc: `dc${at + 1}` }])))
    this.cluster = new MemoryHosts({ hosts: datacenters.flat(), members })
    this.datacenters = datacenters.map(names => new Datacenter(this, names))
    for (const host of datacenters.flat()) this.cluster.network.detach(threadAddressOf(host, 'system'))
    this.cluster.onSend = (host, envelope) => {
      const { to, message } = envelope
      if (message.replyTo === undefined || hostOf(to.address) === host) return message
      if (message.kind === 'adopt') this.#fail(envelope)
      else this.#held.push(envelope)
      return undefined
    }
  }

  /** Starts over without keys, and with all hosts up. @param usual R and W of the bucket `b` */
  reset(usual: number, random: () => number): void {
    this.cluster.checkCrashes()
    this.random = random
    this.table = { b: { version: 1, writer: 'a', properties: { r: usual, w: usual } } }
    this.cluster.empty()
    this.cluster.requests.length = 0
    for (const datacenter of this.datacenters) datacenter.away = []
  }

  /** Runs the hosts until the request of a core has ended. */
  async served<T>(request: Promise<T>): Promise<T> {
    const { cluster } = this
    let isSettled = false
    const settled = (): boolean => (isSettled = true)
    request.then(settled, settled)
    for (const startMs = cluster.clock.now(); ; ) {
      cluster.clock.advance(0)
      await Promise.resolve()
      if (isSettled) break
      assert.ok(cluster.clock.now() - startMs < 10_000, 'the request ends')
      const [next] = this.#held.splice(Math.floor(this.random() * this.#held.length), 1)
      if (next === undefined) cluster.clock.step()
      else cluster.send(next.to, next.message, next.budgetMs)
    }
    while (this.#held.length > 0) {
      this.#fail(this.#held.shift()!)
      cluster.clock.advance(0)
    }
    return request
  }

  #fail({ message }: Envelope): void {
    this.cluster.send(message.replyTo!, undeliveredMessage('overloaded'))
  }
}

/** The hosts of one datacenter, behind the core of a door. */
export class Datacenter implements KeyStore {
  view: RingView
  readonly #rig: SessionRig
  readonly #names: readonly string[]
  readonly #whole: RingView
  readonly #core: StoreCore
  #away: readonly string[] = []

  constructor(rig: SessionRig, names: readonly string[]) {
    const { cluster } = rig
    this.#rig = rig
    this.#names = names
    this.view = this.#whole = cluster.newsOf(names[0]!)!.view
    this.#core = new StoreCore({ bus: cluster.doorBus(`door-${names[0]}`), clock: cluster.clock, random: () => rig.random() })
  }

  readonly get: KeyStore['get'] = (...request) => this.#rig.served(this.#core.get(...request))
  readonly put: KeyStore['put'] = (...request) => this.#rig.served(this.#core.put(...request))
  readonly delete: KeyStore['delete'] = (...request) => this.#rig.served(this.#core.delete(...request))

  /** Hosts that the door and the coordinators take for down. */
  get away(): readonly string[] {
    return this.#away
  }

  set away(names: readonly string[]) {
    this.#away = names
    this.#show(withHostChanges(this.#whole, Object.fromEntries(names.map(name => [name, { state: 'down' }]))))
  }

  ownersOf(key: Key): readonly string[] {
    return this.view.owners[this.#rig.cluster.partitionOf(key)]!.map(index => this.view.hosts[index]!.name)
  }

  /** What the hosts have of the key, hints included. */
  copiesOf(key: Key): { readonly host: string; readonly storedKey: Key; readonly siblings: Siblings }[] {
    const { cluster } = this.#rig
    return this.#names.flatMap(host =>
      [...(cluster.hosts.get(host)!.disk.pairs(cluster.partitionOf(key)) ?? [])]
        .filter(([storedKey]) => userKeyOf(storedKey) === key)
        .map(([storedKey, record]) => ({ host, storedKey, siblings: decodeSiblings(record) }))
    )
  }

  /** Gives the key's owners all copies in this datacenter, and those given. */
  repair(key: Key, others: readonly { readonly siblings: Siblings }[] = []): void {
    const copies = [...this.copiesOf(key), ...others].map(({ siblings }) => siblings)
    if (copies.length === 0) return
    for (const owner of this.ownersOf(key)) this.#rig.cluster.plant(owner, key, encodeSiblings(copies.reduce(merge)))
  }

  /** Leaves no trace of the key, as a delete does once all owners have seen it. */
  purge(key: Key): void {
    for (const { host, storedKey } of this.copiesOf(key)) this.#rig.cluster.plant(host, storedKey, undefined)
  }

  /** The host returns empty, under a new identity. */
  loseDisk(name: string): void {
    this.#rig.cluster.empty([name])
    this.#show({ ...withHostChanges(this.view, { [name]: { uid: 21 } }), lost: 1 })
  }

  #show(view: RingView): void {
    const { cluster, table } = this.#rig
    this.view = view
    this.#core.setView(view)
    for (const host of this.#names) {
      const news: RingNews = { kind: 'ring', view: { ...view, revision: cluster.newsOf(host)!.view.revision }, table }
      cluster.send(refTo(addressOf(threadAddressOf(host, 'data-0'), 'coordinator')), news)
    }
    cluster.clock.advance(0)
  }
}
