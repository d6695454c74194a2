import { randomBytes } from 'node:crypto'
import { setTimeout as wait } from 'node:timers/promises'
import { connect } from '../../api/client/client.ts'
import { hangMs, withSlowDisk } from '../../bench/targets/slow-disk.ts'
import { carillonPath } from '../../deploy/host-process.ts'
import type { ClusterHealth } from '../../ops/cluster/cluster-health.ts'
import { limits } from '../../model/limits.ts'
import { CallLoad, type CallTallies } from '../call-load.ts'
import type { ChaosHost } from '../chaos-host.ts'
import { leaveByPlan } from '../plans.ts'
import type { Report } from '../report.ts'
import { type Scenario, type Stage, withStore } from '../scenario.ts'
import { eachOf, run } from '../shell.ts'
import { Tally } from '../tally.ts'
import { codeOf } from '../workload.ts'

const calmMs = 4_000
/** Calls that begin so soon after the fault may fail. */
const graceMs = 5_000
const phaseMs = 10_000
const fillMsMax = 180_000
const leaveMsMax = 300_000
const ttlSeconds = 86_400
const lookMs = 250
const fillerBytes = 256 * 1024
const fillersPerRound = 64
const fillersAtATime = 1

/** Large values fill a memory table within seconds. */
export const illDiskFlags = { 'pair-bytes-max': 2 * fillerBytes }
/** Room for the memory tables of eight threads, in the log and in the table. The images are sparse. */
export const illDiskMegabytes = 8_192

export const hangingDisk: Scenario = stage => illDisk(stage, hangMs)
export const slowDisk: Scenario = stage => illDisk(stage, 500, changeAndLeave)

/** Begins a phase of the load. */
type Begin = (name: string) => CallTallies

/**
 * The disk of the last host delays each flush, and later that host's memory table is full. From `graceMs` on, no call at the other
 * hosts may fail, and `carillon status` has to name the host. No held lock may be lost at any time.
 * @param last further phases, while the disk is still ill
 */
async function illDisk(
  stage: Stage,
  delayMs: number,
  last?: (stage: Stage, ill: ChaosHost, begin: Begin) => Promise<void>
): Promise<void> {
  const { cluster, report } = stage
  const [ill, healthy] = [cluster.hosts.at(-1)!, cluster.hosts.slice(0, -1)]
  // The first request for metrics is slow.
  await ill.metrics()
  const load = await CallLoad.start(healthy)
  report.onEnd(() => load.stop())
  const phases: { name: string; mayFail: boolean; tallies: CallTallies }[] = []
  const begin = (name: string, mayFail = false): CallTallies => {
    const tallies = load.phase()
    report.say(`phase: ${name}`)
    phases.push({ name, mayFail, tallies })
    return tallies
  }
  begin('before')
  await wait(calmMs)
  begin('first seconds', true)
  await withSlowDisk(ill.pid!, delayMs, async () => {
    await wait(graceMs)
    begin('ill disk')
    await Promise.all([checkStatus(report, 'ill disk', healthy[0]!, ill), wait(phaseMs)])
    const filling = begin('filling its memory')
    filling.set('large put', await fillMemory(stage, healthy[0]!, ill))
    begin('full memory')
    await Promise.all([checkStatus(report, 'full memory', healthy[0]!, ill), wait(phaseMs)])
    await last?.(stage, ill, begin)
    await load.stop()
  })
  for (const { name, mayFail, tallies } of phases) checkCalls(report, name, tallies, mayFail)
  report.figure('locks', { held: load.heldLocks, lost: load.lostLocks.length })
  if (load.lostLocks.length > 0) report.violate(`held locks were lost: ${load.lostLocks.join(', ')}`)
  if (ill.starts > 1) report.violate(`${ill.name} restarted, which ended the fault early`)
  await cluster.settled()
}

