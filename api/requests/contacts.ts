import { hostNamed, type RingView } from '../../actors/ring/ring-view.ts'
import { groupedBy } from '../../model/grouping.ts'

/**
 * How long a door keeps its contacts. Higher: the load of a single busy door takes longer to even out. Lower: the hosts' clocks
 * have to agree more closely, or doors choose the same owner more often.
 */
export const contactMs = 2_000

/**
 * Chooses a door's contact: the one owner that gets its requests for all partitions with the same owners, so that they share
 * batches. That is an owner in the door's zone, if there is one. Among several, the ranks of door and contact add up to the number
 * of the period. So the doors of a team have different contacts, and each owner has its turn. Two hosts also choose each other, so
 * that the requests of one travel with its replies to the other.
 */
export class Contacts {
  readonly #view: RingView
  readonly #zone: string | undefined
  readonly #rank: number
  readonly #wallMs: () => number
  readonly #choices: (readonly number[] | undefined)[]

  /** @param host the door's own */
  constructor(view: RingView, host: string, wallMs: () => number) {
    this.#view = view
    this.#zone = hostNamed(view, host)?.zone
    this.#wallMs = wallMs
    this.#choices = view.owners.map(() => undefined)
    this.#rank = this.#rankOf(view.hosts.findIndex(({ name }) => name === host))
  }

  /** The contact's place in the partition's preference list; undefined if that is empty. */
  placeIn(partition: number): number | undefined {
    const owners = this.#view.owners[partition] ?? []
    const places = (this.#choices[partition] ??= this.#candidatesAmong(owners).map(host => owners.indexOf(host)))
    const { length } = places
    return places[length <= 1 ? 0 : (Math.floor(this.#wallMs() / contactMs) + length - (this.#rank % length)) % length]
  }

  /** Sorted by name, since each partition has its owners in another order. */
  #candidatesAmong(owners: readonly number[]): number[] {
    const { hosts } = this.#view
    const known = owners.filter(host => hosts[host] !== undefined)
    const near = known.filter(host => hosts[host]!.zone === this.#zone)
    return (near.length > 0 ? near : known).sort((a, b) => (hosts[a]!.name < hosts[b]!.name ? -1 : 1))
  }

  /** A host's place among the owners with which it shares the most partitions. */
  #rankOf(host: number): number {
    const own = this.#view.owners.filter(owners => owners.includes(host)).map(owners => this.#candidatesAmong(owners))
    const [commonest] = [...groupedBy(own, String).values()].sort((a, b) => b.length - a.length)
    return commonest?.[0]?.indexOf(host) ?? Math.max(0, host)
  }
}
