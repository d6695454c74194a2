import { counted } from '../../api/wording.ts'
import type { LogDamageFacts, TableStall } from '../../model/machine-facts.ts'
import type { Finding } from './finding.ts'
import { found } from './health-table.ts'

/** What is wrong with a host's commit log. */
export function logFindings({ files, repairs }: LogDamageFacts = { files: 0, repairs: 0 }): Finding[] {
  const damaged = (count: number): string => `the commit log was damaged in ${counted(count, 'file')}`
  return [
    ...(files === 0
      ? []
      : found('log_damaged', `${damaged(files)}, and the affected writes are lost unless another host has them`)),
    ...(repairs === 0 ? [] : found('log_repaired', `${damaged(repairs)} since the host started, but no writes were lost`))
  ]
}

/** Why a host's table takes no writes. */
export function stallFindings(stall: TableStall | undefined): Finding[] {
  if (stall === undefined) return []
  return stall.cause === 'files'
    ? found('files_moved', `writes are refused, because ${stall.detail}`)
    : found('table_stalled', { what: 'the table cannot be written', why: stall.detail })
}

/** See `MachineFacts.has_lost_records`. */
export function lossFindings(hasLostRecords = false): Finding[] {
  if (!hasLostRecords) return []
  return found('records_lost', 'damaged records were dropped because no other copy exists, so reads of their keys find no value')
}

/** See `MachineFacts.damaged_parts`. */
export function partFindings(damaged = 0): Finding[] {
  if (damaged === 0) return []
  return found(
    'parts_lost',
    `${counted(damaged, 'part')} of the table could not be used, and the affected keys are lost unless another host has them`
  )
}
