import type { ThreadAddress, UndeliveredReason } from '../../../bus/bus.ts'
import type { Key } from '../../../model/key.ts'
import { owedTagOf } from '../../../model/repair/owed.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import type { TimerId } from '../../../runtime/actor.ts'
import type { Metrics } from '../../../runtime/metrics/metrics.ts'
import { linkFullMs, workKeeperOf } from '../../repair/work/work-protocol.ts'
import type { DatacenterView, HostView, RingView } from '../../ring/ring-view.ts'
import type { OwedReply } from '../../vnode/repair/owed-protocol.ts'
import type { AdoptReply, Expedite, SenderTimer } from './adopt-protocol.ts'
import { expedite } from './expedited-keys.ts'
import { OwedNotes, type SenderContext } from './owed-notes.ts'
import { lookMs, Sender, type SenderCounters, type WriteWatcher } from './sender.ts'

/** The notes for a datacenter that was removed. */
interface Removed {
  readonly notes: OwedNotes
  readonly sinceMs: number
  dropped: number
}

/**
 * How long to wait before dropping the writes owed to a removed datacenter. It may have been founded again, and a host that has
 * just come back may learn of the removal first.
 */
const dropAfterMs = 30_000

/** The senders of one coordinator, one for each other datacenter, and their timers. Drops what removed datacenters were owed. */
export class Senders {
  readonly #senders = new Map<string, Sender>()
  readonly #removed = new Map<string, Removed>()
  readonly #counters: SenderCounters
  readonly #nextCorrelation: () => number
  #others: readonly DatacenterView[] = []
  #tags: readonly number[] | undefined
  #ownHosts: readonly HostView[] = []
  #reportedMs = Number.NEGATIVE_INFINITY
  #isLooking = false
  #lookAtMs = 0
  /** How late the recent looks were: the longest delay, which fades. */
  #lagMs = 0
  #wake: { readonly timer: TimerId; readonly atMs: number } | undefined

