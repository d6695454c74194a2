import { counted, durationText } from '../../api/wording.ts'
import type { CheckupShown, HostCheckup } from '../cluster/checkup.ts'
import { clockApartText } from '../cluster/clock-offsets.ts'
import type { ClusterShown, HostShown, RingShown } from '../cluster/cluster.ts'
import { costOfRemoval, degradedRemedy, slowNetworkRemedy } from '../cluster/host-remedies.ts'
import { causesOf, isAway, isUp } from '../cluster/host-states.ts'
import { healingText } from '../plans/healing-text.ts'
import type { ReachOfHosts } from '../reach/reach.ts'
import { reachTroubles } from '../reach/reach-words.ts'
import { causedBy, type Finding, ranked } from './finding.ts'
import { machineFindings } from './machine-findings.ts'
import { type ProgramFacts, programFindings } from './program-findings.ts'
import { bucketFindings, lostFindings, riskFindings, zoneFindings } from './quorum-findings.ts'
import { settingFindings } from './setting-findings.ts'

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

/** Findings that every embedded store would get, since it is a single host. */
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

/** The list that the doctor, `carillon status` and the console show. Findings that affect the most requests come first. */
export function clusterFindings(
  { about, ring, checkup, reach, ...programs }: ClusterFacts,
  silent: readonly SilentHost[],
  nowMs: number
): readonly Finding[] {
  const lost = lostFindings(ring, about.hosts)
  const found = [
    ...lost,
    ...awayFindings(about, silent),
    ...riskFindings(ring, about.hosts),
    ...zoneFindings(ring, about.hosts),
    ...readyFindings(about),
    ...reachFindings(reach, checkup?.hosts ?? [], nowMs),
    ...versionFindings(about),
    ...clockFindings(about.hosts),
    ...(checkup === undefined ? [uncheckedFinding] : bucketFindings(checkup, about.hosts, ring)),
    ...(checkup?.hosts ?? []).flatMap(host => hintFindings(host, about.hosts)),
    ...(checkup?.hosts ?? []).flatMap(uncomparedFindings),
    ...(checkup?.hosts ?? []).flatMap(host => restartFindings(host, nowMs)),
    ...(checkup?.hosts ?? []).flatMap(limitFindings),
    ...(checkup?.hosts ?? []).flatMap(autoscalerFindings),
    ...(checkup?.hosts ?? []).flatMap(host => settingFindings(host, about.hosts, ring)),
    // Without a quorum, neither jobs nor groups can be read.
    ...(lost.length > 0 ? [] : programFindings(programs, about.wire ?? 0)),
    ...(checkup?.hosts ?? []).flatMap(({ host, machine }) =>
      machine === null ? [] : machineFindings(machine, nowMs, host).map(finding => ({ ...finding, hosts: [host] }))
    )
  ]
  const isEmbedded = about.hosts.filter(isUp).every(({ http, nats }) => http === '' && nats === '')
  return ranked(found.filter(({ code }) => !isEmbedded || !askForHosts.includes(code)))
}

const uncheckedFinding: Finding = Object.freeze({
  severity: 'warning',
  code: 'not_checked',
  hosts: [],
  detail: 'this release of the hosts reports neither disks, memory, limits nor crashes, so they were not checked',
  remedy: 'upgrade the hosts'
})

/** A silent host that the cluster considers down is reported once, with the more precise reason. */
function awayFindings(about: ClusterShown, silent: readonly SilentHost[]): Finding[] {
  const { hosts } = about
  const reasonByAddress = new Map(silent.map(({ server, why }) => [addressIn(server), why]))
  const away = hosts.filter(host => isAway(host) || reasonByAddress.has(addressIn(host.nats)))
  const known = new Set(hosts.map(({ nats }) => addressIn(nats)))
  return [
    ...away.map((host): Finding => {
      const why = reasonByAddress.get(addressIn(host.nats))
      if (!isAway(host))
        return {
          severity: 'warning',
          code: 'host_slow',
          hosts: [host.name],
          detail: `the other hosts consider it up, but it did not answer this command in time: ${why}`,
          remedy: 'check its load with carillon top, and the network from here to it'
        }
      return {
        severity: 'problem',
        code: 'host_away',
        hosts: [host.name],
        detail: why ?? (host.state === 'down' ? 'down' : 'does not answer, and may be down'),
        remedy: awayRemedy(about, host)
      }
    }),
    ...silent
      .filter(({ server }) => !known.has(addressIn(server)))
      .map(
        ({ server, why }): Finding => ({
          severity: 'problem',
          code: 'host_away',
          hosts: [],
          detail: `no answer from ${server}: ${why}`,
          remedy: 'start this host again, or leave it out of --servers'
        })
      )
  ]
}

