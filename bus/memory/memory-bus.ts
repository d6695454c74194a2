import { actorOf, addressOf, type Envelope, everyHost, hostOf, type ThreadAddress, threadOf } from '../bus.ts'
import type { OutboxOptions } from '../delivery/outbox.ts'
import { type Codec, codecRegistry } from '../codec.ts'
import { isNoteAlone } from '../encoding/frame.ts'
import { type Cargo, MemoryBus, type MemoryEnd } from './memory-thread.ts'

export type { MemoryBus } from './memory-thread.ts'

/** Conditions on a link between two hosts. Probabilities are from 0 to 1. */
export interface LinkWeather {
  readonly delayMinMs: number
  readonly delayMaxMs: number
  /** Probability that a batch is lost. */
  readonly loss: number
  /** Probability that a batch arrives twice. Both go to one run of a thread, since no real transport delivers again to the next. */
  readonly duplication: number
  /** Probability that a batch is delivered out of order. Otherwise a link keeps the order. */
  readonly reordering: number
  /**
   * Probability that a batch takes a new route between two threads. Earlier batches on the old route then arrive late or never.
   * Default: 0.
   */
  readonly rerouting?: number
}

/** Maximum extra delay of a batch that stayed on an abandoned route. */
const lateMsMax = 2_000

export interface MemoryNetworkOptions {
  /** Runs `fn` after `delayMs`. Calls with equal delays run in the order in which they were scheduled. */
  readonly schedule: (delayMs: number, fn: () => void) => void
  /** 0 ≤ x < 1. */
  readonly random: () => number
  readonly codec?: Codec
  /** Initial conditions on all links; default: no delay, no faults. */
  readonly weather?: Partial<LinkWeather>
  /**
   * Whether messages are encoded and decoded as on the wire; default true. Off is faster, but sender and receiver share the
   * message objects.
   */
  readonly encode?: boolean
  /** Time in ms on the clock of `schedule`, used to time out waits for credit. Default: the machine's clock. */
  readonly now?: () => number
  /**
   * Limits on data in flight to one receiver, and on data that waits for credit; default `limits`. They have no effect without
   * `encode`.
   */
  readonly credit?: Pick<OutboxOptions, 'creditBytesMax' | 'heldBytesMax'>
  /** Whether a sender is told if nothing listens at the thread it sent to, as a NATS server does; default true. */
  readonly unreachableHints?: boolean
  /** Called for each frame or message that cannot be decoded. */
  readonly onMalformed?: (error: Error) => void
}

/**
 * Sees each message between two threads as it is sent.
 * @param deliver sends the message over its link after all, even if its sender has died since
 * @returns true to take the message: it is lost unless `deliver` is called
 */
export type Interceptor = (from: ThreadAddress, envelope: Envelope, deliver: () => void) => boolean

/** Batches held for a paused host, or on one link. As with a full socket buffer, further ones are lost. */
const heldBatchesMax = 65_536

const calm: LinkWeather = Object.freeze({ delayMinMs: 0, delayMaxMs: 0, loss: 0, duplication: 0, reordering: 0 })

/** A narrow line in one direction, which several links share. Batches queue for it in order, and none is dropped. */
export interface Line {
  /** A change applies to the batches that are sent afterwards. `Infinity`: no limit. */
  bytesPerSecond: number
  /** All bytes that were sent, including those that still queue. */
  bytes: number
  /** When the last of them will have left the queue. */
  freeAtMs: number
}

interface Link {
  readonly from: string
  readonly to: string
  weather: LinkWeather
  isCut: boolean
  /** Number of calls of `hold` that still apply, and the batches that wait for their end. */
  holds: number
  readonly held: Batch[]
  line: Line | undefined
  /** Batches in flight that keep their order. Each arrival takes the oldest one, whichever batch it was scheduled for. */
  readonly inFlight: Batch[]
}

interface Batch {
  readonly link: Link
  readonly to: ThreadAddress
  readonly from: ThreadAddress
  readonly cargo: Cargo
  /** Number of the flush that sent the batch. */
  readonly flush: number | undefined
  /** The batch has lost its place in the order of its link. */
  isOvertaken: boolean
  /** Shared with a duplicate: who got the first of the two. */
  twins: { receiver?: MemoryBus } | undefined
}

