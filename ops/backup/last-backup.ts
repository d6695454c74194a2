import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Clock } from '../../runtime/time/clock.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { replaceFileLater } from '../../storage/directory/durable-file.ts'

/**
 * When the last successful backup that this host heard of began. The file `last-backup` in the data directory keeps the time over a
 * restart. A host that was away has an earlier time, so alerts take the latest of all hosts.
 */
export class LastBackup {
  readonly #path: string
  readonly #clock: Pick<Clock, 'wallMs'>
  readonly #log: Log
  #beganMs = 0
  #saved = Promise.resolve()

  constructor(data: string, clock: Pick<Clock, 'wallMs'>, log: Log, metrics: Metrics) {
    this.#path = join(data, 'last-backup')
    this.#clock = clock
    this.#log = log
    try {
      this.#beganMs = Date.parse(readFileSync(this.#path, 'utf8').trim()) || 0
    } catch {
      // Without the file, no backup is known.
    }
    const help = 'When the last successful backup of all buckets began, in seconds since 1970; 0 if this host knows of none'
    metrics.observe('backup_last_success_timestamp_seconds', help, () => this.#beganMs / 1_000)
  }

  /** Never rejects: if the file cannot be written, the time lasts until the host stops. */
  note(beganMs: number): Promise<void> {
    // A time in the future came from a wrong clock, and would hide failing backups.
    if (beganMs > this.#beganMs || this.#beganMs > this.#clock.wallMs()) this.#beganMs = beganMs
    this.#saved = this.#saved
      .then(() => replaceFileLater(this.#path, `${new Date(this.#beganMs).toISOString()}\n`))
      .catch((error: Error) => this.#log.warn({ error: error.message }, 'the time of the last backup cannot be saved'))
    return this.#saved
  }
}
