import { type Fault, fault } from '../../model/fault.ts'
import { changedAt } from './bucket-entry.ts'
import { type BucketTable, entryOf, handoverEntry } from './bucket-table.ts'
import { hostsOfAll, type RingView } from './ring-view.ts'

/**
 * A datacenter that is closed to clients' writes, so that it can hand its data over before it is removed.
 * @see docs/decisions/0027-removing-a-datacenter.md
 */
export interface Handover {
  readonly dc: string
  /** Tells this handover from one that was cancelled. */
  readonly version: number
  readonly isComplete: boolean
}

/** The table names hosts by uid, so a new datacenter with the name of a removed one is open. */
export function handoverIn(table: BucketTable, view: RingView): Handover | undefined {
  const entry = entryOf(table, handoverEntry)
  const { closed, handedOver } = entry?.properties ?? {}
  const dc = closed && hostsOfAll(view).find(({ uid }) => closed.includes(uid))?.dc
  const version = changedAt(entry, 'closed')
  return dc === undefined ? undefined : { dc, version, isComplete: handedOver === version }
}

/** Why this host's datacenter takes no writes; undefined if it is open. */
export function closedFault(table: BucketTable, view: RingView): Fault | undefined {
  const dc = handoverIn(table, view)?.dc
  if (dc === undefined || dc !== view.hosts[0]?.dc) return undefined
  const detail = `datacenter ${dc} is being removed: use another one, or cancel that with carillon remove --datacenter ${dc} --abort`
  return fault('unavailable', detail, { outcome: 'refused' })
}

/** The first datacenter by name that has a ring. It decides the keys that have no other home. */
export function firstDatacenterOf({ hosts, others = [] }: RingView): string {
  const founded = others.filter(({ owners }) => owners.some(list => list.length > 0))
  return [...hosts.slice(0, 1), ...founded].map(({ dc }) => dc).sort()[0]!
}

/** For a consistent bucket whose home was removed, and that has no heir yet. */
export function homelessFault(bucket: string, home: string | undefined, { gone }: RingView): Fault | undefined {
  if (home === undefined || gone?.includes(home) !== true) return undefined
  const detail = `the bucket ${bucket} was managed by datacenter ${home}, which has been removed: if this persists, run carillon remove --datacenter ${home} again`
  return fault('unavailable', detail, { outcome: 'refused' })
}
