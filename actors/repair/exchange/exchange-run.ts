import { limits } from '../../../model/limits.ts'
import { levelOf, parentOf, treeFanOut } from '../../../model/repair/merkle-tree.ts'
import { decodeRoots, digestOfRoots, type RootEntry } from '../../../model/repair/root-list.ts'
import { differingChildren, differingKeys, encodeWords } from '../../../model/repair/tree-codec.ts'
import { wireOfAll, wireOfParcels } from '../../../model/wire-version.ts'
import { type BucketTable, keyClassesOf } from '../../ring/bucket-table.ts'
import type { ExchangePort } from './exchange-messenger.ts'
import { ExchangeMoves } from './exchange-moves.ts'
import type { ExchangeFigures, NodesAnswer } from './exchange-protocol.ts'
import { askOf, ExchangeQueue, type Portion } from './exchange-queue.ts'
import {
  gainedShares,
  type OwnRoot,
  rootAsks,
  rootsOf,
  type Share,
  sharesAcross,
  sharesOf,
  sharesWithin
} from './exchange-shares.ts'
import { classesHash, type KeyClasses } from '../../ring/key-classes.ts'
import { sizeOfMessage } from './exchange-records.ts'
import { partitionsSharedWith } from '../../ring/datacenter-peers.ts'
import type { HostView, RingView } from '../../ring/ring-view.ts'
import type { VnodeRequest } from '../../vnode/vnode-requests.ts'
import type { VnodeReply } from '../../vnode/vnode-protocol.ts'

/** The hosts, ring and buckets of an exchange, as they are when it starts. */
export interface ExchangeParties {
  readonly view: RingView
  readonly table: BucketTable
  readonly self: HostView
  readonly peer: HostView
  /**
   * Set if this host takes partitions over from the peer for a future ring, see `arrivalOf`. undefined: compare what both own
   * now.
   */
  readonly arrival?: string | undefined
  /** Compare only these partitions, see `partOfReturned`. */
  readonly part?: readonly number[] | undefined
}

interface OpenTree {
  readonly share: Share
  /** Number of levels that both trees have. */
  readonly depth: number
  readonly keys: number
  /** Both roots at the first comparison. */
  readonly roots: string
  /** Nodes of the first level that have differed at every check; undefined before the first. */
  suspects: readonly number[] | undefined
  /**
   * Whether keys are being written. Differences may then just be writes in flight, so they are checked again before their keys
   * are listed.
   */
  isBusy: boolean
  /** Leaves of a busy tree that differed at the first check. */
  readonly doubtful: Set<number>
}

type RootsRead = (ours: readonly OwnRoot[], theirs: ReadonlyMap<string, RootEntry>) => void

const treeMs = 30_000
const asksAtOnce = 64
/** Limits on the nodes in one message: nodes to read (at most 66 bytes each), and nodes to list. */
const readMax = 2_048
const listMax = 2_048
/** A write has reached all reachable replicas after this time. */
const settleMs = 300
/** A tree with more keys is large: its scan is avoided if possible. */
const smallKeysMax = 1_024
/** Large trees are scanned a few at a time, with about this many keys together. */
const scannedKeysMax = 16_384
/**
 * What is tried before large trees are scanned, while any still differ. 0 checks the first level again. Another number moves the
 * differing keys among that many last writes of each thread.
 */
const shortcuts = [0, 0, limits.recentKeys / 16, 0, limits.recentKeys / 4, 0, limits.recentKeys, 0, 0]
/** Start moving records once this many keys are waiting. */
const movesWaitingMax = 4_096

/**
 * One exchange with a peer. It compares the roots of all shared trees, and descends where they differ. Then it lists the keys of
 * differing leaves, and moves the records of differing keys in both directions. If one side's tree is empty, all records of the
 * other are streamed. Levels below the first and lists cost both hosts a scan, so `shortcuts` come first. There is one message to the peer at a time, which bounds memory and traffic.
 */
