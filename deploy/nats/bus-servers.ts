import { errors } from 'nats'
import type { Credentials } from '../../bus/server/nats-config.ts'
import { HostConnection, type HostConnectionOptions } from '../../bus/nats/host-connection.ts'
import { isRefusal } from '../../bus/nats/nats-connect.ts'
import { tlsFailureOf, type TlsMaterial } from '../../bus/nats/nats-tls.ts'
import { wrongPorts } from '../../bus/nats/wrong-port.ts'
import { wait } from '../../bus/real-time.ts'
import { limits } from '../../model/limits.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import { HostStartError } from '../host-start-error.ts'
import { serverAccessOf } from './bus-login.ts'
import { checkBusTls } from './bus-tls.ts'

/** Credentials for external NATS servers; undefined if none are set. */
export function busCredentialsOf({
  busUser,
  busPassword
}: Pick<HostSettings, 'busUser' | 'busPassword'>): Credentials | undefined {
  return busUser === '' ? undefined : { user: busUser, password: busPassword }
}

/** Subjects that a host's user has to be allowed to publish and subscribe to on such servers. */
export function busSubjects(cluster: string): readonly string[] {
  return [`${cluster}.>`, '_INBOX.>', '$SRV.>']
}

/**
 * Checks that `busServers` are usable, because the threads would otherwise retry them for ever.
 * @throws {HostStartError} no server answers, the credentials are refused or lack permissions, or the message limit is too low
 */
export async function checkBusServers(host: HostSettings, tls: TlsMaterial | undefined): Promise<void> {
  const { busServers, cluster, name } = host
  const where = `the NATS servers of busServers (${busServers.join(', ')})`
  const refuse = (why: string, cause?: unknown): HostStartError =>
    new HostStartError('nats_unusable', `${where} ${why}`, { cause })
  const access = checkedAccess(host, tls)
  let connection: HostConnection
  try {
    connection = await HostConnection.open({ ...access, name: `carillon check ${name}` })
  } catch (error) {
    const wrong = await wrongPorts(busServers, ['client', 'tls-first'], access.tls)
    if (wrong.length === busServers.length) throw refuse(`cannot be used: ${wrong.join('; ')}. Use their client ports`, error)
    throw refuse([failureOf(error as Error), ...wrong].join('; '), error)
  }
  try {
    const payload = connection.info?.max_payload ?? 0
    if (payload < limits.busMessageBytesMax)
      throw refuse(`accept only messages up to ${payload} bytes: set their max_payload to ${limits.busMessageBytesMax} or more`)
    const forbidden = await forbiddenSubject(connection, busSubjects(cluster), name)
    if (forbidden !== undefined)
      throw refuse(
        `deny this user access to ${forbidden}: allow the user to publish and subscribe to ${busSubjects(cluster).join(', ')}`
      )
  } finally {
    await connection.close()
  }
}

function failureOf(error: Error): string {
  if (isRefusal(error)) return 'refuse the credentials: set busUser and busPassword, busCredsFile, busNkeyFile or busToken'
  const tls = tlsFailureOf(error)
  if (tls === 'not offered')
    return 'do not offer TLS, which tls://, bus.tls and tls.cert each require: turn TLS on at the servers, or write nats:// and omit those settings'
  if (tls !== undefined)
    return `failed the TLS handshake (${tls}, ${error.message.trim()}): check bus.tls.ca, bus.tls.cert and bus.tls.handshakeFirst, and use an address that is listed in their certificate`
  const hint = error instanceof errors.TimeoutError ? '. If they have handshake_first, set bus.tls.handshakeFirst' : ''
  return `do not answer: ${error.message}${hint}`
}

function checkedAccess(host: HostSettings, tls: TlsMaterial | undefined): Omit<HostConnectionOptions, 'name'> {
  try {
    checkBusTls(host)
    return serverAccessOf({ host, natsServers: host.busServers, tls }, busCredentialsOf(host))
  } catch (cause) {
    throw new HostStartError('credentials', (cause as Error).message, { cause })
  }
}

/** Tries all subjects. @returns the first that the server forbids */
async function forbiddenSubject(
  connection: HostConnection,
  wildcards: readonly string[],
  name: string
): Promise<string | undefined> {
  let forbidden: string | undefined
  const note = (error: Error | null): void => {
    if (error instanceof errors.PermissionViolationError) forbidden ??= error.subject
  }
  void (async () => {
    for await (const status of connection.status()) if (status.type === 'error') note(status.error)
  })()
  for (const wildcard of wildcards) {
    connection.subscribe(wildcard, { callback: error => note(error) }).unsubscribe()
    connection.publish(wildcard.replace('>', `check.${name}`))
  }
  await connection.flush()
  // The errors came before the pong, but may not have passed through `status` yet.
  await wait(0)
  return forbidden
}