/** @param called what the commands call the host and its zone; with placeholders, several hosts can share one remedy */
export function awayRemedy(about: ClusterShown, host: HostShown, called: Pick<HostShown, 'name' | 'zone'> = host): string {
  if (host.state === 'suspect') return 'it may only be slow: run carillon doctor again in a few seconds'
  const { name, zone } = called
  const { successor } = host
  if (successor !== undefined)
    return `this is the former identity of ${successor}, which takes its place once all other hosts run or are being removed`
  if (about.healing?.host === host.name && about.healing.state !== 'blocked')
    return `start it again, or let the cluster heal: ${healingText(about.healing, durationText)}. carillon postpone TIME gives it longer`
  const replacing = `start a new host in zone ${zone} with --newcomers wait, then run carillon replace ${name} NEW and carillon commit${planCaveat(about)}`
  const cost = costOfRemoval(about, host)
  const ways =
    cost === undefined
      ? `run carillon remove ${name}${host.partitions === 0 ? '' : `, or ${replacing}`}`
      : `${replacing}; or run carillon remove ${name} --accept-loss, which ${cost}`
  return `start it again, or restart it if it hangs. Only if it will never return: ${ways}`
}

/** Host and port of a URL, which may lack the protocol. */
function addressIn(url = ''): string {
  return url.replace(/^[a-z]+:\/\//, '')
}

/** A commit carries out all staged changes, and nothing can be staged while a plan runs. */
function planCaveat({ plan }: ClusterShown): string {
  return plan ? ' (but first complete or abort the changes that carillon plan shows)' : ''
}

function readyFindings(about: ClusterShown): Finding[] {
  const { health, hosts } = about
  // Hosts on an earlier release do not report their health.
  const reasons = (health as ClusterShown['health'] | undefined)?.reasons ?? []
  return reasons.flatMap(({ code, host, detail }): Finding[] => {
    const named = host === null ? [] : [host]
    const text = host !== null && detail.startsWith(`${host}: `) ? detail.slice(host.length + 2) : detail
    if (code === 'host_unready')
      return [
        {
          severity: 'problem',
          code,
          hosts: named,
          detail: text,
          remedy: 'follow its other findings; if it has none, look at its log, and restart it if this stays'
        }
      ]
    if (code === 'host_degraded')
      return [{ severity: 'problem', code, hosts: named, detail: detail.replace(`${host} is `, ''), remedy: degradedRemedy }]
    if (code === 'network_slow')
      return [{ severity: 'warning', code, hosts: named, detail: detail.replace(`${host} is `, ''), remedy: slowNetworkRemedy }]
    if (code === 'actor_crashing') return [{ severity: 'problem', code, hosts: named, detail: text, remedy: crashRemedy(host!) }]
    if (code === 'founding') return [{ severity: 'warning', code, hosts: [], detail: text, remedy: 'start the other hosts' }]
    if (code === 'datacenter_leaving') {
      const remedy =
        'complete that with carillon remove --datacenter NAME; until it has handed its data over, its hosts have to run'
      return [{ severity: 'problem', code, hosts: [], detail, remedy }]
    }
    if (code === 'datacenter_behind') {
      const remedy =
        'see with carillon replication whether it catches up; if not, check its hosts, and that the link carries what clients write'
      return [{ severity: 'warning', code, hosts: [], detail, remedy, ...causedBy(causesOf({ code, host, detail }, hosts)) }]
    }
    const isWaiting = code === 'host_moving' && hosts.some(({ name, state }) => name === host && state === 'joining')
    if (isWaiting && detail.includes('waiting'))
      return [
        {
          severity: 'warning',
          code: 'host_waiting',
          hosts: named,
          detail: 'waiting for a plan that lets it join',
          remedy: `run carillon join ${host}, then carillon commit${planCaveat(about)}`
        }
      ]
    return []
  })
}

function reachFindings(reach: ReachOfHosts | undefined, checkups: readonly HostCheckup[], nowMs: number): Finding[] {
  const troubles = reach === undefined ? [] : reachTroubles(reach)
  return [
    ...troubles.map(({ severity, hosts, text, since, remedy }) => ({
      severity,
      code: severity === 'problem' ? 'unreachable' : 'links_blocked',
      hosts,
      detail: since === null ? text : `${text}; for ${durationText(Math.max(0, nowMs - Date.parse(since)) / 1_000)}`,
      remedy
    })),
    // Hosts on earlier releases only report which hosts they cannot reach.
    ...checkups
      .filter(({ host, unreachable }) => unreachable.length > 0 && reach?.hosts.includes(host) !== true)
      .map(
        ({ host, unreachable }): Finding => ({
          severity: 'problem',
          code: 'unreachable',
          hosts: [host],
          detail: `does not reach ${unreachable.join(', ')}, although other hosts do`,
          remedy: 'check the network and the firewall between them: the route port (7620) has to be open both ways'
        })
      )
  ]
}

function versionFindings({ wire, hosts }: ClusterShown): Finding[] {
  const releases = new Map<string, string[]>()
  for (const { name, version } of hosts.filter(host => host.state !== 'left' && host.state !== 'removed'))
    releases.set(version, [...(releases.get(version) ?? []), name])
  const text = [...releases].map(([version, names]) => `${version} (${names.join(', ')})`).join(' and ')
  const detail = `the hosts run ${counted(releases.size, 'release')}: ${text}`
  if (wire === null)
    return [
      {
        severity: 'problem',
        code: 'wire_version',
        hosts: [],
        detail: `${detail}, without a wire version in common`,
        remedy: 'upgrade the oldest hosts, one release at a time'
      }
    ]
  if (releases.size < 2) return []
  return [{ severity: 'warning', code: 'releases', hosts: [], detail, remedy: 'complete the upgrade' }]
}

function clockFindings(hosts: readonly HostShown[]): Finding[] {
  return hosts.flatMap((host): Finding[] => {
    const text = clockApartText(host)
    if (text === undefined) return []
    const remedy = 'synchronise it with NTP: last-write-wins and TTLs depend on it'
    return [{ severity: 'problem', code: 'clock_apart', hosts: [host.name], detail: `the wall clock is ${text}`, remedy }]
  })
}

function hintFindings({ host, hints }: HostCheckup, hosts: readonly HostShown[]): Finding[] {
  return hints.flatMap(({ target, pending, oldest_ms: oldestMs }): Finding[] => {
    if (oldestMs === null || oldestMs < hintAgeMsMax) return []
    const isTargetAway = hosts.some(each => each.name === target && isAway(each))
    return [
      {
        severity: isTargetAway ? 'warning' : 'problem',
        code: 'hints',
        hosts: [host],
        detail: `${counted(pending, 'write')} for ${target} ${pending === 1 ? 'waits' : 'wait'} to be delivered, the oldest for ${durationText(oldestMs / 1_000)}`,
        remedy: isTargetAway ? `bring ${target} back` : 'run carillon repair --wait, and look for errors in the log of this host',
        ...causedBy(isTargetAway ? [target] : [])
      }
    ]
  })
}

function uncomparedFindings({ host, uncompared = [] }: HostCheckup): Finding[] {
  const [worst, ...others] = uncompared.filter(({ ms }) => ms > uncomparedMsMax).sort((a, b) => b.ms - a.ms)
  if (worst === undefined) return []
  const more = others.length === 0 ? '' : `; comparisons with ${counted(others.length, 'more host')} are also late`
  return [
    {
      severity: 'warning',
      code: 'uncompared',
      hosts: [host],
      detail: `partition ${worst.partition} has not been compared with ${worst.peer} for ${durationText(worst.ms / 1_000)}${more}`,
      remedy: 'see in carillon status whether the comparison advances; if not, look for errors in the logs of both hosts'
    }
  ]
}

/** @param limited missing if the queried host runs an earlier release */
function limitFindings({ host, limited }: Pick<HostCheckup, 'host'> & Partial<HostCheckup>): Finding[] {
  if ((limited ?? 0) === 0) return []
  return [
    {
      severity: 'warning',
      code: 'limited',
      hosts: [host],
      detail: `refused ${counted(limited!, 'request')} in the last hour, because a client or a bucket exceeds its limits`,
      remedy: 'see who it is with carillon log --level warn; raise the limit, or let that client send less'
    }
  ]
}

function autoscalerFindings({ autoscaler_stuck: why }: HostCheckup): Finding[] {
  if (why === undefined) return []
  const remedy =
    'remove that obstacle: raise autoscale.hostsMax, make room on the disk, or check what starts the hosts. If the load is acceptable, raise the target'
  return [{ severity: 'warning', code: 'autoscaler_stuck', hosts: [], detail: `the autoscaler is stuck: ${why}`, remedy }]
}

function restartFindings({ host, restarted }: HostCheckup, nowMs: number): Finding[] {
  const recent = restarted.filter(
    ({ restarts, last_crash: crash }) =>
      restarts >= restartsMin && crash !== null && nowMs - Date.parse(crash.at) < restartRecentMs
  )
  const [worst] = recent
  if (worst === undefined || worst.last_crash === null) return []
  const others = recent.length === 1 ? '' : `, and so did ${recent.length - 1} more`
  const error = worst.last_crash.error.split('\n', 1)[0]!.slice(0, errorCharactersMax)
  return [
    {
      severity: 'warning',
      code: 'restarts',
      hosts: [host],
      detail: `actor ${worst.name} restarted ${worst.restarts} times${others}; the last error was: ${error}`,
      remedy: crashRemedy(host)
    }
  ]
}

function crashRemedy(host: string): string {
  return `look at carillon actors --host ${host}, and report the error unless it is a disk or network error`
}
