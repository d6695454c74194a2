import { connect } from '../api/client/client.ts'
import type { Store } from '../api/client/store.ts'
import type { ConsistencyLevel } from '../model/quorum.ts'
import type { Random } from '../runtime/random.ts'
import type { ChaosHost } from './chaos-host.ts'
import { histories, makeConsistent } from './consistent-client.ts'
import type { Ledger } from './ledger.ts'
import { type Client, workloadBucket } from './load-client.ts'
import { consistentKinds, type WorkloadKind } from './options.ts'
import { Tally } from './tally.ts'
import { workloads } from './workload.ts'

export interface LoadOptions {
  /** Hosts that its clients know. */
  readonly hosts: readonly ChaosHost[]
  /** Prefix for the names of its clients and their own keys, if several loads run at the same time. */
  readonly side: string
  readonly level: ConsistencyLevel | undefined
  readonly kinds: readonly WorkloadKind[]
  /** Number of clients of each kind. */
  readonly clients: number
  readonly keys: number
  readonly pauseMs: number
  readonly random: Random
  readonly ledger: Ledger
  /** Whether every client knows every host, and has its own connection. */
  readonly areFree: boolean
}

/**
 * Running clients. Unless `areFree` is set, half of them know every host of the load. Each of the others knows only one host, and
 * fails when that host does.
 */
export class Load {
  /** Results of clients that know every host, in the current phase. */
  free = new Tally()
  /** Results of clients that know a single host. */
  bound = new Tally()
  /** Results of plain NATS clients while their own host was running. Failures of other hosts must not affect them. */
  plain = new Tally()
  /** Results of clients of consistent buckets, which need a majority of the owners of each key. */
  consistent = new Tally()
  readonly violations: string[] = []
  /** Keys of the consistent bucket whose histories could not be checked, and why. */
  readonly undecided: string[] = []
  readonly #stop = new AbortController()
  readonly #stores: Store[] = []
  #work: Promise<unknown> = Promise.resolve()

  static async start(options: LoadOptions): Promise<Load> {
    const load = new Load()
    const { hosts, side, kinds, clients, random, areFree } = options
    for (const kind of kinds) if (consistentKinds.includes(kind)) await makeConsistent(hosts[0]!, workloadBucket[kind])
    const servers = hosts.map(host => host.nats)
    const everyone = await connect({ servers })
    load.#stores.push(everyone)
    const stores: Store[] = []
    const known = areFree ? Array.from({ length: clients }, () => servers) : hosts.slice(0, clients).map(host => host.nats)
    for (const servers of known) stores.push(await connect({ servers }))
    load.#stores.push(...stores)
    const all: Promise<void>[] = []
    for (const kind of kinds) {
      for (let number = 0; number < clients; number++) {
        const isFree = areFree || number % 2 === 0
        const name = `${side}${kind}-${number + 1}`
        const client: Client = {
          ...options,
          name,
          number,
          home: hosts[number % hosts.length]!,
          store: areFree ? stores[number]! : isFree ? everyone : stores[Math.floor(number / 2) % stores.length]!,
          random: random.fork(name),
          get tally() {
            if (consistentKinds.includes(kind)) return load.consistent
            return kind === 'plain' ? load.plain : isFree ? load.free : load.bound
          },
          get boundTally() {
            return load.bound
          },
          stop: load.#stop.signal,
          violations: load.violations
        }
        all.push(workloads[kind](client))
      }
    }
    load.#work = Promise.all(all)
    return load
  }

  /** Starts a new phase. @returns the results so far of clients that know every host */
  phase(): Tally {
    const before = this.free
    this.free = new Tally()
    this.bound = new Tally()
    this.plain = new Tally()
    this.consistent = new Tally()
    return before
  }

  /** Adds the results of operations that begin from now on to this tally, which may already contain others. */
  into(tally: Tally): void {
    tally.resume()
    this.free = tally
  }

  /** Resolves when the last operation has ended. */
  async stop(): Promise<void> {
    this.#stop.abort()
    await this.#work
    for (const key of histories.keys) {
      const { result, text } = histories.judge(key)
      if (result === 'violated') this.violations.push(`I31: ${text}`)
      else if (result === 'undecided') this.undecided.push(text)
    }
    for (const store of this.#stores) await store.close()
  }
}
