import { httpOperation, operation } from '../operation.ts'
import { parameter } from '../parameter.ts'
import { json, schema } from '../schema.ts'

const work = { hosts: schema.objects() }

export const repairOperations = {
  work: operation({
    summary: 'The repair work of every host: running, waiting and completed',
    notes:
      'An item is not `ready` while the other host is down, or for `clear` while any host is down, joining or leaving. `fence` increases with each lease, and `lost` counts expired leases and crashed workers; `last_loss` says why, and which worker took over. `figures` covers the current or last run, and `totals` all runs since the host started. An exchange has its progress in `comparison`.',
    route: 'GET /api/v1/work',
    right: 'reader',
    effect: 'reads',
    reply: json('Work', work),
    handle: admin => admin.work()
  }),
  repair: operation({
    summary: 'Compare all replicas, repair what differs and deliver hints now; replies with the state at the start',
    notes:
      'An item is complete once its `last_complete_run` exceeds the `runs` of this reply, by two if it was already running. Each request makes the hosts verify all Merkle trees against their records, so do not repeat it while you wait. If the reply has `other_datacenters`, continue with `repair-datacenters` afterwards.',
    route: 'POST /api/v1/repair',
    right: 'operator',
    effect: 'idempotent',
    reply: json('Started', work, 202),
    handle: admin => admin.repair()
  }),
  'repair-datacenters': operation({
    summary: 'Compare this datacenter with the others, and repair what differs',
    notes:
      'Repeat the request with the `cursor` of the last reply until it is null. The comparison is complete if `waits_for` is then empty. It needs all hosts of all datacenters.',
    route: 'POST /api/v1/repair/datacenters',
    right: 'operator',
    effect: 'idempotent',
    audit: 'counted',
    parameters: { cursor: parameter.text() },
    reply: json('Compared', { waits_for: schema.texts(), cursor: schema.orNull(schema.text()) }),
    errors: [400],
    handle: (admin, { cursor = '' }) => admin.datacenters.repair(cursor)
  }),
  'repair-progress': httpOperation({
    summary:
      'Progress of the repair: a task is complete once a run that started after the request has finished with nothing left to do',
    route: 'GET /api/v1/repair',
    right: 'reader',
    reply: json('Work', work),
    handle: admin => admin.repairProgress()
  })
}
