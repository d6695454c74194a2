import type { BucketReply, GossipMessage } from '../../actors/membership/gossip-protocol.ts'
import { addressOf, refTo, threadAddressOf } from '../../bus/bus.ts'
import { bucketOf, type Key } from '../../model/key.ts'
import { mergeableTypes } from '../../model/mergeable/bucket-type.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { treeOf } from './client-crew.ts'
import type { MayBeStale } from '../checks/old-copies.ts'
import type { StoreWrite } from '../cluster/simulated-cluster.ts'
import type { ReadCheck } from '../checks/read-check.ts'
import type { Simulation } from '../simulation.ts'
import { type TallyArguments, tallyBuckets, tallyClient } from './tally-client.ts'
import { TallyLedger } from '../checks/tally-ledger.ts'

const clients = 3
/** The bucket types are set this many times, in case a host is down. */
const attemptsMax = 10
const retryMs = 1_000
/** The clients delete only keys of these buckets. */
const deletedBuckets: readonly string[] = [tallyBuckets.register, tallyBuckets.flag]

/** Clients that change values of the mergeable types, and the check of the final values. */
export class TallyCrew {
  readonly #ledger: TallyLedger

  constructor(mayBeStale: MayBeStale) {
    this.#ledger = new TallyLedger(mayBeStale)
  }

  start(simulation: Simulation, args: Omit<TallyArguments, 'name' | 'ledger' | 'report'>, check: ReadCheck): void {
    const report = (key: Key, text: string): void => check.report('I5', key, text)
    this.#setTypes(simulation, args.hosts, attemptsMax)
    for (let number = 1; number <= clients; number++) {
      const name = `t${number}`
      simulation.host(name).thread('client', { tree: treeOf(tallyClient, { ...args, name, report, ledger: this.#ledger }) })
    }
  }

  get keys(): readonly Key[] {
    return this.#ledger.keys
  }

  /** Call with each write to a store. */
  wrote({ key, record }: StoreWrite): void {
    if (record === undefined || !deletedBuckets.includes(bucketOf(key))) return
    for (const version of decodeSiblings(record).versions) if (version.tombstone) this.#ledger.deleted(key, version)
  }

  check(key: Key, values: readonly string[], check: ReadCheck): void {
    if (values.length > 1) return check.report('I5', key, `it has ${values.length} values, but operations merge`)
    const value: unknown = values[0] === undefined ? undefined : JSON.parse(values[0])
    for (const text of this.#ledger.faultsOf(key, value)) check.report('I5', key, text)
  }

  #setTypes(simulation: Simulation, hosts: () => readonly string[], attemptsLeft: number): void {
    if (attemptsLeft === 0) return
    const { system } = simulation.host('tally-operator').threads.get('main') ?? {}
    const operator = system ?? simulation.host('tally-operator').thread('main')
    const names = hosts()
    const agent = refTo<GossipMessage>(addressOf(threadAddressOf(names[attemptsLeft % names.length]!, 'system'), 'gossip-agent'))
    const replyTo = refTo<BucketReply>(addressOf(threadAddressOf('tally-operator', 'main'), 'nobody'))
    for (const type of mergeableTypes)
      operator.signal<GossipMessage>(agent, { kind: 'set-bucket', bucket: tallyBuckets[type], properties: { type }, replyTo })
    simulation.at(simulation.clock.now() + retryMs, () => this.#setTypes(simulation, hosts, attemptsLeft - 1))
  }
}
