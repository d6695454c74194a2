import type { CoordinatorMessage, HintsListed } from '../../actors/coordinator/coordinator-protocol.ts'
import type { BucketEntry } from '../../actors/ring/bucket-entry.ts'
import { bucketsWithProperties, chosenProperties, keyClassesOf, propertiesOf } from '../../actors/ring/bucket-table.ts'
import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { holdsWrites, isOnRing, takesPart } from '../../actors/ring/participants.ts'
import { type HostView, isReachable, ownersOf, type RingView, vnodeAddressOf } from '../../actors/ring/ring-view.ts'
import { classesHash, classesIn } from '../../actors/ring/key-classes.ts'
import type { VnodeMessage, VnodeReply } from '../../actors/vnode/vnode-protocol.ts'
import { refTo, addressOf, threadAddressOf } from '../../bus/bus.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import { fault } from '../../model/fault.ts'
import { hexWord } from '../../model/hex-word.ts'
import { quorumOf } from '../../model/quorum.ts'
import { badRequest, errorOf } from '../../api/client/errors.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/client/store-core.ts'
import { answered } from '../host-questions.ts'

/** What a backup has to know before it reads any data. */
export interface CutBegun {
  readonly cluster: string
  readonly cluster_id: string
  readonly partitions: number
  readonly replicas: number
  readonly hosts: readonly { readonly name: string; readonly uid: number }[]
  /** Properties of the buckets that have any. */
  readonly buckets: Readonly<Record<string, Partial<BucketProperties>>>
  /** How many hosts may stay unread without the cut missing a write that was acknowledged at its bucket's w. */
  readonly unread_max: number
  /** Hosts that did not report which hints they hold. */
  readonly silent: readonly string[]
  /** Each entry: a host with hints, the uid of their target, and their partitions. Hints must be read before the owners. */
  readonly hints: readonly (readonly [host: string, target: number, partitions: readonly number[]])[]
}

/** Merkle root of one class of a partition. */
export interface TreeShown {
  /** The n of the class. */
  readonly n: number
  readonly depth: number
  readonly keys: number
  /** 16 hex digits. */
  readonly root: string
}

/** How the replicas of one partition compare. */
export interface PartitionOpened {
  readonly epoch: string
  /** Owners for the largest n, in order of preference. */
  readonly owners: readonly string[]
  /** Owners that did not answer. */
  readonly unread: readonly string[]
  /**
   * The trees, if all owners that answered agree on them: reading one owner is then enough. Null if all have to be read.
   */
  readonly trees: readonly TreeShown[] | null
}

const rootsMs = 15_000
/** Shorter than the request's own timeout, so that vnodes that answered earlier do not wait for the others. */
const listMs = 5_000

/** Describes the cluster, and finds hints that are not delivered yet. */
export async function beginCut(core: StoreCore, described: RingKeeperReply): Promise<CutBegun> {
  const { view, table, cluster } = described
  const kept = await Promise.all(view.hosts.map(host => hintsOf(core, host)))
  const hints: [string, number, number[]][] = []
  for (const [index, listed] of kept.entries()) {
    const targets = new Map<number, number[]>()
    for (const { partition, target, pending } of listed ?? []) {
      if (pending === 0) continue
      const partitions = targets.get(target)
      if (partitions === undefined) targets.set(target, [partition])
      else partitions.push(partition)
    }
    for (const [target, partitions] of targets) hints.push([view.hosts[index]!.name, target, partitions])
  }
  return {
    cluster: view.cluster,
    cluster_id: cluster.id,
    partitions: view.partitions,
    replicas: view.replicas,
    hosts: view.hosts.map(({ name, uid }) => ({ name, uid })),
    buckets: Object.fromEntries(bucketsWithProperties(table).map(bucket => [bucket, ownPropertiesOf(table[bucket]!, described)])),
    unread_max: leastW(described) - 1,
    silent: view.hosts.filter((host, index) => holdsWrites(host) && kept[index] === undefined).map(({ name }) => name),
    hints
  }
}

/** Earlier releases kept the n that a bucket had before it became consistent. Merged changes may have left a quorum above n. */
function ownPropertiesOf(entry: BucketEntry, { defaults }: RingKeeperReply): Partial<BucketProperties> {
  const properties = { ...entry.properties }
  for (const name of ['r', 'w'] as const) if (name in properties) properties[name] = chosenProperties(entry, defaults)[name]
  const { n: _, ...others } = properties
  return properties.type === 'consistent' ? others : properties
}

/** The lowest w of any bucket. Requests can still ask for less. */
export function leastW({ view, table, defaults }: RingKeeperReply): number {
  const all = [defaults, ...Object.keys(table).map(bucket => propertiesOf(table, bucket, defaults))]
  const hosts = Math.max(1, view.hosts.filter(isOnRing).length)
  const inUse = all.flatMap(properties => [properties, ...(properties.smaller ?? [])])
  return Math.min(...inUse.map(({ n, w }) => (w === 0 ? quorumOf(Math.min(n, hosts)) : Math.min(w, hosts))))
}

