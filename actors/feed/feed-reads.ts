import type { Fault } from '../../model/fault.ts'
import type { SnapshotPlace } from '../../model/feed-position.ts'
import { rangeOfPrefix } from '../../model/key-range.ts'
import { quorumOf } from '../../model/quorum.ts'
import type { GetReply, GetRequest } from '../coordinator/coordinator-protocol.ts'
import { bucketOf, type Key, partitionOf, positionOf } from '../../model/key.ts'
import { coordinatorAddressOf, type HostView, isReachable, ownersOf, vnodeAddressOf } from '../ring/ring-view.ts'
import { mergedBytes } from '../vnode/writes/merged-bytes.ts'
import type { Page, VnodeReply } from '../vnode/vnode-protocol.ts'
import type { FeedPorts } from './feed-ports.ts'

const readTimeoutMs = 1_000
const retryMs = 100
const retryMsMax = 1_000
/** After this many attempts, every other one asks only the replica that reported the change: the others may be unreachable. */
const quorumAttempts = 3
/** A fallback knows only the latest writes, so its answer would look like a delete. */
const ownersQuorum: GetRequest['options'] = Object.freeze({ level: 'quorum', sloppy: false })
const oneReplica: GetRequest['options'] = Object.freeze({ replicas: 1, sloppy: false })
const scanTimeoutMs = 2_000
const scanRetryMs = 500
const pairsMax = 500

/** One page of a snapshot, and where the snapshot continues. `next` is undefined once it is complete. */
export interface SnapshotPage {
  readonly records: ReadonlyMap<Key, Uint8Array>
  readonly next: SnapshotPlace | undefined
}

export interface KeyRead {
  /** Empty if the key has none. */
  readonly record: Uint8Array
  /** Whether a single replica has answered. */
  readonly isWeak: boolean
}

/** The pause after an attempt to read a key. */
export function retryMsAfter(attempt: number): number {
  return Math.min(retryMsMax, retryMs * attempt)
}

/** Reads the records that a feed needs: single keys, and the pages of a snapshot. */
export class FeedReads {
  readonly #ports: FeedPorts
  readonly #prefix: Key
  #hasEnded = false

  constructor(prefix: Key, ports: FeedPorts) {
    this.#prefix = prefix
    this.#ports = ports
  }

  /** Call when the feed ends. The results of reads in flight are dropped. */
  end(): void {
    this.#hasEnded = true
  }

  /**
   * Makes one attempt to read a key. The first uses a coordinator on the host that reported the change, so that the read includes
   * that host's replica. It is no background work: a feed with only that share of a busy thread would never catch up with writers.
   * @param done gets undefined if the attempt has failed, and a fault if every further one would
   */
  key(key: Key, host: string, attempt: number, done: (read: KeyRead | Fault | undefined) => void): void {
    if (this.#hasEnded) return
    const named = this.#ports.view().hosts.find(each => each.name === host && isReachable(each))
    const isVoted = this.#ports.propertiesOf(bucketOf(key)).type === 'consistent'
    const isWeak = named !== undefined && !isVoted && attempt > quorumAttempts && attempt % 2 === 0
    const to = (attempt === 1 || isWeak ? named : undefined) ?? this.#ownerOf(key, attempt)
    if (to === undefined) return this.#ports.after(0, () => void (this.#hasEnded || done(undefined)))
    this.#ports.figures.read.add()
    const request = {
      kind: 'get',
      key,
      options: isWeak ? oneReplica : ownersQuorum,
      hops: 0,
      timeoutMs: readTimeoutMs,
      isForHost: true
    } as const
    this.#ports.ask<GetReply>(coordinatorAddressOf(to, this.#partitionOf(key)), request, readTimeoutMs, reply => {
      if (this.#hasEnded) return
      if (reply?.kind === 'got') done({ record: reply.siblings, isWeak })
      else done(reply?.fault.code === 'bad_request' ? reply.fault : undefined)
    })
  }

  #ownerOf(key: Key, attempt: number): HostView | undefined {
    const { hosts, owners } = this.#ports.view()
    const reachable = (owners[this.#partitionOf(key)] ?? []).map(index => hosts[index]!).filter(isReachable)
    return reachable[attempt % Math.max(1, reachable.length)]
  }

  #partitionOf(key: Key): number {
    return partitionOf(positionOf(key), this.#ports.view().partitions)
  }

  /**
   * Reads a page of a snapshot. A majority of the owners is asked, so the page contains everything that a quorum has
   * acknowledged.
   */
  page(place: SnapshotPlace, done: (page: SnapshotPage) => void): void {
    const { partition } = place
    const counts = this.#ports.replicaCountsOf(bucketOf(this.#prefix))
    const lists = counts.map(n => ownersOf(this.#ports.view(), partition, n))
    const areEnough = (hosts: readonly HostView[]): boolean =>
      lists.every(owners => owners.filter(owner => hosts.includes(owner)).length >= quorumOf(owners.length))
    const asked = lists[0]!.filter(isReachable)
    const retry = (): void => this.#ports.after(scanRetryMs, () => void (this.#hasEnded || this.page(place, done)))
    if (!areEnough(asked)) return retry()
    const pages = new Map<HostView, Page>()
    let left = asked.length
    const answered = (host: HostView, reply: VnodeReply | undefined): void => {
      left--
      if (this.#hasEnded || areEnough([...pages.keys()])) return
      if (reply?.kind === 'page') pages.set(host, reply)
      if (areEnough([...pages.keys()])) done(this.#merged(place, [...pages.values()]))
      else if (left === 0) retry()
    }
    const { after, end } = rangeOfPrefix(this.#prefix)
    const request = { kind: 'scan', after: place.after ?? after, end, pairsMax, keysOnly: false } as const
    for (const host of asked)
      this.#ports.ask<VnodeReply>(vnodeAddressOf(host, partition), request, scanTimeoutMs, reply => answered(host, reply))
  }

  /** Merges the pages, up to the last key that all of them cover. */
  #merged({ partition }: SnapshotPlace, pages: readonly Page[]): SnapshotPage {
    const resolver = this.#ports.propertiesOf(bucketOf(this.#prefix)).resolver
    const records = new Map<Key, Uint8Array>()
    let to: Key | undefined
    for (const { next } of pages) if (next !== undefined && (to === undefined || next < to)) to = next
    let isPast = to === undefined
    for (const { pairs } of pages) {
      for (const { key, siblings } of pairs) {
        if (to !== undefined && key > to) break
        if (!key.startsWith(this.#prefix)) {
          // Keys are in order, so none with the prefix follows.
          isPast ||= key > this.#prefix
          continue
        }
        records.set(key, mergedBytes(records.get(key), siblings, resolver))
      }
    }
    if (!isPast) return { records, next: { partition, after: to } }
    const isLast = partition + 1 >= this.#ports.view().partitions
    return { records, next: isLast ? undefined : { partition: partition + 1, after: undefined } }
  }
}
