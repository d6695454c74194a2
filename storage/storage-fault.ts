import { fault, type Fault } from '../model/fault.ts'
import { isShortage, shortageText } from '../model/descriptor-shortage.ts'

/**
 * Converts an error of the disk or of LMDB to a fault.
 * @param indeterminate a part of the write may be on the disk, and reappear after a crash
 */
export function storageFault(error: unknown, doing: string, indeterminate: boolean): Fault {
  const code = error instanceof Error && 'code' in error ? error.code : undefined
  const text = isShortage(error) ? shortageText : error instanceof Error ? error.message : String(error)
  const full = code === 'ENOSPC' || code === 'EDQUOT' || code === 28 || /no space left|MDB_MAP_FULL|disk quota/i.test(text)
  return fault(
    full ? 'storage_full' : 'storage_failed',
    full ? `${doing}: the disk is full (${text}): free some space, and writes will resume automatically` : `${doing}: ${text}`,
    { outcome: indeterminate ? 'indeterminate' : 'refused' }
  )
}
