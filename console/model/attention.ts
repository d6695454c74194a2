import { listed } from '../../api/wording.ts'
import type { ClusterShown, HostShown } from '../../ops/cluster/cluster.ts'
import type { HealthReason } from '../../ops/cluster/cluster-health.ts'
import { degradedRemedy, mayRemove, slowNetworkRemedy } from '../../ops/cluster/host-remedies.ts'
import { awayNames, causesOf } from '../../ops/cluster/host-states.ts'
import type { Finding } from '../../ops/findings/finding.ts'
import { awaySince, type HostChange, type Since } from './host-changes.ts'
import { healingWords } from './plan-words.ts'
import { counted } from './text.ts'

export type Level = 'good' | 'warn' | 'bad'

/** Something that needs attention: what, why, and what to do. */
export interface Concern {
  readonly level: Level
  readonly title: string
  readonly since: Since | undefined
  readonly cause: string
  readonly next: string
  /** Whether only the overview shows it. Some warnings stay for good, such as that of a cluster with one host. */
  readonly isMinor?: boolean
  /** Link to a page that helps: its URL hash and the link text. */
  readonly link?: readonly [hash: string, text: string]
  /** What follows from it, and ends with it. */
  readonly effects?: readonly Concern[]
  /** If it stands for several hosts: the concern of each. */
  readonly parts?: readonly Concern[]
}

export interface Health {
  readonly level: Level
  /** One sentence, including the full stop. */
  readonly sentence: string
  readonly concerns: readonly Concern[]
}

/** Hosts that belong to the cluster: not those that have left or were removed. */
export function presentHosts({ hosts }: Pick<ClusterShown, 'hosts'>): readonly HostShown[] {
  return hosts.filter(({ state }) => state !== 'left' && state !== 'removed')
}

/** Only the host inside a program has no addresses. */
export function isEmbedded(cluster: Pick<ClusterShown, 'hosts'>): boolean {
  const [host, other] = presentHosts(cluster)
  return other === undefined && host?.http === '' && host.nats === ''
}

/** @param others concerns from other sources, such as full disks */
export function healthOf(
  cluster: ClusterShown,
  changes: readonly HostChange[],
  others: readonly Concern[] = [],
  findings: readonly Finding[] = []
): Health {
  const away = awayNames(cluster.hosts)
  // Findings are polled less often than the cluster, so an effect may have outlived its cause.
  const current = findings.filter(({ caused_by: causes = [] }) => causes.every(name => away.includes(name)))
  const reasons = withJoinsOnce(cluster).filter(({ code }) => code !== 'host_away')
  const isEffect = (reason: HealthReason): boolean => causesOf(reason, cluster.hosts).length > 0
  // Healing that will happen stays in sight, since the operator may want to postpone it.
  const cannotHeal = cluster.healing?.state === 'blocked'
  const effects = worstFirst([
    ...reasons.filter(isEffect).map(reason => concernOf(reason, cluster, changes)),
    ...(cannotHeal ? healingConcerns(cluster) : []),
    ...findingConcerns(current.filter(finding => finding.caused_by !== undefined))
  ])
  const separate = [
    ...reasons.filter(reason => !isEffect(reason)).map(reason => concernOf(reason, cluster, changes)),
    ...(cannotHeal ? [] : healingConcerns(cluster)),
    ...planConcerns(cluster),
    ...others,
    ...findingConcerns(current.filter(finding => finding.caused_by === undefined))
  ]
  const [outage, ...formers] = awayConcerns(cluster, changes)
  const folded = outage === undefined ? effects : [{ ...outage, level: worstLevel([outage, ...effects]), effects }]
  const concerns = worstFirst([...folded, ...formers, ...separate])
  return { level: worstLevel(concerns), sentence: sentenceOf(cluster, concerns.length, current), concerns }
}

/** The concerns that name a host, including those that the overview folds into another. */
export function concernsAbout(host: string, concerns: readonly Concern[]): Concern[] {
  const namesHost = ({ title }: Concern): boolean => title.split(/[ ,:]/).includes(host)
  return concerns.flatMap(concern => {
    const { parts = [concern], effects = [] } = concern
    const own = parts.find(namesHost)
    return own === undefined ? effects.filter(namesHost) : [own]
  })
}

