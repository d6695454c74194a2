import { awayOf } from '../../actors/ring/participants.ts'
import { type HostView, hostsOfAll, type RingView } from '../../actors/ring/ring-view.ts'
import { addressOf, refTo, threadAddressOf } from '../../bus/bus.ts'
import type { BucketChange, BucketProperties } from '../../model/bucket-properties.ts'
import { type Fault, fault } from '../../model/fault.ts'
import { keyOfText } from '../../model/key.ts'
import { quorumOf } from '../../model/quorum.ts'
import { distanceMs } from '../../model/ring/datacenter.ts'
import { wireOfVotes, wireSpoken } from '../../model/wire-version.ts'
import { StoreError } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'

/**
 * Why a bucket cannot be made consistent now. Every host has to learn of the change: a host that missed it would still accept
 * plain writes.
 */
export function notYetConsistent(view: RingView): Fault | undefined {
  const hosts = hostsOfAll(view)
  if ((wireSpoken(hosts.map(({ version }) => version)) ?? 0) < wireOfVotes)
    return fault('bad_request', 'some hosts run a release that does not support consistent buckets: upgrade all hosts first')
  const away = awayOf(view)
  if (away.length === 0 && view.moving === 0) return undefined
  const which = away.map(({ name, state }) => `${name} (${state})`).join(', ')
  const why = away.length === 0 ? 'the ring is changing' : `not all hosts are up: ${which}`
  return fault('unavailable', `a bucket cannot become consistent while ${why}; try again later`, {
    outcome: 'refused'
  })
}

/** Why a consistent bucket cannot have these properties. */
export function misfitOf(
  { properties, cleared }: BucketChange,
  before: BucketProperties,
  { replicas }: RingView
): Fault | undefined {
  if (before.type === 'consistent' && (cleared.includes('type') || (properties.type ?? 'consistent') !== 'consistent'))
    return fault('bad_request', 'the type of a consistent bucket cannot be changed: use another bucket, or drop this one')
  const { n = replicas, resolver = 'siblings', durability = 'flushed' } = properties
  const votes = quorumOf(replicas)
  if (n !== replicas) return misfit('n', n, `${replicas}, the same as for the whole cluster`)
  if (resolver !== 'siblings')
    return misfit('resolver', resolver, '"siblings", the default. Such a bucket has no conflicts to resolve')
  if (durability !== 'flushed')
    return misfit('durability', durability, '"flushed". Such a bucket relies on its writes surviving a power failure')
  for (const name of ['r', 'w'] as const) {
    const needed = properties[name] ?? 0
    if (needed > 0 && needed < votes) return misfit(name, needed, `at least ${votes}, which is a majority, or 0`)
  }
  return undefined
}

function misfit(name: string, value: unknown, allowed: string): Fault {
  return fault('bad_request', `a consistent bucket cannot have ${name} set to ${JSON.stringify(value)}: expected ${allowed}`)
}

/**
 * How long to wait for a data thread's reply. A thread that does not know the type yet sends no reply that the client accepts.
 */
const askTimeoutMs = 250

/** Whether all data threads of the host know that the bucket is consistent. @param from the caller's datacenter */
export async function isKnownToAll(
  core: StoreCore,
  from: string,
  { name, threads, dc }: HostView,
  bucket: string
): Promise<boolean> {
  const peek = { kind: 'peek', key: keyOfText(bucket, 'k'), options: {}, slot: 0, isDigest: true, epoch: '' }
  const known = Array.from({ length: threads }, async (_, thread) => {
    const to = refTo<never>(addressOf(threadAddressOf(name, `data-${thread}`), 'coordinator'))
    return core.ask(to, peek, askTimeoutMs + distanceMs(from, dc)).then(
      () => false,
      (error: unknown) => error instanceof StoreError && error.fault.takesVotes === true
    )
  })
  return (await Promise.all(known)).every(Boolean)
}

/** The properties as users see them. */
export function withoutHome<P extends Partial<BucketProperties>>(properties: P): Omit<P, 'home'> {
  const { home: _, ...shown } = properties
  return shown
}

/**
 * The properties that can be given to a new bucket. A consistent one may have kept others from before it became so, and the
 * cluster chooses its home by itself. A merge function may be left in a bucket that has no siblings.
 */
export function settableProperties(stored: Partial<BucketProperties>, replicas: number): Partial<BucketProperties> {
  const { merge: _merge, ...unmerged } = stored
  const properties = stored.resolver === 'last-write-wins' || (stored.type ?? 'plain') !== 'plain' ? unmerged : stored
  if (properties.type !== 'consistent') return properties
  const { home: _, n: _n, resolver: _resolver, durability: _durability, r = 0, w = 0, ...others } = properties
  const fits = (needed: number): boolean => needed >= quorumOf(replicas) && needed <= replicas
  return { ...others, ...(fits(r) && { r }), ...(fits(w) && { w }) }
}

/** The fault for hosts that have not confirmed the type in time. */
export function unconfirmedFault(bucket: string, hosts: readonly HostView[]): Fault {
  const names = hosts.map(({ name }) => name).join(', ')
  return fault(
    'unavailable',
    `${names} did not confirm that the bucket ${bucket} is consistent: set its type again before you use it`
  )
}
