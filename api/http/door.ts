import type { HostReadiness } from '../../actors/membership/host-protocol.ts'
import type { Log } from '../../runtime/log.ts'
import type { Admin } from '../../ops/admin.ts'
import type { EventFeed } from '../../ops/cluster/events.ts'
import type { Gate } from '../access/gate.ts'
import type { StoreCore } from '../client/store-core.ts'
import type { HttpSettings } from './settings.ts'

/** Dependencies of the routes for keys. */
export interface KeyDoor {
  readonly core: StoreCore
  readonly settings: HttpSettings
  readonly log: Log
  /** Milliseconds since 1970, used to hide expired values. */
  wallMs(): number
}

/** Dependencies of all other routes. */
export interface Door extends KeyDoor {
  readonly admin: Admin
  readonly gate: Gate
  readonly feed: EventFeed
  readiness(): HostReadiness
}
