import { propertiesOf } from '../../actors/ring/bucket-table.ts'
import { ownersOf } from '../../actors/ring/ring-view.ts'
import { entriesOf } from '../../model/causal-context.ts'
import { bucketOf, type Key, keyOfText, keyText, partitionOf, positionOf } from '../../model/key.ts'
import type { Siblings } from '../../model/versions/siblings.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import type { MachineOptions, MachineSnapshot } from '../cluster/simulated-cluster.ts'
import { type Act, pick, shuffled } from './act.ts'
import { noticeMs } from './bucket-acts.ts'
import { Expected, without } from './expected.ts'
import { type Operator, ownBuckets, type Snapshots } from './operator.ts'
import { insist, patienceMs, WayBack } from './way-back.ts'

/** A younger snapshot cannot be told from a crash. */
const snapshotAgeMs = 12_000
const restartsDefault = 14
/** Long enough for a host to settle its epochs, even if buckets have five different n. Each shorter run takes a new one. */
const runMs = 6_000
/** A host takes new epochs in its first runs, and then uses them in turn. Other owners may still add their own. */
const youngRuns = 7
const laterPartsMax = 4

/** Copies the disk of each host: while it runs, or stopped in turn. */
export async function takeSnapshots(operator: Operator): Promise<Snapshots> {
  const { site } = operator
  const stops = operator.chance(0.6)
  operator.ports.say(`snapshots of all hosts, ${stops ? 'each stopped in turn' : 'while they run'}`)
  await operator.awaitService()
  site.wait(1_000)
  const machines = new Map<string, MachineSnapshot>()
  for (const host of shuffled(site.hosts, operator.dice)) {
    if (stops) site.cluster.stop(host)
    machines.set(host, site.cluster.backUp(host))
    site.cluster.start(host)
    if (stops) await operator.awaitService()
  }
  site.wait(snapshotAgeMs)
  operator.snapshots = { machines, expected: new Expected(operator.expected) }
  return operator.snapshots
}

/** Puts back the snapshots of one, some or all hosts. Their stops and starts come in any order. */
export async function putBack(operator: Operator): Promise<void> {
  const { site, dice, ports } = operator
  const { cluster, hosts } = site
  const { machines, expected: earlier } = operator.snapshots ?? (await takeSnapshots(operator))
  await operator.write()
  await operator.awaitService()
  const chosen = shuffled(hosts, dice).slice(0, pick([1, 2, hosts.length, hosts.length], dice))
  const endangered = await keysOnlyAt(operator, chosen)
  const stopsAllFirst = operator.chance(0.3)
  for (const host of stopsAllFirst ? [...chosen, ...shuffled(chosen, dice)] : shuffled([...chosen, ...chosen], dice)) {
    const { isRunning } = cluster.machine(host)
    ports.say(`${host} ${isRunning ? 'stops' : 'starts from its snapshot'}`)
    if (isRunning) cluster.stop(host)
    else {
      cluster.restore(host, machines.get(host)!)
      cluster.start(host)
      site.wait(pick([0, 500, noticeMs], dice))
    }
  }
  operator.hasForgotten = true
  const { expected } = operator
  for (const key of endangered) expected.mix(key, earlier)
  if (chosen.length < hosts.length) return
  for (const bucket of operator.buckets) expected.buckets.set(bucket, [expected.properties(bucket), earlier.properties(bucket)])
  // Another datacenter brings back what came later.
  if (stopsAllFirst && cluster.present.every(({ dc }) => dc === 'dc1')) operator.expected = new Expected(earlier)
}

/** One or two machines are gone for good. Each is replaced, removed, or set up again under its name. */
export async function loseHosts(operator: Operator): Promise<void> {
  const { site, dice, ports } = operator
  const { cluster } = site
  await operator.awaitService()
  const gone = shuffled(site.hosts, dice).slice(0, pick([1, 2, 2], dice))
  const at = pick(without(site.hosts, gone), dice)
  await loseMachines(operator, at, gone)
  const way = new WayBack(site, ports.say)
  const remedies = ['replace', 'remove', 'empty disk']
  const usual = pick(remedies, dice)
  let isStaged = false
  for (const host of gone) {
    const remedy = operator.chance(0.7) ? usual : pick(remedies, dice)
    if (remedy === 'remove') await way.remove(at, host)
    else if (remedy === 'replace') {
      const request = {
        change: 'replace',
        host: startNewcomer(operator, { asksFirst: true, zone: site.zoneOf(host) }),
        replaces: host
      } as const
      await way.command(`replace ${host} ${request.host}`, () => site.admin(at, 'plan.stage', request))
      isStaged = true
    } else {
      ports.say(`${host} starts with an empty disk`)
      site.lost.delete(host)
      cluster.wipe(host)
      cluster.start(host)
    }
  }
  if (isStaged) await way.command('commit', () => site.admin(at, 'plan.commit', {}))
  await way.awaitService()
}

/** Kills hosts for good, and waits until `at` considers them down. */
export async function loseMachines(operator: Operator, at: string, gone: readonly string[]): Promise<void> {
  const { site, ports } = operator
  const doomed = new Set(await keysOnlyAt(operator, gone))
  // A former owner that still had a copy would hand it over at some later time, after the model had accepted the loss.
  const hasStrays = (): boolean => site.records(without(site.hosts, gone)).some(([key]) => doomed.has(key))
  if (hasStrays()) site.cluster.simulation.runUntil(() => !hasStrays(), patienceMs, 1_000)
  for (const key of doomed) operator.expected.lose(key)
  operator.snapshots = undefined
  operator.hasForgotten = true
  ports.say(`gone for good: ${gone.join(', ')}`)
  for (const host of gone) {
    site.cluster.kill(host, true)
    site.lost.add(host)
  }
  const isDown = async (): Promise<boolean> =>
    (await site.describe(at)).view.hosts.every(({ name, state }) => !gone.includes(name) || state === 'down')
  for (let polls = 0; polls < 30 && !(await isDown()); polls++) site.wait(2_000)
}

