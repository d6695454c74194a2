import type { Key } from '../../../model/key.ts'
import { nameOf, type Side } from '../../../model/repair/comparison.ts'
import { treeHashOf } from '../../../model/repair/merkle-tree.ts'
import { decodeWords, encodeWords } from '../../../model/repair/tree-codec.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import type { RingView } from '../../ring/ring-view.ts'
import type { Steps } from '../waiter.ts'
import type { ExchangeMessenger } from './exchange-messenger.ts'
import type { ExchangeFigures, NodesAsk, RecordsOf } from './exchange-protocol.ts'
import { answersByName } from './exchange-shares.ts'
import { dropObsolete } from './obsolete-records.ts'
import type { OpenTree } from './open-tree.ts'

/** The window that a request means. A peer of 0.4.0 has none. */
export interface InWindow {
  readonly window?: number
}

/** Hashes of the keys of one tree to fetch from the peer, and to send to it. A key with two records is in both. */
export interface Difference {
  readonly tree: OpenTree
  readonly wanted: readonly number[]
  readonly given: readonly number[]
}

/** Hashes of the keys that are still to be fetched from one side. */
type Queue = Map<OpenTree, readonly number[]>

/** When this host sends its records. `first`: the peer's are then fetched only if they have more. */
export type Giving = 'first' | 'last' | 'never'

/** Limit on the keys that one message requests. */
const moveMax = 512

/** Moves the records of differing keys in both directions, one batch at a time. A tree whose records do not all arrive is marked. */
export class ExchangeMoves {
  readonly #messenger: ExchangeMessenger
  readonly #view: RingView
  readonly #figures: ExchangeFigures
  readonly #gives: Giving
  /** A side whose disk is full gets no more records in this run. It still gives its own. */
  readonly #full = new Set<Side>()
  /** A side that declines values still gets the records that differ, since the deletes among them make room. */
  readonly #declining = new Set<Side>()

  constructor(messenger: ExchangeMessenger, view: RingView, figures: ExchangeFigures, gives: Giving) {
    this.#messenger = messenger
    this.#view = view
    this.#figures = figures
    this.#gives = gives
  }

  get hasMetFullDisk(): boolean {
    return this.#full.size > 0 || this.#declining.size > 0
  }

