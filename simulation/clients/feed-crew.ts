import { bucketOf, type Key } from '../../model/key.ts'
import { treeOf } from './client-crew.ts'
import { feedConsumer, type FeedConsumerArguments } from './feed-consumer.ts'
import { FeedLedger, GroupLedger } from '../checks/feed-ledger.ts'
import { groupMember } from './group-member.ts'
import type { ReadCheck } from '../checks/read-check.ts'
import type { Simulation } from '../simulation.ts'

/** Consumers and groups that follow the buckets of the clients' workloads, and the check of what they have received by the end. */
export class FeedCrew {
  readonly #ledgers = new Map<string, FeedLedger>()
  readonly #groups = new Map<string, GroupLedger>()

  start(
    simulation: Simulation,
    buckets: readonly string[],
    args: Omit<FeedConsumerArguments, 'bucket' | 'ledger'> & { readonly untilMs: number },
    check: ReadCheck
  ): void {
    for (const bucket of new Set(buckets)) {
      const ledger = new FeedLedger((key, text) => check.report('no change is missed', key, text))
      this.#ledgers.set(bucket, ledger)
      simulation.host(`f-${bucket}`).thread('client', { tree: treeOf(feedConsumer, { ...args, bucket, ledger }) })
      const shared = new GroupLedger()
      this.#groups.set(bucket, shared)
      for (const member of ['g1', 'g2'])
        simulation
          .host(`${member}-${bucket}`)
          .thread('client', { tree: treeOf(groupMember, { ...args, bucket, ledger: shared }) })
    }
  }

  /** Total number of changes that the consumers received, and how often they had to start over. */
  get figures(): { readonly changes: number; readonly gaps: number } {
    const ledgers = [...this.#ledgers.values()]
    return {
      changes: ledgers.reduce((sum, { changes }) => sum + changes, 0),
      gaps: ledgers.reduce((sum, { gaps }) => sum + gaps, 0)
    }
  }

  /** @param values live values of the key, once the store has settled */
  check(key: Key, values: readonly string[], check: ReadCheck, isStranded?: (record: Uint8Array) => boolean): void {
    for (const ledgers of [this.#ledgers, this.#groups]) {
      const text = ledgers.get(bucketOf(key))?.faultOf(key, values, isStranded)
      if (text !== undefined) check.report('no change is missed', key, text)
    }
  }
}
