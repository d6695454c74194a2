import type { Key } from '../../../model/key.ts'
import { treeHashOf } from '../../../model/repair/merkle-tree.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { decodeWords } from '../../../model/repair/tree-codec.ts'
import type { BucketTable } from '../../ring/bucket-table.ts'
import type { KeyClasses } from '../../ring/key-classes.ts'
import type { HostView } from '../../ring/ring-view.ts'
import type { VnodeRequest } from '../../vnode/vnode-requests.ts'
import type { ExchangePort } from './exchange-messenger.ts'
import type { ExchangeFigures, NodesAsk, ObsoleteKey, RecordsOf } from './exchange-protocol.ts'
import { askOf, ExchangeQueue, leftOf, type Portion } from './exchange-queue.ts'
import { fetchAsks, mergeAsks, mergedOf, recordsOf, sizeOfMessage } from './exchange-records.ts'
import type { Share } from './exchange-shares.ts'

/** The two hosts of an exchange, and the rules for moving records. */
export interface MoveTerms {
  readonly self: HostView
  readonly peer: HostView
  readonly table: BucketTable
  readonly classes: KeyClasses
  /**
   * Whether to push our records of differing keys first, and fetch the peer's only if they have more. Otherwise it is the other
   * way round.
   */
  readonly givesFirst: boolean
}

const recordsMs = 10_000
const writesAtOnce = 64
/** Limit on the keys that one message requests. */
const moveMax = 512

/** Moves the records of differing keys in both directions, one batch at a time, and merges them. */
export class ExchangeMoves {
  /** Set if some records did not move, so that another exchange is needed. */
  isIncomplete = false
  readonly #port: ExchangePort
  readonly #figures: ExchangeFigures
  readonly #terms: MoveTerms
  readonly #wanted = new ExchangeQueue()
  readonly #given = new ExchangeQueue()
  /** Digests of records from the peer. A record here with the same digest need not be sent back. */
  readonly #receivedDigests = new Map<Key, number>()

  constructor(port: ExchangePort, figures: ExchangeFigures, terms: MoveTerms) {
    this.#port = port
    this.#figures = figures
    this.#terms = terms
  }

  /** Number of keys waiting to be moved. */
  get waiting(): number {
    return this.#wanted.size + this.#given.size
  }

  /** @param wanted hashes of keys to fetch from the peer @param given hashes of keys to send to it */
  add(share: Share, wanted: readonly number[], given: readonly number[]): void {
    const later = this.#terms.givesFirst ? new Set(given) : undefined
    this.#wanted.add(share, later === undefined ? wanted : wanted.filter(hash => !later.has(hash)))
    this.#given.add(share, given)
  }

