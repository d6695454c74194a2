import type { SnapshotPlace } from '../../model/feed-position.ts'
import { bucketOf, type Key, keyBefore } from '../../model/key.ts'
import { quorumOf } from '../../model/quorum.ts'
import { type HostView, isReachable, ownersOf, vnodeAddressOf } from '../ring/ring-view.ts'
import { mergedBytes } from '../vnode/merged-bytes.ts'
import type { Page, VnodeReply } from '../vnode/vnode-protocol.ts'
import type { FeedPorts } from './feed-ports.ts'

const scanTimeoutMs = 2_000
const retryMs = 500
const pairsMax = 500

/** One page of a snapshot, and where the snapshot continues. `next` is undefined once it is complete. */
export interface SnapshotPage {
  readonly records: ReadonlyMap<Key, Uint8Array>
  readonly next: SnapshotPlace | undefined
}

/**
 * Reads all records of a bucket, partition by partition. A majority of the owners is asked for each page, so the page contains
 * everything that a quorum has acknowledged.
 */
export class FeedSnapshot {
  readonly #ports: FeedPorts
  readonly #prefix: Key
  #hasEnded = false

  constructor(prefix: Key, ports: FeedPorts) {
    this.#prefix = prefix
    this.#ports = ports
  }

  end(): void {
    this.#hasEnded = true
  }

  read(place: SnapshotPlace, done: (page: SnapshotPage) => void): void {
    const { partition } = place
    const counts = this.#ports.replicaCountsOf(bucketOf(this.#prefix))
    const lists = counts.map(n => ownersOf(this.#ports.view(), partition, n))
    const areEnough = (hosts: readonly HostView[]): boolean =>
      lists.every(owners => owners.filter(owner => hosts.includes(owner)).length >= quorumOf(owners.length))
    const asked = lists[0]!.filter(isReachable)
    const retry = (): void => this.#ports.after(retryMs, () => void (this.#hasEnded || this.read(place, done)))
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
    const request = { kind: 'scan', after: place.after ?? keyBefore(this.#prefix), pairsMax, keysOnly: false } as const
    for (const host of asked)
      this.#ports.ask<VnodeReply>(vnodeAddressOf(host, partition), request, scanTimeoutMs, reply => answered(host, reply))
  }

  /** Merges the pages, up to the last key that all of them cover. */
  #merged({ partition }: SnapshotPlace, pages: readonly Page[]): SnapshotPage {
    const resolver = this.#ports.resolverOf(bucketOf(this.#prefix))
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
