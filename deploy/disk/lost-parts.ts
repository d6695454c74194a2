import { readdirSync } from 'node:fs'
import { replicaCountsIn } from '../../actors/ring/bucket-table.ts'
import { partFindings } from '../../ops/findings/log-findings.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { failureOf } from '../../storage/directory/pinned-files.ts'
import { damagedExtension } from '../../storage/log/log-segment.ts'
import type { PartLosses } from '../../storage/table/table-opening.ts'
import { partsDirectory } from '../../storage/table/table.ts'
import { clusterFileIn, ownersBeside } from './cluster-file.ts'

export interface LostPartsOptions {
  /** The host's data directory. */
  readonly data: string
  readonly log: Log
  readonly metrics: Metrics
  /** Gives the host a new identity, which is durable on return. */
  readonly renew: () => void
  /** Warns the program that embeds the host, if there is one. */
  readonly warn: (text: string) => void
}

/** What a host does about parts of its table that it cannot use. A loss is reported for as long as its file is kept. */
export class LostParts implements PartLosses {
  readonly #options: LostPartsOptions

  constructor(options: LostPartsOptions) {
    this.#options = options
    options.metrics.observe(
      'table_damaged_parts',
      'Damaged parts of the table that were replaced by empty ones and are still on disk',
      () => this.kept
    )
  }

  get hasCopies(): boolean {
    const { data } = this.#options
    const state = clusterFileIn(data).load()
    return (
      state !== undefined && ownersBeside(data).length > 0 && !replicaCountsIn(state.table, state.cluster.replicas).includes(1)
    )
  }

  /** Number of files that stand for a lost part. */
  get kept(): number {
    let files: string[] = []
    failureOf(() => (files = readdirSync(partsDirectory(this.#options.data))))
    return files.filter(file => file.endsWith(damagedExtension)).length
  }

  lost(faults: readonly string[]): void {
    const { renew, log, warn, data } = this.#options
    renew()
    log.error(
      { fault: faults[0], parts: faults.length },
      'parts of the table cannot be used: the host continues with the records that it can read, and takes a new identity'
    )
    for (const { detail, remedy } of partFindings(faults.length)) warn(`in ${data}, ${detail}: ${remedy}`)
  }
}
