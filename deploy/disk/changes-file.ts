import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import type { SavedChanges } from '../../actors/vnode/changes/change-lists.ts'
import type { Log } from '../../runtime/log.ts'

/** The life of a data thread that continues a saved list. */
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

/**
 * Reads the list that an earlier release saved at the end of the run just before this one. The file is removed first, so that a
 * thread which restarts after a crash does not find it.
 */
export function takeSavedChanges(place: ChangesPlace, log: Log): SavedChanges | undefined {
  const path = pathOf(place)
  if (!existsSync(path)) return undefined
  let file: ChangesFile
  try {
    const bytes = readFileSync(path)
    rmSync(path)
    file = JSON.parse(gunzipSync(bytes).toString()) as ChangesFile
  } catch (error) {
    log.warn({ path, error: String(error) }, 'the saved list of changes cannot be read: feeds may have to deliver all keys again')
    return undefined
  }
  const isNext = place.isContinued && file.generation + 1 === place.generation
  return file.version === 1 && isNext && file.threads === place.threads ? file.saved : undefined
}

function pathOf({ host, index }: ChangesPlace): string {
  return join(host.data, `changes-${index}.json.gz`)
}