export async function growTo(operator: Operator, hosts: number): Promise<void> {
  while (operator.site.hosts.length < hosts) await launch(operator, false)
}

/** A new host joins while clients work, by itself or by a plan. It may die on the way, and is then removed. */
export async function launch(operator: Operator, dies = operator.chance(0.3)): Promise<void> {
  const { site, ports } = operator
  const at = operator.anyHost()
  const asksFirst = operator.chance(0.5) || site.doNewcomersWait
  const checkLoad = dies ? undefined : ports.startLoad(site.hosts)
  operator.snapshots = undefined
  const host = startNewcomer(operator, { asksFirst })
  if (asksFirst) await admit(operator, at, [host])
  const way = new WayBack(site, ports.say)
  if (dies) {
    site.wait(1_500 * operator.dice.next() ** 2)
    ports.say(`gone for good: ${host}`)
    const endangered = [...operator.keys].filter(key => operator.expected.properties(bucketOf(key)).n === 1)
    for (const key of endangered) operator.expected.lose(key)
    site.cluster.kill(host, true)
    site.lost.add(host)
    site.wait(3 * noticeMs)
    await way.remove(at, host)
  }
  await way.awaitService()
  checkLoad?.()
}

export async function startBystander(operator: Operator, kind: NonNullable<Act['beside']>): Promise<void> {
  const { site, ports } = operator
  const name = addNewcomer(operator, kind === 'spare' ? { asksFirst: true } : { dc: 'dc2' })
  ports.say(`${name} is launched as a ${kind}`)
  site.bystanders.add(name)
  site.cluster.arrive(name)
  site.wait(noticeMs)
  await operator.awaitService()
}

/** Lets hosts in that wait for a plan. */
export async function admit({ site }: Operator, at: string, hosts: readonly string[]): Promise<void> {
  for (const host of hosts) await insist(site, `join ${host}`, () => site.admin(at, 'plan.stage', { change: 'join', host }))
  if (hosts.length > 0) await insist(site, 'commit', () => site.admin(at, 'plan.commit', {}))
}

/** Kills and starts the first owner of a key again and again, and writes the key in each of its runs. */
export async function restartOften(operator: Operator, { times = restartsDefault }: Act): Promise<void> {
  const { site, ports } = operator
  const bucket = pick(Object.keys(ownBuckets), operator.dice)
  const key = keyOfText(bucket, 'aging')
  const element = operator.expected.properties(bucket).type === 'set' ? operator.event() : undefined
  const [host = ''] = (await ownersBy(operator))(key)
  const partsIn = ({ context, versions }: Siblings): number => entriesOf(context) + versions.length
  const parts = (): number =>
    Math.max(...site.records().map(([each, record]) => (each === key ? partsIn(decodeSiblings(record)) : 0)))
  ports.say(`${host} restarts ${times} times without a clean stop`)
  let youngParts = 0
  for (let run = 1; run <= times; run++) {
    site.cluster.kill(host, operator.chance(0.5))
    site.cluster.start(host)
    site.wait(runMs)
    await operator.writeKey(bucket, 'aging', [element ?? operator.event()], host)
    if (run <= youngRuns) youngParts = parts()
  }
  const text = `${keyText(key)} has ${parts()} versions and context entries after ${times} restarts, and had ${youngParts} after ${youngRuns}`
  ports.say(text)
  if (parts() > youngParts + laterPartsMax) ports.check.report('I39', key, text)
}

interface NewcomerOptions extends Pick<MachineOptions, 'asksFirst' | 'dc'> {
  /** Default: the zone with the fewest hosts. */
  readonly zone?: string
}

/** Sets up a machine like the others. Its host starts with `arrive`. */
export function addNewcomer({ site }: Operator, { zone = site.zones[0]!, ...options }: NewcomerOptions): string {
  const { highWater } = site.cluster.machine(site.running[0]!)
  return Object.assign(site.cluster.add({ ...options, hasCome: false }), { settings: { zone }, highWater }).name
}

function startNewcomer(operator: Operator, options: NewcomerOptions): string {
  const { site, ports } = operator
  const name = addNewcomer(operator, options)
  ports.say(`${name} is launched${options.asksFirst === true ? ', and waits' : ''}`)
  site.cluster.arrive(name)
  if (options.asksFirst === true) site.wait(noticeMs)
  return name
}

async function ownersBy(operator: Operator): Promise<(key: Key) => string[]> {
  const { view, table, defaults } = await insist(operator.site, 'status', () => operator.site.describe(operator.anyHost()))
  return key =>
    ownersOf(view, partitionOf(positionOf(key), view.partitions), propertiesOf(table, bucketOf(key), defaults).n).map(
      ({ name }) => name
    )
}

/** The keys that have no owner besides these hosts. */
async function keysOnlyAt(operator: Operator, hosts: readonly string[]): Promise<Key[]> {
  const owners = await ownersBy(operator)
  return [...operator.keys].filter(key => without(owners(key), hosts).length === 0)
}
