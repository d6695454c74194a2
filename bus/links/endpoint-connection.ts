import type { Socket } from 'node:net'
import { assert } from '../../model/assertion.ts'
import { limits } from '../../model/limits.ts'
import type { Writer } from '../codec.ts'
import { type ConnectedClient, connectedClient, inboxOf } from './connected-client.ts'
import type { EndpointAccount } from './endpoint-account.ts'
import type { LinkWatch } from './link-watch.ts'
import { type HeaderBlock, LinkOutput } from './link-output.ts'
import { type LinkCommands, LinkParser, LinkProtocolError } from './link-parser.ts'
import { takeInput } from './socket-input.ts'
import type { Subscription, SubscriptionTable } from './subscription-table.ts'

export interface EndpointConnectionOptions {
  readonly socket: Socket
  readonly name: string
  /** Encrypts the connection; undefined: no TLS. */
  readonly secure: ((socket: Socket) => Socket) | undefined
  accountOf(user: string | undefined, password: string | undefined): EndpointAccount | undefined
  /** Shared by all connections of the endpoint. */
  readonly subscriptions: SubscriptionTable<EndpointConnection>
  readonly watch: LinkWatch
  readonly denied?: ((user: string | null, what: string, address: string) => void) | undefined
  /** The other end has shown valid credentials. */
  admitted(): void
  /** @param error undefined if the other end simply disconnected */
  ended(error: Error | undefined): void
}

/** Ticks within which the other end must authenticate. */
const loginTicksMax = 10
/**
 * Limits on ticks without any data from the other end. After `quietTicks` it is pinged. After `silentTicks` no frames are sent to
 * it. After `deadTicks` the connection is closed.
 */
const quietTicks = 2
const silentTicks = 4
const deadTicks = 20
const inboxesKept = 4
const nothing = new Uint8Array(0)
/** Reply of a nats-server to a request without subscribers. */
const noResponders = 'NATS/1.0 503\r\n\r\n'
/** End of the subject for undelivered messages, see `undeliveredSubject`. */
const undeliveredEnd = '.!.>'

/** One direct link, on the side of the thread that accepted it. */
export class EndpointConnection implements LinkCommands {
  static readonly tickMs = 500
  readonly #options: EndpointConnectionOptions
  readonly #parser = new LinkParser(this)
  /**
   * Subscriptions of this connection, by the ids that the other end chose. Each is also in the endpoint's table or in its watch.
   * Empty once the connection has ended.
   */
  readonly #subscriptions = new Map<string, Subscription<EndpointConnection>>()
  /** The other end's subscription for undelivered messages: the prefix of its subject, and its id. */
  #undelivered = { prefix: '', id: '' }
  readonly #plain: Socket
  readonly #greeting: object
  #socket: Socket
  #account: EndpointAccount | undefined
  /** Checks the credentials of CONNECT against the current users. */
  #logIn: (() => EndpointAccount | undefined) | undefined
  readonly #output = new LinkOutput(() => this.#flush())
  #isVerbose = false
  #takesHeaders = false
  /** Whether the other end wants to be told if a request has no subscribers. */
  #asksForResponders = false
  /** Callbacks that wait for the answer to a PING. */
  readonly #asking: (() => void)[] = []
  /** Once it is set, no further command is parsed, not even from the current chunk, and all output is dropped. */
  #hasEnded = false
  /** Name that the other end gave in CONNECT; '' if it gave none. */
  #name = ''
  readonly #address: string
  /** The first inboxes to which the other end has subscribed, as `inboxOf` returns them. */
  readonly inboxes: string[] = []
  #quiet = 0
  #ticks = 0