/** A bucket is changed, and then the slow host leaves. It has to save both, and must not be taken for down meanwhile. */
async function changeAndLeave(stage: Stage, slow: ChaosHost, begin: Begin): Promise<void> {
  const { cluster, report, random } = stage
  const witness = cluster.hosts[0]!
  const states = new Set<string>()
  const stop = new AbortController()
  const watch = async (): Promise<void> => {
    for (; !stop.signal.aborted; await wait(lookMs)) {
      const state = (await cluster.viewOf(witness))?.hosts.find(({ name }) => name === slow.name)?.state
      if (state !== undefined) states.add(state)
    }
  }
  const watching = watch()
  try {
    begin('change of a bucket')
    await withStore(stage, store => store.bucket('values').configure({ ttl: ttlSeconds }))
    await wait(phaseMs)
    const { ttl } = await slow.ask<{ ttl: number }>('/api/v1/buckets/values', graceMs)
    if (ttl !== ttlSeconds) report.violate(`${slow.name} does not use the change of a bucket after ${phaseMs / 1_000} s`)
    begin('leave')
    const tookMs = await leaveByPlan(cluster, [slow], random.fork('leave'), leaveMsMax)
    cluster.members = cluster.members.filter(host => host !== slow)
    report.figure('slow host', { states: [...states], left_after_s: Math.round(tookMs / 1_000) })
  } finally {
    stop.abort()
    await watching
  }
  if (states.has('down')) report.violate(`${slow.name} was taken for down, although its disk is only slow`)
}

function checkCalls(report: Report, phase: string, tallies: CallTallies, mayFail: boolean): void {
  const kinds = [...tallies].sort(([one], [other]) => one.localeCompare(other))
  const failing = kinds.filter(([, { failed }]) => failed > 0)
  report.figure(phase, {
    calls: kinds.reduce((sum, [, { operations }]) => sum + operations, 0),
    failed: Object.fromEntries(failing.map(([kind, { failed }]) => [kind, failed])),
    p99_ms: Object.fromEntries(kinds.map(([kind, tally]) => [kind, Math.round(tally.percentile(0.99))]))
  })
  if (mayFail) return
  for (const [kind, { failed, operations, reasons }] of failing)
    report.violate(`${phase}: ${kind}: ${failed} of ${operations} calls failed at healthy hosts, the first with: ${reasons[0]}`)
}

async function checkStatus(report: Report, phase: string, witness: ChaosHost, ill: ChaosHost): Promise<void> {
  const output = await run(process.execPath, carillonPath, 'status', '--json', '--servers', witness.nats)
  const { reasons } = JSON.parse(output) as ClusterHealth
  report.figure(`status, ${phase}`, reasons)
  if (!reasons.some(({ host }) => host === ill.name)) report.violate(`${phase}: status does not name ${ill.name}`)
  for (const { host, detail } of reasons)
    if (host !== ill.name) report.violate(`${phase}: status blames a healthy host: ${detail}`)
}

/** Writes large values until the memory tables of the ill host are full. @returns the results of these writes */
async function fillMemory({ cluster, report, options }: Stage, witness: ChaosHost, ill: ChaosHost): Promise<Tally> {
  const store = await connect({ servers: witness.nats })
  const tally = new Tally()
  const fullBytes = options.threads * limits.memoryTableBytesMax
  const endMs = performance.now() + fillMsMax
  let [bytes, keys] = [0, 0]
  const write = async (): Promise<void> => {
    const startMs = performance.now()
    try {
      await store.bucket('filler').put(`k${keys++}`, randomBytes(fillerBytes))
      tally.success(startMs)
    } catch (error) {
      tally.failure(codeOf(error), startMs, (error as Error).message)
    }
  }
  const isDown = async (): Promise<boolean> =>
    (await cluster.viewOf(witness))?.hosts.find(({ name }) => name === ill.name)?.state === 'down'
  // If the host takes a third of the writes or more, this is enough.
  const keysMax = (3 * fullBytes) / fillerBytes
  while (bytes < fullBytes && tally.operations < keysMax && performance.now() < endMs) {
    await eachOf(Array.from({ length: fillersPerRound }), fillersAtATime, write)
    // The ill host does not have to answer each time.
    const metric = await ill.metrics().catch(() => undefined)
    bytes = metric?.('memory_table_bytes') ?? bytes
    // A host that is considered down gets no more writes.
    if (metric === undefined && (await isDown())) break
  }
  await store.close()
  report.figure('memory table', { bytes, limit: fullBytes, written: keys * fillerBytes })
  if (bytes < fullBytes) report.violate(`the memory table of ${ill.name} was never seen full, so that case was not tested`)
  return tally
}
