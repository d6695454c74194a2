import { type Degradation, isOfDisk } from '../../model/membership/disk-health.ts'
import { wireOfAll, wireOfDegradedHosts } from '../../model/wire-version.ts'
import type { HostView, RingView } from '../ring/ring-view.ts'

/** The latest report of one thread. */
export interface DegradationReport {
  readonly uid: number
  readonly degradation: Degradation
}

/** The worst that the threads of a host report. */
export function degradationOf(uid: number, reports: Iterable<DegradationReport>): Degradation | undefined {
  const degradations = [...reports].filter(report => report.uid === uid).map(({ degradation }) => degradation)
  const worst = degradations.find(hangs) ?? degradations.find(isOfDisk) ?? degradations[0]
  const isRecovering = isOfDisk(worst) && !degradations.some(isAcute)
  return worst && { cause: worst.cause, isFull: degradations.some(({ isFull }) => isFull), ...(isRecovering && { isRecovering }) }
}

function hangs(degradation: Degradation | undefined): boolean {
  return degradation?.cause === 'disk_hangs'
}

function isAcute(degradation: Degradation | undefined): boolean {
  return isOfDisk(degradation) && degradation?.isRecovering !== true
}

/** A host whose memory was full may have refused writes, so it is treated like one that was away. @param uids of such hosts */
export function withReturns(view: RingView, uids: readonly number[]): RingView {
  if (uids.length === 0) return view
  return { ...view, hosts: view.hosts.map(host => (uids.includes(host.uid) ? { ...host, isBack: true } : host)) }
}

/** Adds the degradations to a view that has none. */
export function withDegradations(view: RingView, reports: readonly DegradationReport[]): RingView {
  if (reports.length === 0) return view
  const others = view.others?.map(other => ({ ...other, hosts: annotated(other.hosts, reports) }))
  return { ...view, hosts: annotated(view.hosts, reports), ...(others && { others }) }
}

/**
 * Requests bypass hosts with ill disks only while those are a minority of a datacenter. All its hosts must understand such
 * reports, or they would disagree on the first owner for as long as a degradation lasts.
 */
function annotated(hosts: readonly HostView[], reports: readonly DegradationReport[]): readonly HostView[] {
  const degradations = hosts.map(({ uid }) => degradationOf(uid, reports))
  const ofOwners = degradations.filter((_, at) => hosts[at]!.standing === 'up' || hosts[at]!.standing === 'leaving')
  // If most hosts are degraded, the milder cases must not shield the worst.
  const isIll = [isOfDisk, isAcute, hangs].find(each => 2 * ofOwners.filter(each).length < ofOwners.length)
  const bypasses = isIll !== undefined && wireOfAll(hosts) >= wireOfDegradedHosts
  return hosts.map((host, at) => {
    const degraded = degradations[at]
    if (degraded === undefined) return host
    return bypasses && isIll(degraded) && host.isAside !== true
      ? { ...host, degraded, isAside: true, isBypassed: true }
      : { ...host, degraded }
  })
}
