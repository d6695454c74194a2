import { randomBytes } from 'node:crypto'
import type { Msg } from 'nats'
import { limits } from '../../model/limits.ts'
import { Outbox } from '../delivery/outbox.ts'
import { type Bus, type BusFigures, type Envelope, hostOf, type Receiver, type ThreadAddress } from '../bus.ts'
import type { Codec, Writer } from '../codec.ts'
import { connectionName } from './connection-name.ts'
import { HomeConnection, type HomeStatus } from './home-connection.ts'
import { noGroup, type ServerOwner } from './host-connection.ts'
import { announcedAddress, DirectLinks, type DirectOptions, type LinkAddress } from '../links/direct-links.ts'
import type { Endpoint } from '../links/endpoint.ts'
import type { EndpointAccount, EndpointRequests, EndpointUser } from '../links/endpoint-account.ts'
import { Inbox } from '../delivery/inbox.ts'
import type { NatsLink } from './nats-link.ts'
import type { Credentials } from '../server/nats-config.ts'
import { forEndpoints, type TlsMaterial, withNames } from './nats-tls.ts'
import type { PeerConnection } from '../../model/membership/peer-connection.ts'
import { loginIn, type NatsLogin } from './nats-login.ts'
import { performance, queueMicrotask } from '../real-time.ts'
import { replyOf, type Route, Routes } from './routes.ts'
import {
  clientHost,
  everyHostSubscription,
  inboxSubject,
  isInboxSubject,
  linkSubject,
  type SubjectScheme,
  threadSubscriptions,
  undeliveredBatch,
  undeliveredSubscription
} from '../subjects/subject.ts'
import { isUserInbox, senderOf, userLinkSubject } from '../subjects/user-subject.ts'

const closeMsMax = 2_000
const locateMsMax = 1_000

export interface NatsBusOptions extends NatsLogin {
  /** One or more `nats://host:port`. */
  readonly servers: string | readonly string[]
  /** Used for all connections, unless `direct.endpoints` is set; undefined: no TLS. */
  readonly tls?: TlsMaterial | undefined
  /** Set by a host's threads, which connect with the policy of `HostConnection`. */
  readonly owner?: ServerOwner | undefined
  readonly scheme: SubjectScheme
  readonly thread: ThreadAddress
  /** Name of all connections, by which operators recognize them. Default: see `connectionName`. */
  readonly name?: string | undefined
  readonly codec: Codec
  /**
   * Further servers of the cluster. If given, the bus switches from a silent or lost server to one of these or of `servers`.
   * Otherwise it uses only `servers`.
   */
  readonly others?: (() => readonly string[]) | undefined
  /** Keep trying if no server answers at first; default false: `connect` rejects. */
  readonly waitForServer?: boolean
  /** Also connect to other threads directly; otherwise all batches go through nats-servers. */
  readonly direct?: DirectOptions | undefined
  /** Called for each frame or message that cannot be decoded. */
  readonly onMalformed?: (error: Error) => void
  /** Called when the connection is lost, restored or reports an error. */
  readonly onStatus?: (status: NatsBusStatus) => void
}

export type NatsBusStatus = HomeStatus

export interface NatsBusFigures extends BusFigures {
  readonly reconnects: number
  /** Bytes sent to the server that it is not known to have read; exact to within a window of 2 MB. */
  readonly pendingBytes: number
  /** Credit cost of the messages that wait for credit. Small messages count for more than their size. */
  readonly heldBytes: number
  /** Direct connections to other threads. */
  readonly directLinks: number
  /** Those of `batchesOut` that went through a nats-server. */
  readonly batchesViaServer: number
}

/**
 * A thread's bus over NATS. One NATS message carries one batch. It may name a reply subject below the sender's own, where the
 * other end reports that nothing listens.
 */
