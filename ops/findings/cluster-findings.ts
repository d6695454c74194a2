import { counted, durationText } from '../../api/wording.ts'
import type { DeletionHold } from '../../model/deletes/hold.ts'
import { lacksRoom } from '../../model/machine-facts.ts'
import type { CheckupShown, HostCheckup } from '../cluster/checkup.ts'
import type { ClusterShown, HostShown, RingShown } from '../cluster/cluster.ts'
import { awayReasons, clockReasons, roomReasons } from '../cluster/cluster-health.ts'
import { holdAdvice, holdText } from '../cluster/deletion-holds.ts'
import { absentNames, awayNames, hasStopped, isAway, isUp } from '../cluster/host-states.ts'
import type { ReachOfHosts } from '../reach/reach.ts'
import { reachTroubles } from '../reach/reach-words.ts'
import { entryFindings, httpFindings } from './entry-findings.ts'
import { type Finding, ranked } from './finding.ts'
import { found, type HealthReason, reasonFindings, reasonOf } from './health-table.ts'
import { stallFindings } from './log-findings.ts'
import { machineFindings } from './machine-findings.ts'
import { type ProgramFacts, programFindings } from './program-findings.ts'
import { bucketFindings, lostReasons, riskFindings } from './quorum-findings.ts'
import { outlookFindings } from './outlook-findings.ts'
import { overloadFindings } from './overload-findings.ts'
import { settingFindings } from './setting-findings.ts'
import { userFindings } from './user-findings.ts'
import { zoneFindings } from './zone-findings.ts'

/**
 * Hints for a host that is up are a problem once they are this old, in milliseconds. They are usually delivered within seconds.
 */
const hintAgeMsMax = 10 * 60_000
/** Partitions are usually compared several times a minute. The alert `CarillonPartitionUncompared` has the same limit. */
const uncomparedMsMax = 3_600_000
/** An actor is reported if it has restarted at least this many times, most recently within `restartRecentMs`. */
const restartsMin = 3
const restartRecentMs = 3_600_000
const errorCharactersMax = 120

/** Findings that every embedded store would get, since it is a single host. The reason `healed_to_two` says the same. */
const askForHosts: readonly Finding['code'][] = ['quorum_at_risk', 'bucket_replicas']

/** An address that did not answer the caller, and why. */
type SilentHost = Readonly<Record<'server' | 'why', string>>

export interface ClusterFacts extends ProgramFacts {
  readonly about: ClusterShown
  readonly ring: RingShown
  /** Undefined if the cluster runs an earlier release. */
  readonly checkup: CheckupShown | undefined
  readonly reach: ReachOfHosts | undefined
}

/**
 * The cluster's own reasons, and those that the other facts show. A host of an earlier release may report no health, and none
 * reports its disk there.
 */
export function clusterReasons({ about, ring, checkup }: Pick<ClusterFacts, 'about' | 'ring' | 'checkup'>): HealthReason[] {
  const { hosts, health } = about as Pick<ClusterShown, 'hosts'> & Partial<ClusterShown>
  const reported = health?.reasons ?? []
  const full = (checkup?.hosts ?? []).flatMap(({ host, machine }) =>
    machine !== null && lacksRoom(machine.disk) && hosts.some(({ name, waiting }) => name === host && !waiting) ? host : []
  )
  const derived = [
    ...lostReasons(ring, hosts),
    ...roomReasons(full, ring.owners),
    ...hosts.flatMap(awayReasons),
    ...hosts.flatMap(host => clockReasons(host.name, host))
  ]
  const isLike = (one: HealthReason) => (other: HealthReason) => one.code === other.code && one.host === other.host
  // A reason without a severity has no members either, so one that was derived is better.
  const completed = reported.map(
    each => (each.severity === undefined && each.host !== null && derived.find(isLike(each))) || each
  )
  return [...derived.filter(each => !reported.some(isLike(each))), ...completed]
}

