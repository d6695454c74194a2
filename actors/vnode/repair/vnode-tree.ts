import type { CausalContext } from '../../../model/causal-context.ts'
import { fault } from '../../../model/fault.ts'
import { type Key, systemKeysEnd } from '../../../model/key.ts'
import { KeyWindow } from '../../../model/repair/key-window.ts'
import { depthFor, levelOf, type MerkleTree, treeDepthMax } from '../../../model/repair/merkle-tree.ts'
import { NodeSet } from '../../../model/repair/node-set.ts'
import { encodeChildren } from '../../../model/repair/tree-codec.ts'
import { decodeSiblings, digestOf, encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { readIfSound } from '../../../storage/record-store.ts'
import { classesHash, type KeyClasses } from '../../ring/key-classes.ts'
import { recount, summaryOf } from '../scans/recounter.ts'
import { scanSlice } from '../scans/sliced-scan.ts'
import type { RecentKeys } from '../shared/recent-keys.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import { refuse } from '../writes/acknowledgement.ts'
import { ClassTrees, slicePairs } from './class-trees.ts'
import type { TreeMessage, TreeRequest, TreeRoot } from './merkle-protocol.ts'
import { type FloorOf, handOut, handOutPage } from './record-handout.ts'
import { noWindow, VnodeWindows } from './vnode-windows.ts'
import { periodsOf } from '../../ring/periods.ts'
import { WholeTrees } from './whole-trees.ts'

/** What the trees need of the other parts of their vnode. */
export interface TreeNeighbours {
  readonly floors: { vectorFor: FloorOf }
  readonly repair: { foundAll(keys: readonly Key[], context: VnodeContext): void }
}

/** A request for the roots that waits for a scan. */
interface Waiter {
  readonly message: TreeRequest<'roots'>
  readonly deadlineMs: number
}

/** One class at one moment: its root, and the earlier records of the keys that were written since. */
interface Snapshot {
  readonly root: TreeRoot
  readonly before: Map<Key, Uint8Array>
}

/**
 * What is known of the stored summary. Unless it is `trusted`, a scan checks it. A `doubted` one is used meanwhile, and a `wrong` one
 * is not.
 */
type Trust = 'trusted' | 'doubted' | 'wrong'

const waitersMax = 16
/** Recent keys that one request reads. */
const recentReadsMax = 1_024
/** A snapshot is given up once this many keys were written. */
const snapshotKeysMax = 4_096
const noBytes = new Uint8Array(0)
const noSnapshot = fault(
  'unavailable',
  `over ${snapshotKeysMax} keys were written in the meantime, or a write was lost: start over`
)
const tooManyWaiters = fault('overloaded', 'too many requests are waiting for this tree: try again later', { limit: waitersMax })
const nothingBuilt = fault('unavailable', 'the tree is not built: ask for its roots first')

/**
 * The Merkle trees of one vnode, one per class. Their roots and first level come from the store's summary, and every write updates
 * them. A scan stands in for a summary that is missing or in doubt, and has a wrong one counted again. Deeper levels exist only
 * within the windows of exchanges.
 */
export class VnodeTree {
  readonly #partition: number
  readonly #recentKeys: RecentKeys
  readonly #windows: VnodeWindows
  readonly #whole: WholeTrees
  /** Complete trees; undefined until they are requested. */
  #trees: ClassTrees | undefined
  /** Trees that a scan is building. It goes on if the requests that wait for it time out. */
  #scan: ClassTrees | undefined
  #classesHash = 0
  /** The partition's count of failed writes, and the store's `failures`, when they were last acted on. */
  #faults = 0
  #failures = 0
  #trust: Trust = 'trusted'
  #waiters: Waiter[] = []
  #isScheduled = false
  #snapshot: Snapshot | undefined

  constructor(partition: number, recentKeys: RecentKeys) {
    this.#partition = partition
    this.#recentKeys = recentKeys
    this.#windows = new VnodeWindows(partition)
    this.#whole = new WholeTrees(partition)
  }

  /** A record has been replaced. `VnodeRecords` calls this in the turn of the write. @param seen the context of `after` */
  changed(key: Key, before: Uint8Array | undefined, after: Uint8Array | undefined, seen?: CausalContext): void {
    if (key <= systemKeysEnd) return
    // A damaged record is erased without a `before`, but a window may have read it while it was sound.
    this.#windows.changed(key, before, after)
    if (before === after) return
    this.#recentKeys.add(this.#partition, key)
    this.#trees?.changed(key, before, after, seen)
    this.#scan?.changed(key, before, after, seen)
    this.#whole.changed(key, before, after)
    const snapshot = this.#snapshot
    if (snapshot === undefined || snapshot.before.has(key) || this.#trees?.lookup.nOf(key) !== snapshot.root.n) return
    if (snapshot.before.size < snapshotKeysMax) snapshot.before.set(key, withoutValues(before))
    else this.#snapshot = undefined
  }

  /** A record has changed in a way that the summary may have missed, for example by damage. The next request starts a scan. */
  forget(key: Key): void {
    if (this.#scan?.covers(key) === true) this.#scan = undefined
    this.#replaceTrees(undefined)
    this.#trust = 'wrong'
  }

  receive(message: TreeMessage, { floors, repair }: TreeNeighbours, context: VnodeContext): void {
    this.#checkFaults(context)
    switch (message.kind) {
      case 'roots':
        // An exchange asks all vnodes at once, and after a start each has to read its summary.
        if (this.#trees === undefined && context.postpone('trees', message)) return
        return this.#serveRoots({ message, deadlineMs: context.deadlineMs }, context)
      case 'slice':
        return this.#slice(message, context)
      case 'doubt':
        return this.#doubt()
      case 'recounted':
        return this.#recounted(context)
      case 'nodes':
        return this.#readNodes(message, context)
      case 'list':
        return this.#list(message, context)
      case 'fetch':
        return this.#fetch(message, key => floors.vectorFor(key), context)
      case 'fetch-page':
        return handOutPage(this.#partition, message, key => floors.vectorFor(key), context)
      case 'snapshot':
        return this.#takeSnapshot(message, context)
      case 'tell-changed':
        if (this.#snapshot === undefined) return refuse(message.to, noSnapshot, context)
        return context.send(message.to, { kind: 'changed', keys: [...this.#snapshot.before.keys()] })
      case 'read-snapshot':
        return this.#readSnapshot(message, context)
      case 'fill-window':
        return this.#windows.fill(message, context)
      case 'window-slice':
        return repair.foundAll(this.#windows.slice(message, context), context)
      case 'tell-filled':
        return this.#windows.tellFilled(message, context)
      case 'watch-writes':
        if (this.#trees?.byClass.has(message.n) !== true) return refuse(message.replyTo, nothingBuilt, context)
        return this.#windows.watch(message, this.#trees, context)
      case 'tell-written':
        return this.#windows.tellWritten(message, context)
      case 'leave-out':
        return context.postpone('exchange', message) ? undefined : this.#windows.leaveOut(message, context)
      case 'close-window':
        return this.#windows.close(message)
      case 'expire-windows':
        return this.#windows.expire(context)
      case 'whole-slice':
        this.#whole.slice(message, this.#trees, context)
        return this.#trees !== undefined && this.#whole.contradicts(this.#trees) ? this.#doubt() : undefined
      case 'forget-listed':
        return this.#whole.forget(context)
    }
  }

  /** A failed write is no longer in the store, so all that includes it is wrong. One that was refused at once never was. */
  #checkFaults(context: VnodeContext): void {
    const { store, shared } = context.resources
    const faults = shared.writeFaults.countIn(this.#partition)
    if (faults === this.#faults) return
    this.#faults = faults
    if (store.failures === this.#failures) return
    this.#failures = store.failures
    this.#scan = undefined
    this.#replaceTrees(undefined)
    this.#windows.outdate()
  }

  #replaceTrees(trees: ClassTrees | undefined): void {
    this.#trees = trees
    this.#snapshot = undefined
    this.#whole.clear()
  }

  #doubt(): void {
    if (this.#trust === 'trusted') this.#trust = 'doubted'
  }

  /** The summary is right now. The trees are not, if a record has vanished from the disk without a write. */
  #recounted(context: VnodeContext): void {
    const summary = context.resources.store.summary(this.#partition)
    const stored = summary && this.#trees && ClassTrees.ofSummary(this.#trees.classes, summary)
    if (stored !== undefined && !stored.agreesWith(this.#trees!)) this.#replaceTrees(stored)
  }

  #storedTrees(classes: KeyClasses, context: VnodeContext): ClassTrees | undefined {
    const summary = summaryOf(this.#partition, context)
    return summary && ClassTrees.ofSummary(classes, summary)
  }

  /** Replies at once, or lets the request wait for a scan. */
  #serveRoots(waiter: Waiter, context: VnodeContext): void {
    const { classes, replyTo } = waiter.message
    const hash = classesHash(classes)
    if (hash !== this.#classesHash) {
      this.#classesHash = hash
      this.#scan = undefined
      this.#replaceTrees(undefined)
    }
    if (this.#trust !== 'wrong') this.#trees ??= this.#storedTrees(classes, context)
    if (this.#trees === undefined || this.#trust !== 'trusted') {
      this.#scan ??= new ClassTrees(classes)
      this.#schedule(context)
    }
    if (this.#trees !== undefined) {
      const { byClass, corrupt } = this.#trees
      const trees = [...byClass].map(([n, tree]) => rootOf(n, tree))
      const doubt = this.#trust === 'doubted' && { isDoubted: true as const }
      context.send(replyTo, { kind: 'roots', partition: this.#partition, classes: hash, trees, corrupt, ...doubt })
    } else if (this.#waiters.length < waitersMax) this.#waiters.push(waiter)
    else refuse(replyTo, tooManyWaiters, context)
  }

  #schedule(context: VnodeContext): void {
    if (!this.#isScheduled) context.background('trees', { kind: 'slice' })
    this.#isScheduled = true
  }

  #slice(message: TreeMessage, context: VnodeContext): void {
    const scan = this.#scan
    if (scan !== undefined) {
      const page = scanSlice(
        { partition: this.#partition, after: scan.position, pairsMax: slicePairs },
        'trees',
        message,
        context
      )
      if (page === undefined) return
      scan.extend(page)
      context.metrics.counter('tree_scanned_total', 'Records that were read to check or rebuild a tree').add(page.pairs.length)
      if (scan.position === undefined) this.#scanned(scan, context)
    }
    this.#isScheduled = false
    this.#waiters = this.#waiters.filter(waiter => waiter.deadlineMs > context.now())
    if (this.#scan !== undefined) this.#schedule(context)
    else for (const waiter of this.#waiters.splice(0)) this.#serveRoots(waiter, context)
  }

  #scanned(trees: ClassTrees, context: VnodeContext): void {
    this.#scan = undefined
    this.#trust = 'trusted'
    this.#replaceTrees(trees)
    if (this.#storedTrees(trees.classes, context)?.agreesWith(trees) === false) recount(this.#partition, context)
  }

  #readNodes(message: TreeRequest<'nodes'>, context: VnodeContext): void {
    const { n, nodes, window, last, replyTo } = message
    const reply = (children: Uint8Array): void =>
      context.send(replyTo, { kind: 'nodes', partition: this.#partition, n, children })
    if (nodes.some(node => levelOf(node) >= treeDepthMax)) return refuse(replyTo, nothingBuilt, context)
    if (window !== undefined) {
      if (context.postpone('exchange', message)) return
      const keys = this.#windows.keysUpTo({ window, n }, last, context)
      return keys === undefined ? refuse(replyTo, noWindow, context) : reply(keys.children(nodes, last, window))
    }
    const tree = this.#trees?.byClass.get(n)
    if (tree === undefined) refuse(replyTo, nothingBuilt, context)
    else if (nodes.every(node => node === 0)) reply(encodeChildren(tree, nodes))
    else this.#whole.ask(message, context)
  }

  #list(message: TreeRequest<'list'>, context: VnodeContext): void {
    const { n, nodes, window, last, recent, replyTo } = message
    if (context.postpone('exchange', message)) return
    const needsTree = recent !== undefined || window === undefined
    if (needsTree && this.#trees?.byClass.has(n) !== true) return refuse(replyTo, nothingBuilt, context)
    const written = recent === undefined ? undefined : this.#readRecent(message, recent, context)
    if (window === undefined)
      return written === undefined ? this.#whole.ask(message, context) : this.#whole.tellListed(message, written, context)
    if (written !== undefined) this.#windows.openWith({ window, n }, written, context)
    const keys = this.#windows.keysUpTo({ window, n }, last, context)
    if (keys === undefined) refuse(replyTo, noWindow, context)
    else context.send(replyTo, { kind: 'listed', partition: this.#partition, n, entries: keys.list(nodes, last) })
  }

  #readRecent({ n, nodes }: TreeRequest<'list'>, writes: number, { resources }: VnodeContext): KeyWindow {
    const wanted = new NodeSet(nodes)
    const keys = [...this.#recentKeys.of(this.#partition, writes)].filter(
      key => wanted.has(key) && this.#trees?.lookup.nOf(key) === n
    )
    const found = new KeyWindow()
    for (const key of keys.slice(0, recentReadsMax)) {
      const record = readIfSound(resources.store, this.#partition, key)
      found.set(key, record && digestOf(record))
    }
    return found
  }

  #fetch(message: TreeRequest<'fetch'>, floorOf: FloorOf, context: VnodeContext): void {
    const { window, n, hashes, replyTo } = message
    if (context.postpone('exchange', message)) return
    if (window === undefined) return handOut(this.#partition, message, this.#whole.keysOf(message), floorOf, context)
    const keys = this.#windows.keysOf({ window, n }, context)?.keysOf(hashes)
    if (keys === undefined) refuse(replyTo, noWindow, context)
    else handOut(this.#partition, message, hash => keys.get(hash)!, floorOf, context)
  }

  #takeSnapshot({ n, classes, replyTo }: TreeRequest<'snapshot'>, context: VnodeContext): void {
    const tree = this.#trees?.byClass.get(n)
    if (tree === undefined || classesHash(classes) !== this.#classesHash) return refuse(replyTo, nothingBuilt, context)
    this.#snapshot = { root: rootOf(n, tree), before: new Map() }
    context.after(periodsOf(context.resources.settings).snapshotMs, { kind: 'tell-changed', to: replyTo })
  }

  #readSnapshot({ n, keys, replyTo }: TreeRequest<'read-snapshot'>, context: VnodeContext): void {
    const snapshot = this.#snapshot
    this.#snapshot = undefined
    if (snapshot?.root.n !== n) return refuse(replyTo, noSnapshot, context)
    const { store } = context.resources
    const records = keys.map(key => snapshot.before.get(key) ?? withoutValues(readIfSound(store, this.#partition, key)))
    context.send(replyTo, { kind: 'snapshot-read', root: snapshot.root, records })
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
