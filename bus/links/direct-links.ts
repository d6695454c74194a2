import { hostOf, type ThreadAddress } from '../bus.ts'
import { isRefusal } from '../nats/nats-connect.ts'
import { NatsLink } from '../nats/nats-link.ts'
import { assert } from '../../model/assertion.ts'
import { backoffMs } from '../../model/backoff.ts'
import type { PeerConnection } from '../../model/membership/peer-connection.ts'
import { clearInterval, performance, setInterval } from '../real-time.ts'
import { lingering } from '../nats/server-waits.ts'
import type { TlsMaterial } from '../nats/nats-tls.ts'

/** Where a thread accepts direct connections, see `endpoint.ts`. */
export interface LinkAddress {
  /** `nats://host:port` */
  readonly url: string
  readonly user?: string | undefined
  readonly password?: string | undefined
  /**
   * True if the thread runs a release without endpoints. The address is then that of its host's nats-server, which at least
   * reports at once if the thread is not listening.
   */
  readonly isServer?: boolean
  /**
   * Set if the nats-servers are the operator's, whose logins mean nothing at this address. It takes either no login, or only the
   * tokens of the cluster and its users.
   */
  readonly logins?: 'none' | 'tokens' | undefined
}

/** Parses the address that a thread announced. @returns undefined if it is not a valid address */
export function announcedAddress(announcement: Uint8Array): LinkAddress | undefined {
  try {
    const { url, user, password, logins } = (JSON.parse(Buffer.from(announcement).toString()) ?? {}) as Partial<
      Record<string, unknown>
    >
    const isAddress = typeof url === 'string' && [user, password].every(each => each === undefined || typeof each === 'string')
    if (!isAddress) return undefined
    return { url, user, password, ...(logins === 'none' || logins === 'tokens' ? { logins } : {}) } as LinkAddress
  } catch {
    return undefined
  }
}

/** Batches sent to a thread before it gets a direct connection. */
const batchesBefore = 16
const retryMsMin = 500
/** Upper limit of the retry delay. If the nats-servers cannot reach the thread either, no messages pass until then. */
const retryMsMax = 4_000
/** Retry delay once a thread keeps refusing the credentials. Each refusal fills its log and its audit. */
const refusedRetryMs = 600_000
/** A thread that has just ended may refuse a connection or two. */
const failuresMin = 3
/** A connection is closed after it has been idle for this long. */
const idleMsMax = 30_000
const idleCheckMs = 10_000
/** Detects the loss of idle connections. Traffic reveals it sooner. */
const pingIntervalMs = 1_500
/** Maximum number of threads that are tracked, and so of connections. Above this limit, all are forgotten. */
const slotsMax = 4096

/** State of the connection to one thread. */
export interface DirectSlot {
  readonly thread: ThreadAddress
  /** Undefined: use the nats-servers. It is undefined while `isOpening` is set, so a thread has at most one link. */
  link: NatsLink | undefined
  batches: number
  usedAtMs: number
  retryAtMs: number
  failures: number
  /** How many of the latest failures were refusals of the credentials. */
  refusals: number
  /** How many of the latest failures were at an address that the thread had just announced. Only those suggest a blocked port. */
  blocks: number
  /** Time of the first of those. */
  blockedSinceMs: number
  /** Whether the thread announced an address at the last attempt. It does not if it is down, or accepts no connections. */
  hasAddress: boolean
  isOpening: boolean
  /** Whether the last connection went to a nats-server, see `LinkAddress`. */
  isServer: boolean
  openedAtMs: number
}

/** Options of a bus that connects directly to other threads. */
export interface DirectOptions {
  /** Set if the threads' endpoints may have other TLS than the nats-servers. */
  readonly endpoints?: { readonly tls: TlsMaterial | undefined } | undefined
  /** Whether the process lacks the descriptors for a further connection. Its batches then go through the nats-servers. */
  readonly isFull?: () => boolean
  /** Adjusts the address that a thread announces; undefined: do not use it. */
  reach(address: LinkAddress): LinkAddress | undefined
  /** Address of a host's nats-server, for threads that announce no address. */
  serverOf?(host: string): LinkAddress | undefined
}

