import { highestN } from '../../actors/ring/bucket-table.ts'
import { participantsOf } from '../../actors/ring/participants.ts'
import { hostsOfAll, type RingView } from '../../actors/ring/ring-view.ts'
import { matesOf } from '../../model/ring/mates.ts'
import { defaultZone } from '../../model/ring/teams.ts'
import type { HealthReason } from '../../ops/findings/health-table.ts'
import { owedOnDisk } from '../checks/owed-check.ts'
import type { MachineSettings } from '../cluster/simulated-cluster.ts'
import { pick, shuffled } from './act.ts'
import { noticeMs } from './bucket-acts.ts'
import { watchDisks } from './disks.ts'
import { union, without } from './expected.ts'
import { addNewcomer, admit, growTo } from './host-acts.ts'
import type { Operator } from './operator.ts'
import { refusalOf } from './room-probe.ts'
import { DeadEnd, insist, patienceMs } from './way-back.ts'

const racks = Object.freeze(['rack-0', 'rack-1', 'rack-2'])
/** A larger cluster gets one host instead of one for each zone, since each costs time. */
const hostsForTeamMax = 5
/** By then a host that was turned away and has stopped is forgotten, and other datacenters have all writes. */
const forgetMs = 15_000

type Misplaced = Extract<HealthReason, { code: 'host_misplaced' }>

/** Launches a host for each zone, and one of them without its zone or with a misspelt one. Teams have to remain. */
export async function launchInWrongZone(operator: Operator): Promise<void> {
  const { site, dice, ports } = operator
  await growTo(operator, 3)
  await watchDisks(operator)
  operator.snapshots = undefined
  if (site.zones.includes(defaultZone)) await giveZones(operator)
  const at = operator.anyHost()
  const { view: before } = await site.describe(at)
  const asksFirst = operator.chance(0.3) || site.doNewcomersWait
  const zones = site.hosts.length > hostsForTeamMax ? site.zones.slice(0, 1) : shuffled(site.zones, dice)
  const hosts = zones.map(zone => addNewcomer(operator, { asksFirst, zone }))
  const [host = '', zone = ''] = [hosts[0], zones[0]]
  const wrong = pick([defaultZone, defaultZone, zone.toUpperCase(), zone.replace(/-?(?=\d)/, '_')], dice)
  const machine = site.cluster.machine(host)
  machine.settings = { zone: wrong }
  ports.say(`${hosts.join(', ')} are launched, and ${host} has the zone ${wrong} instead of ${zone}`)
  site.bystanders.add(host)
  for (const each of shuffled(hosts, dice)) {
    site.cluster.arrive(each)
    site.wait(pick([0, 0, 2_000], dice))
  }
  site.wait(pick([noticeMs, 5 * noticeMs], dice))
  await operator.write()
  const { setting, expected = [] } = await reasonAbout(operator, at, host)
  if (setting !== 'zone' || !expected.includes(zone)) throw new DeadEnd(`health does not suggest the zone ${zone} for ${host}`)
  restartWith(operator, host, { zone })
  await admitWaiting(operator, at, hosts)
  await operator.awaitService()
  await checkNothingLeft(operator, at, before)
}

/** Launches a host with a `dc` that no host has. The operator corrects it, or gives the host up. */
export async function launchInWrongDatacenter(operator: Operator): Promise<void> {
  const { site, dice, ports } = operator
  await watchDisks(operator)
  const at = operator.anyHost()
  const { view: before } = await site.describe(at)
  const asksFirst = operator.chance(0.3) || site.doNewcomersWait
  const host = addNewcomer(operator, { asksFirst })
  const machine = site.cluster.machine(host)
  const settings = { ...machine.settings, dc: pick(['DC1', 'dc-1', 'eu'], dice) }
  machine.settings = settings
  ports.say(`${host} is launched with the dc ${settings.dc}`)
  site.bystanders.add(host)
  site.cluster.arrive(host)
  site.wait(pick([noticeMs, 5 * noticeMs], dice))
  await operator.write()
  await checkAllDatacentersAnswer(operator, at)
  const { setting, expected = [] } = await reasonAbout(operator, at, host)
  if (setting !== 'dc' || !expected.includes(machine.dc)) throw new DeadEnd(`health does not suggest ${machine.dc} for ${host}`)
  if (operator.chance(0.4)) {
    ports.say(`${host} is given up`)
    site.cluster.kill(host, true)
    site.lost.add(host)
    machine.hasCome = false
  } else {
    operator.snapshots = undefined
    restartWith(operator, host, { ...settings, dc: machine.dc })
    await admitWaiting(operator, at, [host])
  }
  await operator.awaitService()
  await checkAllDatacentersAnswer(operator, at)
  await checkNothingLeft(operator, at, before)
}

