import { setTimeout as wait } from 'node:timers/promises'
import { DatacenterLoad } from '../datacenter-load.ts'
import { bothEqualMsMax, checkEachQuorum, checkNothingOwed } from '../datacenters.ts'
import { storeKnown, watchKnown } from '../known-keys.ts'
import { checkHealed, type Stage } from '../scenario.ts'
import { contentsOf } from '../stores.ts'
import { workloadKey } from '../load-client.ts'
import { registers } from '../workload.ts'

const calmMs = 5_000
const graceMs = 2_000
const awayMs = 15_000
const afterMs = 5_000
/**
 * Time from the start of the last host of a replaced datacenter until all hosts see all as up. The datacenter is founded, and its
 * hosts join one by one.
 */
const foundedMsMax = 300_000
const quorum = 2

/**
 * All hosts of a datacenter lose their power at the same moment while both receive writes. They return with their disks, and
 * nothing is lost. Then, once it owes no writes, the datacenter is replaced by an empty one of the same name, which copies its
 * data from the other. The other one serves requests throughout. This is done for the last datacenter and for the first, which
 * founded the cluster.
 */
export async function datacenterLost(stage: Stage): Promise<void> {
  const { cluster, report, options } = stage
  await storeKnown(stage)
  for (let round = 1; round <= options.rounds && report.violations.length === 0; round++) {
    const lost = cluster.datacenters.at(round % 2 === 1 ? -1 : 0)!
    const other = cluster.datacenters.find(dc => dc !== lost)!
    await losePower(stage, round, lost, other)
    if (report.violations.length === 0) await replaceDatacenter(stage, round, lost, other)
  }
}

async function losePower(stage: Stage, round: number, lost: string, other: string): Promise<void> {
  const { cluster, report } = stage
  const hosts = cluster.hostsOf(lost)
  const load = await DatacenterLoad.start(stage, `power ${round}`)
  await wait(calmMs)
  load.phase(`round ${round}: before`, false)
  report.say(`round ${round}: the power of all hosts of ${lost} fails`)
  await cluster.loseHosts(hosts)
  await checkDisks(stage, lost)
  await wait(awayMs)
  await checkEachQuorum(stage, other, lost, true)
  load.phase(`round ${round}: without power in ${lost}`, true)
  for (const host of hosts) host.up()
  const settledMs = await cluster.settled()
  const healedMs = performance.now()
  report.say(`round ${round}: ${lost} is up again, with its disks, after ${(settledMs / 1000).toFixed(1)} s`)
  await wait(graceMs)
  load.phase(`round ${round}: ${lost} comes back`, true)
  await wait(afterMs)
  await load.stop([lost])
  await Promise.all([checkNothingOwed(stage, healedMs), checkHealed(stage, { sinceMs: healedMs, limitMs: bothEqualMsMax })])
}

/** I1 for a datacenter whose hosts are down: compares its disks with what its own clients were told. */
async function checkDisks({ cluster, directory, ledger, report }: Stage, dc: string): Promise<void> {
  const registered = [...registers].flatMap(([key, { acknowledged }]) =>
    key.startsWith(`${dc}-`) ? [{ key, acknowledged }] : []
  )
  const disks: ReadonlyMap<string, readonly string[]>[] = []
  for (const host of cluster.hostsOf(dc)) {
    const { values, damage } = await contentsOf(host, directory)
    disks.push(values)
    report.violate(...damage.map(each => `I1: ${each}`))
  }
  const lacking = ledger.underReplicated(disks, quorum, `${dc}-set-`)
  report.violate(...lacking)
  for (const { key, acknowledged } of registered) {
    const values = disks.map(disk => Math.max(0, ...(disk.get(workloadKey('register', key)) ?? []).map(Number)))
    if (values.filter(value => value >= acknowledged).length < quorum)
      report.violate(`I1: ${acknowledged} of register ${key} was acknowledged as flushed, and disks have ${values.join(', ')}`)
  }
  report.figure(`disks of ${dc}`, { registers: registered.length, lacking: lacking.length })
}

/** The datacenter must not owe any writes, since they would be lost with its disks. So no client uses it in this phase. */
async function replaceDatacenter(stage: Stage, round: number, lost: string, other: string): Promise<void> {
  const { cluster, report } = stage
  const hosts = cluster.hostsOf(lost)
  const load = await DatacenterLoad.start(stage, `replaced ${round}`, [other])
  await wait(calmMs)
  report.say(`round ${round}: all of ${lost} is lost, disks and all`)
  load.phase(`round ${round}: before the loss`, true)
  await cluster.loseHosts(hosts)
  await wait(awayMs)
  load.phase(`round ${round}: ${lost} is lost`, true)
  cluster.replaceByEmpty(hosts)
  const startMs = performance.now()
  for (const host of hosts) host.up()
  const watch = watchKnown(stage, hosts)
  await cluster.settled(cluster.hosts, foundedMsMax)
  const healedMs = performance.now()
  report.figure(`round ${round}: ${lost} is founded again`, { all_up_after_ms: Math.round(healedMs - startMs) })
  load.phase(`round ${round}: ${lost} is founded again`, true)
  await wait(afterMs)
  load.phase(`round ${round}: ${lost} is back`, true)
  await load.stop()
  report.figure(`round ${round}: reads of ${lost} meanwhile`, await watch.stop())
  await Promise.all([checkNothingOwed(stage, healedMs), checkHealed(stage, { sinceMs: healedMs, limitMs: bothEqualMsMax })])
}
