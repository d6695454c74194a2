import { errors } from 'nats'
import { HostConnection } from '../../bus/nats/host-connection.ts'
import type { Log } from '../../runtime/log.ts'
import { serverAccessOf } from '../nats/bus-login.ts'
import type { CommonSettings } from './thread-settings.ts'
import type { HostView } from '../../actors/ring/ring-view.ts'
import type { Pinged } from '../../api/late/pulse.ts'
import { Silences } from '../../api/late/silences.ts'
import { ServerProbe } from '../../bus/nats/server-probe.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { backgroundClock } from '../../runtime/time/system-clock.ts'

const flushMsMax = 1_000

/** A connection in the application account with the permissions of a door. */
export function doorConnection(settings: CommonSettings, name: string): Promise<HostConnection> {
  return HostConnection.open({ ...serverAccessOf(settings, settings.door), name, waitForServer: true })
}

/** The nats-server at the other end of a connection. */
export function serverBehind(connection: HostConnection): Pinged {
  return { ping: () => connection.flush(), identity: () => connection.info?.server_id }
}

/** The silences of a thread whose doors use this connection, not yet started. They are watched until it closes. */
export function silencesOf(settings: CommonSettings, connection: HostConnection, log: Log, metrics: Metrics): Silences {
  const { token, busServers } = settings.host
  const credentials = token === '' ? undefined : { user: 'app', password: token }
  const probe = ({ name, nats: url }: HostView) =>
    busServers.length === 0 && URL.canParse(url) ? new ServerProbe({ url, name, credentials, tls: settings.tls }) : undefined
  const silences = new Silences({ clock: backgroundClock, server: serverBehind(connection), probe, log, metrics })
  void connection.closed().then(() => silences.close())
  return silences
}

/** Logs replies that the operator's servers forbid. Their clients only see a timeout. */
export async function logDeniedReplies(connection: HostConnection, log: Log): Promise<void> {
  for await (const status of connection.status()) {
    if (status.type !== 'error' || !(status.error instanceof errors.PermissionViolationError)) continue
    const [prefix] = status.error.subject.split('.', 1)
    log.warn(
      { prefix },
      'a request was executed, but NATS permissions blocked its reply: allow the hosts to publish to subjects with this prefix'
    )
  }
}

/** Closes a connection once its server has read everything, or after `flushMsMax` without an answer. */
export async function closeFlushed(connection: HostConnection): Promise<void> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<void>(resolve => {
    timer = setTimeout(resolve, flushMsMax)
  })
  // If the connection is lost, so are the messages published on it.
  await Promise.race([connection.flush().catch(() => {}), late])
  clearTimeout(timer)
  await connection.close()
}