/** The list that the doctor, `carillon status` and the console show. Findings that affect the most requests come first. */
export function clusterFindings(facts: ClusterFacts, silent: readonly SilentHost[], nowMs: number): readonly Finding[] {
  const { about, ring, checkup, reach, ...programs } = facts
  const findings = [
    ...clusterReasons(facts)
      .flatMap(reason => withoutStall(reason, checkup?.hosts ?? []))
      .flatMap(reason => reasonFindings(reason, about))
      .map(finding => withSilence(finding, about, silent)),
    ...silentFindings(about, silent),
    ...riskFindings(ring, about.hosts),
    ...zoneFindings(ring, about),
    ...outlookFindings(about),
    ...reachFindings(reach, checkup?.hosts ?? [], nowMs),
    ...versionFindings(about),
    ...(checkup === undefined ? found('not_checked', uncheckedText, {}) : bucketFindings(checkup, about, ring)),
    ...(checkup?.hosts ?? []).flatMap(host => hintFindings(host, about.hosts)),
    ...about.hosts.flatMap(dividingFindings),
    ...(checkup?.hosts ?? []).flatMap(uncomparedFindings),
    ...(checkup?.holds ?? []).flatMap(hold => holdFindings(hold, about.hosts)),
    ...(checkup?.hosts ?? []).flatMap(host => restartFindings(host, nowMs)),
    ...(checkup === undefined ? [] : overloadFindings(checkup)),
    ...(checkup?.hosts ?? []).flatMap(limitFindings),
    ...(checkup?.hosts ?? []).flatMap(httpFindings),
    ...entryFindings(checkup?.hosts ?? [], about.hosts, ring.replicas),
    ...(checkup?.hosts ?? []).flatMap(autoscalerFindings),
    ...(checkup?.hosts ?? []).flatMap(host => settingFindings(host, about.hosts, ring)),
    ...userFindings(checkup?.expiring_users ?? [], nowMs),
    // Without a quorum, neither jobs nor groups can be read.
    ...(lostReasons(ring, about.hosts).length > 0 ? [] : programFindings(programs, about.wire ?? 0)),
    ...(checkup?.hosts ?? []).flatMap(({ host, machine }) =>
      machine === null
        ? []
        : machineFindings(machine, nowMs, host, absentNames(about.hosts)).map(finding => ({ ...finding, hosts: [host] }))
    )
  ]
  const isEmbedded = about.hosts.filter(isUp).every(({ http, nats }) => http === '' && nats === '')
  const hasHealedToTwo = findings.some(({ code }) => code === 'healed_to_two')
  return ranked(findings.filter(({ code }) => !(isEmbedded || hasHealedToTwo) || !askForHosts.includes(code)))
}

const uncheckedText =
  'the hosts run a release that does not report on disks, memory, limits or crashes, so these were not checked'

/** A stalled table makes its host unready. It is reported once, by the finding that has its remedy. */
function withoutStall(reason: HealthReason, checkups: readonly HostCheckup[]): HealthReason[] {
  if (reason.code !== 'host_unready' || reason.missing === undefined) return [reason]
  const [stall] = stallFindings(checkups.find(({ host }) => host === reason.host)?.machine?.table_stall)
  if (stall === undefined) return [reason]
  // The cause behind the colon may have changed since the stall began.
  const missing = reason.missing.filter(text => !text.startsWith(stall.detail.split(':', 1)[0]!))
  return missing.length === 0 ? [] : [reasonOf('host_unready', reason.host, { missing })]
}

function dividingFindings({ name, state, waiting, dividing_share: share }: HostShown): Finding[] {
  if (share === undefined || state !== 'joining' || waiting === true) return []
  const what = `its join is waiting for its table to be divided, which is ${Math.floor(100 * share)} % done`
  return found('join_awaits_division', { what, hosts: [name] })
}

/** A silent host that the cluster considers down is reported once, with what the caller has seen. */
function withSilence(finding: Finding, about: ClusterShown, silent: readonly SilentHost[]): Finding {
  const host = finding.code === 'host_away' ? about.hosts.find(({ name }) => name === finding.hosts[0]) : undefined
  if (host === undefined || hasStopped(host.name, about)) return finding
  const why = silent.find(({ server }) => addressIn(server) === addressIn(host.nats))?.why
  return why === undefined ? finding : { ...finding, headline: finding.detail, detail: `${finding.detail}: ${why}` }
}

/** The addresses that did not answer the caller, although the cluster does not miss their hosts. */
function silentFindings(about: ClusterShown, silent: readonly SilentHost[]): Finding[] {
  const aliases = aliasesIn(silent, about.hosts)
  return silent.flatMap(({ server, why }) => {
    if (aliases.includes(server)) return []
    const there = about.hosts.filter(({ nats }) => addressIn(nats) === addressIn(server))
    if (there.length === 0) return found('address_unknown', { what: `no answer from ${server}`, why })
    const what = 'the other hosts consider it up, but it did not answer this command in time'
    return there.flatMap(host => (isAway(host) ? [] : found('host_slow', { what, why, hosts: [host.name] })))
  })
}

/**
 * The silent addresses that no host advertises, and that are probably other names for hosts that are away. Each such host
 * explains one address. If there are more addresses than that, only a port can tell which of them is its own.
 */
function aliasesIn(silent: readonly SilentHost[], hosts: readonly HostShown[]): string[] {
  const servers = silent.map(({ server }) => server)
  const isAt = (server: string, { nats }: HostShown): boolean => addressIn(nats) === addressIn(server)
  const unknown = servers.filter(server => !hosts.some(host => isAt(server, host)))
  const missed = hosts.filter(host => isAway(host) && host.successor === undefined && !servers.some(server => isAt(server, host)))
  if (unknown.length <= missed.length) return unknown
  const countLike = (server: string, urls: readonly string[]): number => urls.filter(url => portIn(url) === portIn(server)).length
  const advertised = missed.map(({ nats }) => nats)
  return unknown.filter(server => countLike(server, unknown) <= countLike(server, advertised))
}