export class NatsBus implements Bus {
  readonly thread: ThreadAddress
  /** Set by a thread that watches for pauses of its own: see `PeerClock.heard`. */
  hasStoodStill: (() => boolean) | undefined
  /** Set by `connect` before the bus is used. */
  #homeConnection!: HomeConnection
  readonly #links: DirectLinks | undefined
  #endpoint: Endpoint | undefined
  /** Reply to requests for the endpoint's address. */
  #linkAddress: Buffer | undefined
  readonly #options: NatsBusOptions
  readonly #outbox: Outbox
  readonly #inbox: Inbox
  readonly #routes: Routes
  readonly #deliver: (envelope: Envelope) => void
  readonly #onMessage = (error: Error | null, message: Msg): void => this.#arrive(error, message, false)
  #receiver: Receiver | undefined
  #closing: Promise<void> | undefined
  /** Time of the last flush, which is accurate enough for `askIntervalMs`. */
  #nowMs = 0
  /** Number of the current flush; 0: none. */
  #flush = 0
  /** Name of the user who sent the message that is being delivered; undefined if the sender is not a user. */
  caller: string | undefined = undefined
  /** Whether that message came from the nats-server, not on a link that this thread has accepted. */
  isViaServer = false
  #messagesOut = 0
  #batchesOut = 0
  #batchesViaServer = 0
  #batchesIn = 0
  #bytesOut = 0
  #bytesIn = 0
  #refused = 0