  *move(differences: readonly Difference[], scope: InWindow): Steps {
    const wanted: Queue = new Map(differences.map(each => [each.tree, each.wanted]))
    const given: Queue = new Map(differences.map(each => [each.tree, each.given]))
    const trees = differences.map(({ tree }) => tree)
    while (this.#gives === 'first' && hasKeys(given)) {
      const records = yield* this.#fetch('self', given, scope)
      const richer = yield* this.#merge('peer', records, trees, true)
      if (richer !== undefined) dropSettled(wanted, records, richer)
    }
    // A record that is the peer's own after the merge need not be sent back.
    const received = new Map<Key, number>()
    while (hasKeys(wanted)) {
      const records = yield* this.#fetch('peer', wanted, scope)
      for (const { pairs } of records) for (const [key, siblings] of pairs) received.set(key, digestOf(siblings))
      yield* this.#merge('self', records, trees)
    }
    while (this.#gives !== 'never' && hasKeys(given)) {
      const records = yield* this.#fetch('self', given, scope)
      const news = records.map(each => ({
        ...each,
        pairs: each.pairs.filter(([key, siblings]) => received.get(key) !== digestOf(siblings))
      }))
      yield* this.#merge(
        'peer',
        news.filter(({ pairs }) => pairs.length > 0),
        trees
      )
    }
  }

  /** Moves the next page of all records of a tree. @returns its last key, unless the tree has no more */
  *movePage(tree: OpenTree, source: Side, after: Key): Steps<{ readonly last: Key | undefined; readonly keys: number }> {
    if (source === 'self' && this.#gives === 'never') return { last: undefined, keys: 0 }
    if (this.#full.has(otherOf(source)) || this.#declining.has(otherOf(source))) {
      tree.note('answer-missing')
      return { last: after, keys: 0 }
    }
    const reply = yield* this.#messenger.ask(source, { kind: 'fetch-records-page', partition: tree.partition, n: tree.n, after })
    if (reply.kind !== 'records') throw new Error(`unexpected reply to fetch-records-page: ${reply.kind}`)
    yield* this.#merge(otherOf(source), reply.records, [tree])
    return { last: reply.next, keys: reply.records[0]?.pairs.length ?? 0 }
  }

  /** Takes as many keys from the queue as one reply holds. */
  *#fetch(side: Side, queue: Queue, scope: InWindow): Steps<readonly RecordsOf[]> {
    if (this.#full.has(otherOf(side))) {
      for (const [tree, hashes] of queue) if (hashes.length > 0) tree.note('move-failed')
      queue.clear()
      return []
    }
    let room = moveMax
    const batch = [...queue].flatMap(([tree, waiting]) => {
      const hashes = waiting.slice(0, room)
      room -= hashes.length
      return hashes.length === 0 ? [] : { tree, hashes }
    })
    const asks = batch.map(({ tree, hashes }): NodesAsk => [tree.partition, tree.n, encodeWords(hashes)])
    const reply = yield* this.#messenger.ask(side, { kind: 'fetch-records', asks, ...scope })
    if (reply.kind !== 'records') throw new Error(`unexpected reply to fetch-records: ${reply.kind}`)
    for (const [at, { tree, hashes }] of batch.entries()) {
      const taken = reply.taken[at] ?? 0
      queue.set(tree, queue.get(tree)!.slice(taken))
      // The first tree has the whole message to itself, so it was refused.
      if (at === 0 && taken === 0) {
        tree.note('fetch-refused')
        queue.delete(tree)
      }
      // A listed record was purged or damaged since, or the host has forgotten its key.
      const sent = hashesIn(reply.records, tree)
      if (!hashes.slice(0, taken).every(hash => sent.has(hash))) tree.note('move-failed')
    }
    return reply.records
  }

  /** @returns the keys of which that side has more, if that was asked and it can tell */
  *#merge(
    side: Side,
    records: readonly RecordsOf[],
    trees: readonly OpenTree[],
    asksBack = false
  ): Steps<readonly NodesAsk[] | undefined> {
    if (records.length === 0) return undefined
    const [sender, receiver] = [this.#messenger.hosts[otherOf(side)], this.#messenger.hosts[side]]
    const options = { ...(asksBack && { asksBack }), ...(sender.dc !== receiver.dc && { isAcross: true }) }
    const reply = yield* this.#messenger.ask(side, { kind: 'push-records', records, ...options })
    if (reply.kind !== 'records-pushed') throw new Error(`unexpected reply to push-records: ${reply.kind}`)
    this.#figures[side === 'self' ? 'pulled' : 'pushed'] += reply.stored
    if (reply.isFull === true) this.#full.add(side)
    if (reply.hasDeclined === true) this.#declining.add(side)
    this.#figures.failed += reply.failed
    this.#figures.purged += reply.obsolete.length
    if (reply.failed > 0) for (const tree of trees) if (hashesIn(records, tree).size > 0) tree.note('move-failed')
    yield* dropObsolete(this.#messenger, this.#view, { sender, receiver, records }, reply.obsolete)
    return reply.richer
  }
}

function otherOf(side: Side): Side {
  return side === 'self' ? 'peer' : 'self'
}

function hasKeys(queue: Queue): boolean {
  return [...queue.values()].some(hashes => hashes.length > 0)
}

function hashesIn(records: readonly RecordsOf[], { partition, n }: OpenTree): Set<number> {
  const own = records.filter(each => each.partition === partition && each.n === n)
  return new Set(own.flatMap(({ pairs }) => pairs.map(([key]) => treeHashOf(key))))
}

/** The peer has exactly the records that were sent, except for the `richer` ones. */
function dropSettled(wanted: Queue, sent: readonly RecordsOf[], richer: readonly NodesAsk[]): void {
  const more = answersByName(richer)
  for (const [tree, hashes] of wanted) {
    const settled = hashesIn(sent, tree)
    if (settled.size === 0) continue
    for (const hash of decodeWords(more.get(nameOf(tree))?.[2] ?? new Uint8Array(0))) settled.delete(hash)
    wanted.set(
      tree,
      hashes.filter(hash => !settled.has(hash))
    )
  }
}