export class ExchangeRun {
  readonly figures: ExchangeFigures = { trees: 0, differing: 0, pulled: 0, pushed: 0, purged: 0, failed: 0 }
  readonly #port: ExchangePort
  readonly #view: RingView
  readonly #classes: KeyClasses
  readonly #self: HostView
  readonly #peer: HostView
  readonly #arrival: string | undefined
  readonly #part: readonly number[] | undefined
  readonly #trees = new Map<string, OpenTree>()
  /** Large trees that are neither found equal nor being scanned. */
  readonly #large: OpenTree[] = []
  readonly #shortcuts: number[]
  readonly #toRead = new ExchangeQueue()
  /** Parents of leaves that are to be checked a second time. */
  readonly #toConfirm = new ExchangeQueue()
  readonly #toList = new ExchangeQueue()
  readonly #moves: ExchangeMoves
  readonly #streams: { readonly share: Share; readonly isOurs: boolean }[] = []
  /** Set while the lists are a shortcut. */
  #recent: number | undefined
  #isIncomplete = false

  constructor(port: ExchangePort, { view, table, self, peer, arrival, part }: ExchangeParties) {
    this.#port = port
    this.#view = view
    this.#classes = keyClassesOf(table, view.replicas)
    this.#self = self
    this.#peer = peer
    this.#arrival = arrival
    this.#part = part
    this.#shortcuts = shortcuts.filter(recent => recent === 0 || wireOfAll([self, peer]) >= wireOfParcels)
    // A host that was away has outdated records for most differing keys. Fetch them only if they turn out to contain something
    // new.
    const givesFirst = arrival === undefined && peer.isBack && !self.isBack
    this.#moves = new ExchangeMoves(port, this.figures, { self, peer, table, classes: this.#classes, givesFirst })
  }

