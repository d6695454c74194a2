import { counted } from '../../api/wording.ts'
import type { LogDamageFacts, TableStall } from '../../model/machine-facts.ts'
import type { Finding } from './finding.ts'

/** What is wrong with a host's commit log. */
export function logFindings({ files, repairs }: LogDamageFacts = { files: 0, repairs: 0 }): Omit<Finding, 'hosts'>[] {
  const found: Omit<Finding, 'hosts'>[] = []
  if (files > 0)
    found.push({
      severity: 'problem',
      code: 'log_damaged',
      detail: `the commit log was damaged in ${counted(files, 'file')}, and the writes there are lost unless another host has them`,
      remedy: 'check the disk, then move log/*.damaged out of the data directory; see docs/recovery.md#go-on-after-a-damaged-log'
    })
  if (repairs > 0)
    found.push({
      severity: 'warning',
      code: 'log_repaired',
      detail: `the commit log was damaged in ${counted(repairs, 'file')} during this run, but all writes were saved`,
      remedy: 'check the disk and the memory of the machine, and that no clean-up removes log/*.log'
    })
  return found
}

/** Why a host's table takes no writes. */
export function stallFindings(stall: TableStall | undefined): Omit<Finding, 'hosts'>[] {
  if (stall === undefined) return []
  const finding =
    stall.cause === 'files'
      ? {
          code: 'files_moved',
          detail: `writes are refused, because ${stall.detail}`,
          remedy:
            'move it back, or restart if it is only a lock file; if the only copy was deleted, take a backup before you stop; see docs/storage.md#files-that-change-while-in-use'
        }
      : {
          code: 'table_stalled',
          detail: `the table cannot be written: ${stall.detail}`,
          remedy: 'check the disk and its free space; keep the files in log/, which hold the writes until the table continues'
        }
  return [{ severity: 'problem', ...finding }]
}

/** See `MachineFacts.has_lost_records`. */
export function lossFindings(hasLostRecords = false): Omit<Finding, 'hosts'>[] {
  if (!hasLostRecords) return []
  return [
    {
      severity: 'problem',
      code: 'records_lost',
      detail: 'damaged records had no other copy and were dropped, so their keys read as absent',
      remedy: 'check the disk, write the keys in the file lost-records of the data directory again, then delete that file'
    }
  ]
}
