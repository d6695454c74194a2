import { correctsZone } from '../../model/kept-settings.ts'
import { barrierOf, barrierRow, isOfRemovedDatacenter } from '../../model/membership/removal-barrier.ts'
import { type HostRun, lacksRun, withTicksOf } from '../../model/membership/host-run.ts'
import { isGone, type Member } from '../../model/membership/membership.ts'
import { deadHeirsIn } from '../../model/moves/lost-hosts.ts'
import type { RunPort } from '../ring/system-resources.ts'
import { learnTable } from './gossip-buckets.ts'
import { endRun, giveUpIdentity } from './gossip-identity.ts'
import { type ClusterState, type Gossip, gossipAgentOf, type RunClaim, runStages } from './gossip-protocol.ts'
import { takeRow, takeSelf } from './gossip-rows.ts'
import {
  commit,
  everybody,
  gistOf,
  type GossipContext,
  type GossipState,
  isFirst,
  isLivingOther,
  publishSoon,
  type RunCheck,
  selfOf,
  spreadSoon
} from './gossip-state.ts'

/*
 * Checks a starting host's directory against the runs that the other hosts know. The host first asks whether any of them knows a
 * run that its directory lacks, and then has them record the new run. Meanwhile it is held: it neither gossips nor gives its
 * threads a ring, so it does not answer as an owner. See docs/decisions/0036-old-directories.md.
 */

type Hello = Gossip<'gossip-hello'>
type Verdict = Gossip<'gossip-verdict'>

/** Longest hold, in periods. Higher: a host whose peers are all away starts later. Lower: it may serve before it reaches them. */
const heldPeriodsMax = 6
/** A host that gave a sign of life within this many periods may still be running. */
const silentPeriodsMin = 2
/** If other hosts keep hearing from this host for this many rounds of its hold, they hear another process. */
const rivalRoundsMax = 10
/** Rounds between two ticks. A copy of a running host's directory can be recognized once it is a tick behind. */
const roundsPerTick = 10
/** Number of hosts that are told of a tick. */
const tickFanOut = 3

export function emptyRunCheck(): RunCheck {
  return {
    stage: 'confirmed',
    held: undefined,
    known: new Map(),
    passed: new Set(),
    recorded: new Set(),
    away: new Set(),
    outdated: undefined,
    hasRival: false,
    rivalRounds: 0,
    rounds: 0,
    announcedTicks: -1,
    isOver: false
  }
}

/** Takes over the runs of the last start, and holds the host if its directory has to be checked first. */
export function beginRun(state: GossipState, known: ClusterState | undefined, context: GossipContext): void {
  const { run: port, joins } = context.resources
  const { run } = state
  if (port === undefined) return
  for (const [uid, last] of known?.runs ?? []) run.known.set(uid, withTicksOf(port.witnessed, last))
  // Only this actor or its thread has restarted.
  if (run.known.get(state.uid)?.id === currentOf(port).id) return
  run.stage = 'asking'
  const self = selfOf(state, context)
  // A lone host has taken a new zone. If its directory is an old copy, that zone must not reach the ring.
  const hasNewZone = known?.members.some(({ uid, zone }) => uid === self.uid && zone !== self.zone) === true
  if (!state.isReturning || isGone(self.state) || (othersOf(state, context).length === 0 && !joins && !hasNewZone)) return
  run.held = state.cluster
  state.cluster = undefined
}

export function runRound(state: GossipState, context: GossipContext): void {
  const { run: port, gossip } = context.resources
  const { run } = state
  if (port === undefined || run.isOver) return
  const { zone } = context.resources.self
  if (run.held !== undefined && correctsZone(selfOf(state, context), state.members.members, zone)) {
    context.log.info(
      { uid: state.uid, zone },
      'this host was waiting to join because its zone looked wrong: it is trying again with the new zone'
    )
    endRun(state)
    return port.outdated()
  }
  if (++run.rounds % roundsPerTick === 0) port.tick([...run.known.values()])
  run.rivalRounds = run.hasRival ? run.rivalRounds + 1 : 0
  run.hasRival = false
  if (run.rivalRounds >= rivalRoundsMax) return refuseCopy(state, port, context)
  if (run.rivalRounds === 0) {
    if (run.outdated !== undefined) return giveUpIdentity(state, port, run.outdated, context)
    if (context.now() - state.startedMs >= heldPeriodsMax * gossip.periodMs) release(state, context)
  }
  if (run.held === undefined && (state.cluster === undefined || !state.isSettled)) return
  if (run.stage === 'asking' && run.held === undefined && run.passed.size > 0) run.stage = 'claiming'
  if (!proceed(state, port, context)) ask(state, port, context)
}

