import type { HostReadiness } from '../actors/membership/host-protocol.ts'
import type { Gate } from '../api/access/gate.ts'
import type { KeyDoor } from '../api/http/door.ts'
import type { Admin } from './admin.ts'
import type { EventFeed } from './cluster/events.ts'

/** Dependencies of the HTTP routes of operations. */
export interface RouteParts extends KeyDoor {
  readonly admin: Admin
  readonly gate: Gate
  /** Source of `/api/v1/events`; the composition root passes it each new view of the ring. */
  readonly feed: EventFeed
  readiness(): HostReadiness
}
