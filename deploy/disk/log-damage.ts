import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { LogDamageFacts } from '../../model/machine-facts.ts'
import { logFindings } from '../../ops/findings/log-findings.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { damagedExtension } from '../../storage/log/log-segment.ts'
import type { DamageListener } from '../../storage/log/sealed-segments.ts'
import { logDirectory } from '../../storage/table/table.ts'

export interface LogDamageOptions {
  /** The host's data directory. */
  readonly data: string
  readonly log: Log
  readonly metrics: Metrics
  /** Gives the host a new identity, which is durable on return. */
  readonly renew: () => void
  /** Warns the program that embeds the host, if there is one. */
  readonly warn: (text: string) => void
}

/** What a host does about damage in its commit log. A loss is reported for as long as its file is kept, also by later runs. */
export class LogDamage implements DamageListener {
  readonly #options: LogDamageOptions
  readonly #folder: string
  /** Names of the kept segments, as of the last recovery. */
  #kept: readonly string[] = []
  #repaired = 0

  constructor(options: LogDamageOptions) {
    this.#options = options
    this.#folder = logDirectory(options.data)
    const { metrics } = options
    metrics.observe(
      'log_damaged_files',
      'Damaged commit log segments that lost flushed writes and are still on disk',
      () => this.facts().files
    )
    metrics.observe(
      'log_repairs_total',
      'Damaged segments of the commit log from which no writes were lost',
      () => this.#repaired
    )
  }

  lost(damage: readonly string[]): void {
    this.#options.renew()
    this.#options.log.error(
      { damage: damage[0], places: damage.length },
      'the commit log is damaged, and has lost flushed writes: the host keeps its other records, and takes a new identity'
    )
  }

  repaired(damage: readonly string[]): void {
    this.#options.log.warn(
      { damage: damage[0], places: damage.length },
      'the commit log was damaged, but no writes were lost: check the disk'
    )
    if (++this.#repaired === 1) this.#warn({ ...this.facts(), files: 0 })
  }

  unsaved(failures: readonly string[]): void {
    const { log, warn, data } = this.#options
    const text =
      'acknowledged writes may be lost, because files of the commit log are missing or damaged, and cannot be rewritten'
    log.error({ damage: failures[0], places: failures.length }, text)
    warn(`in ${data}, ${text}`)
  }

  recovered(): void {
    this.#kept = readdirSync(this.#folder).filter(file => file.endsWith(damagedExtension))
    this.#warn({ ...this.facts(), repairs: 0 })
  }

  facts(): LogDamageFacts {
    const files = this.#kept.filter(file => existsSync(join(this.#folder, file))).length
    return { files, repairs: this.#repaired }
  }

  #warn(facts: LogDamageFacts): void {
    const { warn, data } = this.#options
    for (const { detail, remedy } of logFindings(facts)) warn(`in ${data}, ${detail}: ${remedy}`)
  }
}
