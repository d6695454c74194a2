import { limits } from '../../../model/limits.ts'
import { levelOf } from '../../../model/load/high-water.ts'
import { isOfDisk } from '../../../model/membership/disk-health.ts'
import { type Comparison, nameOf, resumed } from '../../../model/repair/comparison.ts'
import { decodeRoots, digestOfRoots } from '../../../model/repair/root-list.ts'
import { decodeWords, differingChildren, encodeWords } from '../../../model/repair/tree-codec.ts'
import { wireOfAll, wireOfParcels, wireOfWindows } from '../../../model/wire-version.ts'
import { type BucketTable, keyClassesOf } from '../../ring/bucket-table.ts'
import { partitionsSharedWith } from '../../ring/datacenter-peers.ts'
import { needsStrays } from '../../ring/gained-partitions.ts'
import { classesHash, type KeyClasses } from '../../ring/key-classes.ts'
import { type HostView, preferenceOf, type RingView } from '../../ring/ring-view.ts'
import { periodsOf } from '../../ring/periods.ts'
import type { Steps } from '../waiter.ts'
import { askOf, ExchangeDescent, type Portion } from './exchange-descent.ts'
import type { ExchangeMessenger } from './exchange-messenger.ts'
import { ExchangeMoves, type Giving } from './exchange-moves.ts'
import { type PassTerms, stepPasses } from './exchange-pass.ts'
import type { ExchangeFigures, KeysOf } from './exchange-protocol.ts'
import {
  answersByName,
  gainedShares,
  rootAsks,
  rootsOf,
  type Share,
  sharesAcross,
  sharesOf,
  sharesWithin
} from './exchange-shares.ts'
import { isOpen, OpenTree } from './open-tree.ts'

/** What a run compares, with the ring and the buckets as they are when it starts. */
export interface ExchangeTask {
  readonly view: RingView
  readonly table: BucketTable
  /**
   * Set if this host takes partitions over from the peer for a future ring, see `arrivalOf`. undefined: compare what both own
   * now.
   */
  readonly arrival?: string | undefined
  /** Compare only these partitions, see `partOfReturned`. */
  readonly part?: readonly number[] | undefined
  /** What earlier runs have achieved. */
  readonly kept: Comparison | undefined
  /** Called after each window, so that a successor can go on from there. */
  readonly keep: (comparison: Comparison) => void
}

/** A run pauses its passes after this time. Other work then gets its worker, and the next run looks at all roots again. */
const passesMs = 30_000
/** Small trees take their passes together: at most this many, with about this many keys. */
const batchTreesMax = 64
const batchKeys = 16_384
/** Another exchange may have repaired a tree, so its roots are checked at least after this many windows. */
const windowsUntilCheck = 8
/** How many of each thread's last writes are compared, in turn. */
const recentWrites = [limits.recentKeys / 16, limits.recentKeys / 4, limits.recentKeys]

/** What a comparison is valid for: see `Comparison.terms`. */
export function termsOf(view: RingView, table: BucketTable, peer: HostView): string {
  return [view.epoch, classesHash(keyClassesOf(table, view.replicas)), peer.uid, peer.incarnation].join()
}

/**
 * One run of an exchange with a peer. Each of its `steps` works on the trees that the cheaper ones before it have left open. No
 * request does work that grows with a partition, and there is one to each host at a time, which bounds memory and traffic.
 * @see docs/decisions/0059-windows.md
 */
export class ExchangeRun {
  readonly figures: ExchangeFigures = { trees: 0, differing: 0, pulled: 0, pushed: 0, purged: 0, failed: 0, abandoned: 0 }
  readonly #messenger: ExchangeMessenger
  readonly #task: ExchangeTask
  readonly #classes: KeyClasses
  readonly #wire: number
  /** In the order in which both hosts list their roots. */
  readonly #shares: readonly Share[]
  readonly #begun: Comparison
  /** In the order in which they get their passes. */
  readonly #all: Set<OpenTree>
  /** Those that this run compares. */
  readonly #trees: readonly OpenTree[]
  readonly #descent: ExchangeDescent
  readonly #passes: PassTerms
  #windows = 0

