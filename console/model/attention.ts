import { durationText, listed } from '../../api/wording.ts'
import { type Advice, adviceOf, type Way, way } from '../../model/remedy.ts'
import type { ClusterShown, HostShown } from '../../ops/cluster/cluster.ts'
import { mayRemove } from '../../ops/cluster/host-remedies.ts'
import {
  absentNames,
  awayNames,
  hasStopped,
  hostCountText,
  isDatacenterDown,
  isPresent,
  successionOf
} from '../../ops/cluster/host-states.ts'
import type { Finding } from '../../ops/findings/finding.ts'
import type { Severity } from '../../ops/findings/health-row.ts'
import { causeOf, causesOf, type HealthReason, remedyOf, rowOf, servesAllKeys } from '../../ops/findings/health-table.ts'
import { outageWays } from '../../ops/findings/host-ways.ts'
import { outlookFindings } from '../../ops/findings/outlook-findings.ts'
import { reasonRows } from '../../ops/findings/reason-rows.ts'
import { pauseHeadline } from '../../ops/groups/pause-words.ts'
import { awaySince, type HostChange, type Since } from './host-changes.ts'
import { healingWords, lockedPlanWords } from './plan-words.ts'
import { counted } from './text.ts'

export type Level = 'good' | 'warn' | 'bad'

export const levels: Readonly<Record<Severity, Level>> = { problem: 'bad', warning: 'warn', note: 'good' }

/** Something that needs attention: what, why, and what to do. */
export interface Concern {
  readonly level: Level
  /** That of its row in the table of health. Plans and healing that go on as intended have none. */
  readonly code?: string
  /** Names of the hosts that it is about. */
  readonly hosts: readonly string[]
  readonly title: string
  readonly since: Since | undefined
  readonly cause: string
  readonly next: string
  /** If set, these are shown in place of `next`, which says the same in one text. */
  readonly ways?: readonly Way[]
  /** Whether it is only listed, and colours neither the tab nor the first sentence. Some warnings stay for good, such as that of a cluster with one host. */
  readonly isMinor?: boolean
  /** Set for a disk that will be full within a day. */
  readonly fullSeconds?: number
  /** Link to a page that helps: its URL hash and the link text. */
  readonly link?: readonly [hash: string, text: string]
  /** What follows from it, and ends with it. */
  readonly effects?: readonly Concern[]
  /** If it stands for several hosts: the concern of each. */
  readonly parts?: readonly Concern[]
}

export interface Health {
  readonly level: Level
  /** A sentence or two, including the full stop. */
  readonly sentence: string
  readonly concerns: readonly Concern[]
}

/** Hosts that belong to the cluster: not those that have left or were removed. */
export function presentHosts({ hosts }: Pick<ClusterShown, 'hosts'>): readonly HostShown[] {
  return hosts.filter(isPresent)
}

/** Only the host inside a program has no addresses. */
export function isEmbedded(cluster: Pick<ClusterShown, 'hosts'>): boolean {
  const [host, other] = presentHosts(cluster)
  return other === undefined && host?.http === '' && host.nats === ''
}

/**
 * @param others concerns from the console's own, more frequent polls of figures and connections
 * @param findings those of the doctor, up to 30 s old
 */
export function healthOf(
  cluster: ClusterShown,
  changes: readonly HostChange[],
  others: readonly Concern[] = [],
  findings: readonly Finding[] = []
): Health {
  const away = awayNames(cluster.hosts)
  // Findings are polled less often than the cluster, so an effect may have outlived its cause.
  const polled = findings.filter(
    ({ code, hosts, caused_by: causes = [] }) =>
      !shownLive.has(code) &&
      !others.some(other => other.code === code && other.hosts[0] === hosts[0]) &&
      causes.every(name => away.includes(name))
  )
  const current = [...outlookFindings(cluster), ...polled]
  const reasons = withoutBlockedJoins(cluster).filter(({ code }) => code !== 'host_away')
  const isEffect = (reason: HealthReason): boolean => causesOf(reason, cluster).length > 0
  const joins = reasons.filter(reason => isJoin(reason, cluster))
  const strained = reasons.filter(reason => strainIn(reason) !== undefined)
  const ofReason = (reason: HealthReason): Concern => concernOf(reason, cluster, changes)
  const ofFinding = (finding: Finding): Concern => ({ ...findingConcern(finding), isMinor: finding.severity === 'warning' })
  const effects = worstFirst([
    ...reasons.filter(isEffect).map(ofReason),
    ...current.filter(finding => finding.caused_by !== undefined).map(ofFinding)
  ])
  const separate = [
    ...asOneStrain(strained, strained.map(ofReason)),
    ...reasons.filter(reason => !isEffect(reason) && !joins.includes(reason) && !strained.includes(reason)).map(ofReason),
    ...asOneJoin(joins.map(ofReason)),
    ...healingConcerns(cluster),
    ...planConcerns(cluster),
    ...others,
    ...current.filter(finding => finding.caused_by === undefined).map(ofFinding)
  ]
  const [outage, ...formers] = awayConcerns(cluster, changes)
  const folded = outage === undefined ? effects : [{ ...outage, effects }]
  // As in the first sentence, refused writes matter more than an outage that leaves every quorum.
  const urgent = reasons.some(({ code }) => code === 'no_quorum') ? [] : separate.filter(({ code }) => code === 'no_room')
  const concerns = worstFirst([...urgent, ...folded, ...formers, ...separate.filter(concern => !urgent.includes(concern))])
  const troubles = [...polled, ...others.flatMap(({ code }) => (code === undefined ? [] : { code }))]
  const level = worstFirst(concerns.filter(({ isMinor = false }) => !isMinor))[0]?.level ?? 'good'
  const first = sentenceOf(cluster, concerns.length, troubles)
  return { level, sentence: first + pausesOf(cluster) + forecastOf(cluster, others), concerns }
}