function portIn(url = ''): string | undefined {
  return /:(\d+)$/.exec(url)?.[1]
}

/** Host and port of a URL, which may lack the protocol. */
function addressIn(url = ''): string {
  return url.replace(/^[a-z]+:\/\//, '')
}

function reachFindings(reach: ReachOfHosts | undefined, checkups: readonly HostCheckup[], nowMs: number): Finding[] {
  const troubles = reach === undefined ? [] : reachTroubles(reach)
  return [
    ...troubles.flatMap(({ code, hosts, text, since }) => {
      const what = since === null ? text : `${text}; for ${durationText(Math.max(0, nowMs - Date.parse(since)) / 1_000)}`
      return found(code, { what, hosts })
    }),
    // Hosts on earlier releases only report which hosts they cannot reach.
    ...checkups
      .filter(({ host, unreachable }) => unreachable.length > 0 && reach?.hosts.includes(host) !== true)
      .flatMap(({ host, unreachable }) =>
        found('unreachable', { what: `cannot reach ${unreachable.join(', ')}, although other hosts can`, hosts: [host] })
      )
  ]
}

function versionFindings({ wire, hosts }: ClusterShown): Finding[] {
  const releases = new Map<string, string[]>()
  for (const { name, version } of hosts.filter(host => host.state !== 'left' && host.state !== 'removed'))
    releases.set(version, [...(releases.get(version) ?? []), name])
  const text = [...releases].map(([version, names]) => `${version} (${names.join(', ')})`).join(' and ')
  const what = `the hosts run ${counted(releases.size, 'release')}`
  if (wire === null) return found('wire_version', { what, why: `${text}, which have no wire version in common` })
  return releases.size < 2 ? [] : found('releases', { what, why: text })
}

function hintFindings({ host, hints }: HostCheckup, hosts: readonly HostShown[]): Finding[] {
  return hints.flatMap(({ target, pending, oldest_ms: oldestMs }): Finding[] => {
    if (oldestMs === null || oldestMs < hintAgeMsMax) return []
    const isTargetAway = hosts.some(each => each.name === target && isAway(each))
    const what = `${counted(pending, 'write')} for ${target} ${pending === 1 ? 'is' : 'are'} waiting to be delivered, the oldest for ${durationText(oldestMs / 1_000)}`
    return found('hints', { what, hosts: [host], away: isTargetAway ? [target] : [] }, { target, isAway: isTargetAway })
  })
}

function uncomparedFindings({ host, uncompared = [] }: HostCheckup): Finding[] {
  const [worst, ...others] = uncompared.filter(({ ms }) => ms > uncomparedMsMax).sort((a, b) => b.ms - a.ms)
  if (worst === undefined) return []
  const more = others.length === 0 ? '' : `; comparisons with ${counted(others.length, 'more host')} are also overdue`
  const what = `partition ${worst.partition} has not been compared with ${worst.peer} for ${durationText(worst.ms / 1_000)}${more}`
  return found('uncompared', { what, hosts: [host] })
}

function holdFindings(hold: DeletionHold, hosts: readonly HostShown[]): Finding[] {
  const away = hold.cause === 'host_away' ? awayNames(hosts) : []
  return found('deletions_held', { what: holdText(hold), away }, holdAdvice(hold))
}

/** @param limited missing if the queried host runs an earlier release */
function limitFindings({ host, limited }: Pick<HostCheckup, 'host'> & Partial<HostCheckup>): Finding[] {
  if ((limited ?? 0) === 0) return []
  const what = `refused ${counted(limited!, 'request')} in the last hour, because a client or a bucket exceeded its limits`
  return found('limited', { what, hosts: [host] })
}

function autoscalerFindings({ autoscaler_stuck: why }: HostCheckup): Finding[] {
  return why === undefined ? [] : found('autoscaler_stuck', { what: 'the autoscaler is stuck', why })
}

function restartFindings({ host, restarted }: HostCheckup, nowMs: number): Finding[] {
  const recent = restarted.filter(
    ({ restarts, last_crash: crash }) =>
      restarts >= restartsMin && crash !== null && nowMs - Date.parse(crash.at) < restartRecentMs
  )
  const [worst] = recent
  if (worst === undefined || worst.last_crash === null) return []
  const others = recent.length === 1 ? '' : `, and ${counted(recent.length - 1, 'other actor')} also restarted`
  const error = worst.last_crash.error.split('\n', 1)[0]!.slice(0, errorCharactersMax)
  const what = `actor ${worst.name} restarted ${worst.restarts} times${others}; the last error was: ${error}`
  return found('restarts', { what, hosts: [host] }, { host })
}
