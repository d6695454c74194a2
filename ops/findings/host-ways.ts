// What an operator can do about a missing host, with commands that work as printed. It runs in a browser, too.
import { counted, durationText, listed } from '../../api/wording.ts'
import { groupedBy } from '../../model/grouping.ts'
import { limits } from '../../model/limits.ts'
import { type Remedy, type Way, way, waysIn } from '../../model/remedy.ts'
import { wireOfSuccessors } from '../../model/wire-version.ts'
import { type ClusterOutline, costOfRemoval, type HostOutline, onlyCopiesText, zoneCostOf } from '../cluster/host-remedies.ts'
import { absentNames, hasStopped, isDatacenterDown, isHeld, isSpare, successionOf } from '../cluster/host-states.ts'
import { healingText } from '../plans/healing-text.ts'
import type { HealingShown } from '../plans/plan.ts'

/** One address is enough for a join. The others help if that host fails meanwhile. */
const routesMax = 3

/** What the commands call a host, its zone and its successor. With placeholders, several hosts can share their ways. */
interface Called {
  readonly name: string
  readonly zone: string
  readonly newName?: string
}

export function awayWays(cluster: ClusterOutline, host: HostOutline, called: Called = host): Remedy {
  const isStopped = hasStopped(host.name, cluster)
  const start = isStopped ? 'start it again once its process has exited' : 'start it again, or restart it if it hangs'
  if (host.state === 'suspect') return isStopped ? start : 'it may just be slow: check again in a few seconds'
  const { successor } = host
  if (successor !== undefined)
    return `this is the former identity of ${successor}, which will take its place once all other hosts are running or being removed`
  if (isDatacenterDown(cluster, host.dc)) return [way(start), datacenterRemovalWay(cluster, host.dc)]
  const healing = cluster.healing?.host === host.name && cluster.healing.state !== 'blocked' ? cluster.healing : undefined
  if (healing?.state === 'under way') return `start it again, or let the cluster heal: ${healingText(healing, durationText)}`
  const succession = successionOf(cluster, host.name)
  if (succession !== undefined) return `start it again, or let its successor take over: ${succession.detail}`
  const forGood = [...replacingWays(cluster, host, called), ...removingWays(cluster, host, called)]
  return [
    way(start),
    ...(healing === undefined
      ? []
      : [
          way(
            `or let the cluster heal: ${healingText(healing, durationText)}. To wait longer for the host (its keys are missing a replica in the meantime)`,
            longerPause(healing)
          )
        ]),
    ...forGood.map(({ text, commands }, at) => way(`${at === 0 ? 'only' : 'or,'} if it will never return, ${text}`, ...commands))
  ]
}

function datacenterRemovalWay(cluster: ClusterOutline, dc: string): Way {
  return way(
    `only if no host of datacenter ${dc} will ever return, make sure that all of them are shut down, including any spares, and remove the datacenter${planCaveat(cluster)}. Any writes that it had not delivered are lost, and locks may be granted again (see docs/datacenters.md#if-the-datacenter-is-lost)`,
    `carillon remove --datacenter ${dc}`
  )
}

/** A postponement counts from now, and replaces the one before. This one adds at least half an hour, up to the limit. */
function longerPause({ seconds_left: left, seconds_postponed: postponed }: HealingShown): string {
  const hours = Math.ceil(Math.max(left ?? 0, postponed) / 3_600 + 0.5)
  const time = `${Math.min(hours, limits.healAfterMsMax / 3_600_000)}h`
  return `carillon postpone ${time}`
}

/** The ways for all hosts that are away. Hosts that need the same steps share them. */
export function outageWays(cluster: ClusterOutline, away: readonly HostOutline[]): Way[] {
  const isOneZone = new Set(away.map(({ zone }) => zone)).size === 1
  const general = away.map(host =>
    awayWays(cluster, host, { name: 'HOST', zone: isOneZone ? host.zone : 'ZONE', newName: 'NEW' })
  )
  return [...groupedBy([...away.keys()], at => JSON.stringify(general[at])).values()].flatMap(places => {
    const names = listed(
      places.map(at => away[at]!.name),
      places.length
    )
    const [first, ...others] = waysIn(places.length > 1 ? general[places[0]!]! : awayWays(cluster, away[places[0]!]!))
    const whom = places.length === 1 ? names : `each ${places.length === away.length ? 'host' : `of ${names}`}`
    return [away.length === 1 ? first! : { ...first!, text: `for ${whom}: ${first!.text}` }, ...others]
  })
}