/** Findings that the console shows from its own, more frequent polls, with their times and links. */
const shownLive = new Set([
  'no_quorum',
  'founding',
  'datacenter_leaving',
  'datacenter_behind',
  'host_away',
  'host_unready',
  'host_degraded',
  'network_slow',
  'host_waiting',
  'actor_crashing',
  'clock_apart',
  'unreachable',
  'links_blocked',
  'limited',
  'disk_full',
  'disk_filling',
  'disk_high_water'
])

/** By the first word of a finding's code. */
const findingLinks: Readonly<Record<string, Concern['link']>> = {
  jobs: ['#/jobs', 'Show the jobs'],
  group: ['#/groups', 'Show the groups']
}

function findingConcerns(findings: readonly Finding[]): Concern[] {
  return findings
    .filter(({ code }) => !shownLive.has(code))
    .map(({ severity, code, hosts, detail, remedy }) => {
      // A colon in a finding about a group belongs to its prefix. In one about a bucket, only the name stands before it.
      const [what = '', ...why] = /^(?:group|bucket)_/.test(code) ? [detail] : detail.split(': ')
      const link = findingLinks[code.split('_', 1)[0]!]
      return {
        level: severity === 'problem' ? 'bad' : 'warn',
        title: hosts.length === 0 ? sentenceCase(what) : `${listed(hosts)}: ${what}`,
        since: undefined,
        cause: why.length === 0 ? '' : `${sentenceCase(why.join(': '))}.`,
        next: `${sentenceCase(remedy)}.`,
        isMinor: severity === 'warning',
        ...(link && { link })
      }
    })
}

/** Hosts that join together are one reason. A host whose join is blocked has that reason alone. */
function withJoinsOnce({ health }: ClusterShown): readonly HealthReason[] {
  const blocked = health.reasons.filter(({ code }) => code === 'join_blocked').map(({ host }) => host)
  const reasons = health.reasons.filter(({ code, host }) => code !== 'host_moving' || !blocked.includes(host))
  const joins = reasons.filter(({ code, detail }) => code === 'host_moving' && detail.endsWith('still joining'))
  if (joins.length < 2) return reasons
  const names = joins.flatMap(({ host }) => host ?? [])
  const detail = `${listed(names, namesShown)} are still joining`
  return [...reasons.filter(reason => !joins.includes(reason)), { ...joins[0]!, detail }]
}

/** If more hosts than this are away, a title only counts them. */
const awayNamedMax = 4
const namesShown = 8

/** Hosts that are away are one concern. Former identities follow it, since they cannot be started again. */
function awayConcerns(cluster: ClusterShown, changes: readonly HostChange[]): Concern[] {
  const away = cluster.health.reasons.filter(({ code }) => code === 'host_away')
  const formers = away.filter(({ host }) => cluster.hosts.some(({ name, successor }) => name === host && successor !== undefined))
  const missing = away.filter(reason => !formers.includes(reason))
  const single = (reason: HealthReason): Concern => concernOf(reason, cluster, changes)
  return [...(missing.length > 1 ? [outageConcern(missing, cluster, changes)] : missing.map(single)), ...formers.map(single)]
}

function outageConcern(reasons: readonly HealthReason[], cluster: ClusterShown, changes: readonly HostChange[]): Concern {
  const names = reasons.flatMap(({ host }) => host ?? [])
  const hosts = presentHosts(cluster).filter(({ name }) => names.includes(name))
  const [zone, ...zones] = new Set(hosts.map(({ zone }) => zone))
  const isOneDatacenter = new Set(hosts.map(({ dc }) => dc)).size === 1
  const isZone = isOneDatacenter && zones.length === 0 && new Set(cluster.hosts.map(({ zone }) => zone)).size > 1
  const times = names.flatMap(name => awaySince(changes, name) ?? []).sort((one, other) => one.atMs - other.atMs)
  const parts = reasons.map(reason => concernOf(reason, cluster, changes))
  const down = hosts.filter(({ state }) => state === 'down').length
  const isMany = names.length > awayNamedMax
  const about = {
    level: worstLevel(parts),
    title: `${isMany ? `${names.length} hosts` : listed(names)} ${isZone ? `of zone ${zone} ` : ''}${down === hosts.length ? 'are down' : 'do not answer'}`,
    since: times[0],
    cause: `There is no answer from ${isMany ? listed(names, namesShown) : 'them'}: their processes have ended or hang, or the network is cut.`,
    parts
  }
  if (down === 0) return { ...about, next: 'Wait a few seconds: they will be up again, or considered down.' }
  return {
    ...about,
    next: `Look for what they have in common${isZone ? ', since all of them are in one zone' : ''}. Then start them again: they catch up by themselves.`,
    link: ['#/moves', 'If they will never return']
  }
}

