import { refTo } from '../../../bus/bus.ts'
import type { Ref } from '../../../bus/bus.ts'
import type { Key } from '../../../model/key.ts'
import { owedTagOf } from '../../../model/repair/owed.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import type { Counter, Metrics } from '../../../runtime/metrics/metrics.ts'
import type { Context } from '../../../runtime/actor.ts'
import type { CoordinatorMessage } from '../coordinator-protocol.ts'
import type { StoreResources } from '../../vnode/shared/store-resources.ts'
import {
  coordinatorAddressOf,
  type DatacenterView,
  type HostView,
  isReachableDirectly,
  type RingView,
  vnodeAddressOf
} from '../../ring/ring-view.ts'
import type { VnodeMessage } from '../../vnode/vnode-protocol.ts'
import type { AdoptAck, AdoptMessage, AdoptReply } from './adopt-protocol.ts'

type CoordinatorContext = Context<CoordinatorMessage, StoreResources>

/** Follows a write at `each_quorum`, which waits for all datacenters. */
export interface ShipmentWatcher {
  adopted(dc: string, acks: readonly AdoptAck[]): void
  /** The datacenter does not have the write, as far as is known. */
  withheld(dc: string, why: string): void
}

/** A new version on its way to the other datacenters. */
interface Shipment {
  readonly key: Key
  readonly partition: number
  readonly digest: number
  readonly deadlineMs: number
  /** One leg per datacenter; undefined once that datacenter has answered. */
  readonly to: (Leg | undefined)[]
  readonly minter: HostView
  readonly watcher: ShipmentWatcher | undefined
}

interface Leg {
  readonly dc: string
  readonly tag: number
  readonly host: string
}

/** Limit on shipments in flight. Writes beyond it are left to the replication agent, which finds them by their owed notes. */
const shipmentsMax = 2_048
/** A shipment that is not answered within this time is left to the replication agent as well. */
const shipMsMax = 2_000
/** After this many failures in a row, only one shipment in `pausedSendsOneIn` is sent to a datacenter until one succeeds. */
const failuresBeforePause = 16
const pausedSendsOneIn = 64

/**
 * Sends new versions to the other datacenters at once, and clears the owed notes of those that arrived. This is only an
 * optimisation: a write that is not confirmed stays noted, and the replication agent delivers it. Records and timers are
 * therefore not kept here, and if a datacenter is away, the only cost to a write is its note.
 */
export class Shipments {
  readonly #inFlight = new Map<number, Shipment>()
  readonly #failures = new Map<string, number>()
  readonly #sent: Counter
  readonly #missed: Counter
  readonly #slots: number
  #tries = 0
  /** Other datacenters in the current ring. */
  #others: readonly DatacenterView[] = []
  #tags: readonly number[] | undefined

