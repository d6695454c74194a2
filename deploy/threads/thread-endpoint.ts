import { randomBytes } from 'node:crypto'
import type { HostConnection } from '../../bus/nats/host-connection.ts'
import type { DoorConnection } from '../../api/nats/connection.ts'
import { EndpointDoor } from '../../api/nats/endpoint-door.ts'
import type { ConnectedClient } from '../../bus/links/connected-client.ts'
import { Endpoint } from '../../bus/links/endpoint.ts'
import { type EndpointUser, watchingAccount } from '../../bus/links/endpoint-account.ts'
import type { NatsBus } from '../../bus/nats/nats-bus.ts'
import type { Credentials } from '../../bus/server/nats-config.ts'
import { hostPort } from '../../bus/nats/nats-tls.ts'
import type { Log } from '../../runtime/log.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import { addressOfHost, isLoopback } from '../configuration/configuration-security.ts'
import { requestPrefixOf } from '../nats/host-gateway.ts'
import type { CommonSettings } from './thread-settings.ts'
import type { ThreadUsers } from '../security/thread-users.ts'
import { isAtReserve } from '../../runtime/descriptors.ts'

/** Default for hosts beyond loopback, since firewalls need fixed ports. */
const linksPortDefault = 7520

/** Accepts direct links to a data thread, from other hosts' threads and from clients. */
export class ThreadEndpoint {
  readonly #endpoint: Endpoint
  readonly #url: string
  readonly #host: HostSettings
  readonly #internal: Credentials | undefined
  readonly #users: ThreadUsers
  #door: EndpointDoor | undefined

  private constructor(endpoint: Endpoint, { host, tls, internal }: CommonSettings, users: ThreadUsers) {
    this.#users = users
    users.gate.onRenewed(() => endpoint.checkUsers())
    users.addressAt = inbox => endpoint.clientAt(inbox)?.address
    this.#endpoint = endpoint
    this.#host = host
    this.#internal = internal
    this.#url = `${tls === undefined ? 'nats' : 'tls'}://${hostPort(addressOfHost(host), endpoint.port)}`
  }

  /** @returns undefined if the port cannot be used, which is logged. Requests then go through the nats-servers */
  static async open(
    settings: CommonSettings,
    thread: string,
    index: number,
    log: Log,
    users: ThreadUsers
  ): Promise<ThreadEndpoint | undefined> {
    const { host, tls, asksClients } = settings
    const port = host.linksPort > 0 ? host.linksPort + index : isLoopback(host.bind) ? 0 : linksPortDefault + index
    const onError = (error: Error & { readonly refusedLogin?: string }): void => {
      log.warn({ error: error.message }, 'a direct link failed')
      const address = error.refusedLogin
      if (address !== undefined) users.audit.refused({ door: 'link', act: 'connect', address })
    }
    try {
      const endpoint = await Endpoint.open({
        name: `${host.name}-${thread}`,
        bindHost: host.bind,
        port,
        tls,
        asksCertificates: asksClients,
        isFull: () => isAtReserve('links'),
        onError,
        onDenied: (user, what, address) => users.audit.refused({ door: 'link', act: what, address, user })
      })
      return new ThreadEndpoint(endpoint, settings, users)
    } catch (error) {
      log.warn(
        { port, error: (error as Error).message },
        'this thread accepts no direct links, because its port is in use: set links.port to the start of a free port range'
      )
      return undefined
    }
  }

  get connections(): number {
    return this.#endpoint.connections
  }

  clientAt(inbox: string): ConnectedClient | undefined {
    return this.#endpoint.clientAt(inbox)
  }

  /**
   * Also accepts requests of NATS clients. Call it before applications are admitted.
   * @param connection the door's own connection
   * @returns the connection that the door should use instead
   */
  serve(connection: HostConnection): DoorConnection {
    const { cluster, name } = this.#host
    this.#door = new EndpointDoor({
      connection,
      endpoint: this.#endpoint,
      cluster,
      requestPrefix: requestPrefixOf(this.#host),
      host: name
    })
    return this.#door
  }

  /** Admits clients of that bus. Hosts learn the password over the bus between them; applications send the token. */
  admit(bus: NatsBus, door: 'a' | 'c'): void {
    const url = this.#url
    if (door === 'a') {
      const credentials = { user: 'host', password: randomBytes(24).toString('hex') }
      bus.receiveAt(this.#endpoint, { url, ...credentials }, credentials)
    } else {
      const { token, busServers } = this.#host
      const logins = busServers.length === 0 ? undefined : token === '' ? 'none' : 'tokens'
      bus.receiveAt(this.#endpoint, { url, logins }, token === '' ? undefined : { user: 'app', password: token }, this.#door)
      if (token !== '') bus.receiveUsersAt(this.#endpoint, (name, password) => this.#userWith(name, password))
      // Users who may monitor the nats-server may do so here, too. This account comes last, because an application may have the
      // same credentials.
      if (this.#internal !== undefined) this.#endpoint.admit(watchingAccount(this.#internal))
    }
  }

  #userWith(login: string, password: string): EndpointUser | undefined {
    const { gate } = this.#users
    const known = gate.userWith(login, password)
    if (known === undefined) return undefined
    const { user, access } = known
    return { name: user.name, requests: this.#door?.requestsOf(user), isCurrent: () => gate.isCurrent(access) }
  }

  announceEnd(): Promise<void> {
    return this.#endpoint.announceEnd()
  }

  async close(): Promise<void> {
    await this.#endpoint.close()
    this.#users.audit.close()
  }
}
