import { counted } from '../../api/wording.ts'
import type { LogDamageFacts } from '../../model/machine-facts.ts'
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
      remedy: 'check the disk and the memory of the machine'
    })
  return found
}