  begin(): void {
    const across = this.#peer.dc === this.#self.dc ? undefined : partitionsSharedWith(this.#view, this.#self, this.#peer)
    const sharesWith = this.#arrival === undefined ? sharesOf : gainedShares
    const all =
      across === undefined
        ? sharesWith(this.#view, this.#classes, this.#self, this.#peer)
        : sharesAcross(this.#view, this.#classes, this.#self, across)
    const shares = this.#part === undefined ? all : sharesWithin(all, this.#part)
    this.figures.trees = shares.length
    if (shares.length === 0) return this.#port.ended(false, undefined)
    this.#askRoots(shares, across ?? this.#part, (ours, theirs) => {
      this.#isIncomplete = ours.length < shares.length
      this.#compareRoots(ours, theirs)
      if (this.#trees.size === 0) return this.#step()
      const partitions = [...new Set([...this.#trees.values()].map(({ share }) => share.partition))]
      this.#port.wait(settleMs, () => this.#askRoots(sharesWithin(shares, partitions), partitions, this.#compareAgain))
    })
  }

  /** @param meant the partitions of the shares, unless they are all that both hosts have */
  #askRoots(shares: readonly Share[], meant: readonly number[] | undefined, done: RootsRead): void {
    const partitions = meant === undefined ? undefined : encodeWords(meant)
    const asks = rootAsks(this.#self, shares, this.#classes)
    this.#port.askVnodes(asks, { inFlightMax: asksAtOnce, timeoutMs: treeMs }, replies => {
      const ours = rootsOf(shares, replies, this.#classes)
      const { epoch } = this.#view
      const classes = classesHash(this.#classes)
      const digest = digestOfRoots(ours)
      const host = this.#self.name
      const arrival = this.#arrival
      this.#port.askPeer(
        replyTo => ({ kind: 'compare-roots', epoch, arrival, classes, host, digest, partitions, replyTo }),
        treeMs,
        reply =>
          done(ours, byName(reply.kind === 'roots-differ' ? decodeRoots(reply.roots) : reply.kind === 'roots-same' ? ours : []))
      )
    })
  }

  #compareRoots(ours: readonly OwnRoot[], theirs: ReadonlyMap<string, RootEntry>): void {
    for (const root of ours) {
      const { partition, n, keys } = root
      const other = theirs.get(nameOf(root))
      if (other === undefined) this.#isIncomplete = true
      if (other === undefined || hashOf(other) === hashOf(root)) continue
      this.figures.differing++
      const share = { partition, n }
      if (isEmpty(root) || isEmpty(other)) {
        this.#streams.push({ share, isOurs: isEmpty(other) })
        continue
      }
      const depth = Math.min(root.depth, other.depth)
      const roots = hashOf(root) + hashOf(other)
      this.#trees.set(nameOf(root), { share, depth, keys, roots, suspects: undefined, isBusy: false, doubtful: new Set() })
    }
  }

  /** Roots that are equal now differed only by writes in flight. Those that have changed belong to busy trees. */
  readonly #compareAgain: RootsRead = (ours, theirs) => {
    const own = byName(ours)
    for (const [name, tree] of this.#trees) {
      const [root, other] = [own.get(name), theirs.get(name)]
      if (root === undefined || other === undefined) this.#isIncomplete = true
      if (root === undefined || other === undefined || hashOf(root) === hashOf(other)) continue
      tree.isBusy = tree.roots !== hashOf(root) + hashOf(other)
      if (tree.keys > smallKeysMax && tree.depth > 1) this.#large.push(tree)
      else this.#toRead.add(tree.share, [0])
    }
    this.#step()
  }

  /** Continues with the work that is closest to completion, to keep queues short, but waits until messages are full. */
  readonly #step = (): void => {
    const moves = this.#moves.waiting
    const isReading = this.#toRead.size > 0 || this.#toConfirm.size > 0
    const isListing = this.#toList.size > 0
    if (moves >= movesWaitingMax || (moves > 0 && !isReading && !isListing)) return this.#moves.move(this.#step)
    this.#moves.rest()
    if (this.#toList.size >= listMax || (isListing && !isReading)) return this.#list()
    if (this.#toRead.size > 0 && this.#toConfirm.size < readMax) return this.#read()
    if (this.#toConfirm.size > 0) return this.#port.wait(settleMs, () => this.#confirm())
    if (this.#large.length > 0) return this.#continueLarge()
    const stream = this.#streams.pop()
    if (stream !== undefined) return this.#moves.stream(stream.share, stream.isOurs, this.#step)
    // Retry soon if a vnode refused records, because it was restarting or its disk was full.
    this.#port.ended(this.#isIncomplete || this.#moves.isIncomplete || this.figures.failed > 0, undefined)
  }

  #continueLarge(): void {
    const recent = this.#shortcuts.shift()
    if (recent === 0) return this.#port.wait(settleMs, () => this.#checkFirstLevel())
    if (recent !== undefined) {
      for (const tree of this.#large) {
        this.#toList.add(tree.share, tree.suspects ?? [0])
        tree.isBusy = true
      }
    } else {
      for (let keys = 0; keys < scannedKeysMax && this.#large.length > 0; ) {
        const tree = this.#large.shift()!
        this.#toRead.add(tree.share, tree.suspects ?? [0])
        keys += tree.keys
      }
    }
    this.#recent = recent
    this.#step()
  }

  /** A node that is equal at any check lacks nothing that was written before the exchange began. */
  #checkFirstLevel(): void {
    const portions = this.#large.splice(0, readMax).map(({ share }) => ({ share, numbers: [0] }))
    this.#compare('nodes', portions, ({ share }, ours, theirs) => {
      const tree = this.#trees.get(nameOf(share))!
      const { children } = differingChildren([0], ours, theirs)
      // Only half of each hash is sent, so a tree at rest whose children all seem equal is left to the scan.
      if (children.length > 0 || tree.isBusy) tree.suspects = children.filter(child => tree.suspects?.includes(child) ?? true)
      if (tree.suspects?.length !== 0) this.#large.push(tree)
    })
  }

