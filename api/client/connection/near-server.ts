import type { RingView } from '../../../actors/ring/ring-view.ts'
import type { LinkAddress } from '../../../bus/links/direct-links.ts'
import { hostnameOf } from '../../../bus/nats/nats-tls.ts'
import { userOf } from '../../../model/access/user-token.ts'
import { tokenUser } from './client-login.ts'
import type { ClientSettings } from '../client-options.ts'

const loopback = new Set(['127.0.0.1', 'localhost', '::1'])

/**
 * Address of a host's own nats-server, according to the ring.
 * @returns undefined if the host is unknown, or if it has a loopback address while the client uses other addresses. That would be
 * the client's own machine, which must not receive the credentials
 */
export function nearServerOf(
  view: RingView | undefined,
  host: string,
  settings: Pick<ClientSettings, 'servers' | 'user' | 'password'>
): LinkAddress | undefined {
  const url = view?.hosts.find(each => each.name === host)?.nats
  return url === undefined || url === '' ? undefined : reachable({ url }, settings)
}

/** An address that the cluster names, with this client's credentials; undefined if unusable, see `nearServerOf`. */
export function reachable(
  { url, logins }: LinkAddress,
  { servers, user, password }: Pick<ClientSettings, 'servers' | 'user' | 'password'>
): LinkAddress | undefined {
  const name = hostnameOf(url)
  if (name === undefined || (loopback.has(name) && !servers.every(server => loopback.has(hostnameOf(server) ?? ''))))
    return undefined
  if (logins === 'none') return { url }
  const hasToken = user === tokenUser || userOf(user, password) !== undefined
  return logins === 'tokens' && !hasToken ? undefined : { url, user, password }
}