function worstFirst(concerns: readonly Concern[]): Concern[] {
  return ['bad', 'warn', 'good'].flatMap(level => concerns.filter(concern => concern.level === level))
}

function worstLevel(concerns: readonly Concern[]): Level {
  return worstFirst(concerns)[0]?.level ?? 'good'
}

function sentenceOf(cluster: ClusterShown, concerns: number, findings: readonly Finding[]): string {
  const { reasons } = cluster.health
  const present = presentHosts(cluster)
  const hostsWith = (code: string): string[] => reasons.flatMap(reason => (reason.code === code ? (reason.host ?? []) : []))
  const quorum = reasons.find(({ code }) => code === 'no_quorum')
  if (quorum !== undefined) return `${quorum.detail}: their keys cannot be read or written.`
  const founding = reasons.find(({ code }) => code === 'founding')
  if (founding !== undefined) return `The cluster is being founded: ${founding.detail}.`
  const away = hostsWith('host_away')
  const degraded = hostsWith('host_degraded').filter(name => !away.includes(name))
  if (degraded.length > 0) {
    const others = away.length === 0 ? '' : `, and there is no answer from ${listed(away)}`
    return `${listed(degraded)} ${degraded.length === 1 ? 'is' : 'are'} slow to store writes${others}.`
  }
  if (away.length > 0) {
    const areDown = away.every(name => present.some(host => host.name === name && host.state === 'down'))
    const state = areDown ? 'down' : 'not answering'
    const effect = findings.some(({ code }) => code === 'bucket_unmet')
      ? 'and some buckets need more replicas than are up'
      : 'but every key can still be read and written'
    return `${listed(away)} ${away.length === 1 ? 'is' : 'are'} ${state}, ${effect}.`
  }
  const unready = hostsWith('host_unready')
  if (unready.length > 0)
    return `${listed(unready)} ${unready.length === 1 ? 'is up but does' : 'are up but do'} not answer requests properly.`
  const one = isEmbedded(cluster) ? 'The store is' : 'The only host is'
  const all = present.length === 1 ? one : `All ${present.length} hosts are`
  const more = concerns === 0 ? '' : ` ${concerns === 1 ? 'One thing needs' : `${concerns} things need`} attention.`
  return `${all} up, and every key can be read and written.${more}`
}

const degradedConcerns = {
  host_degraded: {
    level: 'bad',
    cause: 'It stores writes late or not at all. Requests bypass it as long as most hosts are well.',
    next: `${sentenceCase(degradedRemedy)}.`
  },
  network_slow: {
    level: 'warn',
    cause: 'Requests that need it take longer.',
    next: `${sentenceCase(slowNetworkRemedy)}.`
  }
} as const

function concernOf({ code, host, detail }: HealthReason, cluster: ClusterShown, changes: readonly HostChange[]): Concern {
  const since = host === null ? undefined : awaySince(changes, host)
  const about = { title: detail, since }
  switch (code) {
    case 'no_quorum':
      return {
        ...about,
        level: 'bad',
        cause: 'Too many of the hosts that hold them do not answer.',
        next: 'Start the hosts that are down, or restart them if they hang. Their data is kept.'
      }
    case 'datacenter_leaving':
      return { ...about, level: 'bad', cause: 'Its removal is not complete.', next: 'Run carillon remove --datacenter NAME.' }
    case 'datacenter_behind':
      return {
        ...about,
        level: 'warn',
        cause: 'It is or was out of reach, or the link is too narrow. Reads there may return older values.',
        next: 'See with carillon replication whether it catches up. If not, check its hosts and the link.'
      }
    case 'founding':
      return { ...about, level: 'warn', cause: 'The others have not started yet.', next: 'Start the missing hosts.' }
    case 'host_away':
      return awayConcern(cluster, host, about)
    case 'host_unready':
      return {
        ...about,
        level: 'bad',
        cause: 'Its process runs, but its own test requests fail.',
        next: 'Look for actors that crash, and at its log. Restart the host if this stays.',
        link: actorsLink(host)
      }
    case 'host_degraded':
    case 'network_slow':
      return { title: detail, since: undefined, ...degradedConcerns[code] }
    case 'actor_crashing':
      return {
        title: detail,
        since: undefined,
        level: 'bad',
        cause: 'It is restarted each time, but its work may not get done.',
        next: 'Look at its crashes, and report the error unless it is a disk or network error. A restart of the host may help.',
        link: actorsLink(host)
      }
    case 'clock_apart':
      return {
        level: 'warn',
        title: `The clock of ${host} is wrong`,
        since,
        cause: `${sentenceCase(detail.split(': ')[0] ?? detail)}.`,
        next: 'Synchronise it with NTP.'
      }
    case 'join_blocked':
      return {
        level: 'warn',
        title: `${host} cannot join`,
        since,
        cause: detail,
        next: 'Start the host that is down, or run this command.'
      }
    case 'host_moving':
      return movingConcern(host, about)
    default:
      return { ...about, level: 'warn', cause: '', next: 'See the documentation of this release.' }
  }
}

