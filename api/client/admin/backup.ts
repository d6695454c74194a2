import type { AbortOptions } from '../../requests/abort.ts'

export interface BackupOptions extends AbortOptions {
  /** Whether to read and write only what has changed since the latest cut in the directory. Default false. */
  readonly incremental?: boolean | undefined
}

/** A backup that is complete and on disk. */
export interface Backup {
  /** Id of the cut, for `carillon restore --cut`. */
  readonly id: string
  /** Number and size of its records. Keys that were deleted recently count too. */
  readonly records: number
  readonly bytes: number
  /** What `carillon backup` would print on standard error. */
  readonly notes: readonly string[]
}
