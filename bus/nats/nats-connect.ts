import { type Authenticator, connect, type ConnectionOptions, errors, type NatsConnection, type ProtocolHandler } from 'nats'
import { inboxPrefixOf, type NatsLogin } from './nats-login.ts'
import { takeOverWire } from './nats-wire.ts'
import { reconnectPauseMs } from './reconnect-pause.ts'
import { performance, wait } from '../real-time.ts'

/** Maximum number of attempts if the server keeps closing the new connection. */
const endingsMax = 4
const attemptMsMax = 5_000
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
  const sinceMs = performance.now()
  for (let failures = 1; ; failures++) {
    try {
      const connection = await connect(first)
      optionsOf(connection).reconnect = reconnect
      restoreServers(connection, [options.servers ?? []].flat())
      takeOverWire(connection)
      // The library would complete a reconnect that is in flight, whose socket and pings then keep the program alive.
      void connection.closed().then(() => protocolOf(connection).transport.discard())
      return connection
    } catch (error) {
      const isFinal = waits ? error instanceof errors.InvalidArgumentError : failures === endingsMax || !isEnding(error)
      if (isFinal) throw error
      // The library does not try the next server after one has closed the connection.
      if (Array.isArray(first.servers)) first.servers = [...first.servers.slice(1), ...first.servers.slice(0, 1)]
      const pauseMs = pausesMs[failures - 1]
      await wait(pauseMs === undefined ? reconnectPauseMs(performance.now() - sinceMs) : pauseMs * (0.5 + Math.random() / 2))
    }
  }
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

/** The library strikes a server from its list if it fails before the first success, and would never reconnect to it. */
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
