import type { HostConnectionOptions } from '../../bus/nats/host-connection.ts'
import type { Credentials } from '../../bus/server/nats-config.ts'
import { authenticatorIn, type KeyFileKind } from '../../bus/nats/nats-keys.ts'
import type { Authenticator, NatsLogin } from '../../bus/nats/nats-login.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import { textOfFile } from '../security/host-secrets.ts'
import type { CommonSettings } from '../threads/thread-settings.ts'
import { busTlsOf } from './bus-tls.ts'

/** How a host reaches its nats-servers. @throws {Error} a sentence that names a file that cannot be used */
export function serverAccessOf(
  { host, natsServers, tls }: Pick<CommonSettings, 'host' | 'natsServers' | 'tls'>,
  credentials: Credentials | undefined
): Omit<HostConnectionOptions, 'name'> {
  const owner = host.busServers.length === 0 ? 'host' : 'operator'
  return { servers: natsServers, owner, tls: busTlsOf(host, tls), ...credentials, ...busLoginOf(host) }
}

/**
 * A host's login at `bus.servers`, unless it is a user and a password. Each thread reads the files itself, so no seed is among the
 * settings.
 * @throws {Error} a sentence that names the file, but never its content
 */
export function busLoginOf({ busToken, busCredsFile, busNkeyFile }: HostSettings): NatsLogin {
  if (busCredsFile !== '') return { authenticator: fileAuthenticator('creds', busCredsFile) }
  if (busNkeyFile !== '') return { authenticator: fileAuthenticator('nkey', busNkeyFile) }
  return busToken === '' ? {} : { token: busToken }
}

/** Reads the file at each login, so that a JWT can be renewed without a restart. */
function fileAuthenticator(kind: KeyFileKind, path: string): Authenticator {
  const key = `bus.${kind}File`
  const read = (): Authenticator => {
    const found = authenticatorIn(kind, textOfFile(path, key))
    if (typeof found === 'string') throw new Error(`${key} names ${path}, ${found}`)
    return found
  }
  let latest = read()
  return nonce => {
    try {
      latest = read()
    } catch {
      // The file is being replaced. An error would close the connection for good, while a refused login is logged and retried.
    }
    return latest(nonce)
  }
}
