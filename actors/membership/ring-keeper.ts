import { overruledSettings } from '../../model/kept-settings.ts'
import type { Ref, ThreadAddress } from '../../bus/bus.ts'
import { goneDatacenters, membersIn, otherDatacenters } from '../../model/ring/datacenter.ts'
import { hexWord } from '../../model/hex-word.ts'
import { barredOf } from '../../model/moves/lost-hosts.ts'
import { degradedText, isOfDisk, isSameDegradation } from '../../model/membership/disk-health.ts'
import { displacedOf, isGone, ringMembers } from '../../model/membership/membership.ts'
import { atTurn, boundEpochOf, changesOf, decodeSeen, isOrphaned, membershipEpoch } from '../../model/moves/ring-change.ts'
import { ringOf } from '../../model/ring/ring.ts'
import { formTeams } from '../../model/ring/teams.ts'
import type { Behaviour, Context, TimerId } from '../../runtime/actor.ts'
import { blockedJoinText } from '../ring/blocked-join.ts'
import { type BucketTable, defaultsIn, highestN } from '../ring/bucket-table.ts'
import { degradationOf, type DegradationReport, withDegradations, withReturns } from './degraded-hosts.ts'
import type { ClusterShape, SeenMember } from './gossip-protocol.ts'
import { degradationLeaseMs, type RingKeeperMessage, ringLeaseMs } from './ring-keeper-protocol.ts'
import { revisionOf, type RingNews } from '../ring/ring-news.ts'
import { type DatacenterView, hostsOfAll, type HostView, type RingView } from '../ring/ring-view.ts'
import type { SystemResources } from '../ring/system-resources.ts'
import { takeKnock, type TurnedAway, turnedAwayOf } from './turned-away.ts'

type Of<K extends RingKeeperMessage['kind']> = Extract<RingKeeperMessage, { kind: K }>
type KeeperContext = Context<RingKeeperMessage, SystemResources>

interface Subscription {
  readonly to: Ref<RingNews>
  untilMs: number
}

interface KeeperState {
  view: RingView | undefined
  /** The view before degradations are added. */
  baseView: RingView | undefined
  /** Only threads of members have one. */
  readonly reports: Map<ThreadAddress, DegradationReport & { readonly timer: TimerId }>
  /** By uid: see `withReturns`. */
  readonly returns: Map<number, TimerId>
  readonly turnedAway: TurnedAway
  cluster: ClusterShape | undefined
  others: readonly DatacenterView[]
  table: BucketTable
  /** Identifies the inputs of the last ring computation. The states of hosts change far more often than the ring. */
  owned: string
  revisions: number
  readonly subscriptions: Map<string, Subscription>
}

const subscriptionsMax = 1024
/** Limit for an address token, see `isToken`. */
const nameCharactersMax = 64

/** Computes the ring from the members, and sends it to subscribers: coordinators, doors, the transfer agent. */
export const ringKeeper: Behaviour<KeeperState, RingKeeperMessage, undefined, SystemResources> = {
  kind: 'ring-keeper',

  start() {
    return {
      view: undefined,
      baseView: undefined,
      reports: new Map(),
      returns: new Map(),
      turnedAway: new Map(),
      cluster: undefined,
      others: [],
      table: {},
      owned: '',
      revisions: 0,
      subscriptions: new Map()
    }
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'members':
        if (state.cluster === undefined) warnOfSettings(message, context)
        state.cluster = message.cluster
        return takeMembers(state, message, context)
      case 'buckets':
        state.table = message.table
        return publishAgain(state, context)
      case 'degraded':
      case 'mark-over':
        return takeDegradation(state, message, context)
      case 'return-over':
        state.returns.delete(message.uid)
        return publishAgain(state, context)
      case 'turned-away':
      case 'knock-over':
        return takeKnock(state.turnedAway, message, context) ? publishAgain(state, context) : undefined
      case 'subscribe':
        return subscribe(state, message, context)
      case 'describe-cluster':
        if (state.view === undefined || state.cluster === undefined) return
        if (message.have === state.view.revision) return context.send(message.replyTo, { kind: 'cluster-unchanged' })
        context.send(message.replyTo, {
          kind: 'cluster',
          cluster: state.cluster,
          view: state.view,
          table: state.table,
          defaults: defaultsIn(state.view.replicas, context.resources.defaults)
        })
    }
  },

  stop(state) {
    // Its metrics outlive it, and must not go on showing a degradation.
    state.view = state.baseView
  },

  summary: state => ({
    epoch: state.view?.epoch ?? null,
    hosts: state.view?.hosts.length ?? 0,
    subscribers: state.subscriptions.size
  })
}