/** Moves to new machines in three zones, as docs/zones.md says. That has to end with teams. */
async function giveZones(operator: Operator): Promise<void> {
  const { site, ports } = operator
  const olds = site.hosts
  const at = operator.anyHost()
  const { view, table } = await site.describe(at)
  const zones = highestN(table, view.replicas) > racks.length ? [...racks, ...racks] : racks
  const hosts = zones.map(zone => addNewcomer(operator, { asksFirst: true, zone }))
  ports.say(`${hosts.join(', ')} are launched in three zones, and take over from ${olds.join(', ')}`)
  for (const host of hosts) site.cluster.arrive(host)
  site.wait(noticeMs)
  const changes = [...hosts, ...olds].map(host => ({ change: hosts.includes(host) ? 'join' : 'leave', host }) as const)
  for (const change of changes)
    await insist(site, `${change.change} ${change.host}`, () => site.admin(hosts[0]!, 'plan.stage', change))
  await insist(site, 'commit', () => site.admin(hosts[0]!, 'plan.commit', {}))
  site.cluster.simulation.runUntil(() => olds.every(host => site.cluster.isGone(host)), patienceMs, 1_000)
  await operator.verify('the move to three zones')
  const { view: zoned } = await site.describe(hosts[0]!)
  if (zoned.placement === 'teams') checkTeams(operator, zoned, 'the move to three zones')
}

/** @throws {DeadEnd} health does not say that the host looks misplaced */
async function reasonAbout({ site, ports }: Operator, at: string, host: string): Promise<Misplaced> {
  const reasons = await insist(site, 'status', () => site.healthReasons(at))
  const reason = reasons.find((each): each is Misplaced => each.code === 'host_misplaced' && each.host === host)
  if (reason === undefined) throw new DeadEnd(`health does not say that ${host} is misplaced: ${JSON.stringify(reasons)}`)
  ports.say(`health: ${reason.detail}`)
  return reason
}

function restartWith(operator: Operator, host: string, settings: MachineSettings): void {
  const { site, ports } = operator
  const isEmptied = operator.chance(0.3)
  ports.say(`${host} restarts with ${JSON.stringify(settings)}${isEmptied ? ' and an empty directory' : ''}`)
  site.cluster.stop(host)
  if (isEmptied) site.cluster.wipe(host)
  site.cluster.machine(host).settings = settings
  site.cluster.start(host)
  site.bystanders.delete(host)
  site.wait(2 * noticeMs)
}

/** A simulated host asks for a plan only at its first start, so one that was restarted may join by itself. */
async function admitWaiting(operator: Operator, at: string, hosts: readonly string[]): Promise<void> {
  const { site } = operator
  const { view } = await insist(site, 'status', () => site.describe(at))
  const waits = (host: string): boolean =>
    view.hosts.some(({ uid, isWaiting }) => uid === site.cluster.machine(host).uid && isWaiting === true)
  await admit(operator, at, hosts.filter(waits))
}

/** A clear and a write at `each_quorum` wait for every datacenter. */
async function checkAllDatacentersAnswer(operator: Operator, at: string): Promise<void> {
  const { site, ports } = operator
  const bucket = site.store.bucket('everywhere')
  const refusal =
    (await site.during(refusalOf(bucket.set('k', operator.event(), { consistency: 'each_quorum' })))) ??
    (await refusalOf(site.admin(at, 'clear', { bucket: bucket.name, prefix: '' })))
  if (refusal !== undefined) ports.check.report('I58', undefined, `a call for all datacenters fails: ${refusal.message}`)
}

/** The mistake has left no datacenter, zone, debt or warning behind, and has not ended the teams. */
async function checkNothingLeft(operator: Operator, at: string, before: RingView): Promise<void> {
  const { site, ports } = operator
  site.wait(forgetMs)
  const { view } = await site.describe(at)
  const placesOf = (ring: RingView): string[] => hostsOfAll(ring).map(({ dc, zone }) => `the zone ${zone} of ${dc}`)
  const reasons = await insist(site, 'status', () => site.healthReasons(at))
  const left = [
    ...without(placesOf(view), placesOf(before)),
    ...site.hosts.filter(host => owedOnDisk(site.cluster, host) > 0).map(host => `writes that ${host} owes`),
    ...reasons.filter(({ host }) => !site.bystanders.has(host ?? '') || site.lost.has(host!)).map(({ detail }) => detail)
  ]
  if (left.length > 0) ports.check.report('I58', undefined, `a corrected mistake has left ${union(left, []).join(', ')}`)
  if (before.hasTeams === true && isEven(before)) checkTeams(operator, view, 'a corrected mistake', matesIn(before))
}

/** @param earlier the mates before the act, since a removal may have left a gap in a team (docs/zones.md#teams) */
function checkTeams({ ports }: Operator, view: RingView, after: string, earlier = new Map<string, string[]>()): void {
  if (view.hasTeams !== true) return ports.check.report('I58', undefined, `after ${after}, the cluster has no teams`)
  if (!isEven(view)) return
  const hasGained = (host: string, mates: string[]): boolean => without(mates, earlier.get(host) ?? []).length > 0
  const [host, others] = [...matesIn(view)].find(([name, mates]) => mates.length >= view.replicas && hasGained(name, mates)) ?? []
  if (host !== undefined) ports.check.report('I58', undefined, `after ${after}, ${host} shares data with ${others!.join(', ')}`)
}

function matesIn(view: RingView): Map<string, string[]> {
  return matesOf(view.owners.map(owners => owners.map(index => view.hosts[index]!.name)))
}

/** Whether there are N zones with the same number of equal hosts, so that every team can be complete. */
function isEven(view: RingView): boolean {
  const hosts = participantsOf(view)
  const sizes = hosts.map(({ zone }) => hosts.filter(other => other.zone === zone).length)
  return hosts.every(({ weight }, index) => weight === hosts[0]!.weight && sizes[index]! * view.replicas === hosts.length)
}
