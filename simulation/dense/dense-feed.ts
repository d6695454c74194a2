import type { Key } from '../../model/key.ts'
import { FeedLedger } from '../checks/feed-ledger.ts'
import { treeOf } from '../clients/client-crew.ts'
import { feedConsumer } from '../clients/feed-consumer.ts'
import type { DenseWorld } from './dense-subject.ts'

/** A consumer may wait for a host that does not answer, and then for the next. */
const catchUpMsMax = 60_000

/** A consumer that follows the bucket of a dense run. Its copy has to end equal to the bucket. */
export class DenseFeed {
  readonly #world: DenseWorld
  readonly #ledger: FeedLedger

  constructor(world: DenseWorld, hosts: () => readonly string[]) {
    const { cluster, bucket } = world
    const ledger = new FeedLedger(ignoreOrder)
    this.#world = world
    this.#ledger = ledger
    cluster.simulation.host('consumer').thread('client', { tree: treeOf(feedConsumer, { bucket, hosts, threads: 1, ledger }) })
  }

  /** @param finals the values of each key, once nothing changes any more */
  check(finals: ReadonlyMap<Key, readonly string[]>): void {
    const missed = (): [Key, string][] =>
      [...finals].flatMap(([key, values]): [Key, string][] => {
        // A write that only an old disk had taken may have reached the consumer before that disk went back.
        const text = this.#ledger.faultOf(key, values, () => this.#world.isRolledBack(key))
        return text === undefined ? [] : [[key, text]]
      })
    if (!this.#world.cluster.simulation.runUntil(() => missed().length === 0, catchUpMsMax, 100))
      this.#world.report('I40', ...missed()[0]!)
  }
}

/** The ledger would take an expiry for a step back, since it brings the siblings that expired before. */
function ignoreOrder(): void {}
