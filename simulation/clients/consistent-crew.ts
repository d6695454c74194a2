import type { Key } from '../../model/key.ts'
import { bucketAnnouncer } from './bucket-announcer.ts'
import { treeOf } from './client-crew.ts'
import { type ConsistentArguments, consistentClient } from './consistent-client.ts'
import { KeyHistories, type KeyVerdict } from '../checks/key-histories.ts'
import type { ReadCheck } from '../checks/read-check.ts'
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts'

const clients = 4
const bucket = 'decided'

/** Clients of a consistent bucket, and the check that its keys behaved like single copies. */
export class ConsistentCrew {
  readonly #cluster: SimulatedCluster
  readonly #histories: KeyHistories
  /** Number of keys for which the check gave up. */
  undecided = 0

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
    this.#histories = new KeyHistories(() => cluster.clock.now())
  }

  /** Makes the bucket consistent, and starts the clients once all hosts know it. @param hosts the cluster's current hosts */
  start(hosts: readonly string[], args: Omit<ConsistentArguments, 'name' | 'bucket' | 'histories'>): void {
    const { simulation } = this.#cluster
    const onKnown = (): void => {
      for (let number = 1; number <= clients; number++) {
        const name = `d${number}`
        const all = { ...args, name, bucket, histories: this.#histories }
        simulation.host(name).thread('client', { tree: treeOf(consistentClient, all) })
      }
    }
    const order = { bucket, hosts, threads: args.threads, onKnown }
    simulation.host('announcer').thread('client', { tree: treeOf(bucketAnnouncer, order) })
  }

  get keys(): readonly Key[] {
    return this.#histories.keys
  }

  /** Operations whose outcome is known. */
  get answered(): number {
    return this.#histories.answered
  }

  /** Whether the key behaved like a single copy. */
  judge(key: Key): KeyVerdict {
    return this.#histories.judge(key)
  }

  /** @param values what the last read of the key returned */
  check(key: Key, values: readonly string[], check: ReadCheck): void {
    const nowMs = this.#histories.nowMs
    this.#histories.add(key, { kind: 'read', value: values[0] ?? null, calledMs: nowMs, returnedMs: nowMs })
    const { result, text } = this.judge(key)
    if (result === 'violated') check.report('I31', key, text)
    else if (result === 'undecided') this.undecided++
  }
}