/** What this host says about its run in a `gossip-hello`. */
export function claimOf(state: GossipState, context: GossipContext): RunClaim | undefined {
  const history = context.resources.run?.history()
  if (history === undefined) return undefined
  const { stage, held } = state.run
  return {
    cluster: (held ?? state.cluster)?.id ?? '',
    // All members have recorded a confirmed run, so the earlier ones no longer matter.
    history: stage === 'confirmed' ? history.slice(-1) : history,
    stage,
    isHeld: held !== undefined,
    table: state.tableDigest
  }
}

/** Whether this host is a cluster of its own, although its configuration names hosts to join. */
export function isAstray(state: GossipState, context: GossipContext): boolean {
  return context.resources.joins && (state.run.held !== undefined || state.isSettled) && othersOf(state, context).length === 0
}

function ask(state: GossipState, port: RunPort, context: GossipContext): void {
  const { run } = state
  const isLooking = isAstray(state, context)
  const { ticks } = currentOf(port)
  const hasTicked = run.announcedTicks !== ticks
  run.announcedTicks = ticks
  if (run.stage === 'confirmed' && !isLooking && !hasTicked) return
  const member = selfOf(state, context)
  // Hosts of earlier releases ignore a founder's hello. They answer any other with a welcome, which names their cluster.
  const hello: Hello = { kind: 'gossip-hello', member, founded: !isLooking, formerly: 0, run: claimOf(state, context) }
  if (run.stage === 'asking' || isLooking) return context.signal(everybody, hello)
  const asked = othersOf(state, context).filter(({ uid }) => run.stage === 'claiming' && !run.recorded.has(uid))
  for (let left = hasTicked ? tickFanOut : 0; left > 0; left--) {
    const uid = state.order.any(context.random())
    const other = uid !== undefined && isLivingOther(state, uid, context) ? state.members.get(uid) : undefined
    if (other !== undefined && !asked.includes(other)) asked.push(other)
  }
  for (const { name } of asked) context.signal(gossipAgentOf(name), hello)
}

/** Moves on as far as the verdicts allow. @returns whether it has asked the other hosts again */
function proceed(state: GossipState, port: RunPort, context: GossipContext): boolean {
  const { run } = state
  if (run.stage === 'confirmed' || run.hasRival || run.rivalRounds > 0 || run.outdated !== undefined) return false
  const others = othersOf(state, context)
  // The hosts to join may belong to another cluster, and get the whole hold to say so.
  if (others.length === 0 && run.held !== undefined) return false
  const areIn = (uids: ReadonlySet<number>): boolean => others.every(({ uid }) => uids.has(uid) || run.away.has(uid))
  if (others.every(({ uid }) => run.recorded.has(uid))) {
    run.stage = 'confirmed'
    run.known.set(state.uid, currentOf(port))
    state.file.changed('nothing')
    state.isViewStale = true
    publishSoon(state, context)
    release(state, context)
  } else if (run.stage === 'claiming') {
    if (areIn(run.recorded)) release(state, context)
  } else if (areIn(run.passed)) {
    run.stage = 'claiming'
    ask(state, port, context)
    return true
  }
  return false
}

function release(state: GossipState, context: GossipContext): void {
  if (state.run.held === undefined) return
  state.cluster = state.run.held
  state.run.held = undefined
  publishSoon(state, context)
  spreadSoon(state, context)
}

/**
 * Judges the run of the host that says hello.
 * @returns false if that host asks to be let in, which is not decided here
 */
