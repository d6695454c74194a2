import { resolve } from 'node:path'
import { checkAbort, onAbort, signalOf } from '../../api/requests/abort.ts'
import type { Backup, BackupOptions } from '../../api/client/admin/backup.ts'
import { badRequest, errorOf } from '../../api/requests/errors.ts'
import { bad, checkNames, flag } from '../../api/client/operation-options.ts'
import type { StorePorts } from '../../api/client/store.ts'
import { fault } from '../../model/fault.ts'
import { BackupDirectory } from '../../ops/backup/backup-directory.ts'
import { backupDefaults, BackupRun } from '../../ops/backup/backup-run.ts'
import { CutRequests } from '../../ops/backup/cut-requests.ts'
import { BadManifest } from '../../ops/backup/manifest.ts'
import { WorkFailure } from '../../ops/work-failure.ts'

/** Adds `backup` to the ports of an embedded store. Closing them ends a backup that runs. */
export function withBackup(ports: StorePorts): StorePorts {
  const closing = new AbortController()
  return {
    ...ports,
    backup: (path, options) => backUp(ports, closing.signal, path, options),
    close() {
      closing.abort()
      return ports.close()
    }
  }
}

async function backUp(ports: StorePorts, closing: AbortSignal, path: string, options: BackupOptions): Promise<Backup> {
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
  const requests = new CutRequests({ admin: (name, request, timeoutMs) => ports.admin(name, request, timeoutMs) })
  const run = new BackupRun(requests, directory, ports.clock, terms, line => notes.push(line))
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