function warnOfSettings({ cluster, members }: Of<'members'>, { resources: { self, birthShape }, log }: KeeperContext): void {
  const own = members.find(({ uid }) => uid === self.uid) ?? self
  const kept = { ...own, ...cluster, placement: cluster.placement ?? 'spread' }
  // `teams` is the default, so the hosts of every upgraded cluster have it.
  const placement = birthShape.placement === 'spread' ? 'spread' : kept.placement
  for (const { detail, remedy } of overruledSettings(self.name, { ...self, ...birthShape, placement }, kept))
    log.warn({}, `${detail}: ${remedy}`)
}

function takeMembers(state: KeeperState, message: Of<'members'>, context: KeeperContext): void {
  const { cluster, moving, closing, pace, isStalled = false } = message
  const { dc } = context.resources.self
  const members = membersIn(message.members, dc)
  const change = changesOf(members, true).find(({ subject }) => subject.uid === moving)
  const takingPart = atTurn(members, change)
  // The host that founds the ring of its datacenter has to know where to fetch its data.
  if (ringMembers(takingPart).length === 0 && moving !== context.resources.self.uid) return
  const hosts = members.filter(member => !isGone(member.state)).sort(byName)
  const epoch = membershipEpoch(members)
  const owned = `${membershipEpoch(takingPart)} ${moving} ${isStalled} ${hosts.map(host => host.uid).join()}`
  const shape = { partitions: cluster.partitions, replicas: cluster.replicas }
  const isSame = state.view !== undefined && state.owned === owned
  const ringAt = (when: 'present' | 'future'): readonly (readonly number[])[] => {
    const uidOf = new Map(ringMembers(takingPart, when).map(member => [member.name, member.uid] as const))
    const indexOf = new Map(hosts.map((host, index) => [host.uid, index] as const))
    return ringOf(takingPart, { ...cluster, when }).owners.map(names =>
      names.map(name => indexOf.get(uidOf.get(name) ?? -1) ?? -1)
    )
  }
  const displaced = displacedOf(members)
  const otherNames = members === message.members ? [] : otherDatacenters(message.members, dc)
  state.others = otherNames.map(name => datacenterViewOf(state, name, membersIn(message.members, name), cluster))
  const gone = members === message.members ? [] : goneDatacenters(message.members)
  const lost = members.filter(member => member.state === 'removed').length
  const barred = barredOf(message.members, epoch)
  const healedOut = highestN(state.table, cluster.replicas) > 2 ? healedOutOf(members) : []
  const boundEpoch = boundEpochOf(change, members)
  state.owned = owned
  const view = {
    cluster: context.resources.clusterName,
    epoch: closing === '' ? epoch : closing,
    revision: nextRevision(state, context),
    ...shape,
    hosts: hosts.map(host => {
      // A host whose place another has taken gets no more writes, so it must not serve reads either.
      if (displaced.has(host.uid))
        return hostViewOf(
          { ...host, standing: 'drained', seenState: host.seenState === 'up' ? 'leaving' : host.seenState },
          hosts
        )
      if (host.isReplaced) return { ...hostViewOf(host, hosts), successor: hosts.find(({ name }) => name === host.name)!.uid }
      return hostViewOf(
        closing !== '' && host.uid === context.resources.self.uid ? { ...host, standing: 'drained' } : host,
        hosts
      )
    }),
    owners: isSame && state.view !== undefined ? state.view.owners : ringAt('present'),
    future: isSame && state.view !== undefined ? state.view.future : moving === 0 ? [] : ringAt(isStalled ? 'present' : 'future'),
    moving,
    ...(change?.companions && { companions: change.companions.map(({ uid }) => uid) }),
    ...(change !== undefined && isOrphaned(change, members) && { isOrphaned: true as const }),
    ...(boundEpoch !== undefined && { boundEpoch }),
    ...(pace === undefined ? {} : { pace }),
    ...(message.isUnconfirmed && { isUnconfirmed: message.isUnconfirmed }),
    ...(cluster.placement === 'teams' && { placement: cluster.placement }),
    ...(formTeams(ringMembers(takingPart), cluster) && { hasTeams: true as const }),
    ...(cluster.foundingHosts === undefined ? {} : { foundingHosts: cluster.foundingHosts }),
    ...(state.others.length === 0 ? {} : { others: state.others }),
    ...(gone.length === 0 ? {} : { gone }),
    ...(healedOut.length === 0 ? {} : { healedOut }),
    ...(barred.length === 0 ? {} : { barred }),
    ...(lost === 0 ? {} : { lost })
  }
  publish(state, view, context)
}

