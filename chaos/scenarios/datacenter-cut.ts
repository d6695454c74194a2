import { setTimeout as wait } from 'node:timers/promises'
import { DatacenterLoad } from '../datacenter-load.ts'
import { bothEqualMsMax, checkEachQuorum, checkNothingOwed, debtsOf, linksBetween } from '../datacenters.ts'
import { checkHealed, type Stage } from '../scenario.ts'

const calmMs = 10_000
const graceMs = 2_000
const afterMs = 5_000

/**
 * The link between two datacenters is cut for `--minutes` while both receive writes. Each continues to serve requests. Requests
 * that need both are refused, and name the missing datacenter. A minute after the link returns, all replicas of both are equal,
 * and nothing is lost.
 */
export async function datacenterCut(stage: Stage): Promise<void> {
  const { cluster, report, options } = stage
  const [one, other] = cluster.datacenters as [string, string]
  const load = await DatacenterLoad.start(stage, 'clients')
  await wait(calmMs)
  load.phase('before', false)
  const links = linksBetween(cluster)
  await cluster.network?.cut(links)
  report.say(`${one} and ${other} cannot reach each other any more`)
  const untilMs = performance.now() + options.minutes * 60_000
  await Promise.all([checkEachQuorum(stage, one, other, false), checkEachQuorum(stage, other, one, false), wait(graceMs)])
  load.phase('first seconds of the cut', false)
  await wait(Math.max(graceMs, untilMs - performance.now()))
  await Promise.all([checkEachQuorum(stage, one, other, true), checkEachQuorum(stage, other, one, true)])
  load.phase('cut', true)
  report.figure('owed when it heals', await debtsOf(cluster))
  await cluster.network?.reconnect(links)
  const healedMs = performance.now()
  report.say(`the link is back`)
  const settledMs = await cluster.settled()
  await wait(afterMs)
  load.phase('after the cut', true)
  await load.stop()
  report.figure('found together', { after_ms: Math.round(settledMs) })
  await Promise.all([checkNothingOwed(stage, healedMs), checkHealed(stage, { sinceMs: healedMs, limitMs: bothEqualMsMax })])
}