/** Effects of an outage are folded, and this one stops whole programs. @returns sentences after a space, or '' */
function pausesOf({ health }: ClusterShown): string {
  return health.reasons.map(reason => (reason.code === 'groups_paused' ? ` ${sentence(pauseHeadline(reason))}` : '')).join('')
}

/** For the page of groups, which needs no link to itself. */
export function pauseConcerns(cluster: ClusterShown): Concern[] {
  const pauses = cluster.health.reasons.filter(({ code }) => code === 'groups_paused')
  return pauses.map(reason => ({ ...concernOf(reason, cluster, []), link: ['#/', 'Show the hosts'] }))
}

/** An outage that leaves every key available would otherwise seem harmless. @returns a sentence after a space, or '' */
function forecastOf({ hosts, health }: ClusterShown, concerns: readonly Concern[]): string {
  const times = concerns.flatMap(({ fullSeconds }) => fullSeconds ?? [])
  if (times.length === 0 || absentNames(hosts).length === 0 || health.reasons.some(({ code }) => code === 'no_room')) return ''
  return ` A disk will be full in ${durationText(Math.min(...times))}.`
}

/** The concerns that name a host, including those that the overview folds into another. */
export function concernsAbout(host: string, concerns: readonly Concern[]): Concern[] {
  const namesHost = ({ hosts }: Concern): boolean => hosts.includes(host)
  return concerns.flatMap(concern => {
    const { parts = [concern], effects = [] } = concern
    const own = parts.find(namesHost)
    return own === undefined ? effects.filter(namesHost) : [own]
  })
}

/** Findings that the console makes from its own, more frequent polls. */
const shownLive = new Set([
  ...Object.keys(reasonRows),
  'host_waiting',
  'healing_blocked',
  'zone_missing',
  'unreachable',
  'links_blocked',
  'disk_full',
  'disk_filling',
  'disk_high_water'
])

type Link = NonNullable<Concern['link']>

/** The page that helps with a code, if there is one. */
function linkOf(code: string, [name = '']: readonly string[]): { link?: Link } {
  const host = encodeURIComponent(name)
  const actors: Link = [`#/actors?host=${host}`, 'Show its actors']
  // By the code, or by its first word.
  const links = new Map<string, Link>([
    ['jobs', ['#/jobs', 'Show the jobs']],
    ['group', ['#/groups', 'Show the groups']],
    ['groups', ['#/groups', 'Show the groups']],
    ['disk', [`#/host?name=${host}`, 'Show its disk usage']],
    ['limited', ['#/log?level=warn', 'Show the log']],
    ['user_expires', ['#/users', 'Show the users']],
    ['healing', ['#/moves', 'Show healing']],
    ['host_unready', actors],
    ['actor_crashing', actors],
    ['host_moving', ['#/moves', 'Show its progress']],
    ['host_replacing', ['#/moves', 'Show its progress']],
    ['move_lacks_room', ['#/moves', 'Show the move']],
    ['host_waiting', [`#/moves?change=join&host=${host}`, 'Stage its join']]
  ])
  const link = links.get(code) ?? links.get(code.split('_', 1)[0]!)
  return link === undefined ? {} : { link }
}

function nextOf({ remedy, ways }: Advice): Pick<Concern, 'next' | 'ways'> {
  return { next: sentence(remedy), ...(ways && { ways: ways.map(({ text, commands }) => way(sentenceCase(text), ...commands)) }) }
}

export function findingConcern(finding: Finding): Concern {
  const { severity, code, hosts, detail, headline = detail } = finding
  return {
    level: levels[severity],
    code,
    hosts,
    title: hosts.length === 0 ? sentenceCase(headline) : `${listed(hosts)}: ${headline}`,
    since: undefined,
    cause: sentence(detail.slice(`${headline}: `.length) || causeOf(finding)),
    ...nextOf(finding),
    ...linkOf(code, hosts)
  }
}

