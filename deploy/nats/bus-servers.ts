import { errors, type NatsConnection } from 'nats'
import type { Credentials } from '../../bus/server/nats-config.ts'
import { connectToNats, isRefusal, loginOptions } from '../../bus/nats/nats-connect.ts'
import type { NatsLogin } from '../../bus/nats/nats-login.ts'
import { natsTls, type TlsMaterial } from '../../bus/nats/nats-tls.ts'
import { limits } from '../../model/limits.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import { HostStartError } from '../host-start-error.ts'
import { busLoginOf } from './bus-login.ts'

const connectMsMax = 5_000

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
  const login = checkedLogin(host)
  let connection: NatsConnection
  try {
    connection = await connectToNats({
      servers: [...busServers],
      ...loginOptions(login),
      ...(tls === undefined ? {} : natsTls(tls, busServers)),
      name: `carillon check ${name}`,
      timeout: connectMsMax,
      reconnect: false,
      noAsyncTraces: true,
      ignoreClusterUpdates: true
    })
  } catch (error) {
    throw isRefusal(error)
      ? refuse('refuse the credentials: set busUser and busPassword, busCredsFile, busNkeyFile or busToken', error)
      : refuse(`do not answer: ${(error as Error).message}`, error)
  }
  try {
    const payload = connection.info?.max_payload ?? 0
    if (payload < limits.busMessageBytesMax)
      throw refuse(`accept only messages up to ${payload} bytes: set their max_payload to ${limits.busMessageBytesMax} or more`)
    const forbidden = await forbiddenSubject(connection, busSubjects(cluster), name)
    if (forbidden !== undefined)
      throw refuse(
        `forbid ${forbidden} to this user: allow the user to publish and subscribe to ${busSubjects(cluster).join(', ')}`
      )
  } finally {
    await connection.close()
  }
}

function checkedLogin(host: HostSettings): NatsLogin {
  try {
    return { ...busCredentialsOf(host), ...busLoginOf(host) }
  } catch (cause) {
    throw new HostStartError('credentials', (cause as Error).message, { cause })
  }
}

/** Tries all subjects. @returns the first that the server forbids */
async function forbiddenSubject(
  connection: NatsConnection,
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
    connection.subscribe(wildcard, { callback: error => note(error), max: 1 })
    connection.publish(wildcard.replace('>', `check.${name}`))
  }
  await connection.flush()
  return forbidden
}
