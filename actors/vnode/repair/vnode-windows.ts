import type { Ref } from '../../../bus/bus.ts'
import { fault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { KeyWindow } from '../../../model/repair/key-window.ts'
import type { MerkleTree } from '../../../model/repair/merkle-tree.ts'
import { NodeSet } from '../../../model/repair/node-set.ts'
import { encodeChildren } from '../../../model/repair/tree-codec.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { readIfSound } from '../../../storage/record-store.ts'
import { type BucketChoice, bucketsOfClass, ClassLookup } from '../../ring/key-classes.ts'
import { scanSlice } from '../scans/sliced-scan.ts'
import type { VnodeContext } from '../shared/store-resources.ts'
import { refuse } from '../writes/acknowledgement.ts'
import { type ClassTrees, slicePairs } from './class-trees.ts'
import { periodsOf } from '../../ring/periods.ts'
import type { TreeReply, TreeRequest } from './merkle-protocol.ts'

/** The range of keys that a window of a pass has read: those after `after`, up to `reached`. */
interface Range {
  readonly buckets: BucketChoice
  readonly lookup: ClassLookup
  after: Key
  /** Undefined at the end of the partition. */
  reached: Key | undefined
  /** The request that waits for the window to fill. */
  waiter: Ref<TreeReply> | undefined
}

/** A tree at one moment, and the digests that keys had then, if they were written since. */
interface Watch {
  readonly tree: MerkleTree
  readonly isWatched: (key: Key) => boolean
  readonly before: Map<Key, number | undefined>
}

interface OpenWindow {
  readonly id: number
  readonly n: number
  readonly keys: KeyWindow
  readonly range?: Range
  watch?: Watch | undefined
  /** Set if a write has failed, so that its digests may be wrong. */
  readonly isOutdated?: true
  usedMs: number
}

interface WindowName {
  readonly window: number
  readonly n: number
}

/** A further window takes the place of the one that was used longest ago. */
const windowsMax = 16
/** How long a window is kept after its last use. That outlasts the pause between two runs of an exchange. */
const keptMs = 60_000
/** A window that is not full by then is compared as far as it is read, so no request depends on the speed of the disk. */
const fillMs = 2_000
export const noWindow = fault(
  'unavailable',
  'the key range that this exchange was comparing is no longer in memory: read it again'
)

/**
 * The windows that exchanges have open in one partition. Each write updates them, so they always show what the store holds. A window
 * may be dropped at any time, and then refuses all requests.
 */
export class VnodeWindows {
  readonly #partition: number
  /** The one that was used or read last comes last. */
  #windows: OpenWindow[] = []
  #isScanning = false
  #isExpiring = false

  constructor(partition: number) {
    this.#partition = partition
  }

  changed(key: Key, before: Uint8Array | undefined, after: Uint8Array | undefined): void {
    for (const open of this.#windows) {
      const { keys, range, watch, n } = open
      if (range === undefined ? keys.has(key) : isRead(range, key) && range.lookup.nOf(key) === n)
        keys.set(key, after && digestOf(after))
      if (watch?.isWatched(key) === true && !watch.before.has(key)) watch.before.set(key, before && digestOf(before))
      if (isFull(keys, 4) || (watch?.before.size ?? 0) > limits.windowKeys) this.#drop(open)
    }
  }

  /** A write has failed. The keys that were listed can still be fetched, so that a host with a full disk hands out what it has. */
  outdate(): void {
    this.#windows = this.#windows.map(({ id, n, keys, usedMs }) => ({ id, n, keys, usedMs, isOutdated: true }))
  }

  close({ window, n }: WindowName): void {
    this.#windows = this.#windows.filter(open => open.id !== window || open.n !== n)
  }

  expire(context: VnodeContext): void {
    this.#windows = this.#windows.filter(({ usedMs }) => context.now() - usedMs < keptMs)
    this.#isExpiring = this.#windows.length > 0
    if (this.#isExpiring) context.after(keptMs / 4, { kind: 'expire-windows' })
  }

  keysOf(name: WindowName, context: VnodeContext): KeyWindow | undefined {
    return this.#use(name, context)?.keys
  }

  /** As `keysOf`, but only if the window has read all keys up to `last`, or to the end if that is undefined. */
  keysUpTo(name: WindowName, last: Key | undefined, context: VnodeContext): KeyWindow | undefined {
    const open = this.#use(name, context)
    if (open?.isOutdated) return undefined
    const reached = open?.range?.reached
    return reached === undefined || (last !== undefined && last <= reached) ? open?.keys : undefined
  }

  openWith(name: WindowName, keys: KeyWindow, context: VnodeContext): void {
    this.#open(name, { keys }, context)
  }

  /** Keeps what the window has already read beyond the cursor, so that each record is read once. */
  fill(message: TreeRequest<'fill-window'>, context: VnodeContext): void {
    const { window, n, classes, after, replyTo } = message
    let open = this.#use(message, context)
    if (open?.range === undefined || (after !== open.range.after && !isRead(open.range, after))) {
      const range = {
        buckets: bucketsOfClass(classes, n),
        lookup: new ClassLookup(classes),
        after,
        reached: after,
        waiter: undefined
      }
      open = this.#open(message, { keys: new KeyWindow(), range }, context)
    }
    open.keys.dropUpTo(after)
    open.range!.after = after
    open.range!.waiter = replyTo
    if (!isFilling(open)) return this.#tellFilled(open, context)
    context.after(fillMs, { kind: 'tell-filled', window, n, after })
    if (!this.#isScanning) this.#scheduleSlice(context)
  }

  tellFilled(message: TreeRequest<'tell-filled'>, context: VnodeContext): void {
    const open = this.#use(message, context)
    if (open?.range?.after === message.after) this.#tellFilled(open, context)
  }

  /** @returns the damaged keys that it has met */
  slice(message: TreeRequest<'window-slice'>, context: VnodeContext): readonly Key[] {
    // A slice does not keep a window. Otherwise one that its exchange has abandoned would share the disk until it is full.
    const open = this.#moveToEnd(message)
    let damaged: readonly Key[] = []
    if (open?.range !== undefined && isFilling(open)) {
      const { reached: after, buckets } = open.range
      const page = scanSlice({ partition: this.#partition, after, pairsMax: slicePairs, buckets }, 'trees', message, context)
      if (page === undefined) return []
      for (const { key, record } of page.pairs) open.keys.set(key, digestOf(record))
      open.range.reached = page.next
      damaged = page.corrupt
      context.metrics.counter('exchange_scanned_total', 'Records that were read to compare windows').add(page.pairs.length)
      if (!isFilling(open)) this.#tellFilled(open, context)
    }
    this.#scheduleSlice(context)
    return damaged
  }

  watch(message: TreeRequest<'watch-writes'>, { byClass, lookup }: ClassTrees, context: VnodeContext): void {
    const { window, n, replyTo } = message
    const nodes = new NodeSet(message.nodes)
    const isWatched = (key: Key): boolean => lookup.nOf(key) === n && nodes.has(key)
    this.#open(message, { keys: new KeyWindow(), watch: { tree: byClass.get(n)!.cut(1), isWatched, before: new Map() } }, context)
    context.after(periodsOf(context.resources.settings).settleMs, { kind: 'tell-written', window, n, to: replyTo })
  }

  tellWritten(message: TreeRequest<'tell-written'>, context: VnodeContext): void {
    const watch = this.#use(message, context)?.watch
    if (watch === undefined) return refuse(message.to, noWindow, context)
    context.send(message.to, { kind: 'changed', keys: [...watch.before.keys()] })
  }

  leaveOut(message: TreeRequest<'leave-out'>, context: VnodeContext): void {
    const open = this.#use(message, context)
    if (open?.watch === undefined) return refuse(message.replyTo, noWindow, context)
    const { tree, before } = open.watch
    open.watch = undefined
    for (const key of message.keys) {
      const record = readIfSound(context.resources.store, this.#partition, key)
      const digest = record && digestOf(record)
      const earlier = before.has(key) ? before.get(key) : digest
      open.keys.set(key, digest)
      if (earlier !== undefined) tree.remove(key, earlier)
    }
    context.send(message.replyTo, {
      kind: 'nodes',
      partition: this.#partition,
      n: message.n,
      children: encodeChildren(tree, [0])
    })
  }

  #scheduleSlice(context: VnodeContext): void {
    const next = this.#windows.find(isFilling)
    this.#isScanning = next !== undefined
    if (next !== undefined) context.background('trees', { kind: 'window-slice', window: next.id, n: next.n })
  }

  #tellFilled({ n, keys, range }: OpenWindow, context: VnodeContext): void {
    if (range?.waiter === undefined) return
    context.send(range.waiter, { kind: 'window-filled', partition: this.#partition, n, keys: keys.size, reached: range.reached })
    range.waiter = undefined
  }

  #open(name: WindowName, contents: Pick<OpenWindow, 'keys' | 'range' | 'watch'>, context: VnodeContext): OpenWindow {
    this.close(name)
    const open = { id: name.window, n: name.n, usedMs: context.now(), ...contents }
    this.#windows = [...this.#windows, open].slice(-windowsMax)
    if (!this.#isExpiring) this.expire(context)
    return open
  }

  #use(name: WindowName, context: VnodeContext): OpenWindow | undefined {
    const open = this.#moveToEnd(name)
    if (open !== undefined) open.usedMs = context.now()
    return open
  }

  #moveToEnd({ window, n }: WindowName): OpenWindow | undefined {
    const open = this.#windows.find(each => each.id === window && each.n === n)
    if (open === undefined) return undefined
    this.#drop(open)
    this.#windows.push(open)
    return open
  }

  #drop(open: OpenWindow): void {
    this.#windows = this.#windows.filter(each => each !== open)
  }
}

function isRead({ after, reached }: Range, key: Key): boolean {
  return key > after && (reached === undefined || key <= reached)
}

function isFull(keys: KeyWindow, times = 1): boolean {
  return keys.size >= times * limits.windowKeys || keys.bytes >= times * limits.windowBytes
}

function isFilling({ keys, range }: OpenWindow): boolean {
  return range?.reached !== undefined && !isFull(keys)
}