  constructor(messenger: ExchangeMessenger, task: ExchangeTask) {
    const { view, table, arrival, part, kept } = task
    const {
      context,
      hosts: { self, peer }
    } = messenger
    this.#messenger = messenger
    this.#task = task
    this.#classes = keyClassesOf(table, view.replicas)
    this.#wire = wireOfAll([self, peer])
    this.#shares =
      peer.dc === self.dc
        ? (arrival === undefined ? sharesOf : gainedShares)(view, this.#classes, self, peer)
        : sharesAcross(view, this.#classes, self, partitionsSharedWith(view, self, peer))
    this.#begun = resumed(kept, termsOf(view, table, peer), this.#shares, context.now(), context.random())
    const { runMs, trees } = this.#begun
    this.#all = new Set(trees.map(tree => new OpenTree(tree, runMs)))
    this.#trees = part === undefined ? [...this.#all] : sharesWithin([...this.#all], part)
    this.figures.trees = this.#trees.length
    const takesOver = arrival !== undefined
    // A host that is only asked for its strays must not receive keys that it does not own.
    const collectsStrays =
      takesOver && this.#shares.some(({ partition, n }) => needsStrays(view, preferenceOf(view.owners, partition, n)))
    const moves = new ExchangeMoves(messenger, view, this.figures, collectsStrays ? 'never' : givingOf(self, peer, takesOver))
    this.#descent = new ExchangeDescent(messenger, moves)
    const window = this.#wire >= wireOfWindows ? this.#begun.window : undefined
    this.#passes = {
      messenger,
      descent: this.#descent,
      moves,
      figures: this.figures,
      classes: classesHash(this.#classes),
      window,
      runMs
    }
  }

  get terms(): string {
    return this.#begun.terms
  }

  get comparison(): Comparison {
    return { ...this.#begun, trees: [...this.#all].map(({ progress }) => progress) }
  }

  /** Whether a later run has to see to a tree. */
  get isIncomplete(): boolean {
    return this.#trees.some(({ state }) => state !== 'compared')
  }

  get hasMetFullDisk(): boolean {
    return this.#passes.moves.hasMetFullDisk
  }

  /** Whether the run has left passes for lack of time. */
  get isPaused(): boolean {
    return this.#trees.some(isOpen)
  }

  *steps(): Steps {
    // The run must not end in the turn in which its actor begins it.
    yield* this.#messenger.task.pause(0)
    yield* this.#compareRoots(this.#trees)
    this.figures.differing = this.#trees.filter(isOpen).length
    for (const tree of this.#trees) tree.note('first-roots-compared')
    yield* this.#settle(this.#trees)
    yield* this.#ruleOutWritesInFlight(this.#trees)
    const untried = this.#trees.filter(tree => tree.isLarge && tree.source === undefined && tree.progress.pass === undefined)
    for (const recent of recentWrites) yield* this.#repairRecent(untried.filter(isOpen), recent)
    yield* this.#ruleOutWritesInFlight(untried)
    yield* this.#takePasses()
  }

  *#compareRoots(trees: readonly OpenTree[]): Steps {
    if (trees.length === 0) return
    const { self, peer } = this.#messenger.hosts
    const meant = [...new Set(trees.map(({ partition }) => partition))].sort((a, b) => a - b)
    const shares = sharesWithin(this.#shares, meant)
    const ours = rootsOf(shares, yield* this.#messenger.askVnodes(rootAsks(self, shares, this.#classes)), this.#classes)
    const reply = yield* this.#messenger.ask('peer', {
      kind: 'compare-roots',
      epoch: this.#task.view.epoch,
      arrival: this.#task.arrival,
      classes: this.#passes.classes,
      host: self.name,
      digest: digestOfRoots(ours),
      partitions: peer.dc === self.dc && shares.length === this.#shares.length ? undefined : encodeWords(meant)
    })
    if (reply.kind !== 'roots-same' && reply.kind !== 'roots-differ')
      throw new Error(`unexpected reply to compare-roots: ${reply.kind}`)
    const own = byName(ours)
    const theirs = reply.kind === 'roots-same' ? own : byName(decodeRoots(reply.roots))
    const doubted = new Set(reply.doubted && decodeWords(reply.doubted))
    for (const tree of trees) {
      const [root, other] = [own.get(nameOf(tree)), theirs.get(nameOf(tree))]
      if (root === undefined || other === undefined) tree.note('answer-missing')
      else tree.takeRoots(root, other, root.isDoubted || doubted.has(tree.partition))
    }
  }

  /** Compares what both hosts have stored: the roots, and the first level where that can tell more. */
  *#check(trees: readonly OpenTree[]): Steps {
    yield* this.#compareRoots(trees.filter(isOpen))
    const unclear = trees.filter(tree => isOpen(tree) && (tree.isBusy || (tree.isLarge && tree.suspects === undefined)))
    const roots = unclear.map((tree): Portion => ({ tree, nodes: [0] }))
    for (const { tree, nodes } of yield* this.#descent.children(roots, {})) tree.narrow(nodes)
  }

  /** Checks again, once the writes that are in flight now have arrived. */
  *#settle(trees: readonly OpenTree[]): Steps {
    if (!trees.some(isOpen)) return
    yield* this.#messenger.task.pause(periodsOf(this.#messenger.context.resources).settleMs)
    yield* this.#check(trees)
  }

  *#ruleOutWritesInFlight(trees: readonly OpenTree[]): Steps {
    const busy = (): OpenTree[] => trees.filter(tree => isOpen(tree) && tree.isBusy)
    yield* this.#settle(busy())
    yield* this.#settle(busy())
    if (this.#wire < wireOfWindows) return
    for (const left = busy(); left.length > 0; ) yield* this.#leaveOutBusyKeys(left.splice(0, batchTreesMax))
  }

  /**
   * A key that is written all the time differs at every check. So both hosts copy their trees, and name the keys that are written
   * just afterwards. Those are merged, and only then does it count if the copies are equal without them.
   */
  *#leaveOutBusyKeys(trees: readonly OpenTree[]): Steps {
    const window = this.#nextWindow()
    const replies = yield* this.#messenger.askBoth({ kind: 'watch-nodes', window, asks: trees.map(suspectsOf).map(askOf) })
    const sides = replies.map(reply => answersByName(reply.kind === 'nodes-watched' ? reply.answers : []))
    const watched = trees.flatMap(tree => {
      const [ours, theirs] = sides.map(side => side.get(nameOf(tree))?.[2])
      return ours === undefined || theirs === undefined ? [] : { tree, keys: [...new Set([...ours, ...theirs])] }
    })
    const asks = watched.map(({ tree, keys }): KeysOf => [tree.partition, tree.n, keys])
    const copies = yield* this.#descent.answers(watched, { kind: 'leave-out-keys', window, asks })
    yield* this.#descent.repair(
      copies.flatMap(([{ tree, keys }]) => (keys.length === 0 ? [] : { tree, nodes: [0] })),
      { window }
    )
    for (const [{ tree }, ours, theirs] of copies) if (isOpen(tree)) tree.narrow(differingChildren([0], ours, theirs).children)
    yield* this.#close(window, trees)
    for (const tree of trees) tree.note('shortcut-ended')
  }

