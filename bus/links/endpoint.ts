import { timingSafeEqual } from 'node:crypto'
import { createServer, type Server, type Socket } from 'node:net'
import { createSecureContext, TLSSocket } from 'node:tls'
import { assert } from '../../model/assertion.ts'
import { limits } from '../../model/limits.ts'
import type { Writer } from '../codec.ts'
import type { ConnectedClient } from './connected-client.ts'
import type { EndpointAccount } from './endpoint-account.ts'
import { EndpointConnection } from './endpoint-connection.ts'
import type { HeaderBlock } from './link-output.ts'
import { LinkWatch } from './link-watch.ts'
import type { TlsMaterial } from '../nats/nats-tls.ts'
import { SubscriptionTable } from './subscription-table.ts'

/** How long connected clients may take to switch to another route. */
const farewellMsMax = 1_000
/** Maximum number of inboxes for which the client is remembered after it has disconnected. */
const goneMax = 256

export interface EndpointOptions {
  /** Name shown to clients and operators: the host's name and the thread's. */
  readonly name: string
  readonly bindHost: string
  /** 0 picks any free port. */
  readonly port: number
  /** Undefined: no TLS. Read for each new connection. */
  readonly tls?: TlsMaterial | undefined
  /** Whether clients must present a certificate signed by the CA. */
  readonly asksCertificates?: boolean
  /** Default `limits.linkConnectionsMax`. */
  readonly connectionsMax?: number
  /** Whether the process lacks the descriptors for a further connection, which is then closed at once. */
  readonly isFull?: () => boolean
  /** Called with errors of connections, and when the endpoint fails. */
  readonly onError: (error: Error) => void
  /** Called when a client may not publish or subscribe. @param user null for the cluster's own credentials */
  readonly onDenied?: (user: string | null, what: string, address: string) => void
}

/**
 * The server side of a thread's direct links. It speaks the protocol of a nats-server, but accepts messages for this thread only.
 * A connection that subscribes to its own inbox receives its answers there. Any NATS client may send requests here that the
 * thread's doors can answer.
 */
export class Endpoint {
  readonly #options: EndpointOptions
  readonly #server: Server
  readonly #accounts: EndpointAccount[] = []
  #userAccount: (user: string, password: string) => EndpointAccount | undefined = () => undefined
  /** The connections that have not ended. */
  readonly #connections = new Set<EndpointConnection>()
  /** Those of `#connections` that have not authenticated yet, oldest first. */
  readonly #newcomers = new Set<EndpointConnection>()
  /** Each belongs to one of `#connections`, which removes its own as it ends. */
  readonly #subscriptions = new SubscriptionTable<EndpointConnection>()
  /** Covers all direct links of the thread, including those that it opened itself. */
  readonly watch = new LinkWatch()
  /** Clients that have disconnected, by their inboxes; the latest last. */
  readonly #gone = new Map<string, ConnectedClient>()
  #timer: NodeJS.Timeout | undefined
  #closed: Promise<void> | undefined
  #farewell: Promise<void> | undefined

  private constructor(options: EndpointOptions) {
    this.#options = options
    this.#server = createServer({ noDelay: true }, socket => this.#accept(socket))
  }