  /** @param nextCorrelation gives ids that the coordinator uses for nothing else */
  constructor(metrics: Metrics, nextCorrelation: () => number) {
    this.#nextCorrelation = nextCorrelation
    const outcomes = (name: string, help: string) => ({
      adopted: metrics.counter(name, help, { outcome: 'adopted' }),
      missed: metrics.counter(name, help, { outcome: 'missed' })
    })
    const fresh = outcomes('shipments_total', 'Writes sent to another datacenter as soon as they were made')
    const backlog = outcomes('owed_sent_total', 'Writes sent to another datacenter from the backlog')
    this.#counters = { awaited: fresh, fresh, backlog }
    const sum = (figureOf: (sender: Sender) => number) => () =>
      [...this.#senders.values()].reduce((total, sender) => total + figureOf(sender), 0)
    const [keys, bytes] = [sum(sender => sender.keysInFlight), sum(({ window }) => Math.round(window.bytes))]
    metrics.observe('shipments_in_flight', 'Writes in flight to other datacenters', keys)
    const refused = sum(sender => sender.refusedRanges)
    metrics.observe(
      'owed_refused_ranges',
      'Parts of buckets, one in each partition, that another datacenter cannot store',
      refused
    )
    metrics.observe('owed_window_bytes', 'Limit on the bytes in flight to other datacenters', bytes)
  }

  /** Tags of the datacenters for which a minting vnode records an owed write; undefined if there are none. */
  get tags(): readonly number[] | undefined {
    return this.#tags
  }

  /** Other datacenters in the current ring. */
  get others(): readonly DatacenterView[] {
    return this.#others
  }

  takeRing({ hosts, others = [], gone = [] }: RingView, context: SenderContext): void {
    this.#ownHosts = hosts
    this.#others = others
    this.#tags = others.length === 0 ? undefined : others.map(({ dc }) => owedTagOf(dc))
    for (const [dc, sender] of this.#senders) {
      if (others.some(other => other.dc === dc)) continue
      this.#senders.delete(dc)
      sender.close(context)
    }
    for (const other of others) {
      if (!this.#senders.has(other.dc)) this.#senders.set(other.dc, new Sender(other.dc, this.#counters, this.#nextCorrelation))
      this.#senders.get(other.dc)!.takeView(other, context)
    }
    for (const dc of this.#removed.keys()) if (!gone.includes(dc)) this.#removed.delete(dc)
    for (const dc of gone) {
      if (this.#removed.has(dc)) continue
      this.#removed.set(dc, { notes: new OwedNotes(dc, this.#nextCorrelation), sinceMs: context.now(), dropped: 0 })
    }
    if (!this.#isLooking) this.#lookLater(context)
    this.#proceed(context)
  }

  /** Sends a new version, which a vnode of this thread has noted as owed. Those of one turn share a page. */
  send(key: Key, partition: number, siblings: Uint8Array, watcher: WriteWatcher | undefined, context: SenderContext): void {
    if (this.#tags === undefined) return
    const record = { key, siblings, partition, digest: digestOf(siblings) }
    for (const sender of this.#senders.values()) sender.offer(record, watcher)
    if (watcher === undefined) this.#wakeAt(0, context)
    else this.#proceed(context)
  }

  receive(message: AdoptReply | OwedReply | SenderTimer | Expedite, context: SenderContext): void {
    switch (message.kind) {
      case 'send-owed':
        this.#wake = undefined
        break
      case 'look-for-owed':
        this.#look(context)
        break
      case 'expedite':
        expedite(this.#senders.get(message.dc), message, context)
        break
      case 'owed':
        this.#scanned(message, context)
        break
      default:
        for (const sender of this.#senders.values()) sender.replied(message, this.#lagMs, context)
    }
    this.#proceed(context)
  }

  /** @returns whether the message that was not handled is a sender's */
  undelivered(reason: UndeliveredReason, context: SenderContext): boolean {
    const isOwn = [...this.#senders.values()].some(sender => sender.undelivered(reason, context))
    if (isOwn) this.#wakeAt(0, context)
    return isOwn || this.scanFailed(context)
  }

  /** The scan goes on with the next partition. @returns whether the current message is about a page that a scan awaits */
  scanFailed(context: SenderContext): boolean {
    const isOwn = this.#scanned(undefined, context)
    if (isOwn) this.#wakeAt(0, context)
    return isOwn
  }

  unreachable(thread: ThreadAddress, context: SenderContext): void {
    for (const sender of this.#senders.values()) sender.giveUpOn(host => thread.startsWith(`${host}.`), context)
    this.#proceed(context)
  }

  #proceed(context: SenderContext): void {
    for (const sender of this.#senders.values()) this.#wakeAt(sender.proceed(context), context)
  }

  #wakeAt(atMs: number, context: SenderContext): void {
    if (atMs >= (this.#wake?.atMs ?? Number.POSITIVE_INFINITY)) return
    if (this.#wake !== undefined) context.cancel(this.#wake.timer)
    this.#wake = { atMs, timer: context.after(Math.max(0, Math.ceil(atMs - context.now())), { kind: 'send-owed' }) }
  }

  #lookLater(context: SenderContext): void {
    this.#isLooking = this.#senders.size + this.#removed.size > 0
    this.#lookAtMs = context.now() + lookMs
    if (this.#isLooking) context.after(lookMs, { kind: 'look-for-owed' })
  }

  #look(context: SenderContext): void {
    this.#lagMs = Math.max(0.8 * this.#lagMs, Math.min(lookMs, context.now() - this.#lookAtMs))
    for (const sender of this.#senders.values()) sender.look(context)
    for (const { notes, sinceMs } of this.#removed.values()) {
      if (context.now() - sinceMs < dropAfterMs) continue
      notes.look(context)
      notes.read(true, context)
    }
    if (context.now() - this.#reportedMs >= linkFullMs) this.#reportFullLinks(context)
    this.#lookLater(context)
  }

  /** Tells the hosts that lead the bridges: those of the datacenter whose name comes first. */
  #reportFullLinks(context: SenderContext): void {
    const own = this.#ownHosts[0]?.dc ?? ''
    for (const other of this.#others) {
      if (!this.#senders.get(other.dc)!.isLinkFull) continue
      this.#reportedMs = context.now()
      const [leaders, dc] = other.dc < own ? [other.hosts, own] : [this.#ownHosts, other.dc]
      for (const { name } of leaders) context.signal(workKeeperOf(name), { kind: 'link-full', dc })
    }
  }

  /** @returns whether a scan has awaited the page */
  #scanned(page: OwedReply | undefined, context: SenderContext): boolean {
    for (const sender of this.#senders.values()) if (sender.scanned(page, context)) return true
    for (const [dc, removed] of this.#removed) {
      const { notes } = removed
      const found = notes.take(page, context)?.records
      if (found === undefined) continue
      for (const note of found) notes.settle(note, context, true)
      removed.dropped += found.length
      notes.read(true, context)
      if (notes.isScanning || removed.dropped === 0) return true
      context.log.warn({ dc, keys: removed.dropped }, 'dropped the pending writes for a removed datacenter')
      removed.dropped = 0
      return true
    }
    return false
  }
}
