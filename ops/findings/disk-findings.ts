// The console makes these findings from its own, more recent figures, so this runs in a browser, too.
import { bytesText, durationText, listed } from '../../api/wording.ts'
import { resumeShare } from '../../model/load/high-water.ts'
import type { DiskFacts } from '../../model/machine-facts.ts'
import type { Finding } from './finding.ts'
import { found } from './health-table.ts'
import { growsByOthers, hasRoomInside } from './machine-rows.ts'

/** Whether a disk is full, or will be soon. @param absent the hosts that are down: see `absentNames` */
export function diskFindings(facts: DiskFacts, absent: readonly string[] = []): Finding[] {
  const { bytes, used_bytes: used, data_free_bytes: inside = 0, full_in_seconds: seconds, growth } = facts
  if (bytes === 0) return []
  const disk = { ...facts, absent }
  const what = `the disk is ${Math.floor((100 * used) / bytes)} % full, with ${bytesText(bytes - used)} free`
  const why = `it has passed the high-water mark (storage.highWater), so new values may be refused until it has ${100 * resumeShare} % more free space than the mark requires`
  const refusing = found('disk_high_water', { what, why }, disk)
  if (refusing.length > 0) return refusing
  const reuse = hasRoomInside(disk)
    ? `new values can also reuse ${bytesText(inside)} of free space inside the host’s files`
    : undefined
  const pace =
    growth === undefined ? 'its recent growth rate' : `the growth rate of the last ${durationText(growth.observed_seconds)}`
  const forecast = {
    what: `at ${pace}, the disk will be full in ${durationText(seconds ?? 0)}`,
    why:
      absent.length === 0 || growsByOthers(disk)
        ? undefined
        : `expired and deleted values are not erased while ${listed(absent)} ${absent.length === 1 ? 'is' : 'are'} down`
  }
  return [...found('disk_full', { what, why: reuse }, disk), ...found('disk_filling', forecast, disk)]
}