  #read(): void {
    const portions = this.#toRead.take(readMax)
    this.#compare('nodes', portions, (portion, ours, theirs) => {
      const { share, depth, isBusy, doubtful } = this.#trees.get(nameOf(portion.share))!
      const { children, alike } = differingChildren(portion.numbers, ours, theirs)
      if (!isBusy) this.#toList.add(share, alike)
      if (levelOf(portion.numbers[0]!) + 1 < depth) return this.#toRead.add(share, children)
      if (!isBusy) return this.#toList.add(share, children)
      for (const child of children) doubtful.add(child)
      this.#toConfirm.add(share, [...new Set(children.map(parentOf))])
    })
  }

  /** A difference that persists at the second check is not just a write in flight. */
  #confirm(): void {
    const portions = this.#toConfirm.take(readMax)
    this.#compare('nodes', portions, ({ share, numbers }, ours, theirs) => {
      const { doubtful } = this.#trees.get(nameOf(share))!
      const { children } = differingChildren(numbers, ours, theirs)
      this.#toList.add(
        share,
        children.filter(child => doubtful.delete(child))
      )
    })
  }

  #list(): void {
    const leavesMaxOf = (share: Share): number => {
      const { keys, depth } = this.#trees.get(nameOf(share))!
      return Math.max(treeFanOut, Math.floor((limits.treeListMax / 2 / keys) * treeFanOut ** depth))
    }
    const portions = this.#toList.take(listMax, leavesMaxOf)
    this.#compare('list', portions, ({ share }, ours, theirs) => {
      const { wanted, given } = differingKeys(ours, theirs)
      this.#moves.add(share, wanted, given)
    })
  }

  /** Reads the same nodes from both hosts and compares them. A portion holds nodes of one level only. */
  #compare(
    kind: 'nodes' | 'list',
    taken: readonly Portion[],
    compared: (portion: Portion, ours: Uint8Array, theirs: Uint8Array) => void
  ): void {
    const portions = kind === 'nodes' ? taken.map(portion => this.#ofOneLevel(portion)) : taken
    const recent = kind === 'list' && this.#recent !== undefined && { recent: this.#recent }
    const asks = portions.map(
      ({ share, numbers }): VnodeRequest => ({
        host: this.#self,
        partition: share.partition,
        message: replyTo => ({ kind, n: share.n, nodes: numbers, ...recent, replyTo })
      })
    )
    this.#port.askVnodes(asks, { inFlightMax: asksAtOnce, timeoutMs: treeMs }, replies => {
      const message = kind === 'nodes' ? 'read-nodes' : 'list-nodes'
      this.#port.askPeer(
        replyTo => ({ kind: message, asks: portions.map(askOf), ...recent, replyTo }),
        treeMs,
        reply => {
          const answers = new Map((reply.kind === 'nodes-read' ? reply.answers : []).map(answer => [answerName(answer), answer]))
          portions.forEach((portion, index) => {
            const ours = bytesOf(replies[index])
            const theirs = answers.get(nameOf(portion.share))?.[2]
            if (ours !== undefined && theirs !== undefined) compared(portion, ours, theirs)
            else this.#isIncomplete = true
          })
          this.#port.pause(sizeOfMessage(reply), this.#step)
        }
      )
    })
  }

  /** Keeps the nodes at the level of the first one, and queues the others again. */
  #ofOneLevel({ share, numbers }: Portion): Portion {
    const level = levelOf(numbers[0]!)
    this.#toRead.add(
      share,
      numbers.filter(node => levelOf(node) !== level)
    )
    return { share, numbers: numbers.filter(node => levelOf(node) === level) }
  }
}

function nameOf({ partition, n }: Share): string {
  return `${partition}/${n}`
}

function byName(roots: readonly RootEntry[]): ReadonlyMap<string, RootEntry> {
  return new Map(roots.map(root => [nameOf(root), root]))
}

function hashOf({ high, low }: RootEntry): string {
  return `${high} ${low} `
}

function answerName([partition, n]: NodesAnswer): string {
  return `${partition}/${n}`
}

function isEmpty({ high, low }: RootEntry): boolean {
  return high === 0 && low === 0
}

function bytesOf(reply: VnodeReply | undefined): Uint8Array | undefined {
  if (reply?.kind === 'nodes') return reply.children
  return reply?.kind === 'listed' ? reply.entries : undefined
}
