import { type DegradedMark, isOfDisk } from '../../model/membership/disk-health.ts'
import { wireOfAll, wireOfDegradedHosts } from '../../model/wire-version.ts'
import type { HostView, RingView } from '../ring/ring-view.ts'

/** The latest report of one thread. */
export interface MarkReport {
  readonly uid: number
  readonly mark: DegradedMark
}

/** The worst that the threads of a host report. */
export function markOf(uid: number, reports: Iterable<MarkReport>): DegradedMark | undefined {
  const marks = [...reports].filter(report => report.uid === uid).map(({ mark }) => mark)
  const worst = marks.find(hangs) ?? marks.find(isOfDisk) ?? marks[0]
  const isRecovering = isOfDisk(worst) && !marks.some(isAcute)
  return worst && { cause: worst.cause, isFull: marks.some(({ isFull }) => isFull), ...(isRecovering && { isRecovering }) }
}

function hangs(mark: DegradedMark | undefined): boolean {
  return mark?.cause === 'disk_hangs'
}

function isAcute(mark: DegradedMark | undefined): boolean {
  return isOfDisk(mark) && mark?.isRecovering !== true
}

/** A host whose memory was full may have refused writes, so it is treated like one that was away. @param uids of such hosts */
export function withReturns(view: RingView, uids: readonly number[]): RingView {
  if (uids.length === 0) return view
  return { ...view, hosts: view.hosts.map(host => (uids.includes(host.uid) ? { ...host, isBack: true } : host)) }
}

/** Adds the marks to a view that has none. */
export function withMarks(view: RingView, reports: readonly MarkReport[]): RingView {
  if (reports.length === 0) return view
  const others = view.others?.map(other => ({ ...other, hosts: marked(other.hosts, reports) }))
  return { ...view, hosts: marked(view.hosts, reports), ...(others && { others }) }
}

/**
 * Requests bypass hosts with ill disks only while those are a minority of a datacenter. All its hosts must know marks, or they
 * would disagree on the first owner for as long as a mark lasts.
 */
function marked(hosts: readonly HostView[], reports: readonly MarkReport[]): readonly HostView[] {
  const marks = hosts.map(({ uid }) => markOf(uid, reports))
  const ofOwners = marks.filter((_, at) => hosts[at]!.standing === 'up' || hosts[at]!.standing === 'leaving')
  // If most hosts have marks, the milder ones must not shield the worst.
  const isIll = [isOfDisk, isAcute, hangs].find(each => 2 * ofOwners.filter(each).length < ofOwners.length)
  const bypasses = isIll !== undefined && wireOfAll(hosts) >= wireOfDegradedHosts
  return hosts.map((host, at) => {
    const degraded = marks[at]
    if (degraded === undefined) return host
    return bypasses && isIll(degraded) && host.isAside !== true
      ? { ...host, degraded, isAside: true, isBypassed: true }
      : { ...host, degraded }
  })
}
