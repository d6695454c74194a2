import { fault } from '../../model/fault.ts'
import type { TableStall } from '../../model/machine-facts.ts'
import { stallFindings } from '../../ops/findings/log-findings.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { type Cancellable, type Clock, untilNextMs } from '../../runtime/time/clock.ts'
import { failureOf, isDiskError } from '../../storage/directory/pinned-files.ts'
import type { HostTable } from './host-table.ts'
import { fileCheckMs } from './kept-files.ts'

/** If the table writer has work and gets none done in this many checks, its disk is considered to hang. */
const idleChecksMax = 60

export interface TableWatchOptions {
  readonly table: Pick<HostTable, 'check' | 'halt' | 'failure' | 'progress' | 'onAttempt'>
  readonly clock: Clock
  readonly log: Log
  readonly metrics: Metrics
  /** Warns the program that embeds the host, if there is one. */
  readonly warn: (code: string, text: string) => void
  /** Called with the reason when a stall begins, and without one when it ends. */
  readonly onStall?: (why: string | undefined) => void
}

/** Reports a table that takes no writes. Unless it finds the files in place, it also has the data threads refuse writes. */
export class TableWatch {
  readonly #options: TableWatchOptions
  #stall: TableStall | undefined
  #progress: number | undefined
  #idleChecks = 0
  /** Whether the last check has not found the files in place, or could not look. */
  #isUnverified = false
  #isHalted = false
  #timer: Cancellable | undefined

  constructor(options: TableWatchOptions) {
    this.#options = options
    options.metrics.observe('table_stalled', 'Whether the table cannot be written: 1 or 0', () => (this.#stall ? 1 : 0))
    options.table.onAttempt = () => this.#report(this.#found())
    this.#tick()
  }

  get stall(): TableStall | undefined {
    return this.#stall
  }

  /** Checks a last time, and stops. */
  close(): void {
    this.#timer?.cancel()
    this.#report(this.#found())
  }

  #tick(): void {
    const { clock, table } = this.#options
    const { progress } = table
    this.#idleChecks = progress !== undefined && progress === this.#progress ? this.#idleChecks + 1 : 0
    this.#progress = progress
    this.#report(this.#found())
    this.#timer = clock.after(untilNextMs(clock.now(), fileCheckMs), () => this.#tick())
  }

  #found(): TableStall | undefined {
    const { table } = this.#options
    const failure = failureOf(() => table.check())
    this.#isUnverified = failure !== undefined
    if (failure !== undefined) return { cause: isDiskError(failure) ? 'disk' : 'files', detail: failure.message }
    if (table.failure !== undefined) return { cause: 'disk', detail: table.failure.detail }
    if (this.#idleChecks < idleChecksMax) return undefined
    return { cause: 'disk', detail: `the disk has not completed a write for over ${(idleChecksMax * fileCheckMs) / 1_000} s` }
  }

  #report(stall: TableStall | undefined): void {
    const { table, log, warn, onStall } = this.#options
    const isKnown = stall?.cause === this.#stall?.cause && this.#isUnverified === this.#isHalted
    this.#stall = stall
    this.#isHalted = this.#isUnverified
    if (isKnown) return
    const [finding] = stallFindings(stall)
    onStall?.(finding?.detail)
    if (finding === undefined) {
      table.halt(undefined)
      return log.info({}, 'the table can be written again')
    }
    const text = `${finding.detail}: ${finding.remedy}`
    table.halt(this.#isHalted ? fault('storage_failed', text, { outcome: 'refused' }) : undefined)
    log.error({ code: table.failure?.code ?? 'storage_failed' }, text)
    warn(`CARILLON_${finding.code.toUpperCase()}`, text)
  }
}