function takeDegradation(state: KeeperState, message: Of<'degraded' | 'mark-over'>, context: KeeperContext): void {
  const { reports, view } = state
  const { thread } = message
  const earlier = reports.get(thread)
  if (earlier !== undefined) context.cancel(earlier.timer)
  reports.delete(thread)
  const uid = message.kind === 'degraded' ? message.uid : earlier?.uid
  const host = view && hostsOfAll(view).find(each => each.uid === uid)
  if (host === undefined) return
  if (message.kind === 'degraded')
    reports.set(thread, {
      uid: host.uid,
      degradation: message.mark,
      timer: context.after(degradationLeaseMs, { kind: 'mark-over', thread })
    })
  const degradation = degradationOf(host.uid, reports.values())
  if (isSameDegradation(degradation, host.degraded)) return
  if (degradation === undefined) context.log.info({ member: host.name }, 'a host is no longer degraded')
  else if (host.degraded === undefined || isOfDisk(degradation) !== isOfDisk(host.degraded))
    context.log.warn({ member: host.name }, `a host is degraded: ${degradedText(degradation)}`)
  if (host.degraded?.isFull === true && degradation?.isFull !== true) noteReturn(state, host.uid, context)
  if (degradation !== undefined) observeDegradation(state, host.name, degradation.cause, context)
  publishAgain(state, context)
}

function noteReturn({ returns }: KeeperState, uid: number, context: KeeperContext): void {
  if (returns.has(uid)) context.cancel(returns.get(uid)!)
  returns.set(uid, context.after(context.resources.gossip.backMs, { kind: 'return-over', uid }))
}

/** Every host reports every degradation, since a host whose disk hangs may not answer a scrape. */
function observeDegradation(state: KeeperState, member: string, cause: string, { metrics }: KeeperContext): void {
  const holds = (): number => Number(hostsOfAll(state.view!).some(host => host.name === member && host.degraded?.cause === cause))
  metrics.observe('host_degraded', 'Whether a member has a slow, hanging or full disk, or a slow network', holds, {
    member,
    cause
  })
}

function publishAgain(state: KeeperState, context: KeeperContext): void {
  if (state.baseView !== undefined) publish(state, { ...state.baseView, revision: nextRevision(state, context) }, context)
}

function nextRevision(state: KeeperState, { incarnation }: KeeperContext): string {
  return revisionOf(incarnation, ++state.revisions)
}

/** The ring of another datacenter as it is now. Hosts that are joining or leaving there do not matter here. */
function datacenterViewOf(state: KeeperState, dc: string, members: readonly SeenMember[], shape: ClusterShape): DatacenterView {
  const hosts = members.filter(member => !isGone(member.state)).sort(byName)
  const epoch = membershipEpoch(members)
  const before = state.others.find(other => other.dc === dc)
  const isSame = before?.epoch === epoch && before.hosts.every(({ uid }, index) => uid === hosts[index]?.uid)
  const views = hosts.map(host => hostViewOf(host, hosts))
  const isMoving = changesOf(members).length > 0
  if (isSame && before.hosts.length === hosts.length) return { dc, epoch, hosts: views, owners: before.owners, isMoving }
  const uidOf = new Map(ringMembers(members).map(member => [member.name, member.uid] as const))
  const indexOf = new Map(hosts.map((host, index) => [host.uid, index] as const))
  const owners = ringOf(members, shape).owners.map(names => names.map(name => indexOf.get(uidOf.get(name) ?? -1) ?? -1))
  return { dc, epoch, hosts: views, owners, isMoving }
}