export interface DirectLinksOptions {
  /** @returns undefined if the thread accepts no connections, or its address must not be used */
  locate(thread: ThreadAddress): Promise<LinkAddress | undefined>
  readonly name: string
  readonly tls?: TlsMaterial | undefined
  /** Replaces `tls` if the address is that of a nats-server. */
  readonly serverTls?: TlsMaterial | undefined
  /** A connection to a thread is open: subscribe on it. */
  opened(link: NatsLink): void
  /** The thread has announced that it is about to end. */
  endsSoon(thread: ThreadAddress): void
}

/**
 * Direct connections to other threads, which bypass the nats-servers. They are opened when there is traffic and closed when idle.
 * While one is down, the nats-servers are used.
 */
export class DirectLinks {
  readonly #options: DirectLinksOptions
  readonly #slots = new Map<ThreadAddress, DirectSlot>()
  /** Unused connections to silent threads that are still closing. */
  readonly #retiring = new Set<NatsLink>()
  /** Number of slots that have a link or are opening one, until `close`. Each is released exactly once. */
  #open = 0
  #timer: NodeJS.Timeout | undefined
  #isClosed = false

  constructor(options: DirectLinksOptions) {
    this.#options = options
  }

  /** Number of connections that are open or being opened. */
  get size(): number {
    return this.#open
  }

  slotOf(thread: ThreadAddress): DirectSlot {
    let slot = this.#slots.get(thread)
    if (slot === undefined) {
      if (this.#slots.size >= slotsMax) this.#forget()
      slot = {
        thread,
        link: undefined,
        batches: 0,
        usedAtMs: 0,
        retryAtMs: 0,
        failures: 0,
        refusals: 0,
        blocks: 0,
        blockedSinceMs: 0,
        hasAddress: false,
        isOpening: false,
        isServer: false,
        openedAtMs: 0
      }
      this.#slots.set(thread, slot)
    }
    return slot
  }

  /** The connection for a batch that is sent now; undefined: use the nats-servers. */
  linkFor(slot: DirectSlot, nowMs: number): NatsLink | undefined {
    const { link } = slot
    slot.usedAtMs = nowMs
    if (link === undefined) this.#openIfDue(slot, nowMs)
    return link
  }

  /** The connections that are open, and those that could not be opened lately although there was traffic. */
  connections(nowMs: number): readonly PeerConnection[] {
    return [...this.#slots.values()].flatMap(({ thread, link, blocks, blockedSinceMs, openedAtMs, usedAtMs }) => {
      const peer = hostOf(thread)
      if (link !== undefined) return { peer, isOpen: true, forMs: Math.round(nowMs - openedAtMs) }
      const isFailing = blocks >= failuresMin && nowMs - usedAtMs < idleMsMax
      return isFailing ? { peer, isOpen: false, forMs: Math.round(nowMs - blockedSinceMs) } : []
    })
  }

