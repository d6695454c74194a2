import type { Ref } from '../../../bus/bus.ts'
import type { CausalContext } from '../../../model/causal-context.ts'
import { fault } from '../../../model/fault.ts'
import { type Key, systemKeysEnd } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { depthFor, levelOf, MerkleTree, treeDepthMax, treeHashOf } from '../../../model/repair/merkle-tree.ts'
import { NodeSet } from '../../../model/repair/node-set.ts'
import { contextOfBytes, decodeSiblings, digestOf, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import type { Summary } from '../../../model/repair/summary.ts'
import { encodeChildren, encodeListed, type ListedKey } from '../../../model/repair/tree-codec.ts'
import type { VersionVector } from '../../../model/versions/version-vector.ts'
import { readIfSound, type StoredPair, type StorePage } from '../../../storage/record-store.ts'
import { ClassLookup, classesHash, classesIn, type KeyClasses } from '../../ring/key-classes.ts'
import { refuse } from '../writes/acknowledgement.ts'
import type { RecentKeys } from '../shared/recent-keys.ts'
import { recount, summaryOf } from '../scans/recounter.ts'
import { scanSlice } from '../scans/sliced-scan.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import type { FetchedPair, TreeFailure, TreeMessage, TreeReply, TreeRoot } from './merkle-protocol.ts'

type TreeQuestion = Extract<TreeMessage, { kind: 'roots' | 'nodes' }>
type Trees = Map<number, MerkleTree>
type ListMessage = Extract<TreeMessage, { kind: 'list' }>
type FetchMessage = Extract<TreeMessage, { kind: 'fetch' }>
type PageMessage = Extract<TreeMessage, { kind: 'fetch-page' }>
type SnapshotRead = Extract<TreeMessage, { kind: 'read-snapshot' }>
type FloorOf = (key: Key) => VersionVector | undefined

/** A request that waits for a scan. */
interface Waiter {
  readonly message: TreeQuestion
  readonly deadlineMs: number
}

/** Trees that a scan is building. */
interface Scan {
  readonly trees: Trees
  /** The scan has passed all keys up to this one. */
  position: Key
  corrupt: number
}

interface Listing {
  readonly to: Ref<TreeReply | TreeFailure>
  readonly deadlineMs: number
  readonly n: number
  readonly nodes: NodeSet
  readonly found: ListedKey[]
  after: Key | undefined
}

/** One class at one moment: its root, and the earlier records of the keys that were written since. */
interface Snapshot {
  readonly root: TreeRoot
  readonly before: Map<Key, Uint8Array>
}

/** Pairs read in one slice. */
const slicePairs = 256
/**
 * How long a tree is trusted, shortened at random by up to a quarter. Then it is checked by a scan, because a record may have
 * vanished from disk without a write.
 */
const trustMs = 6 * 3_600_000
/** The first check after a start comes at any time between this and `trustMs`, so that restarts do not put it off for ever. */
const trustMsMin = 600_000
const waitersMax = 16
/** How long to keep listed keys and deep levels after their last use. */
const keptMs = 30_000
/** Recent keys that one request reads. */
const recentReadsMax = 1_024
const listingsMax = 16
/** How long a snapshot waits for the writes that were in flight when it was taken. */
const inFlightMs = 200
/** A snapshot is given up once this many keys were written. */
const snapshotKeysMax = 4_096
const noBytes = new Uint8Array(0)
const noSnapshot = fault('unavailable', `over ${snapshotKeysMax} keys were written meanwhile, or a write was lost: start over`)
const tooManyWaiters = fault('overloaded', 'too many requests are waiting for this tree: try again later', { limit: waitersMax })
const nothingBuilt = fault('unavailable', 'the tree is not built: ask for its roots first')

/**
 * The Merkle trees of one vnode, one per class. Their roots and first level come from the store's summary, and every write updates
 * them. Deeper levels are built by a scan when an exchange asks for them, one slice at a time, and dropped afterwards. A scan also
 * stands in for a summary that is missing or in doubt, and has a wrong one counted again.
 */
export class VnodeTree {
  readonly #partition: number
  readonly #recentKeys: RecentKeys
  /** Complete trees; undefined until they are requested. */
  #trees: Trees | undefined
  #scan: Scan | undefined
  #classes: KeyClasses = { replicas: 0, others: [] }
  #classesHash = 0
  #lookup = new ClassLookup(this.#classes)
  #faults = 0
  /** Undefined before the first request. */
  #trustedUntilMs: number | undefined
  /** Whether the stored summary may be wrong. */
  #isDoubted = false
  #corrupt = 0
  #waiters: Waiter[] = []
  readonly #listings: Listing[] = []
  /** Recently listed keys, by hash. */
  readonly #listed = new Map<number, Key[]>()
  #keptUntilMs = 0
  #isScheduled = false
  #snapshot: Snapshot | undefined

  constructor(partition: number, recentKeys: RecentKeys) {
    this.#partition = partition
    this.#recentKeys = recentKeys
  }

  /** A record has been replaced. `VnodeRecords` calls this in the turn of the write. @param seen the context of `after` */
  changed(key: Key, before: Uint8Array | undefined, after: Uint8Array | undefined, seen?: CausalContext): void {
    if (before === after || key <= systemKeysEnd) return
    this.#recentKeys.add(this.#partition, key)
    if (this.#scan !== undefined && key <= this.#scan.position) this.#put(this.#scan.trees, key, before, after, seen)
    if (this.#trees === undefined) return
    this.#put(this.#trees, key, before, after, seen)
    const snapshot = this.#snapshot
    if (snapshot === undefined || snapshot.before.has(key) || this.#lookup.nOf(key) !== snapshot.root.n) return
    if (snapshot.before.size < snapshotKeysMax) snapshot.before.set(key, withoutValues(before))
    else this.#snapshot = undefined
  }

  /** Records were written without `changed`. The next request reads the trees from the summary again. */
  reload(): void {
    this.#trees = undefined
    this.#scan = undefined
    this.#snapshot = undefined
  }

  /** A record has changed in a way that the summary may have missed, for example by damage. The next request starts a scan. */
  forget(): void {
    this.reload()
    this.#isDoubted = true
  }

  /** @param floorOf what is known to be purged in the key's class */
  receive(message: TreeMessage, floorOf: FloorOf, context: VnodeContext): void {
    switch (message.kind) {
      case 'roots':
      case 'nodes':
        // An exchange asks all vnodes at once, and after a start each has to read its summary.
        if (this.#trees === undefined && context.postpone('trees', message)) return
        return this.#serve({ message, deadlineMs: context.deadlineMs }, context)
      case 'list':
        return this.#list(message, context)
      case 'fetch':
        if (context.postpone('exchange', message)) return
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
      case 'doubt':
        return this.forget()
      case 'slice':
        return this.#slice(message, context)
      case 'forget-listed':
        return this.#forgetListed(context)
    }
  }

  #readSnapshot({ n, keys, replyTo }: SnapshotRead, context: VnodeContext): void {
    const snapshot = this.#snapshot
    this.#snapshot = undefined
    if (snapshot?.root.n !== n || this.#built(n, context) === undefined) return refuse(replyTo, noSnapshot, context)
    const { store } = context.resources
    const records = keys.map(key => snapshot.before.get(key) ?? withoutValues(readIfSound(store, this.#partition, key)))
    context.send(replyTo, { kind: 'snapshot-read', root: snapshot.root, records })
  }

  /** @returns the tree of a class, if it is complete and can be trusted */
  #built(n: number, context: VnodeContext): MerkleTree | undefined {
    this.#checkFaults(context)
    return this.#trees?.get(n)
  }

  /** A failed write is no longer in the store, so trees that include it are wrong. */
  #checkFaults(context: VnodeContext): void {
    const faults = context.resources.shared.writeFaults.countIn(this.#partition)
    if (faults !== this.#faults) this.reload()
    this.#faults = faults
  }

  /** Replies at once, or lets the request wait for a scan. */
  #serve(waiter: Waiter, context: VnodeContext): void {
    const { message } = waiter
    const partition = this.#partition
    this.#checkFaults(context)
    if (message.kind === 'roots') {
      this.#load(message.classes, context)
      if (this.#trees === undefined) return this.#wait(waiter, 1, context)
      const trees = [...this.#trees].map(([n, tree]) => rootOf(n, tree))
      return context.send(message.replyTo, {
        kind: 'roots',
        partition,
        classes: this.#classesHash,
        trees,
        corrupt: this.#corrupt
      })
    }
    const tree = this.#trees?.get(message.n)
    const depth = 1 + message.nodes.reduce((most, node) => Math.max(most, levelOf(node)), 0)
    if (tree === undefined || depth > treeDepthMax) return refuse(message.replyTo, nothingBuilt, context)
    if (depth > tree.depth) return this.#wait(waiter, depth, context)
    if (depth > 1) this.#keep(context)
    context.send(message.replyTo, { kind: 'nodes', partition, n: message.n, children: encodeChildren(tree, message.nodes) })
  }

  /** Makes the trees fit the classes, from the summary if it can be used. */
  #load(classes: KeyClasses, context: VnodeContext): void {
    const hash = classesHash(classes)
    if (hash !== this.#classesHash) {
      this.reload()
      this.#classes = classes
      this.#classesHash = hash
      this.#lookup = new ClassLookup(classes)
    }
    this.#trustedUntilMs ??= context.now() + trustMsMin + (trustMs - trustMsMin) * context.random()
    if (!this.#isDoubted && context.now() >= this.#trustedUntilMs) this.forget()
    if (this.#trees !== undefined || this.#scan !== undefined || this.#isDoubted) return
    const summary = summaryOf(this.#partition, context)
    this.#trees = summary && this.#treesOf(summary)
    this.#corrupt = summary?.damaged ?? 0
  }

  #treesOf({ buckets }: Summary): Trees {
    const trees = new Map(classesIn(this.#classes).map(n => [n, new MerkleTree(1)]))
    for (const [bucket, { tree }] of buckets) trees.get(this.#lookup.nOf(`${bucket}\0` as Key))!.join(tree)
    return trees
  }

  /** @param depth levels that the request needs */
  #wait(waiter: Waiter, depth: number, context: VnodeContext): void {
    if (this.#waiters.length >= waitersMax) return refuse(waiter.message.replyTo, tooManyWaiters, context)
    this.#waiters.push(waiter)
    const depthOf = (n: number): number => (depth === 1 ? 1 : Math.max(depth, depthFor(this.#trees!.get(n)!.keys)))
    this.#scan ??= {
      trees: new Map(classesIn(this.#classes).map(n => [n, new MerkleTree(depthOf(n))])),
      position: systemKeysEnd,
      corrupt: 0
    }
    this.#schedule(context)
  }

  #schedule(context: VnodeContext): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    context.background('trees', { kind: 'slice' })
  }

  #slice(message: TreeMessage, context: VnodeContext): void {
    this.#checkFaults(context)
    while (this.#listings[0] !== undefined && this.#listings[0].deadlineMs <= context.now()) this.#listings.shift()
    const after = this.#scan?.position ?? this.#listings[0]?.after
    if (after !== undefined) {
      const page = scanSlice({ partition: this.#partition, after, pairsMax: slicePairs }, 'trees', message, context)
      if (page === undefined) return
      if (this.#scan !== undefined) this.#build(this.#scan, page, context)
      else this.#continueListing(this.#listings[0]!, page, context)
    }
    this.#isScheduled = false
    const waiters = this.#waiters.splice(0).filter(waiter => waiter.deadlineMs > context.now())
    if (this.#scan !== undefined) this.#waiters = waiters
    else for (const waiter of waiters) this.#serve(waiter, context)
    if (this.#scan !== undefined || this.#listings.length > 0) this.#schedule(context)
  }

  #build(scan: Scan, page: StorePage, context: VnodeContext): void {
    for (const { key, record } of page.pairs) this.#put(scan.trees, key, undefined, record)
    scan.corrupt += page.corrupt.length
    if (page.next !== undefined) return void (scan.position = page.next)
    this.reload()
    this.#trees = scan.trees
    this.#corrupt = scan.corrupt
    this.#isDoubted = false
    this.#trustedUntilMs = context.now() + trustMs * (0.75 + 0.25 * context.random())
    this.#keep(context)
    const summary = summaryOf(this.#partition, context)
    const isRight = ([n, tree]: [number, MerkleTree]): boolean => tree.leaves.join() === scan.trees.get(n)!.cut(1).leaves.join()
    if (summary !== undefined && ![...this.#treesOf(summary)].every(isRight)) recount(this.#partition, context)
  }

  #put(trees: Trees, key: Key, before: Uint8Array | undefined, after: Uint8Array | undefined, seen?: CausalContext): void {
    const tree = trees.get(this.#lookup.nOf(key))!
    if (after === undefined) {
      if (before !== undefined) tree.remove(key, digestOf(before))
      return
    }
    if (before === undefined) tree.add(key, digestOf(after))
    else tree.replace(key, digestOf(before), digestOf(after))
    const { vector, cloud } = seen ?? contextOfBytes(after)
    tree.see(vector)
    if (cloud.length > 0) tree.see(cloud)
  }

  #list(message: ListMessage, context: VnodeContext): void {
    const { n, recent, replyTo } = message
    if (recent !== undefined && context.postpone('exchange', message)) return
    if (this.#built(n, context) === undefined) return refuse(replyTo, nothingBuilt, context)
    const nodes = new NodeSet(message.nodes)
    const listing: Listing = { to: replyTo, deadlineMs: context.deadlineMs, n, nodes, found: [], after: systemKeysEnd }
    if (recent !== undefined) {
      const keys = [...this.#recentKeys.of(this.#partition, recent)].filter(key => nodes.has(key))
      for (const key of keys.slice(0, recentReadsMax)) {
        const record = readIfSound(context.resources.store, this.#partition, key)
        if (record !== undefined) this.#consider(listing, { key, record })
      }
      return this.#sendListed(listing, context)
    }
    if (this.#listings.length >= listingsMax)
      return refuse(
        replyTo,
        fault('overloaded', 'too many requests are listing this partition: try again later', { limit: listingsMax }),
        context
      )
    this.#listings.push(listing)
    this.#schedule(context)
  }

  #continueListing(listing: Listing, page: StorePage, context: VnodeContext): void {
    for (const pair of page.pairs) this.#consider(listing, pair)
    listing.after = page.next
    if (listing.found.length > limits.treeListMax) {
      this.#listings.shift()
      const detail = `the nodes hold more than ${limits.treeListMax} keys: ask for fewer nodes`
      return refuse(listing.to, fault('overloaded', detail, { limit: limits.treeListMax }), context)
    }
    if (page.next !== undefined) return
    this.#listings.shift()
    this.#sendListed(listing, context)
  }

  #sendListed(listing: Listing, context: VnodeContext): void {
    this.#keep(context)
    const entries = encodeListed(listing.found)
    context.send(listing.to, { kind: 'listed', partition: this.#partition, n: listing.n, entries })
  }

  #consider(listing: Listing, { key, record }: StoredPair): void {
    if (this.#lookup.nOf(key) !== listing.n || !listing.nodes.has(key)) return
    const hash = treeHashOf(key)
    listing.found.push({ hash, digest: digestOf(record) })
    if (this.#listed.size >= limits.treeListMax) this.#listed.clear()
    const keys = this.#listed.get(hash)
    if (keys === undefined) this.#listed.set(hash, [key])
    else if (!keys.includes(key)) keys.push(key)
  }

  #keep(context: VnodeContext): void {
    if (this.#keptUntilMs === 0) context.after(keptMs, { kind: 'forget-listed' })
    this.#keptUntilMs = context.now() + keptMs
  }

  #forgetListed(context: VnodeContext): void {
    const leftMs = this.#keptUntilMs - context.now()
    if (leftMs > 0) return void context.after(leftMs, { kind: 'forget-listed' })
    this.#listed.clear()
    this.#keptUntilMs = 0
    for (const [n, tree] of this.#trees ?? []) this.#trees!.set(n, tree.cut(1))
  }

  #handOut({ n, hashes, bytesMax, replyTo }: FetchMessage, floorOf: FloorOf, context: VnodeContext): void {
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

  #recordsOf(n: number, hash: number, context: VnodeContext): FetchedPair[] {
    const found: FetchedPair[] = []
    for (const key of this.#listed.get(hash) ?? []) {
      if (this.#lookup.nOf(key) !== n) continue
      const siblings = readIfSound(context.resources.store, this.#partition, key)
      if (siblings !== undefined) found.push({ key, siblings })
    }
    return found
  }

  #handOutPage(message: PageMessage, floorOf: FloorOf, context: VnodeContext): void {
    const { n, classes, after = systemKeysEnd, replyTo } = message
    const page = scanSlice({ partition: this.#partition, after, pairsMax: slicePairs }, 'exchange', message, context)
    if (page === undefined) return
    const lookup = classesHash(classes) === this.#classesHash ? this.#lookup : new ClassLookup(classes)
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
  const { keys, seen } = tree
  return { n, depth: depthFor(keys), keys, high: tree.high(0), low: tree.low(0), seen }
}

/** A copy of the record that has the same digest, but empty values. */
function withoutValues(record: Uint8Array | undefined): Uint8Array {
  if (record === undefined) return noBytes
  const { context, versions } = decodeSiblings(record)
  return encodeSiblings({ context, versions: versions.map(version => ({ ...version, value: noBytes, contentType: '' })) })
}