  constructor(options: EndpointConnectionOptions) {
    const { socket, name, secure } = options
    this.#options = options
    this.#plain = socket
    this.#address = socket.remoteAddress ?? ''
    this.#socket = socket
    socket.on('error', () => this.#end())
    socket.on('close', () => this.#end())
    this.#greeting = greetingOf(name, socket, secure !== undefined)
    socket.write(`INFO ${JSON.stringify(this.#greeting)}\r\n`)
    if (secure !== undefined) {
      this.#socket = secure(socket)
      this.#socket.on('error', error => this.#end(error))
    }
    takeInput(this.#socket, chunk => this.#take(chunk))
  }

  get client(): ConnectedClient {
    return connectedClient(this.#name, this.#address)
  }

  /** @returns false if the other end reads too slowly: send the frame another way */
  send({ subject, id }: Subscription<EndpointConnection>, frame: Writer): boolean {
    if (this.#quiet >= silentTicks || this.#socket.writableLength > limits.linkPendingBytesMax) return false
    this.#output.message('MSG', `${subject} ${id}`, undefined, frame.view())
    return true
  }

  /**
   * Delivers a message that has no other route. If the client reads too slowly, the connection is closed so that the client
   * notices.
   */
  deliver(to: Subscription<EndpointConnection>, subject: string, headers: HeaderBlock | undefined, payload: Uint8Array): void {
    if (this.#socket.writableLength > limits.linkPendingBytesMax) return this.#refuse('Slow Consumer')
    this.#output.message('MSG', `${subject} ${to.id}`, this.#takesHeaders ? headers : undefined, payload)
    if (++to.heard >= to.most) this.#leave(to)
  }

  /** Called every `tickMs`. */
  tick(): void {
    this.#ticks++
    this.#quiet++
    if (this.#account === undefined && this.#ticks > loginTicksMax) this.#refuse('Authentication Timeout')
    else if (this.#quiet > deadTicks) this.#refuse('Stale Connection')
    else if (this.#quiet === quietTicks && this.#account !== undefined) this.#output.add('PING\r\n')
  }

  /** A changed user keeps its subscriptions, since it may hear only its inboxes, whatever its rights. */
  checkUser(): void {
    if (this.#account?.isCurrent?.() !== false) return
    this.#account = this.#logIn?.()
    // After this error, the libraries for Python and C never reconnect.
    if (this.#account === undefined) this.#refuse('User Authentication Revoked')
  }

  /**
   * Announces the end of the thread. @returns when the other end has switched to another route and everything that it sent here
   * has arrived, or the connection has ended
   */
  async announceEnd(): Promise<void> {
    if (this.#account === undefined) return this.end()
    this.#output.add(`INFO ${JSON.stringify({ ...this.#greeting, ldm: true })}\r\n`)
    // The first answer confirms the announcement. The second one follows everything that was sent before the other end acted on
    // it.
    for (let round = 0; round < 2 && !this.#hasEnded; round++) await this.#answered()
  }

  /** Closes this connection because too many are open. */
  giveWay(): void {
    this.#refuse('maximum connections exceeded')
  }

  /** Sends pending output, then closes the connection. */
  end(): void {
    this.#flush()
    this.#socket.end()
    this.#end()
  }

  connect(options: Readonly<Record<string, unknown>>): void {
    const { user, pass, name, verbose, headers, no_responders: asksForResponders } = options
    const text = (value: unknown): string | undefined => (typeof value === 'string' ? value : undefined)
    this.#logIn = () => this.#options.accountOf(text(user), text(pass))
    this.#account = this.#logIn()
    if (this.#account === undefined) return this.#refuse('Authorization Violation', true)
    this.#options.admitted()
    this.#parser.payloadBytesMax = limits.linkPayloadBytesMax
    this.#name = text(name) ?? ''
    this.#isVerbose = verbose === true
    this.#takesHeaders = headers === true
    this.#asksForResponders = this.#takesHeaders && asksForResponders === true
    this.#agree()
  }

  ping(): void {
    this.#output.add('PONG\r\n')
  }

  pong(): void {
    for (const answer of this.#asking.splice(0)) answer()
  }

  subscribe(subject: string, _queue: string | undefined, id: string): void {
    assert(!this.#hasEnded, 'a connection that has ended adds no subscription')
    const isNamed = /^\w{1,20}$/.test(id)
    if (subject.endsWith(undeliveredEnd) && isNamed) {
      this.#undelivered = { prefix: subject.slice(0, -1), id }
      return this.#agree()
    }
    const account = this.#account
    const isInbox = account?.isInbox(subject) === true || account?.requests?.mayHear(subject) === true
    if (!(isInbox || account?.mayWatch === true) || !isNamed) return this.#deny(`Subscription to "${subject}"`)
    if (this.#subscriptions.has(id)) return this.#agree()
    const subscription = { listener: this, subject, tokens: subject.split('.'), id, heard: 0, most: Number.POSITIVE_INFINITY }
    const isFull = this.#subscriptions.size >= limits.linkSubscriptionsMax
    if (isFull || !(isInbox || this.#options.watch.add(subscription))) return this.#complain('maximum subscriptions exceeded')
    if (isInbox) this.#options.subscriptions.add(subscription)
    const inbox = inboxOf(subject)
    if (isInbox && this.inboxes.length < inboxesKept && !this.inboxes.includes(inbox)) this.inboxes.push(inbox)
    this.#subscriptions.set(id, subscription)
    this.#agree()
  }

  unsubscribe(id: string, after = 0): void {
    const subscription = this.#subscriptions.get(id)
    if (subscription !== undefined && subscription.heard < after) subscription.most = after
    else if (subscription !== undefined) this.#leave(subscription)
    this.#agree()
  }

  publish(subject: string, reply: string, payload: Uint8Array, headers: Uint8Array | undefined): void {
    const account = this.#account
    if (subject !== account?.subject) return this.#request(subject, reply, payload, headers)
    this.#options.watch.show(subject, payload)
    const { prefix, id } = this.#undelivered
    if (account.isOpen()) account.take(payload)
    else if (prefix !== '' && reply.startsWith(prefix)) this.#output.add(`MSG ${reply} ${id} 0\r\n\r\n`)
    this.#agree()
  }

  /** Endpoints do not forward messages to other threads. A request without subscribers on this thread is refused. */
  #request(subject: string, reply: string, payload: Uint8Array, headers: Uint8Array | undefined): void {
    const requests = this.#account?.requests
    const isAllowed = requests?.mayPublish(subject) === true
    if (isAllowed) this.#options.watch.show(subject, payload, headers)
    if (isAllowed && requests.take({ subject, reply, headers, payload })) return this.#agree()
    const own = this.#options.subscriptions.hearing(reply).find(({ listener }) => listener === this)
    if (!isAllowed || own === undefined || !this.#asksForResponders) return this.#deny(`Publish to "${subject}"`)
    this.deliver(own, reply, noResponders, nothing)
    this.#agree()
  }

  #leave(subscription: Subscription<EndpointConnection>): void {
    this.#subscriptions.delete(subscription.id)
    this.#options.subscriptions.remove(subscription)
    this.#options.watch.remove(subscription)
  }

  #answered(): Promise<void> {
    this.#output.add('PING\r\n')
    return new Promise(resolve => this.#asking.push(resolve))
  }

  #agree(): void {
    if (this.#isVerbose) this.#output.add('+OK\r\n')
  }

  #deny(what: string): void {
    const shown = what.replaceAll(/[^ -~]|'/g, '?').slice(0, 300)
    this.#complain(`Permissions Violation for ${shown}`)
    if (this.#account !== undefined) this.#options.denied?.(this.#account.name ?? null, shown, this.client.address)
  }

  #complain(why: string): void {
    this.#output.add(`-ERR '${why}'\r\n`)
  }

  #take(chunk: Buffer): void {
    this.#quiet = 0
    if (this.#hasEnded) return
    try {
      this.#parser.take(chunk)
    } catch (error) {
      if (!(error instanceof LinkProtocolError)) throw error
      this.#refuse(error.message)
    }
  }

  #flush(): void {
    this.#output.writeTo(this.#hasEnded ? undefined : this.#socket)
  }

  /** @param isLogin whether the credentials are refused. The error then has the client's address as `refusedLogin` */
  #refuse(why: string, isLogin = false): void {
    if (this.#hasEnded) return
    this.#complain(why)
    this.#flush()
    this.#socket.end()
    const address = this.#plain.remoteAddress
    const error = new Error(`a direct link from ${address ?? 'a closed socket'} was closed: ${why}`)
    this.#end(isLogin ? Object.assign(error, { refusedLogin: address }) : error)
  }

  #end(error?: Error): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#parser.stop()
    // Output queued for a dead peer would keep the socket open.
    setTimeout(() => this.#plain.destroy(), EndpointConnection.tickMs).unref()
    this.pong()
    for (const subscription of this.#subscriptions.values()) this.#leave(subscription)
    this.#options.ended(error)
  }
}

/** Includes fields that client libraries of some languages require. */
function greetingOf(name: string, { localAddress, localPort, remoteAddress, remotePort }: Socket, hasTls: boolean): object {
  return {
    server_id: name,
    server_name: name,
    version: '2.9.0',
    go: '',
    proto: 1,
    host: localAddress,
    port: localPort,
    client_id: remotePort,
    client_ip: remoteAddress,
    headers: true,
    max_payload: limits.linkPayloadBytesMax,
    auth_required: true,
    ...(hasTls ? { tls_required: true, tls_verify: false } : {})
  }
}
