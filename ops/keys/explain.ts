import { type FloorAgentReply, floorAgentName } from '../../actors/repair/floors/floor-agent-protocol.ts'
import { leaderOf } from '../../actors/ring/floor-owners.ts'
import { isReachable, preferenceOf, type RingView, vnodeAddressOf } from '../../actors/ring/ring-view.ts'
import type { VnodeReply } from '../../actors/vnode/vnode-protocol.ts'
import { refTo, addressOf, threadAddressOf } from '../../bus/bus.ts'
import { hexWord } from '../../model/hex-word.ts'
import { type Key, partitionOf, positionOf } from '../../model/key.ts'
import { StoreError } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'

type Inspected = Extract<VnodeReply, { kind: 'inspected' }>

export interface ReplicaExplained {
  readonly host: string
  readonly role: 'primary' | 'fallback'
  readonly state: string
  /** Whether the host answered. If not, the fields below are unknown. */
  readonly reached: boolean
  readonly found: boolean
  readonly dots: readonly (readonly [string, number])[]
  readonly siblings: number
  readonly tombstone: boolean
  /** Set if all its values have expired, but are not erased yet. */
  readonly expired?: true
  readonly digest: string
  readonly bytes: number
}

/** A hint: a write that one host keeps for another that was down. */
export interface HintExplained {
  readonly target: string
  readonly keeper: string
  readonly age_ms: number
}

/** What each replica holds for one key. */
export interface Explanation {
  readonly partition: number
  readonly preference: readonly ReplicaExplained[]
  readonly hints: readonly HintExplained[]
  /** Whether all replicas that answered hold the same versions. */
  readonly agree: boolean
  /** Why a tombstone of the key still exists; '' if it only has to age, null if there is none. */
  readonly tombstone_waits: string | null
}

const unknown = Object.freeze({ found: false, dots: Object.freeze([]), siblings: 0, tombstone: false, digest: '', bytes: 0 })

/** @param replicas n of the key's bucket */
export async function explainKey(
  core: StoreCore,
  view: RingView,
  key: Key,
  replicas: number,
  timeoutMs: number
): Promise<Explanation> {
  const partition = partitionOf(positionOf(key), view.partitions)
  const owners = preferenceOf(view.owners, partition, replicas)
  const coming =
    view.future.length === 0 ? [] : preferenceOf(view.future, partition, replicas).filter(index => !owners.includes(index))
  const places = [...owners, ...coming]
  const keepers = [...view.hosts.keys()].filter(index => !places.includes(index))
  // In parallel, so that a silent host delays the answer only once.
  const [replies, others, wait] = await Promise.all([
    Promise.all(places.map(index => ask(core, view, index, partition, key, timeoutMs))),
    Promise.all(keepers.map(index => ask(core, view, index, partition, key, timeoutMs))),
    tombstoneReasonOf(core, view, partition, timeoutMs)
  ])
  const preference = places.map((index, at) => explained(view, index, replies[at]))
  const tombstone_waits = preference.some(replica => replica.tombstone) ? wait : null
  const digests = new Set(preference.filter(replica => replica.reached).map(replica => replica.digest))
  const hints = [...replies, ...others].flatMap((reply, at) => hintsOf(view, [...places, ...keepers][at]!, reply))
  return { partition, preference, hints, agree: digests.size <= 1, tombstone_waits }
}

/** Why the partition's tombstones are still there, according to the host that leads their purging. */
async function tombstoneReasonOf(core: StoreCore, view: RingView, partition: number, timeoutMs: number): Promise<string> {
  const leader = leaderOf(view, partition)
  if (leader === undefined || !isReachable(leader))
    return `${leader?.name ?? 'the first owner'}, which has to confirm that all owners have the tombstone, is down`
  try {
    const address = addressOf(threadAddressOf(leader.name, 'system'), floorAgentName)
    const ask = { kind: 'describe-floor', partition } as { readonly kind: 'describe-floor' }
    const reply = await core.ask<FloorAgentReply>(refTo(address), ask, timeoutMs)
    return reply.why
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return `${leader.name}, which has to confirm that all owners have the tombstone, does not answer`
  }
}

/** @returns undefined if the host is down or does not answer */
async function ask(
  core: StoreCore,
  view: RingView,
  index: number,
  partition: number,
  key: Key,
  timeoutMs: number
): Promise<Inspected | undefined> {
  const host = view.hosts[index]!
  if (!isReachable(host)) return undefined
  try {
    const reply = await core.ask<VnodeReply>(
      refTo(vnodeAddressOf(host, partition)),
      { kind: 'inspect', key } as { readonly kind: 'inspect' },
      timeoutMs
    )
    return reply.kind === 'inspected' ? reply : undefined
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return undefined
  }
}

function explained(view: RingView, index: number, reply: Inspected | undefined): ReplicaExplained {
  const host = view.hosts[index]!
  const about = { host: host.name, role: 'primary', state: host.state } as const
  return reply === undefined ? { ...about, reached: false, ...unknown } : { ...about, reached: true, ...shownOf(reply) }
}

function shownOf({
  found,
  dots,
  siblings,
  tombstone,
  expired,
  digest,
  bytes
}: Inspected): Omit<ReplicaExplained, 'host' | 'role' | 'state' | 'reached'> {
  return { found, dots, siblings, tombstone, ...(expired && { expired }), digest, bytes }
}

/** A target that is no longer a member is shown by its uid, as 8 hex digits. */
function hintsOf(view: RingView, keeper: number, reply: Inspected | undefined): readonly HintExplained[] {
  // Hosts of an earlier release do not report hints.
  return (reply?.hints ?? []).map(({ target, ageMs }) => ({
    target: view.hosts.find(({ uid }) => uid === target)?.name ?? hexWord(target),
    keeper: view.hosts[keeper]!.name,
    age_ms: ageMs
  }))
}
