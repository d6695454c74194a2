import { fault } from '../../../model/fault.ts'
import { type Key, systemKeysEnd } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { KeyWindow } from '../../../model/repair/key-window.ts'
import { depthFor, levelOf } from '../../../model/repair/merkle-tree.ts'
import { NodeSet } from '../../../model/repair/node-set.ts'
import { encodeChildren } from '../../../model/repair/tree-codec.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { bucketsOfClass } from '../../ring/key-classes.ts'
import { scanSlice } from '../scans/sliced-scan.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import { refuse } from '../writes/acknowledgement.ts'
import { ClassTrees, slicePairs } from './class-trees.ts'
import type { TreeRequest } from './merkle-protocol.ts'

interface Waiter {
  readonly message: TreeRequest<'nodes' | 'list'>
  readonly deadlineMs: number
  /** What the scan for a listing has found, up to `after`. */
  readonly found: KeyWindow
  after: Key
}

const waitersMax = 16
const listingsKept = 16
/** How long to keep listed keys and deep levels after their last use. */
const keptMs = 30_000
const tooManyWaiters = fault('overloaded', 'too many requests are waiting for this tree: try again later', { limit: waitersMax })
const tooManyKeys = fault(
  'overloaded',
  `the requested tree nodes hold more than ${limits.treeListMax} keys: ask for fewer nodes`,
  {
    limit: limits.treeListMax
  }
)

/**
 * Serves exchanges and backups of releases up to 0.4.0, which know no windows. They descend the tree of a whole partition. Its
 * deep levels cost a scan, and so does each listing, which must end within the time limit of its request.
 */
export class WholeTrees {
  readonly #partition: number
  #deep: ClassTrees | undefined
  #waiters: Waiter[] = []
  #listings: { readonly n: number; readonly keys: KeyWindow }[] = []
  #keptUntilMs = 0
  #isScanning = false

  constructor(partition: number) {
    this.#partition = partition
  }

  changed(key: Key, before: Uint8Array | undefined, after: Uint8Array | undefined): void {
    this.#deep?.changed(key, before, after)
  }

  clear(): void {
    this.#deep = undefined
  }

  ask(message: Waiter['message'], context: VnodeContext): void {
    if (this.#waiters.length >= waitersMax) return refuse(message.replyTo, tooManyWaiters, context)
    this.#waiters.push({ message, deadlineMs: context.deadlineMs, found: new KeyWindow(), after: systemKeysEnd })
    if (!this.#isScanning) context.background('trees', { kind: 'whole-slice' })
    this.#isScanning = true
  }

  /** Replies to a listing, and keeps its keys for `keysOf`. */
  tellListed({ n, replyTo }: TreeRequest<'list'>, keys: KeyWindow, context: VnodeContext): void {
    this.#listings = [...this.#listings, { n, keys }].slice(-listingsKept)
    this.#keep(context)
    context.send(replyTo, { kind: 'listed', partition: this.#partition, n, entries: keys.list([0], undefined) })
  }

  keysOf({ n, hashes }: TreeRequest<'fetch'>): (hash: number) => readonly Key[] {
    const found = this.#listings.flatMap(listing => (listing.n === n ? listing.keys.keysOf(hashes) : []))
    return hash => [...new Set(found.flatMap(keys => keys.get(hash)!))]
  }

  forget(context: VnodeContext): void {
    const leftMs = this.#keptUntilMs - context.now()
    if (leftMs > 0) return void context.after(leftMs, { kind: 'forget-listed' })
    this.#keptUntilMs = 0
    this.#listings = []
    this.#deep = undefined
  }

  /** Whether a scan has found other records than these trees have. */
  contradicts(stored: ClassTrees): boolean {
    return this.#deep !== undefined && this.#deep.position === undefined && !this.#deep.agreesWith(stored)
  }

  /** @param stored the vnode's trees. Without them, the waiting requests are dropped, and their callers retry */
  slice(step: TreeRequest<'whole-slice'>, stored: ClassTrees | undefined, context: VnodeContext): void {
    this.#waiters = this.#waiters.filter(
      ({ message, deadlineMs }) => deadlineMs > context.now() && stored?.byClass.has(message.n)
    )
    const [waiter] = this.#waiters
    this.#isScanning = waiter !== undefined
    if (waiter === undefined || stored === undefined) return
    this.#keep(context)
    const { message } = waiter
    const outcome =
      message.kind === 'nodes' ? this.#build(message, step, stored, context) : this.#list(message, waiter, step, stored, context)
    if (outcome === 'answered') this.#waiters.shift()
    if (outcome !== 'waits') context.background('trees', { kind: 'whole-slice' })
  }

  #build(
    { n, nodes, replyTo }: TreeRequest<'nodes'>,
    step: TreeRequest<'whole-slice'>,
    stored: ClassTrees,
    context: VnodeContext
  ): Outcome {
    const partition = this.#partition
    const depth = 1 + nodes.reduce((most, node) => Math.max(most, levelOf(node)), 0)
    if (this.#deep === undefined || this.#deep.byClass.get(n)!.depth < depth)
      this.#deep = new ClassTrees(stored.classes, each => Math.max(depth, depthFor(stored.byClass.get(each)!.keys)))
    const { position: after, byClass } = this.#deep
    if (after === undefined) {
      context.send(replyTo, { kind: 'nodes', partition, n, children: encodeChildren(byClass.get(n)!, nodes) })
      return 'answered'
    }
    const page = scanSlice({ partition, after, pairsMax: slicePairs }, 'trees', step, context)
    if (page === undefined) return 'waits'
    this.#deep.extend(page)
    return 'more'
  }

  #list(
    message: TreeRequest<'list'>,
    waiter: Waiter,
    step: TreeRequest<'whole-slice'>,
    stored: ClassTrees,
    context: VnodeContext
  ): Outcome {
    const { found, after } = waiter
    const buckets = bucketsOfClass(stored.classes, message.n)
    const page = scanSlice({ partition: this.#partition, after, pairsMax: slicePairs, buckets }, 'trees', step, context)
    if (page === undefined) return 'waits'
    const nodes = new NodeSet(message.nodes)
    for (const { key, record } of page.pairs) if (nodes.has(key)) found.set(key, digestOf(record))
    if (found.size > limits.treeListMax) refuse(message.replyTo, tooManyKeys, context)
    else if (page.next === undefined) this.tellListed(message, found, context)
    else {
      waiter.after = page.next
      return 'more'
    }
    return 'answered'
  }

  #keep(context: VnodeContext): void {
    if (this.#keptUntilMs === 0) context.after(keptMs, { kind: 'forget-listed' })
    this.#keptUntilMs = context.now() + keptMs
  }
}

/** Of a slice. If it `waits` for the disk or the budget, its message comes again. */
type Outcome = 'waits' | 'more' | 'answered'
