import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync, gzipSync } from 'node:zlib'
import type { ChangeList, SavedChanges } from '../../actors/vnode/shared/change-list.ts'
import type { Log } from '../../runtime/log.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { replaceFile } from '../../storage/directory/durable-file.ts'

/** The life of a data thread that saves or restores its list. */
export interface ChangesPlace {
  readonly host: { readonly data: string }
  readonly index: number
  readonly threads: number
  readonly generation: number
  /** See `HostIdentity.isContinued`. */
  readonly isContinued: boolean
}

interface ChangesFile {
  readonly version: 1
  readonly generation: number
  readonly threads: number
  readonly saved: SavedChanges
}

/** Saves a thread's list of changes, once its store is closed. If that fails, feeds only get a gap. */
export function saveChanges(place: ChangesPlace, changes: ChangeList, log: Log): void {
  const saved = changes.save(systemClock.now(), systemClock.wallMs())
  if (saved === undefined) return
  const file: ChangesFile = { version: 1, generation: place.generation, threads: place.threads, saved }
  try {
    replaceFile(pathOf(place), gzipSync(JSON.stringify(file), { level: 1 }))
  } catch (error) {
    log.warn({ error: String(error) }, 'the list of changes could not be saved: feeds may have to start over')
  }
}

/**
 * Continues the list that the run just before this one saved. The file is removed first, so that a thread which restarts after a
 * crash does not find it.
 */
export function restoreChanges(place: ChangesPlace, changes: ChangeList, log: Log): void {
  const path = pathOf(place)
  if (!existsSync(path)) return
  let file: ChangesFile
  try {
    const bytes = readFileSync(path)
    rmSync(path)
    file = JSON.parse(gunzipSync(bytes).toString()) as ChangesFile
  } catch (error) {
    return log.warn({ path, error: String(error) }, 'the saved list of changes cannot be read: feeds may have to start over')
  }
  const isNext = place.isContinued && file.generation + 1 === place.generation
  if (file.version === 1 && isNext && file.threads === place.threads) changes.restore(file.saved, systemClock.now())
}

function pathOf({ host, index }: ChangesPlace): string {
  return join(host.data, `changes-${index}.json.gz`)
}