  /** Bytes sent to other threads that they have not read yet. */
  get unread(): number {
    let bytes = 0
    for (const slot of this.#slots.values()) bytes += slot.link?.unread ?? 0
    return bytes
  }

  /** Stops receiving, except for messages in flight. Pending output is still sent. */
  async stopHearing(msMax: number): Promise<void> {
    await Promise.all(this.#links().map(link => link.stopHearing(msMax)))
  }

  #links(): NatsLink[] {
    return [...this.#slots.values()].flatMap(slot => slot.link ?? [])
  }

  async close(flushMsMax: number): Promise<void> {
    this.#isClosed = true
    clearInterval(this.#timer)
    const links = this.#links()
    for (const slot of this.#slots.values()) slot.link = undefined
    await Promise.all([...links.map(link => link.close(flushMsMax)), ...[...this.#retiring].map(link => link.close(0))])
  }

  #openIfDue(slot: DirectSlot, nowMs: number): void {
    if (++slot.batches < batchesBefore || slot.isOpening || nowMs < slot.retryAtMs || this.#isClosed) return
    this.#open++
    slot.isOpening = true
    this.#timer ??= setInterval(() => this.#closeIdle(), idleCheckMs).unref()
    void this.#openTo(slot, nowMs)
  }

  async #openTo(slot: DirectSlot, nowMs: number): Promise<void> {
    let isRefused = false
    const link = await this.#connect(slot).catch((error: unknown) => void (isRefused = isRefusal(error)))
    assert(slot.isOpening && slot.link === undefined, 'a thread has at most one direct link, open or opening')
    slot.isOpening = false
    if (link === undefined || this.#isClosed || this.#slots.get(slot.thread) !== slot) {
      this.#release()
      slot.refusals = isRefused ? slot.refusals + 1 : 0
      const pauseMs = backoffMs(slot.failures, retryMsMin, retryMsMax)
      slot.retryAtMs = nowMs + (slot.refusals < failuresMin ? pauseMs : refusedRetryMs)
      slot.blocks = slot.hasAddress ? slot.blocks + 1 : 0
      if (slot.blocks === 1) slot.blockedSinceMs = nowMs
      slot.failures = Math.min(slot.failures + 1, 16)
      await link?.close(0)
      return
    }
    slot.failures = slot.refusals = slot.blocks = 0
    slot.openedAtMs = nowMs
    if (link.connected) slot.link = link
    else this.#lost(slot)
  }

  async #connect(slot: DirectSlot): Promise<NatsLink | undefined> {
    const { name, tls, serverTls, locate, opened } = this.#options
    const address = await locate(slot.thread)
    slot.hasAddress = address !== undefined && address.isServer !== true
    if (address === undefined) return undefined
    slot.isServer = address.isServer === true
    const link: NatsLink = await NatsLink.connect({
      servers: address.url,
      user: address.user,
      password: address.password,
      tls: slot.isServer ? serverTls : tls,
      name,
      reconnects: false,
      pingIntervalMs,
      findsSilence: true,
      onStatus: ({ type }) => {
        // A nats-server that is shutting down stays up longer than the thread.
        if (type === 'error' || slot.link !== link || (type === 'leaving' && slot.isServer)) return
        slot.link = undefined
        this.#lost(slot)
        if (type === 'leaving') this.#options.endsSoon(slot.thread)
        if (type === 'silent') void this.#retire(link)
        else if (type === 'leaving') void lingering().then(() => this.#retire(link))
      }
    })
    try {
      // If the other end is a nats-server, answers may arrive twice: here and on the thread's own connection, whose server may
      // end first.
      opened(link)
      // A reply may arrive right after the first message, so the other end must know the subscriptions first.
      await link.flush()
      return link
    } catch {
      await link.close(0)
      return undefined
    }
  }

  /** Closes a connection once its remaining answers have arrived, since the other end may be slow rather than frozen. */
  async #retire(link: NatsLink): Promise<void> {
    this.#retiring.add(link)
    await link.retire()
    this.#retiring.delete(link)
  }

  #lost(slot: DirectSlot): void {
    this.#release()
    slot.retryAtMs = slot.usedAtMs + retryMsMin
  }

  #release(): void {
    assert(this.#open > 0, 'a direct link is released only once')
    this.#open--
  }

  #closeIdle(): void {
    const nowMs = performance.now()
    for (const slot of this.#slots.values()) {
      // A link to a nats-server expires even if it is in use: the thread may have got an endpoint through an upgrade.
      const sinceMs = slot.isServer ? slot.openedAtMs : slot.usedAtMs
      if (sinceMs + idleMsMax < nowMs) this.#drop(slot)
    }
  }

  #forget(): void {
    for (const slot of this.#slots.values()) this.#drop(slot)
    this.#slots.clear()
  }

  #drop(slot: DirectSlot): void {
    const { link } = slot
    slot.batches = 0
    if (link === undefined) return
    slot.link = undefined
    this.#release()
    void this.#retire(link)
  }
}
