import { errors, type NatsConnection } from 'nats'
import { connectToNats, loginOptions } from '../../bus/nats/nats-connect.ts'
import { natsTls } from '../../bus/nats/nats-tls.ts'
import type { Log } from '../../runtime/log.ts'
import { busLoginOf } from '../nats/bus-login.ts'
import type { CommonSettings } from './thread-settings.ts'

const reconnectMs = 100
const flushMsMax = 1_000

/** A connection in the application account with the permissions of a door. It reconnects by itself when the server returns. */
export function doorConnection(settings: CommonSettings, name: string): Promise<NatsConnection> {
  const { door, natsServers, tls } = settings
  return connectToNats({
    servers: [...natsServers],
    ...loginOptions({ ...door, ...busLoginOf(settings.host) }),
    ...(tls === undefined ? {} : natsTls(tls, natsServers)),
    name,
    waitOnFirstConnect: true,
    maxReconnectAttempts: -1,
    ignoreAuthErrorAbort: true,
    reconnectTimeWait: reconnectMs,
    noAsyncTraces: true,
    ignoreClusterUpdates: true
  })
}

/** Logs replies that the operator's servers forbid. Their clients only see a timeout. */
export async function logDeniedReplies(connection: NatsConnection, log: Log): Promise<void> {
  for await (const status of connection.status()) {
    if (status.type !== 'error' || !(status.error instanceof errors.PermissionViolationError)) continue
    const [prefix] = status.error.subject.split('.', 1)
    log.warn({ prefix }, 'NATS forbids a reply to a request that was carried out: allow the hosts to publish below this prefix')
  }
}

/** Closes a connection once its server has read everything, or after `flushMsMax` without an answer. */
export async function closeFlushed(connection: NatsConnection): Promise<void> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<void>(resolve => {
    timer = setTimeout(resolve, flushMsMax)
  })
  // If the connection is lost, so are the messages published on it.
  await Promise.race([connection.flush().catch(() => {}), late])
  clearTimeout(timer)
  await connection.close()
}
