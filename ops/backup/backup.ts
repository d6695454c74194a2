import type { BucketEntry } from '../../actors/ring/bucket-entry.ts'
import { bucketsWithProperties, chosenProperties, highestN, keyClassesOf, propertiesOf } from '../../actors/ring/bucket-table.ts'
import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { isOnRing, takesPart } from '../../actors/ring/participants.ts'
import { type HostView, hostsOfAll, isReachable, ownersOf, type RingView, vnodeAddressOf } from '../../actors/ring/ring-view.ts'
import { classesHash, classesIn, type KeyClasses } from '../../actors/ring/key-classes.ts'
import type { VnodeMessage, VnodeReply } from '../../actors/vnode/vnode-protocol.ts'
import { refTo } from '../../bus/bus.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import { fault } from '../../model/fault.ts'
import { hexWord } from '../../model/hex-word.ts'
import { quorumOf } from '../../model/quorum.ts'
import { errorOf } from '../../api/requests/errors.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/requests/store-core.ts'
import { answered } from '../host-questions.ts'
import { surveyWrites, type WriteSurvey } from './write-survey.ts'

/** What a backup has to know before it reads any data. */
export interface CutBegun extends WriteSurvey {
  readonly cluster: string
  readonly cluster_id: string
  readonly partitions: number
  readonly replicas: number
  readonly hosts: readonly { readonly name: string; readonly uid: number }[]
  /** Properties of the buckets that have any. */
  readonly buckets: Readonly<Record<string, Partial<BucketProperties>>>
  /** How many hosts may stay unread without the cut missing a write that was acknowledged at its bucket's w. */
  readonly unread_max: number
  /** Hosts whose place on the ring is changing, or is about to. Earlier releases do not send this. */
  readonly changing?: readonly string[]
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
  /** See `placementOf`. */
  readonly epoch: string
  /** Owners for the largest n, in order of preference. During a change of the ring, the future ones follow. */
  readonly owners: readonly string[]
  /** Owners that did not answer. */
  readonly unread: readonly string[]
  /**
   * The trees, if all owners that answered agree on them: reading one owner is then enough. Null if all have to be read.
   */
  readonly trees: readonly TreeShown[] | null
}

const rootsMs = 5_000
const probeMs = 10_000
const nodesMs = 5_000