  private constructor(options: NatsBusOptions) {
    const { thread, scheme, codec, onMalformed, direct } = options
    this.thread = thread
    this.#options = options
    const isClient = hostOf(thread) === clientHost
    this.#outbox = new Outbox(thread, codec, (to, frame, messages) => this.#sendFrame(to, frame, messages), {
      life: randomBytes(4).readUInt32LE(),
      now: () => performance.now(),
      refused: replyTo => {
        this.#refused++
        if (replyTo !== undefined) this.#receiver?.refused?.(replyTo)
        else this.#receiver?.lost?.(this.connected ? 'overloaded' : 'unreachable')
      },
      tooLarge: (to, bytes) =>
        options.onStatus?.({
          type: 'error',
          detail: `a message of ${bytes} bytes for ${to} was refused: the limit is ${limits.wholeMessageBytesMax} bytes`
        }),
      stalled: (to, messages) =>
        options.onStatus?.({
          type: 'error',
          detail: `${to} has stopped accepting messages: ${messages} messages for it were refused`
        })
    })
    const hasStoodStill = (): boolean => this.hasStoodStill?.() === true
    this.#inbox = new Inbox(thread, codec, onMalformed, scheme.door === 'c' && !isClient, this.#outbox.ledger, hasStoodStill)
    this.#deliver = envelope => this.#receiver?.deliver(envelope)
    this.#links = direct && this.#directLinks(direct)
    this.#routes = new Routes(scheme, thread, this.#links)
  }

  #directLinks(direct: DirectOptions): DirectLinks {
    const { thread } = this
    const { name = connectionName(thread), scheme, tls } = this.#options
    const { endpoints = { tls } } = direct
    return new DirectLinks({
      locate: to => this.#locate(to, direct).then(address => (direct.isFull?.() === true ? undefined : address)),
      name,
      // Other hosts must show a certificate for their own name.
      serverTls: tls && withNames(tls, []),
      tls: endpoints.tls && forEndpoints(endpoints.tls),
      endsSoon: to => this.#receiver?.endsSoon?.(to),
      opened: link => {
        // The other end also answers on this connection. Endpoints do not forward messages, so nothing arrives twice.
        for (const subject of [inboxSubject(scheme, thread), undeliveredSubscription(scheme, thread)])
          link.subscribe(subject, (error, message) => {
            if (error === null) this.#endpoint?.watch.show(message.subject, message.data)
            this.#arrive(error, message, false)
          })
      }
    })
  }

  /** @throws {Error} if no server answers, or it refuses the credentials */
  static async connect(options: NatsBusOptions): Promise<NatsBus> {
    const bus = new NatsBus(options)
    const { servers, tls, thread, owner, others, waitForServer, name = connectionName(thread) } = options
    bus.#homeConnection = await HomeConnection.connect({
      servers: typeof servers === 'string' ? [servers] : servers,
      ...loginIn(options),
      tls,
      name,
      waitForServer: waitForServer ?? false,
      owner,
      others,
      listen: link => bus.#listenOn(link),
      lost: () => bus.#disconnected(),
      onStatus: status => options.onStatus?.(status)
    })
    return bus
  }

  /** This thread's own connection to its current server. */
  get #home(): NatsLink {
    return this.#homeConnection.link
  }

  /**
   * If the server of this thread's own connection is about to end, connects to another one first, so that no message in flight is
   * lost.
   * @param isGoing whether a server is about to end, given its name, which is also its host's name
   */
  moveHome(isGoing: (server: string) => boolean): Promise<void> {
    return this.#homeConnection.leave(isGoing)
  }

  get connected(): boolean {
    return this.#home.connected
  }

  listen(receiver: Receiver): void {
    if (this.#receiver !== undefined) throw new Error(`${this.thread} is already listening: a bus has one receiver`)
    this.#receiver = receiver
    if (receiver.refused === undefined) this.#outbox.refuseAtOnce()
    this.#listenOn(this.#home)
  }

  #listenOn(home: NatsLink): void {
    for (const subject of threadSubscriptions(this.#options.scheme, this.thread)) home.subscribe(subject, this.#onMessage)
    // A server reports that nothing listens only to a subscription outside a queue group.
    if (this.#options.owner === 'operator')
      home.subscribe(undeliveredSubscription(this.#options.scheme, this.thread), this.#onMessage, noGroup)
    const toEveryone = everyHostSubscription(this.#options.scheme, this.thread)
    if (toEveryone !== undefined) home.subscribe(toEveryone, (error, message) => this.#arrive(error, message, true))
    const { cluster, door } = this.#options.scheme
    if (door === 'c' && hostOf(this.thread) !== clientHost) home.answerChecks(cluster)
    this.#announceAddress(home)
  }

  /** Announces the endpoint only while this thread listens, because others connect as soon as they know its address. */
  #announceAddress(home: NatsLink): void {
    const { scheme } = this.#options
    if (this.#linkAddress === undefined) return
    home.answer(linkSubject(scheme, this.thread), this.#linkAddress)
    if (scheme.door === 'c') home.answer(userLinkSubject(scheme.cluster, this.thread), this.#linkAddress)
  }

  /** Waits until a server knows that this thread listens. @throws {Error} if the bus is closed meanwhile */
  async ready(): Promise<void> {
    await this.#homeConnection.ready()
  }

  /** Asks a thread for its clock. @returns a function that tells whether it has answered */
  greet(thread: ThreadAddress): () => boolean {
    return this.connected ? this.#outbox.greet(thread) : () => false
  }

  /**
   * Also receives messages at an endpoint, and announces its address.
   * @param address the address to announce
   * @param credentials required at the endpoint; undefined: none
   * @param requests further requests that the endpoint accepts
   */
  receiveAt(endpoint: Endpoint, address: LinkAddress, credentials: Credentials | undefined, requests?: EndpointRequests): void {
    const { scheme } = this.#options
    endpoint.admit({
      credentials,
      ...this.#accountAt(undefined),
      isInbox: subject => isInboxSubject(scheme, subject),
      requests
    })
    this.#endpoint = endpoint
    this.#linkAddress = Buffer.from(JSON.stringify(address))
    if (this.#receiver !== undefined) this.#announceAddress(this.#home)
  }

  /** Also lets users log in at the endpoint. @param userOf checks their credentials */
  receiveUsersAt(endpoint: Endpoint, userOf: (name: string, password: string) => EndpointUser | undefined): void {
    endpoint.admitUsers((given, password) => {
      const user = userOf(given, password)
      if (user === undefined) return undefined
      const { name, ...others } = user
      const isInbox = (subject: string): boolean => isUserInbox(name, subject)
      return { credentials: undefined, name, ...this.#accountAt(name), isInbox, ...others }
    })
  }

  #accountAt(user: string | undefined): Pick<EndpointAccount, 'subject' | 'isOpen' | 'take'> {
    return {
      subject: inboxSubject({ ...this.#options.scheme, user }, this.thread),
      isOpen: () => this.#receiver !== undefined && this.#closing === undefined,
      take: payload => this.#takeFrame(payload, false, user)
    }
  }

  async #locate(to: ThreadAddress, { reach, serverOf }: DirectOptions): Promise<LinkAddress | undefined> {
    const reply = await this.#home.ask(linkSubject(this.#options.scheme, to), locateMsMax).catch(() => undefined)
    if (reply === undefined) {
      const server = serverOf?.(hostOf(to))
      return server && { ...server, isServer: true }
    }
    const address = announcedAddress(reply)
    return address && reach(address)
  }

  get isShort(): boolean {
    return this.#outbox.isShort
  }

  send(envelope: Envelope): boolean {
    const taken = this.#home.connected && this.#home.unread < limits.busPendingBytesMax && this.#outbox.add(envelope)
    if (!taken) this.#refused++
    return taken
  }

  flush(number = 0): void {
    if (!this.#home.connected) return
    this.#nowMs = performance.now()
    this.#flush = number
    this.#outbox.flush()
    this.#flush = 0
  }

  #sendFrame(to: ThreadAddress, frame: Writer, messages: number): void {
    const route = this.#routes.to(to)
    const size = frame.position
    // A connection opened by the other end serves as well as one of our own, so there need not be two.
    const isAnswer = route.slot?.link === undefined && this.#endpoint?.publish(route.subject, frame) === true
    const isSent = isAnswer || this.#publish(to, route, frame, messages)
    this.#outbox.recycle(frame)
    if (!isSent) return
    this.#messagesOut += messages
    this.#batchesOut++
    this.#bytesOut += size
  }

  /** @returns whether a connection accepted the frame */
  #publish(to: ThreadAddress, route: Route, frame: Writer, messages: number): boolean {
    const { subject, slot } = route
    // A note alone is not worth opening a link.
    const link = slot === undefined || messages === 0 ? slot?.link : this.#links?.linkFor(slot, this.#nowMs)
    try {
      const isFull = link !== undefined && link.unread >= limits.linkPendingBytesMax
      const via = link === undefined || isFull ? this.#home : link
      if (via !== this.#home && this.#endpoint?.watch.isOpen === true) this.#endpoint.watch.show(subject, frame.view())
      // A lost credit note must not look like a lost message.
      const reply = messages === 0 ? '' : replyOf(route, this.#flush, this.#nowMs, via === this.#home)
      via.publish(subject, reply, frame)
      if (via === this.#home) this.#batchesViaServer++
      return true
    } catch (error) {
      this.#refused += messages
      this.#options.onStatus?.({ type: 'error', detail: `a batch for ${to} could not be sent: ${String(error)}` })
      return false
    }
  }

  #disconnected(): void {
    this.#refused += this.#outbox.drop()
  }

  #arrive(error: Error | null, message: Msg, exceptOwn: boolean): void {
    const receiver = this.#receiver
    if (error !== null || receiver === undefined) {
      if (error !== null) this.#options.onStatus?.({ type: 'error', detail: error.message })
      return
    }
    try {
      const { data } = message
      const undelivered = data.length === 0 ? undeliveredBatch(message.subject) : undefined
      if (undelivered !== undefined) {
        receiver.lost?.('unreachable', undelivered.to)
        return receiver.unreachable(undelivered.to, undelivered.flush)
      }
      this.#takeFrame(data, exceptOwn, this.#options.scheme.door === 'c' ? senderOf(message.subject) : undefined, true)
    } catch (thrown) {
      // This is an error in our own code, not in the data. Thrown from here, it would look like a lost connection.
      queueMicrotask(() => {
        throw thrown
      })
    }
  }

  #takeFrame(frame: Uint8Array, exceptOwn: boolean, caller: string | undefined, isViaServer = false): void {
    const receiver = this.#receiver
    if (receiver === undefined) return
    this.#batchesIn++
    this.#bytesIn += frame.length
    this.caller = caller
    this.isViaServer = isViaServer
    this.#inbox.open(frame, this.#deliver, exceptOwn, caller)
    this.caller = undefined
    receiver.delivered()
    if (this.#home.connected) this.#outbox.settle()
  }

  figures(): NatsBusFigures {
    return {
      messagesOut: this.#messagesOut,
      messagesIn: this.#inbox.messages,
      batchesOut: this.#batchesOut,
      batchesViaServer: this.#batchesViaServer,
      batchesIn: this.#batchesIn,
      bytesOut: this.#bytesOut,
      bytesIn: this.#bytesIn,
      refused: this.#refused,
      malformed: this.#inbox.malformed,
      reconnects: this.#homeConnection.reconnects,
      heldBytes: this.#outbox.heldBytes,
      pendingBytes: this.#home.unread + (this.#links?.unread ?? 0),
      directLinks: this.#links?.size ?? 0
    }
  }

  /** Direct connections that this thread opened to other hosts, or could not open. */
  connections(): readonly PeerConnection[] {
    return this.#links?.connections(performance.now()) ?? []
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    // Messages that still arrive are refused, and their senders are told.
    await Promise.all([this.#homeConnection.stopHearing(closeMsMax), this.#links?.stopHearing(closeMsMax)])
    this.flush()
    await Promise.all([this.#homeConnection.close(closeMsMax), this.#links?.close(closeMsMax)])
  }
}