async function hintsOf(core: StoreCore, host: HostView): Promise<HintsListed['hints'] | undefined> {
  const message: WithoutReplyTo<Extract<CoordinatorMessage, { kind: 'list-hints' }>> = { kind: 'list-hints' }
  const threads = Array.from({ length: host.threads }, (_, thread) => threadAddressOf(host.name, `data-${thread}`))
  const lists = await Promise.all(
    threads.map(thread => {
      const to = refTo(addressOf(thread, 'coordinator'))
      return answered(core.ask<HintsListed>(to, message, listMs))
    })
  )
  return lists.every(list => list?.kind === 'hints-listed') ? lists.flatMap(list => list?.hints ?? []) : undefined
}

/**
 * Compares the owners of a partition by the roots of their trees.
 * @throws {StoreError} unavailable while a host joins or leaves, because hints may then move between hosts unnoticed
 */
export async function openPartition(
  core: StoreCore,
  { view, table }: RingKeeperReply,
  partition: number
): Promise<PartitionOpened> {
  checkQuiet(view)
  const classes = keyClassesOf(table, view.replicas)
  const hash = classesHash(classes)
  const owners = ownersOf(view, partition, Math.max(...classesIn(classes)))
  const message: WithoutReplyTo<Extract<VnodeMessage, { kind: 'roots' }>> = { kind: 'roots', classes }
  const replies = await Promise.all(owners.map(host => tryVnode(core, host, partition, message, rootsMs)))
  const names = owners.map(({ name }) => name)
  const unread = names.filter((_, index) => replies[index]?.kind !== 'roots')
  const trees: TreeShown[] = []
  let areEqual = true
  for (const n of classesIn(classes)) {
    const shown = replies.slice(0, n).flatMap(reply => {
      if (reply?.kind !== 'roots') return []
      const tree = reply.trees.find(each => each.n === n)
      const isSound = reply.classes === hash && reply.corrupt === 0 && tree !== undefined
      return [isSound ? { n, depth: tree.depth, keys: tree.keys, root: rootText(tree) } : undefined]
    })
    const [first] = shown
    if (first === undefined || shown.some(tree => tree?.root !== first.root)) areEqual = false
    else trees.push(first)
  }
  return { epoch: view.epoch, owners: names, unread, trees: areEqual ? trees : null }
}

/** Children of inner nodes in one owner's tree, in the format of `encodeChildren`. @throws {StoreError} */
export async function childrenOf(
  core: StoreCore,
  view: RingView,
  query: { readonly partition: number; readonly n: number; readonly host: string; readonly nodes: readonly number[] }
): Promise<Uint8Array> {
  const { partition, n, nodes } = query
  const reply = await askVnode(core, hostNamed(view, query.host), partition, { kind: 'nodes', n, nodes }, listMs)
  if (reply.kind === 'nodes') return reply.children
  throw errorOf(reply.kind === 'failed' ? reply.fault : fault('internal', `a vnode answered ${reply.kind} to nodes`))
}

export function rootText({ high, low }: { readonly high: number; readonly low: number }): string {
  return hexWord(high) + hexWord(low)
}

/** Refuses while a member's place on the ring is changing, or is about to. */
function checkQuiet({ hosts, future, moving }: RingView): void {
  const changing = hosts
    .filter(takesPart)
    .filter(({ standing, isReplaced, uid }) => (standing !== 'up' && !isReplaced) || uid === moving)
  if (changing.length === 0 && future.length === 0 && moving === 0) return
  const names = changing.map(({ name, state, standing }) => `${name} is ${state === 'down' ? state : standing}`).join(', ')
  throw errorOf(fault('unavailable', `the ring is changing (${names || 'a host joins or leaves'}): retry when that is complete`))
}

/** A host that lost its disk or is declared dead has no data to read. */
export function isReadable(host: HostView): boolean {
  return isReachable(host) && !host.isReplaced && !host.isRemoving
}

/** @throws {StoreError} bad_request */
export function hostNamed({ hosts }: RingView, name: string): HostView {
  const host = hosts.find(each => each.name === name)
  if (host === undefined) throw badRequest(`there is no host ${JSON.stringify(name.slice(0, 64))}`)
  return host
}

/** @throws {StoreError} the vnode did not answer, or refused */
export function askVnode(
  core: StoreCore,
  host: HostView,
  partition: number,
  message: WithoutReplyTo<VnodeMessage>,
  timeoutMs: number
): Promise<VnodeReply> {
  return core.ask<VnodeReply>(refTo(vnodeAddressOf(host, partition)), message, timeoutMs)
}

/** Undefined if the host is down, did not answer, or refused the request. */
export async function tryVnode(
  core: StoreCore,
  host: HostView,
  partition: number,
  message: WithoutReplyTo<VnodeMessage>,
  timeoutMs: number
): Promise<VnodeReply | undefined> {
  return isReadable(host) ? answered(askVnode(core, host, partition, message, timeoutMs)) : undefined
}