/**
 * A simulated network in one process. Time and randomness come from the caller, so a run with the same inputs repeats exactly. As
 * on the wire, a batch is delayed, lost or duplicated as a whole. Threads of one host also have a link, from the host to itself,
 * which partitions do not affect.
 */
export class MemoryNetwork {
  readonly #options: MemoryNetworkOptions
  readonly #end: MemoryEnd
  readonly #threads = new Map<ThreadAddress, MemoryBus>()
  readonly #links = new Map<string, Map<string, Link>>()
  readonly #isolated = new Set<string>()
  /** Links by sending and receiving thread, so that addresses are not parsed for each batch. */
  readonly #routes = new Map<ThreadAddress, Map<ThreadAddress, Link>>()
  readonly #held = new Map<string, Batch[]>()
  readonly #lateMs = new Map<string, number>()
  #weather: LinkWeather
  #lives = 0
  #interceptor: Interceptor | undefined

  constructor(options: MemoryNetworkOptions) {
    this.#options = options
    this.#end = {
      codec: options.codec ?? codecRegistry(),
      encode: options.encode !== false,
      now: options.now ?? (() => performance.now()),
      outbox: options.credit ?? {},
      // Spaced out, since one life may open many accounts.
      nextLife: () => (this.#lives = (this.#lives + 65_536) >>> 0),
      onMalformed: options.onMalformed,
      intercepts: (from, envelope) => this.#interceptor?.(from, envelope, this.#lateDelivery(from, envelope)) === true,
      dispatch: (from, to, cargo, flush) => this.#dispatch(from, to, cargo, flush),
      release: bus => this.#release(bus)
    }
    this.#weather = { ...calm, ...options.weather }
  }

