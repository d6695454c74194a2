import { BrokenInvariant, costlyAssertions } from '../../model/assertion.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import type { CrashReport } from '../../runtime/supervision/crash.ts'

const crashesMax = 1_000

/**
 * Turns all assertions on, and returns the handler for crashes of simulated actors. A supervisor would hide a broken invariant by
 * a restart, so the clock throws it to the caller that runs the simulation.
 * @param crashes receives the first thousand reports
 */
export function watchCrashes(clock: Clock, crashes: CrashReport[]): (report: CrashReport) => void {
  costlyAssertions.areOn = true
  return report => {
    if (crashes.length < crashesMax) crashes.push(report)
    // The report has the names of the error and of its causes.
    if (!report.error.includes(`${BrokenInvariant.name}: `)) return
    clock.defer(() => {
      throw new BrokenInvariant(`${report.actor} crashed: ${report.error}`, { cause: report.stack })
    })
  }
}
