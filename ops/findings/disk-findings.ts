// The console makes these findings from its own, more recent figures, so this runs in a browser, too.
import { bytesText, durationText } from '../../api/wording.ts'
import type { DiskFacts } from '../../model/machine-facts.ts'
import type { Finding } from './finding.ts'
import { found } from './health-table.ts'

/** Whether a disk is full, or will be soon. */
export function diskFindings(disk: DiskFacts): Finding[] {
  const { bytes, used_bytes: used, full_in_seconds: seconds, growth } = disk
  if (bytes === 0) return []
  const what = `the disk is ${Math.floor((100 * used) / bytes)} % full, ${bytesText(bytes - used)} are free`
  const why = 'that is above the high-water mark (storage.highWater), so new values may be refused'
  const refusing = found('disk_high_water', { what, why }, disk)
  const pace = growth === undefined ? 'its recent pace' : `the pace of the last ${durationText(growth.observed_seconds)}`
  return [
    ...(refusing.length > 0 ? refusing : found('disk_full', what, disk)),
    ...(seconds === null ? [] : found('disk_filling', `at ${pace} the disk will be full in ${durationText(seconds)}`, disk))
  ]
}
