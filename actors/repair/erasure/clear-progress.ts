import { addressOf, type Ref, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { type Fault, fault } from '../../../model/fault.ts'
import { bucketOf, type Key } from '../../../model/key.ts'
import { quorumOf } from '../../../model/quorum.ts'
import { wireOfAll, wireOfSetsAndLocks } from '../../../model/wire-version.ts'
import type { RingKeeperReply } from '../../membership/ring-keeper-protocol.ts'
import { propertiesOf, type ServedProperties, versionOf } from '../../ring/bucket-table.ts'
import { epochOfAll } from '../../ring/floor-owners.ts'
import { awayOf } from '../../ring/participants.ts'
import { type HostView, hostsOfAll, isReachableDirectly, storesPromptly, type RingView } from '../../ring/ring-view.ts'
import { clearerName, type ClearOrder, clearPasses, type ClearReply } from './clearer-protocol.ts'
import { homelessFault } from '../../ring/handover.ts'

/** How far a clear or a drop has come. Any host can continue from it. */
export interface ClearProgress {
  /** Index into `clearPasses`; their number once all are complete. */
  readonly pass: number
  /** The ring and the properties for which the passes so far hold; '' before the first step. */
  readonly terms: string
  /** Uids of the hosts that take no part. */
  readonly away: readonly number[]
  /** The threads that have not completed the pass, with their tickets; empty if it has not begun. */
  readonly tickets: Readonly<Record<string, number>>
  readonly deleted: number
  /** Steps in a row in which a thread failed without progress. */
  readonly failures: number
  readonly starts: number
  /** For a drop: the version of the properties that are still to be removed; otherwise 0. */
  readonly version: number
  /** Set in the drop of a consistent bucket: a host that missed it would go on voting. */
  readonly needsAll: boolean
}

export const noProgress: ClearProgress = Object.freeze({
  pass: 0,
  terms: '',
  away: [],
  tickets: {},
  deleted: 0,
  failures: 0,
  starts: 0,
  version: 0,
  needsAll: false
})

/** One order for each thread that takes part. */
export interface ClearStep {
  /** If set, the caller has to remove the bucket's properties. There are no orders then. */
  readonly removesProperties?: boolean
  readonly orders: readonly { readonly to: Ref<ClearOrder>; readonly order: Omit<ClearOrder, 'replyTo'> }[]
  /** @param replies in the order of `orders`; a fault for a thread that did not reply */
  after(replies: readonly (ClearReply | Fault)[]): ClearProgress | Fault
}

/** How long to wait after a step with a failure. Together with their limit, it outlasts the detection of a dead host. */
export const clearPauseMs = 500
const failuresMax = 12
/** How often the passes may begin, since they do so again when the ring changes or another host goes away. */
const startsMax = 16

export function isCleared({ pass, version }: ClearProgress): boolean {
  return pass >= clearPasses.length && version === 0
}

/**
 * The next step of a clear. A drop clears the bucket, removes its properties, and clears it again: that replaces the tombstones in
 * which its type has left something.
 * @param keys what the keys begin with, bucket included
 */
export function clearStep(
  before: ClearProgress,
  { keys, isDrop }: { readonly keys: Key; readonly isDrop: boolean },
  { view, table, defaults }: Pick<RingKeeperReply, 'view' | 'table' | 'defaults'>
): ClearStep | Fault {
  const properties = propertiesOf(table, bucketOf(keys), defaults)
  const { type = 'plain', n, home } = properties
  const version = versionOf(table, bucketOf(keys))
  const rings = [view, ...(view.others ?? [])].filter(({ hosts }) => home === undefined || hosts[0]?.dc === home)
  const away = rings.flatMap(ring => leftOutOf(ring, properties))
  const terms = `${epochOfAll(view)} ${type} ${n} ${version}`
  const holds = terms === before.terms && away.every(uid => before.away.includes(uid))
  const needsAll = before.needsAll || (isDrop && type === 'consistent')
  const start = { pass: 0, terms, away, tickets: {}, starts: before.starts + 1, version: isDrop ? version : 0, needsAll }
  const progress = holds ? before : { ...before, ...start }
  const why =
    homelessFault(bucketOf(keys), home, view) ??
    obstacle(progress, view) ??
    rings.map(ring => shortage(ring, progress.away, properties)).find(Boolean)
  if (why !== undefined) return { ...why, outcome: before.starts === 0 ? 'refused' : 'indeterminate' }
  // If this step is late and the name is in use again, the terms have changed.
  if (progress.pass >= clearPasses.length)
    return { removesProperties: true, orders: [], after: () => ({ ...progress, pass: 0, terms: '', version: 0 }) }
  const hosts = rings.flatMap(ring => ring.hosts)
  const slowHosts = hosts.flatMap(({ uid, isBypassed }) => (isBypassed === true && !progress.away.includes(uid) ? uid : []))
  const order = {
    keys,
    type,
    version,
    epoch: epochOfAll(view),
    isShortOfHosts: progress.away.length > 0,
    away: progress.away,
    slowHosts
  }
  return stepOfPass(progress, order, hosts)
}

/** Uids of the hosts that take no part. One whose disk is only slow or full does take part if it may have the only copy of a key. */
function leftOutOf(ring: Pick<RingView, 'hosts' | 'owners'>, properties: ServedProperties): number[] {
  const late = ring.hosts.filter(host => !storesPromptly(host))
  const uids = late.map(({ uid }) => uid)
  if (shortage(ring, uids, properties) === undefined) return uids
  return late.flatMap(host => (isReachableDirectly(host) && host.degraded?.cause !== 'disk_hangs' ? [] : host.uid))
}

function stepOfPass(
  progress: ClearProgress,
  terms: Omit<ClearOrder, 'kind' | 'pass' | 'ticket' | 'replyTo'>,
  hosts: readonly HostView[]
): ClearStep {
  // The other datacenters get the deletes from this one. They look for the rest, and count nothing.
  const countedDc = hosts.map(({ dc }) => dc).sort()[0]
  const pass = clearPasses[progress.pass]!
  const hasBegun = Object.keys(progress.tickets).length > 0
  const threads = hosts
    .filter(
      ({ uid, dc, isWaiting }) => isWaiting !== true && !progress.away.includes(uid) && (pass !== 'first' || dc === countedDc)
    )
    .flatMap(host =>
      Array.from({ length: host.threads }, (_, at) => ({ host, thread: threadAddressOf(host.name, `data-${at}`) }))
    )
    .filter(({ thread }) => !hasBegun || Object.hasOwn(progress.tickets, thread))
  return {
    orders: threads.map(({ thread }) => ({
      to: refTo(addressOf(thread, clearerName)),
      order: { kind: 'clear-step', ...terms, pass, ticket: progress.tickets[thread] ?? 0 }
    })),
    after(replies) {
      const tickets: Record<string, number> = {}
      let { deleted } = progress
      let failure: Fault | undefined
      for (const [at, { host, thread }] of threads.entries()) {
        const given = replies[at]!
        const reply = 'code' in given ? { ticket: progress.tickets[thread] ?? 0, deleted: 0, fault: given } : given
        if (reply.ticket !== undefined) tickets[thread] = reply.ticket
        if (host.dc === countedDc) deleted += reply.deleted
        if (reply.fault !== undefined && reply.deleted === 0) failure ??= failureAt(host, reply.fault)
      }
      if (failure !== undefined && progress.failures >= failuresMax) return failure
      const failures = failure === undefined ? 0 : progress.failures + 1
      return { ...progress, pass: progress.pass + (Object.keys(tickets).length === 0 ? 1 : 0), tickets, deleted, failures }
    }
  }
}

function obstacle({ starts, needsAll }: ClearProgress, view: RingView): Fault | undefined {
  if (wireOfAll(hostsOfAll(view)) < wireOfSetsAndLocks)
    return fault('bad_request', 'some hosts run a release that cannot clear keys: upgrade all hosts first')
  if (starts > startsMax)
    return fault('unavailable', 'the cluster membership or the properties of the bucket keep changing: try again later')
  const bypassed = hostsOfAll(view).filter(({ isBypassed }) => isBypassed === true)
  const away = [...awayOf(view).map(({ name }) => name), ...bypassed.map(({ name }) => `the disk of ${name} to recover`)]
  if (!needsAll || away.length === 0) return undefined
  const condition = bypassed.length === 0 ? 'all hosts are up' : 'all hosts are up and their disks are healthy'
  return fault('unavailable', `a consistent bucket can be dropped only while ${condition}: wait for ${away.join(', ')}`)
}

function failureAt({ name }: HostView, { code, detail }: Fault): Fault {
  return fault(
    code,
    `${name} could not finish its part of the clear, so some keys may remain: run the clear again. It failed because ${detail}`,
    {
      outcome: 'indeterminate'
    }
  )
}

/** An acknowledged write is on W hosts, as a record or a hint. One of them takes part if fewer than W are away. */
function shortage(
  { hosts, owners }: Pick<RingView, 'hosts' | 'owners'>,
  away: readonly number[],
  { smaller = [], ...properties }: ServedProperties
): Fault | undefined {
  if (away.length === 0) return undefined
  const owning = [...new Set(owners.flat())].map(index => hosts[index]!)
  const missing = owning.filter(({ uid }) => away.includes(uid))
  const copies = Math.min(...[properties, ...smaller].map(({ n, w }) => Math.min(w || n, quorumOf(Math.min(n, owning.length)))))
  if (missing.length === 0 || missing.length < copies) return undefined
  const names = missing.map(({ name }) => name).join(', ')
  const detail = missing.some(isReachableDirectly)
    ? `some keys may be stored only on hosts that are down or have an unresponsive disk (${names}): try again when they have recovered`
    : `some keys may be stored only on hosts that are down (${names}): start or remove them, and try again`
  return fault('quorum_unavailable', detail, { needed: owning.length - copies + 1, answered: owning.length - missing.length })
}