function replacingWays(cluster: ClusterOutline, host: HostOutline, { name, zone, newName }: Called): Way[] {
  if (host.partitions === 0) return []
  const absent = absentNames(cluster.hosts)
  const once = absent.length > 1 ? '; commit only once, after staging all replacements' : ''
  const loss = lossCaveat(cluster, host, name)
  const changes = cluster.plan?.state === 'staged' ? cluster.plan.changes : []
  const staged = changes.find(change => change.replaces === host.name && change.is_dead === true)
  if (staged !== undefined && cluster.hosts.some(each => each.name === staged.host && each.state !== 'down')) {
    const others = changes.length > 1 ? ', and the other staged changes' : ''
    return [way(`carry out its staged replacement by ${staged.host}${others}${once}${loss}`, 'carillon commit --wait')]
  }
  // While the host that keeps a plan is down, nothing can be staged or aborted. A successor needs neither.
  const isPlanLocked = cluster.plan?.keeper === host.name
  const ready =
    absent.length > 1 || isPlanLocked ? undefined : newcomersIn(cluster, host.dc).find(each => each.zone === host.zone)
  const successor = ready?.name ?? newName ?? freeName(cluster, host.name, absent.indexOf(host.name))
  const commands = [`carillon replace ${name} ${successor}`, 'carillon commit --wait']
  // The plan's successor is gone too, so the plan cannot be completed.
  const abort = staged === undefined ? [] : ['carillon abort']
  const caveat = `${once}${staged === undefined ? planCaveat(cluster) : `. This cancels the plan, since ${staged.host} is also unavailable`}${loss}`
  if (ready !== undefined) return [way(`let ${ready.name} take its place${caveat}`, ...abort, ...commands)]
  const isNamed = knowsSuccessors(cluster)
  // If writes may be lost, a successor does not begin by itself.
  const needsPlan = absent.length > 1 || loss !== '' || !isNamed
  const start = hostCommand(cluster, { name: successor, zone, dc: host.dc, ...(isNamed && { replaces: name }) }, needsPlan)
  const text = `replace it with a new host${setUpText(cluster, 'recovery.md#replace-a-host')}`
  if (needsPlan) return [way(`${text}. Run the other commands once that host has started${caveat}`, ...abort, start, ...commands)]
  const release =
    (cluster.wire ?? 0) < wireOfSuccessors
      ? '. On the new host, install the newest release that is in use in the cluster, and watch its log'
      : ''
  const restage = isPlanLocked ? `. This aborts the plan that ${name} manages, so stage its changes again afterwards` : ''
  return [
    way(
      `${text}. It takes over automatically after a minute${release}${restage}${staged === undefined ? '' : caveat}`,
      ...abort,
      start
    )
  ]
}

/** Comes last in a text, directly before its commands. */
function lossCaveat(cluster: ClusterOutline, host: HostOutline, called: string): string {
  const text = onlyCopiesText(cluster, host, called)
  return text === undefined ? '' : `. ${text}. To continue`
}

/** Whether the operator has a release with the setting `replaces`. Such a successor also works beside older hosts. */
function knowsSuccessors({ hosts }: ClusterOutline): boolean {
  return hosts.some(({ wire }) => (wire?.most ?? 0) >= wireOfSuccessors)
}

