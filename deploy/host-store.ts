import { connectWith } from '../api/client/client.ts'
import { clientSettings } from '../api/client/client-options.ts'
import { errorOf } from '../api/requests/errors.ts'
import type { Store } from '../api/client/store.ts'
import type { Credentials } from '../bus/server/nats-config.ts'
import type { TlsMaterial } from '../bus/nats/nats-tls.ts'
import { fault } from '../model/fault.ts'
import type { HostSettings } from './configuration/configuration-schema.ts'
import { busLoginOf } from './nats/bus-login.ts'
import { busTlsOf } from './nats/bus-tls.ts'

/** How this process reaches the host's own nats-server, or the external ones. */
export interface NatsAccess {
  readonly servers: readonly string[]
  readonly credentials: Credentials | undefined
  /** The object is updated when the certificate is renewed. */
  readonly tls: TlsMaterial | undefined
}

/** The store that a host offers to its embedding program. Only one is open at a time, and it closes with the host. */
export class HostStore {
  readonly #host: HostSettings
  readonly #access: () => NatsAccess
  #store: Promise<Store> | undefined
  #isClosed = false

  /** @param access called when a store is opened */
  constructor(host: HostSettings, access: () => NatsAccess) {
    this.#host = host
    this.#access = access
  }

  /** The open store, or a new one. @throws {StoreError} the host has ended, or its cluster does not answer */
  open(): Promise<Store> {
    if (this.#isClosed)
      return Promise.reject(errorOf(fault('unavailable', `host ${this.#host.name} has stopped: start it again`)))
    if (this.#store !== undefined) return this.#store
    const opening = this.#connect(() => {
      if (this.#store === opening) this.#store = undefined
    })
    this.#store = opening
    opening.catch(() => {
      if (this.#store === opening) this.#store = undefined
    })
    return opening
  }

  /** Closes the store permanently. Requests in flight end as `Unavailable`. */
  async close(): Promise<void> {
    this.#isClosed = true
    const store = await this.#store?.catch(() => undefined)
    await store?.close()
  }

  async #connect(closed: () => void): Promise<Store> {
    const { cluster, name, requestTimeoutMs, pairBytesMax, token } = this.#host
    const application = token === '' ? { user: undefined, password: undefined } : { user: 'app', password: token }
    const { servers, credentials, tls } = this.#access()
    const settings = clientSettings({ servers, cluster, timeoutMs: requestTimeoutMs, pairBytesMax, ...credentials })
    const place = { preferredHost: name, application, endpoints: { tls }, closed }
    return connectWith({ ...settings, ...busLoginOf(this.#host), tls: busTlsOf(this.#host, tls) }, place)
  }
}
