import { resolve } from 'node:path'
import { type AbortOptions, checkAbort, onAbort, signalOf } from '../../api/client/abort.ts'
import { badRequest, errorOf } from '../../api/client/errors.ts'
import { bad, checkNames, flag } from '../../api/client/operation-options.ts'
import type { StorePorts } from '../../api/client/store.ts'
import { fault } from '../../model/fault.ts'
import { BackupDirectory } from '../../ops/backup/backup-directory.ts'
import { backupDefaults, BackupRun } from '../../ops/backup/backup-run.ts'
import { CutRequests } from '../../ops/backup/cut-requests.ts'
import { BadManifest } from '../../ops/backup/manifest.ts'
import { WorkFailure } from '../../ops/work-failure.ts'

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

/** See `EmbeddedStore.backup`. @param closing aborts when the store closes */
export async function backUp(ports: StorePorts, closing: AbortSignal, path: string, options: BackupOptions): Promise<Backup> {
  if (typeof path !== 'string' || path === '') throw bad('directory', path, 'the path of a directory')
  checkNames(options, ['incremental', 'signal'])
  const signal = signalOf(options)
  const terms = { ...backupDefaults, isIncremental: flag('incremental', options.incremental) === true }
  const checkWanted = (): void => {
    checkAbort(signal)
    if (closing.aborted) throw errorOf(fault('unavailable', 'the store is closed: await the backup before you close it'))
  }
  checkWanted()
  const stop = new AbortController()
  const listeners = [closing, signal].map(each => each && onAbort(each, () => stop.abort()))
  const notes: string[] = []
  const directory = new BackupDirectory(resolve(path))
  const run = new BackupRun(new CutRequests(ports), directory, ports.clock, terms, line => notes.push(line))
  try {
    const cut = await run.run(stop.signal)
    await run.report(cut)
    const sum = (figure: 'records' | 'bytes'): number => cut.parts.reduce((total, part) => total + part[figure], 0)
    return { id: cut.id, records: sum('records'), bytes: sum('bytes'), notes }
  } catch (error) {
    checkWanted()
    if (error instanceof BadManifest) throw badRequest(error.message)
    throw error instanceof WorkFailure ? errorOf(fault('unavailable', error.message)) : error
  } finally {
    for (const stopListening of listeners) stopListening?.()
  }
}