/** For a newcomer whose join waits for hosts that are down. Their own findings have the commands. */
export function unblockingText(cluster: ClusterOutline, newcomer: string | null): string {
  const dc = cluster.hosts.find(({ name }) => name === newcomer)?.dc
  const [dead, other] = absentNames(cluster.hosts.filter(host => host.dc === dc && host.partitions > 0))
  if (dead === undefined || other !== undefined) return 'start the hosts that are down, or replace or remove them'
  const succession = successionOf(cluster, dead)
  if (succession !== undefined) return `the join continues automatically once ${succession.host} has replaced ${dead}`
  const how = knowsSuccessors(cluster) ? `: a new host with --replaces ${dead} takes priority over this join` : ''
  return `start ${dead} again. If it will never return, remove or replace it${how}`
}

function removingWays(cluster: ClusterOutline, host: HostOutline, { name, zone }: Called): Way[] {
  const cost = costOfRemoval(cluster, host)
  // A removal waits until all hosts that are down are named.
  const wait = absentNames(cluster.hosts).length > 1 ? '' : ' --wait'
  const zoneCost = zoneCostOf(cluster, [host.name], zone === host.zone ? undefined : 'its zone')
  const ofZones = (start: string): string => (zoneCost === undefined ? '' : `. ${start} ${zoneCost}`)
  if (cost !== undefined) {
    const text = `make sure that it stays shut down, and continue without it, which ${cost}${ofZones('It also')}${lossCaveat(cluster, host, name)}`
    return [way(text, `carillon remove ${name} --accept-loss${wait}`)]
  }
  if (host.partitions === 0) return [way('remove it', `carillon remove ${name}${wait}`)]
  // The cluster refuses to copy more data to disks that are full.
  if (cluster.health?.reasons.some(({ code }) => code === 'no_room') === true) return []
  const text = `let the other hosts take over its data, if they have enough disk space${ofZones('This')}${lossCaveat(cluster, host, name)}`
  return [way(text, `carillon remove ${name}${wait}`)]
}

/** @param without the hosts that healing took out */
export function thirdHostWays(cluster: ClusterOutline, without: readonly string[]): Remedy {
  const { dc, zone } = cluster.hosts.find(({ partitions }) => partitions > 0) ?? { dc: 'DC', zone: 'ZONE' }
  const newcomers = newcomersIn(cluster, dc)
  const joining = newcomers.find(({ waiting }) => waiting !== true)
  if (joining !== undefined) return `wait until ${joining.name} has joined`
  const spare = newcomers.find(({ name }) => !isHeld(cluster, name))
  if (spare !== undefined)
    return [way(`let ${spare.name} join${planCaveat(cluster)}`, `carillon join ${spare.name}`, 'carillon commit --wait')]
  const isOneZone = cluster.hosts.every(host => host.zone === zone)
  const name = freeName(cluster, without.at(-1) ?? 'host', 0, without)
  const [held] = newcomers
  return [
    way(
      held === undefined
        ? `start ${without.length > 1 ? 'one of ' : ''}${listed(without)} again: it will set its old data aside and rejoin automatically`
        : `fix the problem that keeps ${held.name} from joining, as carillon doctor describes`
    ),
    way(`or add a third host${setUpText(cluster)}`, hostCommand(cluster, { name, zone: isOneZone ? zone : 'ZONE', dc }))
  ]
}

/** Adds one host to the zone of `like`, or lets a spare of that zone join. */
export function zoneWay(cluster: ClusterOutline, { name, dc, zone }: HostOutline, skipped: number): Way {
  const spare = newcomersIn(cluster, dc).find(each => each.zone === zone && isSpare(each, cluster))
  if (spare === undefined)
    return way(
      `add a host to zone ${zone}${setUpText(cluster)}`,
      hostCommand(cluster, { name: freeName(cluster, name, skipped), zone, dc })
    )
  const text = `let ${spare.name} join zone ${zone}, if you can do without that spare${planCaveat(cluster)}`
  return way(text, `carillon join ${spare.name}`, 'carillon commit --wait')
}

