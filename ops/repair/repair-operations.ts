import { httpOperation, operation } from '../operation.ts'
import { json, schema } from '../schema.ts'

const work = { hosts: schema.objects() }

export const repairOperations = {
  work: operation({
    summary: 'The repair work of every host: running, waiting and completed',
    notes:
      'An item is not `ready` while the other host is down, or for `clear` while any host is down, joining or leaving. `fence` rises with each lease, and `lost` counts expired leases and crashed workers; `last_loss` says why, and which worker took over. `figures` are of the current or last run, `totals` of all since the host started. An exchange has its progress in `comparison`.',
    route: 'GET /api/v1/work',
    right: 'reader',
    effect: 'reads',
    reply: json('Work', work),
    handle: admin => admin.work()
  }),
  repair: operation({
    summary: 'Compare all replicas, repair what differs and deliver hints now; replies with the state at the start',
    notes:
      'An item is complete once its `last_complete_run` exceeds the `runs` of this reply, by two if it was already running. Each request has all trees checked against their records, so do not repeat it while you wait.',
    route: 'POST /api/v1/repair',
    right: 'operator',
    effect: 'idempotent',
    reply: json('Started', work, 202),
    handle: admin => admin.repair()
  }),
  'repair-progress': httpOperation({
    summary: 'Progress of the repair: a piece of work is complete when a run that began later has left nothing to do',
    route: 'GET /api/v1/repair',
    right: 'reader',
    reply: json('Work', work),
    handle: admin => admin.repairProgress()
  })
}