function movingConcern(host: string | null, about: Pick<Concern, 'title' | 'since'>): Concern {
  if (about.title.includes('waiting for a plan'))
    return {
      ...about,
      level: 'good',
      cause: 'It was started with --newcomers wait, or the cluster makes newcomers wait.',
      next: 'Stage its join, or let it replace another host. Then commit the plan.',
      link: [`#/moves?change=join&host=${encodeURIComponent(host ?? '')}`, 'Stage its join']
    }
  return {
    ...about,
    level: 'good',
    cause: 'Partitions move between hosts.',
    next: 'Nothing to do, unless it stays like this.',
    link: ['#/moves', 'Show its progress']
  }
}

function actorsLink(host: string | null): NonNullable<Concern['link']> {
  return [`#/actors?host=${encodeURIComponent(host ?? '')}`, 'Show its actors']
}

function sentenceCase(text: string): string {
  return text.slice(0, 1).toUpperCase() + text.slice(1)
}

function awayConcern(cluster: ClusterShown, name: string | null, about: Pick<Concern, 'title' | 'since'>): Concern {
  const host = cluster.hosts.find(each => each.name === name)
  if (host?.state === 'suspect') {
    const cause = 'The other hosts get no answer from it in time. It may only be slow.'
    return { ...about, level: 'warn', cause, next: 'Wait a few seconds: it will be up again, or considered down.' }
  }
  if (host?.successor !== undefined) {
    const cause = `It is the former identity of ${host.successor}, which has lost its disk or was started with an old copy.`
    return { ...about, level: 'warn', cause, next: 'Start or remove all other hosts that are down: it then goes by itself.' }
  }
  const isRemovable = host !== undefined && mayRemove(cluster, host)
  const replacing = 'start a new host in its zone with --newcomers wait, and let that replace it'
  const cause = 'The other hosts get no answer from it: its process has ended or hangs, or the network is cut.'
  if (cluster.healing?.host === name && cluster.healing.state === 'under way')
    return {
      ...about,
      level: 'bad',
      cause,
      next: 'Start it again if you can. If it returns before its data is copied, it stays.'
    }
  return {
    ...about,
    level: 'bad',
    cause,
    next: `Start it again, or restart it if it hangs: it catches up by itself. Only if it will never return, ${isRemovable ? 'remove it, or ' : ''}${replacing}.`,
    link: [`#/moves?change=replace&host=${encodeURIComponent(name ?? '')}`, isRemovable ? 'Replace or remove it' : 'Replace it']
  }
}

const healingTitles = {
  waiting: 'The cluster will heal itself',
  postponed: 'Healing is postponed',
  blocked: 'The cluster cannot heal itself',
  'under way': 'The cluster is healing itself'
} as const

function healingConcerns({ healing }: ClusterShown): Concern[] {
  if (healing === undefined) return []
  const isBlocked = healing.state === 'blocked'
  return [
    {
      level: isBlocked ? 'warn' : 'good',
      title: healingTitles[healing.state],
      since: undefined,
      cause: healingWords(healing),
      next: isBlocked ? 'Deal with the cause, or with the host itself.' : 'Nothing to do, unless you want it at another time.',
      link: ['#/moves', 'Show healing']
    }
  ]
}

function planConcerns({ plan }: ClusterShown): Concern[] {
  if (plan === null || plan.state === 'under way') return []
  const isStaged = plan.state === 'staged'
  return [
    {
      level: 'good',
      title: `A plan of ${counted(plan.changes.length, 'change')} is ${isStaged ? 'staged' : 'paused'}`,
      since: undefined,
      cause: isStaged ? 'Nothing has moved yet.' : 'No data moves until it is resumed.',
      next: isStaged ? 'Commit or abort it.' : 'Resume or abort it.',
      link: ['#/moves', 'Show the plan']
    }
  ]
}
