import { type Authenticator, connect, type ConnectionOptions, errors, type NatsConnection, type ProtocolHandler } from 'nats'
import { inboxPrefixOf, type NatsLogin } from './nats-login.ts'
import type { TlsMaterial } from './nats-tls.ts'
import { takeOverWire } from './nats-wire.ts'
import { reconnectPauseMs } from './reconnect-pause.ts'
import { firstToGreet, greetingMsMax, NoGreeting, shuffled } from './server-search.ts'
import { performance, wait } from '../real-time.ts'

/** Maximum number of attempts if the server keeps closing the new connection. */
const endingsMax = 4
const attemptMsMax = 5_000
/** How long a server has to greet before the next is tried in parallel. Lower: distant servers get fewer of the clients. */
const nextMs = 250
const pausesMs: readonly number[] = [50, 150, 450]
const endingCodes: readonly unknown[] = ['ECONNRESET', 'EPIPE', 'ERR_SSL_WRONG_VERSION_NUMBER']

/**
 * Connects to a nats-server. While a server reloads its users, it refuses or closes new connections, and may even send plain text
 * in the middle of a TLS handshake. Such a failure is therefore reported only if it repeats.
 * @param options with `waitOnFirstConnect`, retries until a server accepts the connection
 * @throws {Error} no server answers, or the server refuses the credentials
 */
export async function connectToNats(options: ConnectionOptions): Promise<NatsConnection> {
  const { reconnect = true, waitOnFirstConnect: waits = false } = options
  // With `reconnect` on, the client library does not notice when a server closes a new connection, and waits for its timeout. So
  // `reconnect` is turned on only after the first connection is established. The shorter timeout keeps later attempts from taking
  // the default 20 s.
  const first = { timeout: attemptMsMax, ...options, reconnect: false, waitOnFirstConnect: false }
  const servers = options.noRandomize === true ? [options.servers ?? []].flat() : shuffled([options.servers ?? []].flat())
  const sinceMs = performance.now()
  for (let failures = 1; ; failures++) {
    try {
      const connection = await (servers.length > 1 ? connectToAny(first, servers) : connect(first))
      optionsOf(connection).reconnect = reconnect
      restoreServers(connection, servers)
      takeOverWire(connection)
      // The library would complete a reconnect that is in flight, whose socket and pings then keep the program alive.
      void connection.closed().then(() => protocolOf(connection).transport.discard())
      return connection
    } catch (error) {
      const isFinal = waits ? error instanceof errors.InvalidArgumentError : failures === endingsMax || !isEnding(error)
      if (isFinal) throw error
      const pauseMs = pausesMs[failures - 1]
      await wait(pauseMs === undefined ? reconnectPauseMs(performance.now() - sinceMs) : pauseMs * (0.5 + Math.random() / 2))
    }
  }
}

/**
 * Connects to the first server that greets and accepts the client. The library would try them in turn, and wait for its whole
 * timeout at each machine that is dead or frozen.
 */
async function connectToAny(
  options: ConnectionOptions & { timeout: number },
  servers: readonly string[]
): Promise<NatsConnection> {
  const tlsOf = (): TlsMaterial | undefined => (options.tls as TlsMaterial | null | undefined) ?? undefined
  let failure: Error | undefined
  let hasSilent = false
  const failed = (_: string, why: Error): void => void (hasSilent ||= why instanceof NoGreeting)
  for (let left = servers; ; ) {
    // Once there is an error to report, silent servers are not waited for as long.
    const limitMs = failure === undefined ? options.timeout : greetingMsMax
    const found = await firstToGreet(left, { nextMs, limitMs, tlsOf, failed })
    if (found === undefined) break
    try {
      return await connect({ ...options, servers: [found] })
    } catch (error) {
      failure = error as Error
      left = left.filter(server => server !== found)
    }
  }
  if (failure !== undefined) throw failure
  if (hasSilent) throw new errors.TimeoutError()
  // Each server has failed at once. Callers tell the causes apart by the library's errors.
  return connect({ ...options, servers: [...servers] })
}

/** A login as options of the library. */
export function loginOptions(login: NatsLogin): ConnectionOptions {
  const { user, password, token, authenticator } = login
  return {
    ...(user === undefined ? {} : { user }),
    ...(password === undefined ? {} : { pass: password }),
    ...(token === undefined ? {} : { token }),
    ...(authenticator === undefined ? {} : { authenticator: authenticator as Authenticator }),
    inboxPrefix: inboxPrefixOf(login)
  }
}

/** The connection's live options, which the library rereads whenever it loses the connection. */
function optionsOf(connection: NatsConnection): { reconnect?: boolean } {
  return (connection as NatsConnection & { readonly options: ConnectionOptions }).options
}

function protocolOf(connection: NatsConnection): ProtocolHandler {
  return (connection as NatsConnection & { readonly protocol: ProtocolHandler }).protocol
}

/** The library reconnects only to the servers that it was given, except those that failed before the first success. */
function restoreServers(connection: NatsConnection, given: readonly string[]): void {
  const { servers } = protocolOf(connection)
  for (const server of given) if (!servers.getServers().some(({ src }) => src === server)) servers.addServer(server)
}

/** Whether the server was reached, but closed the connection. The library sets `cause` only if the server was not reached. */
function isEnding(error: unknown): boolean {
  const { cause, code } = error as NodeJS.ErrnoException
  return isRefusal(error) || endingCodes.includes(code) || (error instanceof errors.ConnectionError && cause === undefined)
}

/** Whether an error says that the server does not accept the credentials. */
export function isRefusal(error: unknown): boolean {
  const { name, message } = error as Error
  return /authorization|authentication|credential/i.test(`${name} ${message}`)
}