/** Describes the cluster, and finds writes that are not delivered yet. */
export async function beginCut(core: StoreCore, described: RingKeeperReply): Promise<CutBegun> {
  const { view, table, cluster } = described
  return {
    cluster: view.cluster,
    cluster_id: cluster.id,
    partitions: view.partitions,
    replicas: view.replicas,
    hosts: view.hosts.map(({ name, uid }) => ({ name, uid })),
    buckets: Object.fromEntries(bucketsWithProperties(table).map(bucket => [bucket, ownPropertiesOf(table[bucket]!, described)])),
    unread_max: leastW(described) - 1,
    changing: changingHosts(view).map(({ name }) => name),
    ...(await surveyWrites(core, view))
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

/**
 * The present owners, and then the future ones. Other hosts may have ended the change already, and write to those alone.
 * @see docs/decisions/0022-backup-and-restore.md
 */
export function ownersInBothRings(view: RingView, partition: number, n: number): HostView[] {
  return [...new Set([view.owners, view.future].flatMap(owners => ownersOf({ hosts: view.hosts, owners }, partition, n)))]
}

/**
 * A text that changes with the owners of a partition, which then has to be opened again. During a change it is not the epoch, since
 * that changes more often, and since earlier releases must not serve such a page.
 */
export function placementOf({ view, table }: RingKeeperReply, partition: number): string {
  if (view.future.length === 0) return view.epoch
  const n = highestN(table, view.replicas)
  const lists = [view.owners, view.future].map(owners => ownersOf({ hosts: view.hosts, owners }, partition, n))
  return lists.map(hosts => hosts.map(({ name, uid }) => `${name}:${uid}`).join()).join(' ')
}

/** Compares the owners of a partition by the roots of their trees. */
export async function openPartition(core: StoreCore, described: RingKeeperReply, partition: number): Promise<PartitionOpened> {
  const { view, table } = described
  const classes = keyClassesOf(table, view.replicas)
  const hash = classesHash(classes)
  const owners = ownersInBothRings(view, partition, Math.max(...classesIn(classes)))
  const replies = await Promise.all(owners.map(host => rootsAt(core, host, partition, classes)))
  const names = owners.map(({ name }) => name)
  const unread = names.filter((_, index) => replies[index] === undefined)
  const trees: TreeShown[] = []
  let areEqual = true
  for (const n of classesIn(classes)) {
    const shown = ownersInBothRings(view, partition, n).flatMap(host => {
      const reply = replies[owners.indexOf(host)]
      if (reply === undefined) return []
      if (reply.kind !== 'roots' || reply.isDoubted === true) return [undefined]
      const tree = reply.trees.find(each => each.n === n)
      const isSound = reply.classes === hash && reply.corrupt === 0 && tree !== undefined
      return [isSound ? { n, depth: tree.depth, keys: tree.keys, root: rootText(tree) } : undefined]
    })
    const [first] = shown
    if (first === undefined || shown.some(tree => tree?.root !== first.root)) areEqual = false
    else trees.push(first)
  }
  return { epoch: placementOf(described, partition), owners: names, unread, trees: areEqual ? trees : null }
}

/**
 * A vnode has no roots while a scan rebuilds them, however long that takes. Its records can be read meanwhile.
 * @returns its roots, or else a page as proof that it can be read; undefined if it cannot
 */
async function rootsAt(core: StoreCore, host: HostView, partition: number, classes: KeyClasses): Promise<VnodeReply | undefined> {
  const roots = await tryVnode(core, host, partition, { kind: 'roots', classes }, rootsMs)
  if (roots?.kind === 'roots') return roots
  const page = await tryVnode(core, host, partition, { kind: 'scan', after: undefined, pairsMax: 1, keysOnly: true }, probeMs)
  return page?.kind === 'page' ? page : undefined
}

/** For commands up to 0.4.0: children of nodes in one owner's tree, as from `encodeChildren`. @throws {StoreError} */
export async function childrenOf(
  core: StoreCore,
  view: RingView,
  query: { readonly partition: number; readonly n: number; readonly host: string; readonly nodes: readonly number[] }
): Promise<Uint8Array> {
  const { partition, n, nodes } = query
  const reply = await askVnode(core, hostNamed(view, query.host), partition, { kind: 'nodes', n, nodes }, nodesMs)
  if (reply.kind === 'nodes') return reply.children
  throw errorOf(
    reply.kind === 'failed' ? reply.fault : fault('internal', `unexpected reply to a request for tree nodes: ${reply.kind}`)
  )
}

export function rootText({ high, low }: { readonly high: number; readonly low: number }): string {
  return hexWord(high) + hexWord(low)
}

export function changingHosts({ hosts, moving }: RingView): HostView[] {
  return hosts.filter(takesPart).filter(({ standing, isReplaced, uid }) => (standing !== 'up' && !isReplaced) || uid === moving)
}

/** A host that lost its disk or is declared dead has no data to read. */
export function isReadable(host: HostView): boolean {
  return isReachable(host) && !host.isReplaced && !host.isRemoving
}

/** @throws {StoreError} unavailable, since the host may have left after the caller heard of it */
export function hostNamed(view: RingView, name: string): HostView {
  const host = hostsOfAll(view).find(each => each.name === name)
  if (host === undefined) throw errorOf(fault('unavailable', `there is no host ${JSON.stringify(name.slice(0, 64))}`))
  return host
}

/** @throws {StoreError} the vnode did not answer, or refused */
export function askVnode(
  core: Pick<StoreCore, 'ask'>,
  host: HostView,
  partition: number,
  message: WithoutReplyTo<VnodeMessage>,
  timeoutMs: number
): Promise<VnodeReply> {
  return core.ask<VnodeReply>(refTo(vnodeAddressOf(host, partition)), message, timeoutMs)
}

/** Undefined if the host is down, did not answer, or refused the request. */
export async function tryVnode(
  core: Pick<StoreCore, 'ask'>,
  host: HostView,
  partition: number,
  message: WithoutReplyTo<VnodeMessage>,
  timeoutMs: number
): Promise<VnodeReply | undefined> {
  return isReadable(host) ? answered(askVnode(core, host, partition, message, timeoutMs)) : undefined
}