function concernOf(reason: HealthReason, cluster: ClusterShown, changes: readonly HostChange[]): Concern {
  const { code, host, detail } = reason
  const hosts = host === null ? [] : [host]
  return {
    level: levels[rowOf(reason).severity],
    code,
    hosts,
    title: code === 'healed_to_two' || code === 'groups_paused' ? sentenceCase(detail) : detail,
    since: host === null || code !== 'host_away' ? undefined : awaySince(changes, host),
    cause: sentence(rowOf(reason).knownCause?.(reason) ?? causeOf(reason)),
    ...nextOf(remedyOf(reason, cluster)),
    ...(code === 'host_away' ? replacingLink(cluster, host) : linkOf(code, hosts)),
    ...(strainIn(reason) && { link: ['#/load', 'Show the load'] as const })
  }
}

/** A former identity goes by itself, and a host that is being healed or has a successor cannot be replaced. */
function replacingLink(cluster: ClusterShown, name: string | null): { link?: Link } {
  const host = cluster.hosts.find(each => each.name === name)
  const isHealed = cluster.healing?.host === name && cluster.healing.state === 'under way'
  if (host?.state !== 'down' || host.successor !== undefined || isHealed) return {}
  if (successionOf(cluster, host.name) !== undefined || isDatacenterDown(cluster, host.dc)) return {}
  const text = mayRemove(cluster, host) ? 'Replace or remove it' : 'Replace it'
  return { link: [`#/moves?change=replace&host=${encodeURIComponent(host.name)}`, text] }
}

/** A host whose join is blocked has that reason alone. */
function withoutBlockedJoins({ health: { reasons } }: ClusterShown): readonly HealthReason[] {
  const blocked = reasons.filter(({ code }) => code === 'join_blocked').map(({ host }) => host)
  return reasons.filter(({ code, host }) => code !== 'host_moving' || !blocked.includes(host))
}

function isJoin({ code, host }: HealthReason, { hosts }: ClusterShown): boolean {
  return code === 'host_moving' && hosts.some(({ name, state }) => name === host && state === 'joining')
}

/** Hosts that join together are one concern. */
function asOneJoin(parts: readonly Concern[]): readonly Concern[] {
  if (parts.length < 2) return parts
  const hosts = parts.flatMap(part => part.hosts)
  return [{ ...parts[0]!, hosts, title: `${listed(hosts, namesShown)} are still joining`, parts }]
}

/** With more hosts than this, a title only counts them. */
const namedMax = 4
const namesShown = 8

export function strainIn(reason: HealthReason): Extract<HealthReason, { code: 'host_unready' }>['strain'] {
  return reason.code === 'host_unready' ? reason.strain : undefined
}

/** Hosts under strain are one concern, since they share their load. @param parts the concern of each reason */
function asOneStrain(reasons: readonly HealthReason[], parts: readonly Concern[]): readonly Concern[] {
  if (parts.length < 2) return parts
  const clearest = parts[reasons.map(strainIn).indexOf('overloaded')] ?? parts[0]!
  return [{ ...clearest, hosts: parts.flatMap(part => part.hosts), title: strainTitle(reasons), parts }]
}

function strainTitle(reasons: readonly HealthReason[]): string {
  if (reasons.length === 1) return reasons[0]!.detail
  const who = reasons.length > namedMax ? `${reasons.length} hosts` : listed(reasons.flatMap(({ host }) => host ?? []))
  const strains = new Set(reasons.map(strainIn))
  return `${who} are ${strains.size > 1 ? 'overloaded or slow' : strains.has('late') ? 'not answering in time' : 'overloaded'}`
}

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
  const isMany = names.length > namedMax
  const stopped = names.filter(name => hasStopped(name, cluster))
  const silent = names.filter(name => !stopped.includes(name))
  const fate = silent.length === 1 ? 'its process has exited or is hanging' : 'their processes have exited or are hanging'
  const who = isMany || stopped.length > 0 ? listed(silent, namesShown) : 'them'
  const causes = [
    ...(stopped.length === 0 ? [] : [`${listed(stopped, namesShown)} had announced a stop.`]),
    ...(silent.length === 0 ? [] : [`There is no answer from ${who}: ${fate}, or the network has failed.`])
  ]
  const about = {
    level: levels[reasonRows.host_away.severity],
    code: 'host_away',
    hosts: names,
    title: `${isMany ? `${names.length} hosts` : listed(names)} ${isZone ? `of zone ${zone} ` : ''}${down === hosts.length ? 'are down' : 'are not answering'}`,
    since: times[0],
    cause: causes.join(' '),
    parts
  }
  if (down === 0 && stopped.length === 0)
    return { ...about, next: 'Wait a few seconds: they will either answer again or be marked as down.' }
  const search = way(`look for what they have in common${isZone ? ', since all of them are in one zone' : ''}`)
  return {
    ...about,
    ...nextOf(adviceOf([...(stopped.length > 0 ? [] : [search]), ...outageWays(cluster, hosts)])),
    ...(hosts.some(({ dc }) => !isDatacenterDown(cluster, dc)) && { link: ['#/moves', 'If they will never return'] })
  }
}

