import type { FastifyInstance } from 'fastify'
import type { Log } from '../../runtime/log.ts'
import type { Gate } from '../access/gate.ts'
import type { StoreCore } from '../requests/store-core.ts'
import type { HttpSettings } from './settings.ts'

/** Dependencies of the routes for keys. */
export interface KeyDoor {
  readonly core: StoreCore
  readonly settings: HttpSettings
  readonly log: Log
  /** Milliseconds since 1970, used to hide expired values. */
  wallMs(): number
}

/** What a host serves at its main port besides keys. The composition root passes it in. */
export interface HostRoutes {
  /** The name of that host. */
  host(): string
  add(app: FastifyInstance, door: KeyDoor, gate: Gate): void
}
