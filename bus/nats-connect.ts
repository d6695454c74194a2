import { setTimeout as wait } from 'node:timers/promises'
import { connect, type ConnectionOptions, errors, type NatsConnection } from 'nats'

/** How often a server has to end a connection that has just begun. */
const endingsMax = 4
const attemptMsMax = 5_000
const pausesMs: readonly number[] = [50, 150, 450]
const endingCodes: readonly unknown[] = ['ECONNRESET', 'EPIPE', 'ERR_SSL_WRONG_VERSION_NUMBER']

/**
 * Connects to a nats-server. One that takes over changed users refuses everybody who is just connecting, or ends the connection,
 * even with plain text in the middle of a TLS handshake. So this counts only if the server repeats it.
 * @param options with `waitOnFirstConnect`, nothing counts: it goes on until a server accepts
 * @throws {Error} no server answers, or it refuses the credentials
 */
export async function connectToNats(options: ConnectionOptions): Promise<NatsConnection> {
  const { reconnect = true, waitOnFirstConnect: waits = false } = options
  // If the client library is to reconnect, it does not notice when a server ends a connection that has just begun, and waits for
  // its timeout. So that is switched on once the first connection stands; later ones at least do not take the usual 20 s.
  const first = { timeout: attemptMsMax, ...options, reconnect: false, waitOnFirstConnect: false }
  for (let failures = 1; ; failures++) {
    try {
      const connection = await connect(first)
      optionsOf(connection).reconnect = reconnect
      return connection
    } catch (error) {
      const isFinal = waits ? error instanceof errors.InvalidArgumentError : failures === endingsMax || !isEnding(error)
      if (isFinal) throw error
      // The library tries no other server after one that ended the connection.
      if (Array.isArray(first.servers)) first.servers = [...first.servers.slice(1), ...first.servers.slice(0, 1)]
      const pauseMs = pausesMs[Math.min(failures, pausesMs.length) - 1]!
      await wait(pauseMs * (0.5 + Math.random() / 2))
    }
  }
}

/** The library reads them again whenever it loses the connection. */
function optionsOf(connection: NatsConnection): { reconnect?: boolean } {
  return (connection as NatsConnection & { readonly options: ConnectionOptions }).options
}

/** Whether the server was reached, but ended the connection. The library names a cause only if it was not reached. */
function isEnding(error: unknown): boolean {
  const { cause, code } = error as NodeJS.ErrnoException
  return isRefusal(error) || endingCodes.includes(code) || (error instanceof errors.ConnectionError && cause === undefined)
}

/** Whether an error says that the server does not accept the credentials. */
export function isRefusal(error: unknown): boolean {
  const { name, message } = error as Error
  return /authorization|authentication|credential/i.test(`${name} ${message}`)
}