function worstFirst(concerns: readonly Concern[]): Concern[] {
  return ['bad', 'warn', 'good'].flatMap(level => concerns.filter(concern => concern.level === level))
}

function sentenceOf(cluster: ClusterShown, concerns: number, findings: readonly Pick<Finding, 'code'>[]): string {
  const { reasons } = cluster.health
  const present = presentHosts(cluster)
  const hostsWith = (code: string): string[] => reasons.flatMap(reason => (reason.code === code ? (reason.host ?? []) : []))
  const quorum = reasons.find(({ code }) => code === 'no_quorum')
  if (quorum !== undefined) return `${quorum.detail}: their keys cannot be read or written.`
  const room = reasons.find(({ code }) => code === 'no_room')
  if (room !== undefined) return `${room.detail}.`
  const servesAll = servesAllKeys([...reasons, ...findings])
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
    const state = away.every(name => hasStopped(name, cluster)) ? 'down after a planned stop' : areDown ? 'down' : 'not answering'
    return `${listed(away)} ${away.length === 1 ? 'is' : 'are'} ${state}, ${effectOfAbsence(findings, servesAll)}.`
  }
  const unready = hostsWith('host_unready')
  const strained = reasons.filter(reason => strainIn(reason) !== undefined)
  if (strained.length > 0 && strained.length === unready.length) return `${strainTitle(strained)}, so some requests may fail.`
  if (unready.length > 0)
    return `${listed(unready)} ${unready.length === 1 ? 'is up but does' : 'are up but do'} not answer requests properly.`
  const healed = reasons.find(({ code }) => code === 'healed_to_two')
  if (healed !== undefined) return sentence(healed.detail)
  const one = isEmbedded(cluster) ? 'The store is' : 'The only host is'
  const all = present.some(({ state }) => state !== 'up')
    ? hostCountText(present, 'sentence')
    : present.length === 1
      ? `${one} up`
      : `All ${present.length} hosts are up`
  const more = concerns === 0 ? '' : ` ${concerns === 1 ? 'One thing needs' : `${concerns} things need`} attention.`
  return `${all}, ${servesAll ? 'and every key can be read and written' : 'but some requests may be refused'}.${more}`
}

function sentenceCase(text: string): string {
  return text.slice(0, 1).toUpperCase() + text.slice(1)
}

function sentence(text: string): string {
  return text === '' ? '' : `${sentenceCase(text)}.`
}

const healingTitles = {
  waiting: 'The cluster will heal itself',
  postponed: 'Healing is postponed',
  'under way': 'The cluster is healing itself'
} as const

/** Healing that will happen stays in sight, since the operator may want to postpone it. */
function healingConcerns({ healing }: ClusterShown): Concern[] {
  if (healing === undefined || healing.state === 'blocked') return []
  return [
    {
      level: 'good',
      hosts: [],
      title: healingTitles[healing.state],
      since: undefined,
      cause: healingWords(healing),
      next: 'Nothing to do, unless you want healing to happen at a different time.',
      link: ['#/moves', 'Show healing']
    }
  ]
}

function planConcerns({ hosts, plan }: ClusterShown): Concern[] {
  if (plan === null || plan.state === 'under way') return []
  const isStaged = plan.state === 'staged'
  return [
    {
      level: 'good',
      hosts: [],
      title: `A plan of ${counted(plan.changes.length, 'change')} is ${isStaged ? 'staged' : 'paused'}`,
      since: undefined,
      cause: isStaged ? 'Nothing has moved yet.' : 'No data moves until it is resumed.',
      next:
        lockedPlanWords({ hosts, plan }) ??
        (isStaged ? 'Check that the disks have enough free space for it, then commit or abort it.' : 'Resume or abort it.'),
      link: ['#/moves', 'Show the plan']
    }
  ]
}

function effectOfAbsence(findings: readonly { readonly code: string }[], servesAll: boolean): string {
  if (findings.some(({ code }) => code === 'bucket_offline')) return 'and some keys have no replica that is up'
  if (findings.some(({ code }) => code === 'bucket_unmet')) return 'and some buckets need more replicas than are up'
  return servesAll ? 'but every key can still be read and written' : 'and some requests may be refused'
}
