import { AuditTrail } from './audit-trail.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import type { Seat } from '../../runtime/threads/worker-thread.ts'

/** Name under which threads send entries to the main thread. */
export const auditNote = 'audit-note'

/** The audit trail for the doors of a worker thread. The main thread writes the entries. */
export function auditOf(seat: Seat): AuditTrail {
  return new AuditTrail(systemClock, note => seat.tell(auditNote, note))
}