/** See `RingView.healedOut`. A host that has returned counts until it has joined. */
function healedOutOf(members: readonly SeenMember[]): string[] {
  if (ringMembers(members).length !== 2) return []
  const owners = members.filter(({ standing }) => standing !== 'joining')
  const isLatest = (row: SeenMember): boolean =>
    !owners.some(other => other !== row && other.name === row.name && (!isGone(other.state) || other.isHealed !== true))
  return [...new Set(owners.filter(row => isGone(row.state) && row.isHealed === true && isLatest(row)).map(({ name }) => name))]
}

/** Ascending by name; if two hosts have the same name, the later one comes first. */
function byName(a: SeenMember, b: SeenMember): number {
  return a.name < b.name ? -1 : a.name > b.name ? 1 : b.incarnation - a.incarnation || b.uid - a.uid
}

/**
 * If another host has taken a member's name, their messages must not be mixed up. The member is therefore listed under a name on
 * which no actor listens.
 */
function viewNameOf({ name, uid, isReplaced }: SeenMember): string {
  return isReplaced ? `${name.slice(0, nameCharactersMax - 9)}-${hexWord(uid)}` : name
}

function hostViewOf(member: SeenMember, hosts: readonly SeenMember[]): HostView {
  const { size, dataBytes = 0, hold } = member.healing?.disk ?? {}
  const { uid, incarnation, standing, dc, zone, weight, threads, pid, http, nats, route, version } = member
  const { isBack, isDirect, isReplaced, isRemoving, seen, arrived } = member
  return {
    name: viewNameOf(member),
    uid,
    incarnation,
    state: member.seenState,
    standing,
    dc,
    zone,
    weight,
    threads,
    pid,
    http,
    nats,
    route,
    version,
    isBack,
    isDirect,
    isReplaced,
    isRemoving,
    seen,
    arrived,
    ...(member.isWaiting === true ? { isWaiting: true } : {}),
    ...(hold && member.isWaiting === true && { waitsForRoomAt: (hosts.find(each => each.uid === hold.uid) ?? member).name }),
    ...(member.succession && standing === 'joining' && { succession: member.succession }),
    ...(size && { disk: { dataBytes, ...size } }),
    ...(member.isDeadHeir === true && { isDeadHeir: true }),
    ...(member.isStopping === true && { isStopping: true }),
    ...(member.plan !== undefined && member.state === 'down' && { locksPlan: true }),
    ...(decodeSeen(member) === 'aside' ? { isAside: true } : {})
  }
}

/** A subscriber that misses the news gets it when it renews its subscription. */
function publish(state: KeeperState, baseView: RingView, context: KeeperContext): void {
  const degraded = withDegradations(withReturns(baseView, [...state.returns.keys()]), [...state.reports.values()])
  const view = { ...degraded, ...turnedAwayOf(state.turnedAway) }
  warnIfBlocked(state.view, view, context)
  state.baseView = baseView
  state.view = view
  const news: RingNews = { kind: 'ring', view, table: state.table }
  dropExpired(state, context.now())
  for (const { to } of state.subscriptions.values()) context.signal(to, news)
}

function warnIfBlocked(before: RingView | undefined, now: RingView, { resources, log }: KeeperContext): void {
  const [earlier, text] = [before, now].map(view => {
    const self = view?.hosts.find(({ uid }) => uid === resources.self.uid)
    // A successor is a spare for a moment, before its first round says what it waits for.
    if (self?.isWaiting === true && resources.replaces !== undefined) return undefined
    return view && self && blockedJoinText(view, self)
  })
  if (text !== undefined && text !== earlier) log.warn({}, text)
}

function dropExpired({ subscriptions }: KeeperState, nowMs: number): void {
  for (const [id, { untilMs }] of subscriptions) if (untilMs < nowMs) subscriptions.delete(id)
}

function subscribe(state: KeeperState, message: Extract<RingKeeperMessage, { kind: 'subscribe' }>, context: KeeperContext): void {
  const { replyTo, have } = message
  const id = `${replyTo.address}/${replyTo.correlation}`
  if (state.subscriptions.size >= subscriptionsMax) dropExpired(state, context.now())
  if (!state.subscriptions.has(id) && state.subscriptions.size >= subscriptionsMax) {
    return context.log.warn({ id, limit: subscriptionsMax }, 'refused a subscription to the ring: too many subscribers')
  }
  state.subscriptions.set(id, { to: replyTo, untilMs: context.now() + 2 * ringLeaseMs })
  if (state.view === undefined || state.view.revision === have) return
  context.signal(replyTo, { kind: 'ring', view: state.view, table: state.table })
}