  /** @param slots an id and a slot share one correlation id: id × slots + slot */
  constructor(metrics: Metrics, slots: number) {
    this.#slots = slots
    this.#sent = metrics.counter('shipments_total', 'Writes sent to another datacenter as soon as they were made', {
      outcome: 'adopted'
    })
    this.#missed = metrics.counter('shipments_total', 'Writes sent to another datacenter as soon as they were made', {
      outcome: 'missed'
    })
    metrics.observe('shipments_in_flight', 'Writes on their way to other datacenters', () => this.#inFlight.size)
  }

  takeRing({ others = [] }: RingView): void {
    this.#others = others
    this.#tags = others.length === 0 ? undefined : others.map(({ dc }) => owedTagOf(dc))
  }

  /** Tags of the datacenters for which a minting vnode records an owed write; undefined if there are none. */
  get tags(): readonly number[] | undefined {
    return this.#tags
  }

  get others(): readonly DatacenterView[] {
    return this.#others
  }

  /**
   * @param id unique id of the write
   * @param minter host whose vnode has recorded what is owed
   */
  ship(
    id: number,
    what: { readonly key: Key; readonly partition: number; readonly siblings: Uint8Array; readonly deadlineMs: number },
    minter: HostView,
    watcher: ShipmentWatcher | undefined,
    context: CoordinatorContext
  ): void {
    this.expire(context)
    const { key, partition, siblings } = what
    const isFull = this.#inFlight.size >= shipmentsMax
    const to = this.#others.map((other, slot): Leg | undefined => {
      if (watcher === undefined && (isFull || this.#isPaused(other.dc))) return undefined
      const host = hostFor(other, partition, id)
      if (host === undefined) {
        watcher?.withheld(other.dc, 'none of its hosts can be reached')
        return undefined
      }
      const replyTo = context.replyRef<AdoptReply>(id * this.#slots + slot)
      context.send<AdoptMessage>(
        refTo<CoordinatorMessage>(coordinatorAddressOf(host, partition)),
        { kind: 'adopt', key, siblings, replyTo },
        shipMsMax
      )
      return { dc: other.dc, tag: this.#tags![slot]!, host: host.name }
    })
    if (to.every(leg => leg === undefined)) return
    const deadlineMs = Math.min(what.deadlineMs, context.now() + shipMsMax)
    this.#inFlight.set(id, { key, partition, digest: digestOf(siblings), deadlineMs, to, minter, watcher })
  }

  replied(correlation: number, reply: AdoptReply, context: CoordinatorContext): void {
    const id = Math.floor(correlation / this.#slots)
    const shipment = this.#inFlight.get(id)
    const leg = shipment?.to[correlation % this.#slots]
    if (shipment === undefined || leg === undefined) return
    if (reply.kind === 'not-adopted') return this.#miss(id, shipment, correlation % this.#slots, reply.fault.detail)
    this.#failures.delete(leg.dc)
    this.#sent.add()
    const { key, partition, digest, minter } = shipment
    const vnode: Ref<VnodeMessage> = refTo(vnodeAddressOf(minter, partition))
    context.signal(vnode, { kind: 'owed-delivered', tag: leg.tag, key, digest })
    this.#drop(id, shipment, correlation % this.#slots)
    shipment.watcher?.adopted(leg.dc, reply.acks)
  }

  /** A shipment was not delivered. @returns whether the correlation id belongs to a shipment */
  undelivered(correlation: number, why: string): boolean {
    const id = Math.floor(correlation / this.#slots)
    const shipment = this.#inFlight.get(id)
    if (shipment?.to[correlation % this.#slots] === undefined) return false
    this.#miss(id, shipment, correlation % this.#slots, why)
    return true
  }

  unreachable(thread: string): void {
    for (const [id, shipment] of this.#inFlight) {
      for (const [slot, leg] of shipment.to.entries())
        if (leg !== undefined && thread.startsWith(`${leg.host}.`))
          this.#miss(id, shipment, slot, `${leg.host} cannot be reached`)
    }
  }

  /**
   * Drops shipments that have timed out. They are ordered by start time, so one with a shorter deadline may wait a little
   * longer.
   */
  expire(context: CoordinatorContext): void {
    const nowMs = context.now()
    for (const [id, shipment] of this.#inFlight) {
      if (shipment.deadlineMs > nowMs) return
      for (const [slot, leg] of shipment.to.entries())
        if (leg !== undefined) this.#miss(id, shipment, slot, `${leg.host} did not answer in time`)
    }
  }

  #isPaused(dc: string): boolean {
    return (this.#failures.get(dc) ?? 0) >= failuresBeforePause && ++this.#tries % pausedSendsOneIn !== 0
  }

  #miss(id: number, shipment: Shipment, slot: number, why: string): void {
    const { dc } = shipment.to[slot]!
    this.#failures.set(dc, (this.#failures.get(dc) ?? 0) + 1)
    this.#missed.add()
    this.#drop(id, shipment, slot)
    shipment.watcher?.withheld(dc, why)
  }

  #drop(id: number, shipment: Shipment, slot: number): void {
    shipment.to[slot] = undefined
    if (shipment.to.every(leg => leg === undefined)) this.#inFlight.delete(id)
  }
}

/** A reachable owner, a different one for each write. If there is none, any host that can forward the record to the owners. */
function hostFor({ hosts, owners }: DatacenterView, partition: number, turn: number): HostView | undefined {
  const own = owners[partition] ?? []
  for (let step = 0; step < own.length; step++) {
    const host = hosts[own[(turn + step) % own.length]!]
    if (host !== undefined && isReachableDirectly(host)) return host
  }
  return own.length === 0 ? undefined : hosts.find(host => host.state === 'up' && host.isDirect)
}
