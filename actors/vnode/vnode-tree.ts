import type { Ref } from '../../bus/bus.ts'
import { fault } from '../../model/fault.ts'
import { type Key, systemKeysEnd } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { depthFor, levelOf, MerkleTree, nodeAt, treeHashOf } from '../../model/merkle-tree.ts'
import { contextOfBytes, decodeSiblings, digestOf, encodeSiblings } from '../../model/siblings-codec.ts'
import { encodeChildren, encodeListed, type ListedKey } from '../../model/tree-codec.ts'
import type { VersionVector } from '../../model/version-vector.ts'
import type { Context } from '../../runtime/actor.ts'
import { readIfSound, type StoredPair } from '../../storage/record-store.ts'
import { ClassLookup, classesHash, classesIn, type KeyClasses } from '../ring/key-classes.ts'
import { refuse } from './acknowledgement.ts'
import type { StoreResources } from './store-resources.ts'
import type { VnodeMessage } from './vnode-protocol.ts'
import type { FetchedPair, TreeFailure, TreeMessage, TreeReply, TreeRoot } from './merkle-protocol.ts'

type TreeContext = Context<VnodeMessage, StoreResources>
type ListMessage = Extract<TreeMessage, { kind: 'list' }>
type FetchMessage = Extract<TreeMessage, { kind: 'fetch' }>
type PageMessage = Extract<TreeMessage, { kind: 'fetch-page' }>
type SnapshotRead = Extract<TreeMessage, { kind: 'read-snapshot' }>
type FloorOf = (key: Key) => VersionVector | undefined

interface Waiter {
  readonly to: Ref<TreeReply | TreeFailure>
  readonly deadlineMs: number
}

interface Listing extends Waiter {
  readonly n: number
  readonly nodes: ReadonlySet<number>
  readonly levels: readonly number[]
  readonly found: ListedKey[]
  after: Key | undefined
}

/** One class at one moment: its root, and the earlier records of the keys that were written since. */
interface Snapshot {
  readonly root: TreeRoot
  readonly before: Map<Key, Uint8Array>
}

/** Pairs read in one slice. Requests are served between slices. */
const slicePairs = 256
const slicePauseMs = 1
/** Number of levels while a tree is built. The finished tree is cut to suit its number of keys. */
const buildDepth = 3
/**
 * How long a tree is trusted, shortened at random by up to a quarter. Then it is rebuilt, because a record may have vanished from
 * disk without a write.
 */
const trustMs = 6 * 3_600_000
const waitersMax = 16
/** How long to remember listed keys. They are fetched soon, or not at all. */
const listedMs = 30_000
const listingsMax = 16
/** How long a snapshot waits for the writes that were in flight when it was taken. */
const inFlightMs = 200
/** A snapshot is given up once this many keys were written. */
const snapshotKeysMax = 4_096
const noBytes = new Uint8Array(0)
const noSnapshot = fault('unavailable', `over ${snapshotKeysMax} keys were written meanwhile, or a write was lost: start over`)
const nothingBuilt = fault('unavailable', 'the tree is not built: ask for its roots first')

/**
 * The Merkle trees of one vnode, one per class. They are built by a scan when first requested, one slice at a time, and updated
 * by every write. A write to a key that the scan has not reached is left to the scan. If there is no tree, a write costs one
 * extra branch. Trees do not outlive their vnode: after a crash they are rebuilt from the store.
 */
export class VnodeTree {
  readonly #partition: number
  #trees: Map<number, MerkleTree> | undefined
  #classes: KeyClasses = { replicas: 0, others: [] }
  #classesHash = 0
  #lookup = new ClassLookup(this.#classes)
  /** The scan has passed all keys up to this one; undefined: all keys. */
  #position: Key | undefined
  #faults = 0
  #trustedUntilMs = 0
  #corrupt = 0
  #depth = buildDepth
  #waiters: Waiter[] = []
  readonly #listings: Listing[] = []
  /** Recently listed keys, by hash. */
  readonly #listed = new Map<number, Key[]>()
  #listedUntilMs = 0
  #isScheduled = false
  #snapshot: Snapshot | undefined

  constructor(partition: number) {
    this.#partition = partition
  }