/** Has no command if a newcomer is there already, or if its join would wait for a dead host. @param owner any host of the ring */
export function addingWay(cluster: ClusterOutline, owner: string | undefined, missing: number): Way {
  const text = `add ${counted(missing, 'host')}`
  const like = cluster.hosts.find(({ name }) => name === owner)
  if (like === undefined || newcomersIn(cluster, like.dc).length > 0 || hasOutage(cluster, like.dc)) return way(text)
  const zone = cluster.hosts.every(host => host.dc !== like.dc || host.zone === like.zone) ? like.zone : 'ZONE'
  const names = Array.from({ length: missing }, (_, at) => freeName(cluster, like.name, at))
  return way(
    `${text}${missing > 1 ? ', with one command for each' : ''}${setUpText(cluster)}`,
    ...names.map(name => hostCommand(cluster, { name, zone, dc: like.dc }))
  )
}

/** Whether a join would wait for a host that is down. A plan with that join would also block the host's replacement. */
export function hasOutage({ hosts }: ClusterOutline, dc: string): boolean {
  return absentNames(hosts.filter(host => host.dc === dc)).length > 0
}

function newcomersIn({ hosts }: ClusterOutline, dc: string): HostOutline[] {
  return hosts.filter(host => host.dc === dc && host.state === 'joining' && !hosts.some(each => each.successor === host.name))
}

interface NewHost extends Pick<HostOutline, 'name' | 'zone' | 'dc'> {
  readonly replaces?: string
}

/** With TLS, a new host needs secrets and a certificate, so flags are not enough. */
function isSecured({ hosts }: ClusterOutline): boolean {
  return hosts.some(({ http }) => http?.startsWith('https:') === true)
}

/** What to do with the command of `hostCommand`. @param page of the manual */
function setUpText(
  cluster: ClusterOutline,
  page = isSecured(cluster) ? 'growing.md#prepare-a-secured-host' : 'growing.md#add-a-host'
): string {
  return isSecured(cluster)
    ? `. Prepare its folder in DIR, the directory in which the other hosts were prepared. Then start it from that folder on a new machine (see docs/${page})`
    : `. Start the new host on a machine of its own, with the settings of the other hosts (see docs/${page})`
}

/** Prepares or starts a host. Without `--join`, it would found a cluster. @param isNameUsed whether later commands need its name */
function hostCommand(cluster: ClusterOutline, { name, zone, dc, replaces }: NewHost, isNameUsed = false): string {
  const { hosts } = cluster
  const succession = replaces === undefined ? '' : ` --replaces ${replaces}`
  if (isSecured(cluster))
    return `carillon init DIR --add ADDRESS${succession || ` --zones ${zone}`}${isNameUsed ? ` --names ${name}` : ''}`
  const routes = hosts.flatMap(host => (host.dc === dc && host.state === 'up' && host.route ? host.route : []))
  // A host that uses the operator's NATS servers has no port for routes.
  const list = routes.some(route => route.endsWith(':0')) ? 'bus' : routes.slice(0, routesMax).join() || 'ADDRESS:PORT'
  // Shells expand the brackets of an IPv6 address.
  const join = list.includes('[') ? `'${list}'` : list
  return `carillon host --name ${name} --zone ${zone} --join ${join}${hosts.some(host => host.dc !== dc) ? ` --dc ${dc}` : ''}${succession}`
}

/**
 * A name like `former` with a higher number than any host has: host-4 for host-2 of three. Removed hosts count, since they are
 * shut out by their names.
 * @param skipped names for others
 */
function freeName(
  { hosts, removed = [] }: ClusterOutline,
  former: string,
  skipped: number,
  gone: readonly string[] = []
): string {
  const stem = /\d$/.test(former) ? former.replace(/\d+$/, '') : `${former}-`
  const numbers = [...gone, ...removed, ...hosts.map(({ name }) => name)].flatMap(name =>
    name.startsWith(stem) && /^\d{1,15}$/.test(name.slice(stem.length)) ? Number(name.slice(stem.length)) : []
  )
  const number = Math.max(1, ...numbers) + 1 + Math.max(0, skipped)
  return `${stem}${`${number}`.padStart(former.length - stem.length, '0')}`
}

/** A commit carries out all staged changes, and nothing can be staged while a plan runs. */
export function planCaveat({ plan }: ClusterOutline): string {
  return plan ? ' (but first complete or abort the changes that carillon plan shows)' : ''
}
