import type { ConnectedClient } from '../../bus/links/connected-client.ts'
import type { BusiestShown } from '../../actors/membership/host-protocol.ts'
import { LoadHistory, type NamedLoad, noLoad, placesWith, sumOf } from '../../model/busiest/load-history.ts'
import { type Load, loadOf, type LoadsTaken } from '../../model/busiest/load-counts.ts'
import { limits } from '../../model/limits.ts'
import type { Cancellable, Clock } from '../../runtime/time/clock.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import type { ClientLoad, ThreadLoad } from './thread-load.ts'

export interface BusiestWatchOptions {
  readonly clock: Clock
  /** What all threads counted since the last call. A thread that does not answer reports it later. */
  collect(): Promise<readonly ThreadLoad[]>
  /** Finds clients of this host's nats-server by their inboxes. */
  clientsAt(inboxes: readonly string[]): Promise<ReadonlyMap<string, ConnectedClient>>
  readonly metrics: Metrics
}

/** Tracks which clients, buckets and keys caused this host's load in the last hour. */
export class BusiestWatch {
  readonly #options: BusiestWatchOptions
  readonly #clients = new LoadHistory(limits.busiestKept, limits.historyIntervalMs)
  readonly #buckets = new LoadHistory(limits.busiestKept, limits.historyIntervalMs)
  readonly #keys = new LoadHistory(limits.busiestKept, limits.historyIntervalMs)
  /** Cache of clients, keyed by inbox, oldest first. The value is undefined if no server knows the client. */
  readonly #knownClients = new Map<string, ConnectedClient | undefined>()
  #timer: Cancellable | undefined
  #isClosed = false

  constructor(options: BusiestWatchOptions) {
    this.#options = options
    const help = 'Share of the load of the last minute that the busiest client causes, 0 to 1; see /api/v1/busiest'
    options.metrics.observe('busiest_client_share', help, () => this.#largestClientShare(), {}, { over: 'max' })
    this.#scheduleSample()
  }

  shown(): BusiestShown {
    return { clients: this.#clients.shown(), buckets: this.#buckets.shown(), keys: this.#keys.shown() }
  }

  #largestClientShare(): number {
    const { names, minute } = this.#clients.shown()
    return Math.max(0, ...names.map(client => loadOf(client.minute))) / (loadOf(minute) || 1)
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #scheduleSample(): void {
    this.#timer = this.#options.clock.after(limits.historyIntervalMs, () => void this.#sample())
  }

  async #sample(): Promise<void> {
    const threads = await this.#options.collect()
    const clients = threads.flatMap(({ clients }) => clients)
    await this.#identifyClients(clients)
    if (this.#isClosed) return
    const named: NamedLoad[] = []
    let others = threads.map(({ others }) => others).reduce(sumOf, noLoad)
    for (const { inbox, client = this.#knownClients.get(inbox), ...load } of clients) {
      if (client === undefined) others = sumOf(others, load)
      else named.push(namedLoad(client, load))
    }
    this.#clients.add(addedUp(named), others)
    addTaken(
      this.#buckets,
      threads.flatMap(({ buckets = [] }) => buckets)
    )
    addTaken(
      this.#keys,
      threads.flatMap(({ keys = [] }) => keys)
    )
    this.#scheduleSample()
  }

  /** Looks up the busiest of the clients that are known only by their inbox. */
  async #identifyClients(clients: readonly ClientLoad[]): Promise<void> {
    const unknown = new Map<string, number>()
    for (const { client, inbox, ...load } of clients)
      if (client === undefined && !this.#knownClients.has(inbox)) unknown.set(inbox, (unknown.get(inbox) ?? 0) + loadOf(load))
    if (unknown.size === 0) return
    const busiest = [...unknown].sort(([, one], [, other]) => other - one).slice(0, limits.clientsAskedMax)
    const found = await this.#options.clientsAt(busiest.map(([inbox]) => inbox)).catch(() => undefined)
    if (found === undefined) return
    for (const [inbox] of busiest) this.#knownClients.set(inbox, found.get(inbox))
    for (const inbox of this.#knownClients.keys()) {
      if (this.#knownClients.size <= limits.clientsKnownMax) break
      this.#knownClients.delete(inbox)
    }
  }
}

function addTaken(history: LoadHistory, taken: readonly LoadsTaken[]): void {
  const named = taken.flatMap(({ named }) =>
    named.map(([name, { requests, bytes, errors }]) => ({ name, places: [], requests, bytes, errors }))
  )
  history.add(addedUp(named), taken.map(({ others }) => others).reduce(sumOf, noLoad))
}

/** Adds up the loads of several threads, so that each name appears once. */
function addedUp(loads: readonly NamedLoad[]): NamedLoad[] {
  const all = new Map<string, NamedLoad>()
  for (const load of loads) {
    const before = all.get(load.name)
    const places = placesWith(before?.places ?? [], load.places)
    all.set(load.name, before === undefined ? load : { name: load.name, places, ...sumOf(before, load) })
  }
  return [...all.values()]
}

function namedLoad({ name, address }: ConnectedClient, load: Load): NamedLoad {
  return name === '' ? { name: address, places: [], ...load } : { name, places: [address], ...load }
}