  /** A record has been replaced. Must be called for each write of a user's key, in the same turn. */
  changed(key: Key, before: Uint8Array | undefined, after: Uint8Array | undefined): void {
    if (this.#trees === undefined || before === after) return
    if (key <= systemKeysEnd || (this.#position !== undefined && key > this.#position)) return
    this.#put(key, before, after)
    const snapshot = this.#snapshot
    if (snapshot === undefined || snapshot.before.has(key) || this.#lookup.nOf(key) !== snapshot.root.n) return
    if (snapshot.before.size < snapshotKeysMax) snapshot.before.set(key, withoutValues(before))
    else this.#snapshot = undefined
  }

  /**
   * Discards the trees, because a record has changed in an unknown way, for example if it was damaged. They are rebuilt on the
   * next request.
   */
  forget(): void {
    this.#trees = undefined
  }

  /** @param floorOf what is known to be purged in the key's class */
  receive(message: TreeMessage, floorOf: FloorOf, context: TreeContext): void {
    switch (message.kind) {
      case 'roots':
        return this.#roots(message.classes, { to: message.replyTo, deadlineMs: context.deadlineMs }, context)
      case 'nodes': {
        const tree = this.#built(message.n, context)
        if (tree === undefined || message.nodes.some(node => levelOf(node) >= tree.depth))
          return refuse(message.replyTo, nothingBuilt, context)
        const children = encodeChildren(tree, message.nodes)
        return context.send(message.replyTo, { kind: 'nodes', partition: this.#partition, n: message.n, children })
      }
      case 'list':
        return this.#list(message, context)
      case 'fetch':
        return this.#handOut(message, floorOf, context)
      case 'fetch-page':
        return this.#handOutPage(message, floorOf, context)
      case 'snapshot': {
        const tree = this.#built(message.n, context)
        if (tree === undefined || classesHash(message.classes) !== this.#classesHash)
          return refuse(message.replyTo, nothingBuilt, context)
        this.#snapshot = { root: rootOf(message.n, tree), before: new Map() }
        return void context.after(inFlightMs, { kind: 'tell-changed', to: message.replyTo })
      }
      case 'tell-changed':
        if (this.#snapshot === undefined) return refuse(message.to, noSnapshot, context)
        return context.send(message.to, { kind: 'changed', keys: [...this.#snapshot.before.keys()] })
      case 'read-snapshot':
        return this.#readSnapshot(message, context)
      case 'slice':
        this.#isScheduled = false
        return this.#slice(context)
      case 'forget-listed':
        return this.#forgetListed(context)
    }
  }

  #readSnapshot({ n, keys, replyTo }: SnapshotRead, context: TreeContext): void {
    const snapshot = this.#snapshot
    this.#snapshot = undefined
    if (snapshot?.root.n !== n || !this.#isTrusted(context)) return refuse(replyTo, noSnapshot, context)
    const { store } = context.resources
    const records = keys.map(key => snapshot.before.get(key) ?? withoutValues(readIfSound(store, this.#partition, key)))
    context.send(replyTo, { kind: 'snapshot-read', root: snapshot.root, records })
  }

  /** @returns the tree of a class, if it is complete and can be trusted */
  #built(n: number, context: TreeContext): MerkleTree | undefined {
    return this.#isTrusted(context) && this.#position === undefined ? this.#trees?.get(n) : undefined
  }

  #isTrusted(context: TreeContext): boolean {
    return this.#trees !== undefined && this.#faults === context.resources.shared.writeFaults.countIn(this.#partition)
  }

  #roots(classes: KeyClasses, waiter: Waiter, context: TreeContext): void {
    const hash = classesHash(classes)
    const isFresh = this.#position !== undefined || context.now() < this.#trustedUntilMs
    const isRight = isFresh && this.#isTrusted(context) && this.#classesHash === hash
    if (isRight && this.#position === undefined && !this.#hasOutgrown()) return this.#answer(waiter, context)
    if (this.#waiters.length >= waitersMax)
      return refuse(
        waiter.to,
        fault('overloaded', 'too many requests are waiting for this tree: try again later', { limit: waitersMax }),
        context
      )
    this.#waiters.push(waiter)
    if (isRight && this.#position !== undefined) return
    this.#classes = classes
    this.#classesHash = hash
    this.#lookup = new ClassLookup(classes)
    this.#begin(context)
  }

  /**
   * Whether the leaves hold so many keys that a deeper tree would be cheaper to compare. This is rare: a tree is rebuilt once
   * for each 16-fold growth.
   */
  #hasOutgrown(): boolean {
    for (const tree of this.#trees?.values() ?? []) if (depthFor(tree.keys) > tree.depth) return true
    return false
  }

  #begin(context: TreeContext): void {
    this.#snapshot = undefined
    let most = 0
    for (const tree of this.#trees?.values() ?? []) most = Math.max(most, tree.keys)
    this.#depth = Math.max(buildDepth, depthFor(most))
    this.#trees = new Map(classesIn(this.#classes).map(n => [n, new MerkleTree(this.#depth)]))
    this.#position = systemKeysEnd
    this.#faults = context.resources.shared.writeFaults.countIn(this.#partition)
    this.#corrupt = 0
    this.#schedule(context)
  }

  #schedule(context: TreeContext): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    context.after(slicePauseMs, { kind: 'slice' })
  }

  #slice(context: TreeContext): void {
    const nowMs = context.now()
    this.#waiters = this.#waiters.filter(waiter => waiter.deadlineMs > nowMs)
    if (this.#position !== undefined || this.#waiters.length > 0) this.#build(context)
    else this.#continueListing(context)
    if ((this.#trees !== undefined && this.#position !== undefined) || this.#listings.length > 0) this.#schedule(context)
  }

  #build(context: TreeContext): void {
    if (!this.#isTrusted(context)) {
      // The failed write is no longer in the store, so the tree is wrong. If no request is waiting, the next one rebuilds it.
      if (this.#waiters.length > 0) return this.#begin(context)
      this.#trees = undefined
      this.#position = undefined
      return
    }
    const page = context.resources.store.scan(this.#partition, this.#position, slicePairs)
    for (const { key, record } of page.pairs) this.#put(key, undefined, record)
    this.#corrupt += page.corrupt.length
    this.#position = page.next
    if (page.next === undefined) this.#finish(context)
  }

  #finish(context: TreeContext): void {
    const trees = this.#trees!
    if (this.#hasOutgrown()) return this.#begin(context)
    this.#trustedUntilMs = context.now() + trustMs * (0.75 + 0.25 * context.random())
    for (const [n, tree] of trees) trees.set(n, tree.cut(depthFor(tree.keys)))
    const waiters = this.#waiters
    this.#waiters = []
    for (const waiter of waiters) this.#answer(waiter, context)
  }

  #answer(waiter: Waiter, context: TreeContext): void {
    const trees = [...this.#trees!].map(([n, tree]) => rootOf(n, tree))
    context.send(waiter.to, {
      kind: 'roots',
      partition: this.#partition,
      classes: this.#classesHash,
      trees,
      corrupt: this.#corrupt
    })
  }

  #put(key: Key, before: Uint8Array | undefined, after: Uint8Array | undefined): void {
    const tree = this.#trees!.get(this.#lookup.nOf(key))!
    if (after === undefined) {
      if (before !== undefined) tree.remove(key, digestOf(before))
      return
    }
    if (before === undefined) tree.add(key, digestOf(after))
    else tree.replace(key, digestOf(before), digestOf(after))
    const { vector, cloud } = contextOfBytes(after)
    tree.see(vector)
    if (cloud.length > 0) tree.see(cloud)
  }

  #list({ n, nodes, replyTo }: ListMessage, context: TreeContext): void {
    if (this.#built(n, context) === undefined) return refuse(replyTo, nothingBuilt, context)
    if (this.#listings.length >= listingsMax)
      return refuse(
        replyTo,
        fault('overloaded', 'too many requests are listing this partition: try again later', { limit: listingsMax }),
        context
      )
    this.#listings.push({
      to: replyTo,
      deadlineMs: context.deadlineMs,
      n,
      nodes: new Set(nodes),
      levels: [...new Set(nodes.map(levelOf))],
      found: [],
      after: systemKeysEnd
    })
    this.#schedule(context)
  }

  #continueListing(context: TreeContext): void {
    const listing = this.#listings[0]
    if (listing === undefined) return
    if (listing.deadlineMs <= context.now()) {
      this.#listings.shift()
      return
    }
    const page = context.resources.store.scan(this.#partition, listing.after, slicePairs)
    for (const pair of page.pairs) this.#consider(listing, pair)
    listing.after = page.next
    if (listing.found.length > limits.treeListMax) {
      this.#listings.shift()
      const detail = `the nodes hold more than ${limits.treeListMax} keys: ask for fewer nodes`
      return refuse(listing.to, fault('overloaded', detail, { limit: limits.treeListMax }), context)
    }
    if (page.next !== undefined) return
    this.#listings.shift()
    if (this.#listedUntilMs === 0) context.after(listedMs, { kind: 'forget-listed' })
    this.#listedUntilMs = context.now() + listedMs
    const entries = encodeListed(listing.found)
    context.send(listing.to, { kind: 'listed', partition: this.#partition, n: listing.n, entries })
  }

  #consider(listing: Listing, { key, record }: StoredPair): void {
    if (this.#lookup.nOf(key) !== listing.n) return
    const hash = treeHashOf(key)
    if (!listing.levels.some(level => listing.nodes.has(nodeAt(level, hash)))) return
    listing.found.push({ hash, digest: digestOf(record) })
    if (this.#listed.size >= limits.treeListMax) this.#listed.clear()
    const keys = this.#listed.get(hash)
    if (keys === undefined) this.#listed.set(hash, [key])
    else if (!keys.includes(key)) keys.push(key)
  }

  #forgetListed(context: TreeContext): void {
    const leftMs = this.#listedUntilMs - context.now()
    if (leftMs > 0) return void context.after(leftMs, { kind: 'forget-listed' })
    this.#listed.clear()
    this.#listedUntilMs = 0
  }

  #handOut({ n, hashes, bytesMax, replyTo }: FetchMessage, floorOf: FloorOf, context: TreeContext): void {
    const pairs: FetchedPair[] = []
    let taken = 0
    let bytes = 0
    for (const hash of hashes) {
      const found = this.#recordsOf(n, hash, context)
      const size = found.reduce((sum, { key, siblings }) => sum + key.length + siblings.length, 0)
      // If the message is still empty, its first record is sent whatever its size; it would never fit otherwise.
      if (bytes + size > bytesMax && !(taken === 0 && bytesMax >= limits.exchangeBatchBytes)) break
      taken++
      bytes += size
      pairs.push(...found)
    }
    const floor = pairs[0] === undefined ? undefined : floorOf(pairs[0].key)
    context.send(replyTo, { kind: 'fetched', partition: this.#partition, n, pairs, floor, taken, next: undefined })
  }

  #recordsOf(n: number, hash: number, context: TreeContext): FetchedPair[] {
    const found: FetchedPair[] = []
    for (const key of this.#listed.get(hash) ?? []) {
      if (this.#lookup.nOf(key) !== n) continue
      const siblings = readIfSound(context.resources.store, this.#partition, key)
      if (siblings !== undefined) found.push({ key, siblings })
    }
    return found
  }

  #handOutPage({ n, classes, after, replyTo }: PageMessage, floorOf: FloorOf, context: TreeContext): void {
    const lookup = classesHash(classes) === this.#classesHash ? this.#lookup : new ClassLookup(classes)
    const page = context.resources.store.scan(this.#partition, after ?? systemKeysEnd, slicePairs)
    const pairs: FetchedPair[] = []
    let { next } = page
    let bytes = 0
    for (const { key, record } of page.pairs) {
      if (lookup.nOf(key) !== n) continue
      bytes += key.length + record.length
      if (bytes > limits.exchangeBatchBytes && pairs.length > 0) {
        next = pairs.at(-1)?.key
        break
      }
      pairs.push({ key, siblings: record })
    }
    const floor = pairs[0] === undefined ? undefined : floorOf(pairs[0].key)
    context.send(replyTo, { kind: 'fetched', partition: this.#partition, n, pairs, floor, taken: 0, next })
  }
}

function rootOf(n: number, tree: MerkleTree): TreeRoot {
  const { depth, keys, seen } = tree
  return { n, depth, keys, high: tree.high(0), low: tree.low(0), seen }
}

/** A copy of the record that has the same digest, but empty values. */
function withoutValues(record: Uint8Array | undefined): Uint8Array {
  if (record === undefined) return noBytes
  const { context, versions } = decodeSiblings(record)
  return encodeSiblings({ context, versions: versions.map(version => ({ ...version, value: noBytes, contentType: '' })) })
}
