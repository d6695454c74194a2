import { operation } from '../operation.ts'

/* Only `carillon backup` and `carillon restore` send these. Their members are in `backup-requests.ts`. */

const backup = { right: 'data', effect: 'reads', checksMembers: true } as const
/** A restore can write any key. */
const restore = { right: 'admin', effect: 'idempotent', audit: 'counted', checksMembers: true } as const

export const backupOperations = {
  'backup-begin': operation({
    ...backup,
    summary: 'Begin a backup. `carillon backup` sends this request and the next eight',
    // It exports all data.
    audit: 'always',
    handle: admin => admin.backup.begin()
  }),
  'backup-open': operation({ ...backup, summary: 'Open a partition', handle: (admin, _, { body }) => admin.backup.open(body) }),
  'backup-nodes': operation({
    ...backup,
    summary: 'Nodes of its tree',
    handle: (admin, _, { body }) => admin.backup.nodes(body)
  }),
  'backup-page': operation({
    ...backup,
    summary: 'A page of its records',
    handle: (admin, _, { body, takesFrames }) => admin.backup.page(body, takesFrames)
  }),
  'backup-piece': operation({
    ...backup,
    summary: 'A piece of a large record',
    handle: (admin, _, { body }) => admin.backup.takePiece(body)
  }),
  'backup-users': operation({
    ...backup,
    summary: 'A page of users',
    handle: (admin, _, { body }) => admin.backup.users(body)
  }),
  'backup-groups': operation({
    ...backup,
    summary: 'A page of consumer groups',
    handle: (admin, _, { body }) => admin.backup.groups(body)
  }),
  'backup-end': operation({
    ...backup,
    summary: 'Record the time of a successful backup',
    effect: 'idempotent',
    handle: (admin, _, { body }) => admin.backup.end(body)
  }),
  'backup-receipt': operation({
    ...backup,
    summary: 'Record that the cluster holds all records of a backup',
    effect: 'idempotent',
    handle: (admin, _, { body }) => admin.backup.leaveReceipt(body)
  }),
  'restore-open': operation({
    ...restore,
    summary: 'Open partitions for a restore. `carillon restore` sends this request and the next seven',
    handle: (admin, _, { body }) => admin.backup.openRestore(body)
  }),
  'restore-history': operation({
    ...restore,
    summary: 'Whether the cluster has held a backup, and which properties were removed',
    effect: 'reads',
    handle: (admin, _, { body }) => admin.backup.history(body)
  }),
  'restore-piece': operation({
    ...restore,
    summary: 'Upload a piece of a large record for one of the next two requests',
    audit: 'never',
    handle: (admin, _, { body }) => admin.backup.keepPiece(body)
  }),
  'restore-records': operation({
    ...restore,
    summary: 'Merge records, or write them as new values',
    effect: request => (request['as_new'] === true ? 'changes' : 'idempotent'),
    handle: (admin, _, { body }) => admin.backup.restoreRecords(body, false)
  }),
  'restore-mirror': operation({
    ...restore,
    summary: 'Make keys equal to records, or delete them',
    effect: request => (request['dry'] === true ? 'idempotent' : 'changes'),
    handle: (admin, _, { body }) => admin.backup.restoreRecords(body, true)
  }),
  'restore-users': operation({
    summary: 'Merge users',
    right: 'admin',
    effect: 'idempotent',
    checksMembers: true,
    handle: (admin, _, { body }) => admin.backup.restoreUsers(body)
  }),
  'restore-group': operation({
    ...restore,
    summary: 'Add a consumer group, unless it exists',
    handle: (admin, _, { body }) => admin.backup.restoreGroup(body)
  }),
  'restore-close': operation({
    ...restore,
    summary: 'Close the partitions',
    handle: (admin, _, { body }) => admin.backup.closeRestore(body)
  })
}