  /** @throws {Error} if the port is in use, or the address does not belong to this machine */
  static async open(options: EndpointOptions): Promise<Endpoint> {
    const endpoint = new Endpoint(options)
    const server = endpoint.#server
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject)
      server.listen(options.port, options.bindHost, resolve)
    })
    server.on('error', options.onError)
    return endpoint
  }

  get port(): number {
    const address = this.#server.address()
    return address !== null && typeof address === 'object' ? address.port : 0
  }

  get connections(): number {
    return this.#connections.size
  }

  /** Number of inboxes subscribed here. */
  get inboxes(): number {
    return this.#subscriptions.size
  }

  /** Accepts connections with these credentials from now on. */
  admit(account: EndpointAccount): void {
    this.#accounts.push(account)
  }

  /** Also accepts users. @param accountOf checks their credentials */
  admitUsers(accountOf: (user: string, password: string) => EndpointAccount | undefined): void {
    this.#userAccount = accountOf
  }

  /** Gives the connections of changed users their new rights, and closes those whose credentials are no longer valid. */
  checkUsers(): void {
    for (const connection of this.#connections) connection.checkUser()
  }

  /**
   * Sends a frame to an inbox that is subscribed on a connection of this endpoint.
   * @returns false if there is none, or it reads too slowly: send the frame another way
   */
  publish(inbox: string, frame: Writer): boolean {
    const subscription = this.#subscriptions.newest(inbox)
    if (subscription?.listener.send(subscription, frame) !== true) return false
    if (this.watch.isOpen) this.watch.show(inbox, frame.view())
    return true
  }

  /**
   * Sends a message to the NATS clients of this endpoint that subscribe to the subject.
   * @returns false if there are none: send it another way
   */
  answer(subject: string, headers: HeaderBlock | undefined, payload: Uint8Array): boolean {
    const heard = this.#subscriptions.hearing(subject)
    for (const each of heard) each.listener.deliver(each, subject, headers, payload)
    if (heard.length > 0) this.watch.show(subject, payload, headers)
    return heard.length > 0
  }

  /**
   * The client that awaits replies at this inbox, or did until recently; undefined if it is not known here.
   * @param inbox `_INBOX.<token>`
   */
  clientAt(inbox: string): ConnectedClient | undefined {
    const subscription = this.#subscriptions.newest(inbox) ?? this.#subscriptions.hearing(`${inbox}.reply`)[0]
    return subscription?.listener.client ?? this.#gone.get(inbox)
  }

  #remember({ client, inboxes }: EndpointConnection): void {
    for (const inbox of inboxes) this.#gone.set(inbox, client)
    for (const inbox of this.#gone.keys()) {
      if (this.#gone.size <= goneMax) break
      this.#gone.delete(inbox)
    }
  }

  /**
   * Accepts no more connections, and asks the existing ones to switch to another route. They are still answered meanwhile.
   * @returns when they have done so, or after `farewellMsMax`
   */
  announceEnd(): Promise<void> {
    this.#farewell ??= this.#announceEnd()
    return this.#farewell
  }

  async #announceEnd(): Promise<void> {
    this.#closed ??= new Promise(resolve => {
      this.#server.close(() => resolve())
    })
    let timer: NodeJS.Timeout | undefined
    const late = new Promise<void>(resolve => {
      timer = setTimeout(resolve, farewellMsMax)
    })
    await Promise.race([late, Promise.all([...this.#connections].map(connection => connection.announceEnd()))])
    clearTimeout(timer)
  }

  async close(): Promise<void> {
    await this.announceEnd()
    for (const connection of this.#connections) connection.end()
    await this.#closed
    clearInterval(this.#timer)
  }

  /** At the limit, a new connection takes the place of the oldest one without credentials. If there is none, it is refused. */
  #accept(socket: Socket): void {
    const { name, tls, asksCertificates = false, connectionsMax = limits.linkConnectionsMax, onError, onDenied } = this.#options
    if (this.#options.isFull?.() === true) return void socket.destroy()
    if (this.#connections.size >= connectionsMax) {
      const [oldest] = this.#newcomers
      if (oldest === undefined) return void socket.destroy()
      oldest.giveWay()
      assert(!this.#connections.has(oldest), 'a connection that gives way frees its place at once')
    }
    const connection = new EndpointConnection({
      socket,
      name,
      secure: tls === undefined ? undefined : plain => secured(plain, tls, asksCertificates),
      accountOf: (user, password) => this.#accountOf(user, password),
      subscriptions: this.#subscriptions,
      watch: this.watch,
      denied: onDenied,
      admitted: () => this.#newcomers.delete(connection),
      ended: error => {
        this.#connections.delete(connection)
        this.#newcomers.delete(connection)
        assert(this.#connections.size > 0 || this.#subscriptions.size === 0, 'no subscription outlasts its connection')
        this.#remember(connection)
        if (error !== undefined) onError(error)
      }
    })
    this.#connections.add(connection)
    this.#newcomers.add(connection)
    this.#timer ??= setInterval(() => this.#tick(), EndpointConnection.tickMs).unref()
  }

  #tick(): void {
    for (const connection of this.#connections) connection.tick()
  }

  #accountOf(user: string | undefined, password: string | undefined): EndpointAccount | undefined {
    const known = this.#accounts.find(({ credentials }) =>
      credentials === undefined ? user === undefined : isSame(credentials.user, user) && isSame(credentials.password, password)
    )
    return known ?? (user === undefined || password === undefined ? undefined : this.#userAccount(user, password))
  }
}

function secured(socket: Socket, { ca, cert, key }: TlsMaterial, asksCertificates: boolean): TLSSocket {
  const secure = new TLSSocket(socket, {
    isServer: true,
    secureContext: createSecureContext({ ca, cert, key, minVersion: 'TLSv1.2' }),
    requestCert: asksCertificates,
    rejectUnauthorized: asksCertificates
  })
  // Outside a `tls.Server`, Node accepts any certificate, whatever `rejectUnauthorized` says. This event precedes all data.
  if (asksCertificates)
    secure.once('secure', () => {
      const refusal = certificateError(secure)
      if (refusal !== null) secure.destroy(new Error(`the client certificate of a direct link was refused: ${refusal.message}`))
    })
  return secure
}

/** OpenSSL's verdict on the certificate of the other end; null if it is valid. Node has no public way to read it here. */
function certificateError(socket: TLSSocket): Error | null {
  const { ssl } = socket as { readonly ssl?: { verifyError?(): Error | null } }
  return ssl?.verifyError === undefined ? new Error('this version of Node cannot verify it') : ssl.verifyError()
}

function isSame(wanted: string, shown: string | undefined): boolean {
  const [a, b] = [Buffer.from(wanted), Buffer.from(shown ?? '')]
  return a.length === b.length && timingSafeEqual(a, b)
}