export function judgeRun(state: GossipState, hello: Hello, context: GossipContext): boolean {
  const { member, run: claim } = hello
  const theirs = claim?.history.at(-1)
  if (claim === undefined || theirs === undefined) return false
  const own = claimOf(state, context)
  const ours = own?.history.at(-1)
  const knocks = hello.isKnock === true
  if (own === undefined || ours === undefined || own.cluster === '' || theirs.id === ours.id) return !knocks
  const answer = (verdict: Verdict['verdict'], more: Partial<Verdict> = {}): true => {
    const gist = { ...gistOf(state, context), cluster: own.cluster }
    const away = own.isHeld ? [] : [...state.down, ...state.suspected.keys()]
    // A message to this host's own name would not leave the process.
    const to = member.name === context.host ? everybody : gossipAgentOf(member.name)
    context.signal(to, { kind: 'gossip-verdict', gist, run: theirs.id, verdict, away, ...more })
    return true
  }
  const isFirstOfBoth = (rankOf(own) - rankOf(claim) || (ours.id < theirs.id ? 1 : -1)) > 0
  if (member.uid === state.uid || (hello.formerly === state.uid && !own.isHeld)) return isFirstOfBoth ? answer('copy') : true
  if (knocks) return false
  // Of two lone hosts that were told to join each other, one goes on.
  if (claim.cluster !== own.cluster) return hello.founded || !isAstray(state, context) || isFirstOfBoth ? answer('foreign') : true
  if (isOfRemovedDatacenter(member, state.members.members))
    return answer('gone', { members: [barrierRow(member, barrierOf(state.members.members, member.dc))] })
  const row = state.members.get(member.uid)
  const namesakes = state.members.members.filter(each => each.name === member.name && !isGone(each.state))
  const isGoneHere = row !== undefined && isGone(row.state)
  if (isGoneHere && namesakes.length === 0) return answer('gone', { members: [row] })
  const known = state.run.known.get(member.uid)
  if (claim.isHeld && known?.id !== theirs.id && namesakes.some(each => isHeard(state, each, context))) return answer('alive')
  if (isGoneHere && row.isHealed === true) return answer('gone', { members: [row] })
  if (isGoneHere || (known !== undefined && lacksRun(claim.history, known))) {
    state.figures.refused('old-directory').add()
    return answer('outdated', { uid: member.uid, later: isGoneHere ? undefined : known, members: [selfOf(state, context)] })
  }
  if (deadHeirsIn(state.members.members).has(member.uid)) {
    state.figures.refused('dead-heir').add()
    return answer('outdated', { uid: member.uid, isDeadHeir: true, members: [selfOf(state, context)] })
  }
  if (claim.stage === 'asking')
    return answer('passed', claim.isHeld && claim.table !== state.tableDigest ? { table: state.table } : {})
  state.run.known.set(member.uid, theirs)
  if (known?.id !== theirs.id) {
    state.file.changed('nothing')
    commit(state)
  }
  const confirm = (): unknown => context.resources.clusterFile.isDeferred === true || answer('recorded')
  if (claim.stage !== 'confirmed') state.file.after('all', confirm, `recorded ${member.uid}`)
  return true
}

export function takeVerdict(state: GossipState, message: Verdict, context: GossipContext): void {
  const { run: port } = context.resources
  const { run } = state
  if (port === undefined || run.isOver || message.run !== currentOf(port).id) return
  const { verdict, gist, later, uid: judged = state.uid, isDeadHeir = false, members = [] } = message
  switch (verdict) {
    case 'copy':
      return refuseCopy(state, port, context)
    case 'foreign':
      return metForeigner(state, gist.from, gist.cluster, context)
    case 'alive':
      run.hasRival = run.held !== undefined
      return
    case 'gone':
      for (const member of members)
        if (member.uid === state.uid) takeSelf(state, member, context)
        else takeRow(state, member, undefined, gist.uid, 'rows', context)
      return release(state, context)
    case 'outdated':
      // The verdict may be about an earlier tick, or about a uid that this run has already given up.
      if ((later !== undefined && !lacksRun(port.history(), later)) || judged !== state.uid) return
      run.outdated = { witness: members[0], isDeadHeir }
      // A held host waits for the next round: the later run may still be alive, which makes this one a copy.
      if (run.held === undefined) giveUpIdentity(state, port, run.outdated, context)
      return
    case 'recorded':
    case 'passed':
      if (message.table !== undefined) learnTable(state, message.table, context)
      if (verdict === 'recorded') run.recorded.add(gist.uid)
      run.passed.add(gist.uid)
      for (const uid of message.away) run.away.add(uid)
      proceed(state, port, context)
  }
}

/** A host of another cluster has answered. */
export function metForeigner(state: GossipState, host: string, cluster: string, context: GossipContext): void {
  const { run: port } = context.resources
  const ours = (state.run.held ?? state.cluster)?.id
  if (port !== undefined && isAstray(state, context)) {
    endRun(state)
    return port.refused(
      `its data belongs to one cluster (id ${ours}), but it is configured to join ${host}, which belongs to another (id ${cluster}). To keep this data, start it without the "join" and "gateway.join" settings. To join, start it with an empty data directory; carillon backup and carillon restore can copy the keys over`
    )
  }
  if (isFirst(state, `foreign ${host}`))
    context.log.error(
      { from: host, theirs: cluster, ours },
      'ignoring a host of another cluster: start it with an empty data directory to let it join, or remove it from the seeds'
    )
}

function refuseCopy(state: GossipState, port: RunPort, { host }: GossipContext): void {
  endRun(state)
  port.refused(
    `its data directory was copied from ${host}, which is running. To add a host, give it another name and an empty data directory. To move ${host}, stop it first`
  )
}

function currentOf(port: RunPort): HostRun {
  return port.history().at(-1)!
}

function othersOf(state: GossipState, { host }: GossipContext): Member[] {
  return state.members.members.filter(member => member.name !== host && !isGone(member.state))
}

function isHeard(state: GossipState, { uid }: Member, context: GossipContext): boolean {
  const heard = state.heard.get(uid)
  return heard !== undefined && context.now() - heard.atMs < silentPeriodsMin * context.resources.gossip.periodMs
}

/** Of two processes that exclude each other, the one that has got further goes on. */
function rankOf({ stage, isHeld }: RunClaim): number {
  return isHeld ? 0 : 1 + runStages.indexOf(stage)
}