  /** What a host has missed during a short absence is among the keys that the other wrote last. */
  *#repairRecent(trees: readonly OpenTree[], recent: number): Steps {
    if (this.#wire < wireOfParcels) return
    const window = this.#wire >= wireOfWindows ? this.#nextWindow() : undefined
    for (const left = trees.map(suspectsOf); left.length > 0; )
      yield* this.#descent.repair(left.splice(0, batchTreesMax), window === undefined ? {} : { window }, { recent })
    yield* this.#close(window, trees)
    for (const tree of trees) tree.note('shortcut-ended')
    yield* this.#check(trees)
  }

  *#takePasses(): Steps {
    const { context } = this.#messenger
    const endMs = context.now() + passesMs
    const waiting = this.#trees.filter(isOpen)
    for (const tree of waiting) tree.setPass(tree.progress.pass ?? 'wanted')
    while (waiting.length > 0 && context.now() < endMs) {
      const batch = takeBatch(waiting)
      let moved = -1
      for (let windows = 0; batch.some(isOpen) && context.now() < endMs; windows++) {
        const { pulled, pushed, purged } = this.figures
        // A pass ends early once the roots agree.
        if (windows % windowsUntilCheck === 0 || pulled + pushed + purged > moved)
          yield* this.#check(batch.filter(tree => tree.isLarge))
        moved = pulled + pushed + purged
        yield* stepPasses(batch.filter(isOpen), this.#passes)
        this.#task.keep(this.comparison)
      }
      const left = batch.filter(tree => !isOpen(tree))
      // After a time-out, the next run finds what the hosts have read ahead.
      const answered = left.filter(({ state }) => state !== 'unanswered')
      yield* this.#close(this.#passes.window, answered)
      // Whatever became of them, the others go first next time.
      for (const tree of left) if (this.#all.delete(tree)) this.#all.add(tree)
    }
  }

  #nextWindow(): number {
    return this.#begun.window + ++this.#windows
  }

  *#close(window: number | undefined, trees: readonly OpenTree[]): Steps {
    if (window === undefined || trees.length === 0) return
    yield* this.#messenger.askBoth({ kind: 'close-windows', window, asks: trees.map(({ partition, n }) => [partition, n]) })
  }
}

/** @param takesOver whether this host checks what it has fetched from the peer */
function givingOf(self: HostView, peer: HostView, takesOver: boolean): Giving {
  // A host that was away has outdated records for most differing keys. Fetch them only if they turn out to contain something new.
  if (!takesOver) return peer.isBack && !self.isBack ? 'first' : 'last'
  // The new owner only has to lack nothing. A source that cannot store what it has missed must still be able to leave.
  const isIll = peer.degraded !== undefined && isOfDisk(peer.degraded)
  return isIll || (peer.disk !== undefined && levelOf(peer.disk) === 'exhausted') ? 'never' : 'last'
}

function byName<T extends Share>(roots: readonly T[]): ReadonlyMap<string, T> {
  return new Map(roots.map(root => [nameOf(root), root]))
}

function suspectsOf(tree: OpenTree): Portion {
  return { tree, nodes: tree.suspects ?? [0] }
}

function takeBatch(waiting: OpenTree[]): readonly OpenTree[] {
  let count = 0
  for (let keys = 0; count < Math.min(waiting.length, batchTreesMax) && keys < batchKeys; count++) keys += waiting[count]!.keys
  return waiting.splice(0, count)
}
