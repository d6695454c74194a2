import { actorOperations } from './actors/actor-operations.ts'
import { auditOperations } from './audit/audit-operations.ts'
import { backupOperations } from './backup/backup-operations.ts'
import { bucketOperations } from './buckets/bucket-operations.ts'
import { busiestOperations } from './busiest/busiest-operations.ts'
import { clusterOperations } from './cluster/cluster-operations.ts'
import { groupOperations } from './groups/group-operations.ts'
import { historyOperations } from './history/history-operations.ts'
import { jobOperations } from './jobs/job-operations.ts'
import { keyOperations } from './keys/key-operations.ts'
import { lockOperations } from './locks/lock-operations.ts'
import { logOperations } from './log/log-operations.ts'
import type { Effect, HttpOperation, Operation } from './operation.ts'
import { planOperations } from './plans/plan-operations.ts'
import { profileOperations } from './profile/profile-operations.ts'
import { reachOperations } from './reach/reach-operations.ts'
import { repairOperations } from './repair/repair-operations.ts'
import type { JsonText, Members } from '../api/request-members.ts'
import { slowOperations } from './slow/slow-operations.ts'
import { userOperations } from './users/user-operations.ts'
import { datacenterOperations } from './datacenters/datacenter-operations.ts'

const table = {
  ...clusterOperations,
  ...planOperations,
  ...datacenterOperations,
  ...repairOperations,
  ...bucketOperations,
  ...keyOperations,
  ...groupOperations,
  ...jobOperations,
  ...lockOperations,
  ...historyOperations,
  ...slowOperations,
  ...busiestOperations,
  ...reachOperations,
  ...logOperations,
  ...auditOperations,
  ...actorOperations,
  ...profileOperations,
  ...userOperations,
  ...backupOperations
}

type Table = typeof table
export type OperationName = keyof Table

/**
 * Everything that operators can ask of a cluster. The requests over NATS, the HTTP routes, OpenAPI, the audit, the rights in the
 * help of commands, the types of `store.admin` and docs/admin.md follow from it.
 */
export const operations: Readonly<Record<OperationName, Operation | HttpOperation>> = Object.freeze(table)

/** The operations that are requests over NATS, by the end of their subject. */
export const requests: ReadonlyMap<string, Operation> = new Map(
  Object.entries(operations).filter((entry): entry is [string, Operation] => 'handle' in entry[1])
)

export function effectOf({ effect }: Operation, request: Members): Effect {
  return typeof effect === 'function' ? effect(request) : effect
}

/** Whether a request may be carried out by several hosts, possibly much later by one that was frozen. */
export function mayRepeat(name: string, request: Members): boolean {
  const operation = requests.get(name)
  return operation !== undefined && effectOf(operation, request) !== 'changes'
}

/** Name of an admin request. */
export type AdminName = { [Name in OperationName]: Table[Name] extends Operation ? Name : never }[OperationName]

/** Members of an admin request. */
export type AdminRequest<Name extends AdminName> = NonNullable<Table[Name]['types']>[0]

/** Reply to an admin request. */
export type AdminReply<Name extends AdminName> = Parsed<NonNullable<Table[Name]['types']>[1]>

type Parsed<Result> = Result extends JsonText<infer Value> ? Mutable<Value> : Mutable<Result>

/** A parsed reply belongs to the caller, and programs cast it to types of their own that are not read-only. */
type Mutable<T> = T extends object ? { -readonly [Member in keyof T]: Mutable<T[Member]> } : T