  /** Connects a thread. An earlier one with the same address is detached. */
  bus(thread: ThreadAddress): MemoryBus {
    this.detach(thread)
    const bus = new MemoryBus(thread, this.#end)
    this.#threads.set(thread, bus)
    return bus
  }

  /** Simulates the death of a thread: its queued messages are lost, and messages in flight to it are not delivered. */
  detach(thread: ThreadAddress): void {
    this.#threads.get(thread)?.abandon()
    this.#threads.delete(thread)
  }

  #release(bus: MemoryBus): void {
    if (this.#threads.get(bus.thread) === bus) this.#threads.delete(bus.thread)
  }

  /** Lets a function hold back or drop single messages. There is only one at a time. */
  intercept(interceptor: Interceptor | undefined): void {
    this.#interceptor = interceptor
  }

  /** As with a duplicate, a message that is late never reaches a later run of the thread to which it was sent. */
  #lateDelivery(from: ThreadAddress, envelope: Envelope): () => void {
    const to = threadOf(envelope.to.address)
    const receiver = this.#threads.get(to)
    return () => (this.#threads.get(to) === receiver ? this.#dispatch(from, to, [envelope], undefined) : undefined)
  }

  /** Changes all links, including those between hosts that have not communicated yet. */
  setWeather(weather: Partial<LinkWeather>): void {
    this.#weather = { ...this.#weather, ...weather }
    for (const links of this.#links.values()) for (const link of links.values()) link.weather = { ...link.weather, ...weather }
  }

  /** Changes one link in one direction. */
  setLinkWeather(fromHost: string, toHost: string, weather: Partial<LinkWeather>): void {
    const link = this.#link(fromHost, toHost)
    link.weather = { ...link.weather, ...weather }
  }

  linkWeather(fromHost: string, toHost: string): LinkWeather {
    return this.#link(fromHost, toHost).weather
  }

  /** Adds this much to each round trip between the host and any other, half in each direction. 0 reverts it. */
  setLate(host: string, roundTripMs: number): void {
    if (roundTripMs === 0) this.#lateMs.delete(host)
    else this.#lateMs.set(host, roundTripMs / 2)
  }

  /** Leads all traffic from some hosts to others over one line. The other direction is not affected. */
  narrow(fromHosts: readonly string[], toHosts: readonly string[], bytesPerSecond: number): Line {
    if (!this.#end.encode) throw new Error('messages that are not encoded have no size: create the network with encode')
    const line = { bytesPerSecond, bytes: 0, freeAtMs: 0 }
    for (const from of fromHosts) for (const to of toHosts) this.#link(from, to).line = line
    return line
  }

  /** Blocks all traffic from one host to the other, including batches in flight. The other direction is not affected. */
  cut(fromHost: string, toHost: string): void {
    this.#link(fromHost, toHost).isCut = true
  }

  /** Reverts `cut`. */
  mend(fromHost: string, toHost: string): void {
    this.#link(fromHost, toHost).isCut = false
  }

  /**
   * A cut that the connection outlasts: batches from one host to the other wait, and their sender is not told.
   * @returns a function that ends it. The batches then arrive in order, even at a later run of their thread, as through a broker.
   */
  hold(fromHost: string, toHost: string): () => void {
    const link = this.#link(fromHost, toHost)
    link.holds++
    return () => {
      if (--link.holds === 0) for (const batch of link.held.splice(0)) this.#arrive(batch)
    }
  }

  /** Cuts all links between hosts of different groups, in both directions. Hosts in no group keep their links. */
  partition(groups: readonly (readonly string[])[]): void {
    for (const group of groups) {
      for (const other of groups) {
        if (group === other) continue
        for (const from of group) for (const to of other) this.cut(from, to)
      }
    }
  }

  /** Cuts a host off from all others, in both directions. Its own threads can still reach each other. */
  isolate(host: string): void {
    this.#isolated.add(host)
  }

  /** The host stops receiving. Arriving batches wait for `resume`, and their senders are not told. */
  pause(host: string): void {
    if (!this.#held.has(host)) this.#held.set(host, [])
  }

  /** Delivers the batches that have waited, in order. */
  resume(host: string): void {
    const held = this.#held.get(host)
    this.#held.delete(host)
    if (held === undefined) return
    for (const batch of held) this.#options.schedule(0, () => this.#arrive(batch))
  }

  /** Reverts all cuts, partitions and isolations. Link conditions stay. */
  heal(): void {
    this.#isolated.clear()
    for (const links of this.#links.values()) for (const link of links.values()) link.isCut = false
  }

  /** Whether a batch could pass from one host to the other now, random loss aside. */
  isOpen(fromHost: string, toHost: string): boolean {
    return fromHost === toHost || this.#passes(this.#link(fromHost, toHost))
  }

  #passes(link: Link): boolean {
    if (link.from === link.to) return true
    return !link.isCut && (this.#isolated.size === 0 || !(this.#isolated.has(link.from) || this.#isolated.has(link.to)))
  }

  #link(from: string, to: string): Link {
    let links = this.#links.get(from)
    if (links === undefined) {
      links = new Map()
      this.#links.set(from, links)
    }
    let link = links.get(to)
    if (link === undefined) {
      link = { from, to, weather: this.#weather, isCut: false, holds: 0, held: [], line: undefined, inFlight: [] }
      links.set(to, link)
    }
    return link
  }

  /** @returns undefined if `to` addresses every host */
  #route(from: ThreadAddress, to: ThreadAddress): Link | undefined {
    let routes = this.#routes.get(from)
    if (routes === undefined) this.#routes.set(from, (routes = new Map()))
    let link = routes.get(to)
    if (link === undefined) {
      if (hostOf(to) === everyHost) return undefined
      routes.set(to, (link = this.#link(hostOf(from), hostOf(to))))
    }
    return link
  }

  #dispatch(from: ThreadAddress, to: ThreadAddress, cargo: Cargo, flush: number | undefined): void {
    const link = this.#route(from, to)
    if (link === undefined) {
      const tail = to.slice(everyHost.length)
      for (const thread of [...this.#threads.keys()]) {
        if (thread !== from && thread.endsWith(tail))
          this.#dispatch(from, thread, Buffer.isBuffer(cargo) ? cargo : readdressed(cargo, thread), flush)
      }
      return
    }
    if (!this.#passes(link)) return
    const { weather } = link
    if (this.#happens(weather.loss)) return
    const batch: Batch = { link, from, to, cargo, flush, isOvertaken: false, twins: undefined }
    this.#sendOff(batch)
    if (!this.#happens(weather.duplication)) return
    // As on the wire, a duplicate is another object: actors know a message that they have put off by its identity.
    const copy = Buffer.isBuffer(cargo) ? cargo : cargo.map(each => ({ ...each, message: { ...each.message } }))
    batch.twins = {}
    this.#sendOff({ ...batch, cargo: copy })
  }

  #sendOff(batch: Batch): void {
    const { link } = batch
    const { delayMinMs, delayMaxMs, reordering, rerouting = 0 } = link.weather
    if (this.#happens(rerouting)) this.#overtake(batch)
    const travelMs = delayMaxMs > delayMinMs ? delayMinMs + this.#options.random() * (delayMaxMs - delayMinMs) : delayMinMs
    const delayMs = travelMs + this.#latenessMs(link) + this.#enterLine(batch)
    if (this.#happens(reordering)) {
      this.#options.schedule(delayMs, () => this.#arrive(batch))
      return
    }
    link.inFlight.push(batch)
    this.#options.schedule(delayMs, () => {
      const oldest = link.inFlight.shift()
      if (oldest?.isOvertaken === false) this.#arrive(oldest)
    })
  }

  #latenessMs({ from, to }: Link): number {
    if (this.#lateMs.size === 0 || from === to) return 0
    return (this.#lateMs.get(from) ?? 0) + (this.#lateMs.get(to) ?? 0)
  }

  /** @returns the time until the batch's last byte has left the queue of its line, in ms */
  #enterLine({ link: { line }, cargo }: Batch): number {
    if (line === undefined) return 0
    const nowMs = this.#end.now()
    line.bytes += cargo.length
    line.freeAtMs = Math.max(line.freeAtMs, nowMs) + (1000 * cargo.length) / line.bytesPerSecond
    return line.freeAtMs - nowMs
  }

  /**
   * The threads switch to another route, as when a direct link opens or breaks. Half of the batches in flight between them are
   * lost with the old route, and the others arrive late.
   */
  #overtake({ link, from, to }: Batch): void {
    for (const batch of link.inFlight) {
      if (batch.from !== from || batch.to !== to || batch.isOvertaken) continue
      batch.isOvertaken = true
      if (this.#happens(0.5)) continue
      const delayMs = link.weather.delayMaxMs + this.#options.random() ** 2 * lateMsMax
      this.#options.schedule(delayMs, () => this.#arrive(batch))
    }
  }

  #arrive(batch: Batch): void {
    const { link, from, to, cargo, flush } = batch
    if (!this.#passes(link)) return
    if (link.holds > 0 || this.#held.size > 0) {
      const held = link.holds > 0 ? link.held : this.#held.get(link.to)
      if (held !== undefined) {
        if (held.length < heldBatchesMax) held.push(batch)
        return
      }
    }
    const bus = this.#threads.get(to)
    if (bus?.listening === true) {
      if (batch.twins === undefined || (batch.twins.receiver ??= bus) === bus) bus.take(cargo)
      return
    }
    if (this.#options.unreachableHints === false || (Buffer.isBuffer(cargo) && isNoteAlone(cargo))) return
    // The hint comes from the sender's side. It takes as long as the link, but is not subject to random loss again.
    this.#options.schedule(link.weather.delayMinMs, () => {
      if (this.#passes(link)) this.#threads.get(from)?.hint(to, flush)
    })
  }

  /** Consumes a random number only if the probability is above 0, so that links without faults use none. */
  #happens(chance: number): boolean {
    return chance > 0 && this.#options.random() < chance
  }
}

function readdressed(envelopes: readonly Envelope[], thread: ThreadAddress): readonly Envelope[] {
  return envelopes.map(envelope => ({
    ...envelope,
    to: { ...envelope.to, address: addressOf(thread, actorOf(envelope.to.address)) }
  }))
}
