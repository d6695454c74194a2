import { addressOf, type Ref, refTo, threadAddressOf } from '../../bus/bus.ts'
import { type Fault, fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import { quorumOf } from '../../model/quorum.ts'
import { wireOfAll, wireOfEveryday } from '../../model/wire-version.ts'
import type { ServedProperties } from '../ring/bucket-table.ts'
import { epochOfAll } from '../ring/floor-owners.ts'
import { type HostView, hostsOfAll, isReachableDirectly, type RingView } from '../ring/ring-view.ts'
import { clearerName, type ClearOrder, clearPasses, type ClearReply } from './clearer-protocol.ts'

/** How far a clear has come. Any host can continue from it. */
export interface ClearProgress {
  /** Index into `clearPasses`; their number once the clear is complete. */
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
}

export const noProgress: ClearProgress = Object.freeze({
  pass: 0,
  terms: '',
  away: [],
  tickets: {},
  deleted: 0,
  failures: 0,
  starts: 0
})

/** One order for each thread that takes part. */
export interface ClearStep {
  readonly orders: readonly { readonly to: Ref<ClearOrder>; readonly order: Omit<ClearOrder, 'replyTo'> }[]
  /** @param replies in the order of `orders`; a fault for a thread that did not reply */
  after(replies: readonly (ClearReply | Fault)[]): ClearProgress | Fault
}

/** How long to wait after a step with a failure. Together with their limit, it outlasts the detection of a dead host. */
export const clearPauseMs = 500
const failuresMax = 12
/** How often the passes may begin, since they do so again when the ring changes or another host goes away. */
const startsMax = 16

export function isCleared({ pass }: ClearProgress): boolean {
  return pass >= clearPasses.length
}

/**
 * The next step of a clear. The caller sends the orders only while it still waits for the result.
 * @param keys what the keys begin with, bucket included
 */
export function clearStep(before: ClearProgress, keys: Key, view: RingView, properties: ServedProperties): ClearStep | Fault {
  const { type = 'plain', n, home } = properties
  if (wireOfAll(hostsOfAll(view)) < wireOfEveryday)
    return fault('bad_request', 'some hosts run a release that cannot clear keys: upgrade all hosts first', {
      outcome: 'refused'
    })
  const rings = [view, ...(view.others ?? [])].filter(({ hosts }) => home === undefined || hosts[0]?.dc === home)
  const hosts = rings.flatMap(ring => ring.hosts).filter(({ isWaiting }) => isWaiting !== true)
  const away = hosts.filter(host => !isReachableDirectly(host))
  const epoch = epochOfAll(view)
  const terms = `${epoch} ${type} ${n}`
  const holds = terms === before.terms && away.every(({ uid }) => before.away.includes(uid))
  const progress = holds
    ? before
    : { ...before, pass: 0, terms, away: away.map(({ uid }) => uid), tickets: {}, starts: before.starts + 1 }
  const outcome = before.starts === 0 ? 'refused' : 'indeterminate'
  const why = rings.map(ring => shortage(ring, progress.away, properties)).find(each => each !== undefined)
  if (why !== undefined) return { ...why, outcome }
  if (progress.starts > startsMax)
    return fault('unavailable', 'hosts keep coming and going: clear the keys again later', { outcome })
  // The other datacenters get the deletes from this one. They look for the rest, and count nothing.
  const countedDc = rings.map(ring => ring.hosts[0]?.dc ?? '').sort()[0]
  const pass = clearPasses[progress.pass]!
  const hasBegun = Object.keys(progress.tickets).length > 0
  const threads = hosts
    .filter(({ uid, dc }) => !progress.away.includes(uid) && (pass !== 'first' || dc === countedDc))
    .flatMap(host =>
      Array.from({ length: host.threads }, (_, at) => ({ host, thread: threadAddressOf(host.name, `data-${at}`) }))
    )
    .filter(({ thread }) => !hasBegun || Object.hasOwn(progress.tickets, thread))
  const order = { kind: 'clear-step', keys, pass, type, epoch, isShortOfHosts: progress.away.length > 0 } as const
  return {
    orders: threads.map(({ thread }) => ({
      to: refTo(addressOf(thread, clearerName)),
      order: { ...order, ticket: progress.tickets[thread] ?? 0 }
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

function failureAt({ name }: HostView, { code, detail }: Fault): Fault {
  return fault(code, `${name} could not delete its keys, so some are left: clear them again. It failed because ${detail}`, {
    outcome: 'indeterminate'
  })
}

/** An acknowledged write is on W hosts, as a record or a hint. One of them takes part if fewer than W are away. */
function shortage(
  { hosts, owners }: Pick<RingView, 'hosts' | 'owners'>,
  away: readonly number[],
  { smaller = [], ...properties }: ServedProperties
): Fault | undefined {
  const owning = [...new Set(owners.flat())].map(index => hosts[index]!)
  const missing = owning.filter(({ uid }) => away.includes(uid)).map(({ name }) => name)
  const copies = Math.min(...[properties, ...smaller].map(({ n, w }) => Math.min(w || n, quorumOf(Math.min(n, owning.length)))))
  if (missing.length === 0 || missing.length < copies) return undefined
  const detail = `some keys may be stored only on hosts that are away (${missing.join(', ')}): start or remove them, and try again`
  return fault('quorum_unavailable', detail, { needed: owning.length - copies + 1, answered: owning.length - missing.length })
}