  /** Moves one batch. Records are usually fetched first, because merging them may change what has to be sent. */
  move(done: () => void): void {
    if (this.#wanted.size > 0 && !(this.#terms.givesFirst && this.#given.size > 0)) this.#pull(done)
    else this.#push(done)
  }

  /** Call when nothing is in flight: forgets the digests of earlier batches. */
  rest(): void {
    this.#receivedDigests.clear()
  }

  /** Moves all records of a tree. */
  stream(share: Share, isOurs: boolean, done: () => void): void {
    if (isOurs) this.#streamOut(share, undefined, done)
    else this.#streamIn(share, undefined, done)
  }

  #pull(done: () => void): void {
    const portions = this.#wanted.take(moveMax)
    this.#port.askPeer(
      replyTo => ({ kind: 'fetch-records', asks: portions.map(askOf), replyTo }),
      recordsMs,
      reply => {
        if (reply.kind !== 'records') return done()
        this.#putBack(this.#wanted, portions, reply.taken)
        for (const { pairs } of reply.records)
          for (const [key, siblings] of pairs) this.#receivedDigests.set(key, digestOf(siblings))
        this.#mergeHere(reply.records, () => this.#port.pause(sizeOfMessage(reply), done))
      }
    )
  }

  #push(done: () => void): void {
    const portions = this.#given.take(moveMax)
    this.#port.askVnodes(...fetchAsks(this.#terms.self, portions, recordsMs), replies => {
      const taken = replies.map(answer => (answer?.kind === 'fetched' ? answer.taken : undefined))
      this.#putBack(this.#given, portions, taken)
      const records = replies.flatMap(recordsOf).map(each => ({ ...each, pairs: each.pairs.filter(pair => this.#isNews(pair)) }))
      this.#mergeThere(
        records.filter(({ pairs }) => pairs.length > 0),
        this.#terms.givesFirst,
        richer => {
          if (this.#terms.givesFirst) this.#askBack(portions, taken, records, richer)
          done()
        }
      )
    })
  }

  /** Fetches the peer's records of keys that were to be sent, if ours was not sent or the peer has more. */
  #askBack(
    portions: readonly Portion[],
    taken: readonly (number | undefined)[],
    records: readonly RecordsOf[],
    richer: readonly NodesAsk[] | undefined
  ): void {
    portions.forEach(({ share, numbers }, index) => {
      const isOf = ({ partition, n }: Share): boolean => partition === share.partition && n === share.n
      const asked = numbers.slice(0, taken[index] ?? 0)
      const sent = new Set(records.filter(isOf).flatMap(({ pairs }) => pairs.map(([key]) => treeHashOf(key))))
      const more = richer?.filter(([partition, n]) => isOf({ partition, n })).flatMap(([, , hashes]) => decodeWords(hashes))
      const isSettled = (hash: number): boolean => sent.has(hash) && more?.includes(hash) === false
      this.#wanted.add(
        share,
        asked.filter(hash => !isSettled(hash))
      )
    })
  }

  #isNews([key, siblings]: readonly [Key, Uint8Array]): boolean {
    return this.#receivedDigests.get(key) !== digestOf(siblings)
  }

  /**
   * Queues again what did not fit into the message. If nothing was moved at all, a retry would not help, so the rest is left to
   * the next exchange.
   */
  #putBack(queue: ExchangeQueue, portions: readonly Portion[], taken: readonly (number | undefined)[]): void {
    const { left, hasMoved } = leftOf(portions, taken)
    for (const { share, numbers } of left) {
      if (hasMoved) queue.add(share, numbers)
      else this.isIncomplete = true
    }
  }

  #streamOut(share: Share, after: Key | undefined, done: () => void): void {
    const { partition, n } = share
    const ask: VnodeRequest = {
      host: this.#terms.self,
      partition,
      message: replyTo => ({ kind: 'fetch-page', n, classes: this.#terms.classes, after, replyTo })
    }
    this.#port.askVnodes([ask], { inFlightMax: 1, timeoutMs: recordsMs }, ([reply]) => {
      if (reply?.kind !== 'fetched') {
        this.isIncomplete = true
        return done()
      }
      const { next } = reply
      this.#mergeThere(recordsOf(reply), false, () => (next === undefined ? done() : this.#streamOut(share, next, done)))
    })
  }

  #streamIn(share: Share, after: Key | undefined, done: () => void): void {
    const { partition, n } = share
    this.#port.askPeer(
      replyTo => ({ kind: 'fetch-records-page', partition, n, after, replyTo }),
      recordsMs,
      reply => {
        if (reply.kind !== 'records') return done()
        const { next } = reply
        const proceed = next === undefined ? done : () => this.#streamIn(share, next, done)
        this.#mergeHere(reply.records, () => this.#port.pause(sizeOfMessage(reply), proceed))
      }
    )
  }

  #mergeHere(records: readonly RecordsOf[], done: () => void): void {
    const asks = mergeAsks(this.#terms.self, records, this.#terms.table, this.#port.resources)
    this.#port.askVnodes(asks, { inFlightMax: writesAtOnce, timeoutMs: recordsMs }, replies => {
      const { stored, failed, obsolete } = mergedOf(records, replies)
      this.#figures.pulled += stored
      this.#figures.failed += failed
      this.#strip(this.#terms.peer, obsolete, done)
    })
  }

  /** @param done called with the keys for which the peer has more, if that was requested */
  #mergeThere(records: readonly RecordsOf[], asksBack: boolean, done: (richer: readonly NodesAsk[] | undefined) => void): void {
    if (records.length === 0) return done(undefined)
    const bytes = sizeOfMessage(records)
    this.#port.askPeer(
      replyTo => ({ kind: 'push-records', records, ...(asksBack && { asksBack }), replyTo }),
      recordsMs,
      reply => {
        if (reply.kind !== 'records-pushed') return done(undefined)
        this.#figures.pushed += reply.stored
        this.#figures.failed += reply.failed
        this.#strip(this.#terms.self, reply.obsolete, () => this.#port.pause(bytes, () => done(reply.richer)))
      }
    )
  }

  /** The other side has purged these keys, so `host` drops whatever the other's floor covers. */
  #strip(host: HostView, keys: readonly ObsoleteKey[], done: () => void): void {
    if (keys.length === 0) return done()
    this.#figures.purged += keys.length
    const asks = keys.map(
      ([partition, key, floor]): VnodeRequest => ({
        host,
        partition,
        message: replyTo => ({ kind: 'strip', key, floor, replyTo })
      })
    )
    this.#port.askVnodes(asks, { inFlightMax: writesAtOnce, timeoutMs: recordsMs }, () => done())
  }
}
