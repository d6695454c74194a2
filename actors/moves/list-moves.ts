import { threadAddressOf, type ThreadAddress } from '../../bus/bus.ts'
import { wireOfStoredLists, wireRangeOf } from '../../model/wire-version.ts'
import type { Context } from '../../runtime/actor.ts'
import { type AdoptLists, type ListGain, listerOn, type ListsAdopted } from '../feed/list-protocol.ts'
import { type BucketTable, replicaCountsIn } from '../ring/bucket-table.ts'
import { hasLostMost, sourcesOf } from '../ring/gained-partitions.ts'
import { dataThreadOf, type HostView, ownersOf, preferenceOf, type RingView } from '../ring/ring-view.ts'

type MovesContext = Pick<Context<ListsAdopted>, 'host' | 'incarnation' | 'signal' | 'replyRef'>

/** The last step of a transfer: has each data thread take over the lists of changes of the partitions that it has fetched. */
export class ListMoves {
  /** The orders that are not carried out yet, by id. */
  readonly #left = new Map<string, { readonly thread: ThreadAddress; readonly gains: AdoptLists['gains'] }>()
  #nextId = 1

  get left(): number {
    return this.#left.size
  }

  drop(): void {
    this.#left.clear()
  }

  begin(view: RingView, table: BucketTable, context: MovesContext): void {
    const self = view.hosts.findIndex(({ name }) => name === context.host)
    const byThread = new Map<ThreadAddress, ListGain[]>()
    for (const gain of self < 0 ? [] : listGainsOf(view, table, self)) {
      const thread = threadAt(view.hosts[self]!, gain.partition)
      byThread.set(thread, [...(byThread.get(thread) ?? []), gain])
    }
    for (const [thread, gains] of byThread) this.#left.set(`${context.incarnation}-${this.#nextId++}`, { thread, gains })
    this.remind(context)
  }

  remind(context: MovesContext): void {
    for (const [id, { thread, gains }] of this.#left)
      context.signal(listerOn(thread), { kind: 'adopt-lists', id, gains, replyTo: context.replyRef<ListsAdopted>(0) })
  }

  /** @returns whether this was the last of the orders */
  heard({ id }: ListsAdopted): boolean {
    return this.#left.delete(id) && this.#left.size === 0
  }
}

/** If most owners of a partition are lost, acknowledged writes may be, too. No list claims to have its changes then. */
function listGainsOf(view: RingView, table: BucketTable, self: number): ListGain[] {
  return replicaCountsIn(table, view.replicas).flatMap(n =>
    view.owners.flatMap((_, partition): ListGain[] => {
      if (!preferenceOf(view.future, partition, n).includes(self)) return []
      if (hasLostMost(ownersOf(view, partition, n))) return [{ partition, n, sources: [], isComplete: false }]
      const isComplete = preferenceOf(view.owners, partition, n).includes(self)
      const sources = sourcesOf(view, partition, self, n)
        .filter(({ version }) => wireRangeOf(version).most >= wireOfStoredLists)
        .map(host => threadAt(host, partition))
      return isComplete && sources.length === 0 ? [] : [{ partition, n, sources, isComplete }]
    })
  )
}

function threadAt(host: HostView, partition: number): ThreadAddress {
  return threadAddressOf(host.name, dataThreadOf(host, partition))
}
