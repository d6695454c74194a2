import { cpus, release, totalmem, type } from 'node:os'
import { benchPlan, type BenchOptions, type BenchPlan } from './bench-options.ts'
import { storeInitialValues } from './initial-values.ts'
import { loadClock, type Work } from './load.ts'
import { OpenedTargets, openOwn, openPeers } from './opening.ts'
import { ratiosOf } from './ratios.ts'
import type { BenchReport, Machine } from './report.ts'
import { measureInTurns, type Contender, type RoundsPlan } from './rounds.ts'
import { rowOf, type BenchRow } from './row.ts'
import { measureSustained } from './sustained.ts'
import type { RowOperation, SkippedPeer, Target, TargetMode } from './target.ts'
import { judgedTargets } from './targets.ts'
import { keysOf, uniformKeys, valuesOf, zipfKeys } from './workload.ts'

export type { BenchReport } from './report.ts'
export type { BenchOptions } from './bench-options.ts'

/** Time limit for starting all systems and measuring them in a quick run. Stopping them takes the rest of the two minutes. */
const quickRunMsMax = 105_000
/** Longest wait in a quick run for all systems to become idle before a round. */
const quickIdleWaitMsMax = 500

/**
 * Measure a cluster, and its peers if there are any. Each operation runs at each load for several rounds, in turns. The report
 * has the round of median throughput.
 * @throws {StoreError} an option is invalid, or the cluster does not answer; everything that was started is stopped first
 */
export async function runBench(options: BenchOptions): Promise<BenchReport> {
  const plan = benchPlan(options)
  const endMs = plan.run === 'quick' ? loadClock.now() + quickRunMsMax : undefined
  const { peers = {}, signal, onProgress = () => {} } = options
  const opened = new OpenedTargets()
  const rows: BenchRow[] = []
  let skipped: readonly SkippedPeer[] = []
  try {
    await openOwn(options, plan, opened)
    skipped = await openPeers(
      peers,
      { keys: plan.keys, valueBytes: plan.valueBytes, doors: plan.doors, signal },
      opened,
      onProgress
    )
    const refusing = await measure(opened.targets, plan, options, rows, endMs)
    skipped = [...skipped, ...refusing]
  } finally {
    await opened.close()
  }
  const skippedNames = new Set(skipped.map(each => each.peer))
  const targets = opened.targets.filter(({ name }) => !skippedNames.has(name))
  const hasPeers = Object.keys(peers).length > 0
  const ordered = sortedByOperation(rows, plan)
  // The targets apply only to rounds.
  const judged = plan.run === 'sustained' ? [] : judgedTargets(ordered, plan.valueBytes, skipped, plan.doors)
  return {
    run: plan.run,
    machine: machineOf(),
    value_bytes: plan.valueBytes,
    keys: plan.keys,
    zipf: plan.zipf,
    seconds: plan.seconds,
    rounds: plan.rounds,
    systems: targets.map(({ name, version, less }) => ({ system: name, version, less })),
    rows: ordered,
    ...(hasPeers ? { skipped, ratios: ratiosOf(ordered), targets: judged } : {})
  }
}

/**
 * Store the initial values, then measure all systems at one load after the other.
 * @param rows receives each row as it is complete
 * @param endMs when a quick run should end, by the load's clock
 * @returns peers that refused the initial values
 */
async function measure(
  opened: readonly Target[],
  plan: BenchPlan,
  options: BenchOptions,
  rows: BenchRow[],
  endMs: number | undefined
): Promise<readonly SkippedPeer[]> {
  const stopped = () => options.signal?.aborted === true
  const onProgress = options.onProgress ?? (() => {})
  const random = Math.random
  const keys = keysOf(plan.keys)
  const value = valuesOf(plan.valueBytes, random)
  const choose = plan.zipf === 0 ? uniformKeys(plan.keys, random) : zipfKeys(plan.keys, plan.zipf, random)
  const { ready: targets, skipped } = await storeInitialValues(opened, { keys, value, onProgress, stopped })
  const workOf = (mode: TargetMode, op: RowOperation): Work | undefined => {
    const put = mode.put && (() => mode.put!(keys[choose()]!, value()))
    const get = mode.get && (() => mode.get!(keys[choose()]!))
    const mixed = put && get && (() => (random() < plan.readShare ? get() : put()))
    const request = mode.request && (() => mode.request!(value()))
    return { put, get, mixed, request }[op]
  }
  const isSustained = plan.run === 'sustained'
  const loads = loadsOf(plan)
  for (const [loadIndex, { in_flight: inFlight, rate }] of loads.entries()) {
    if (stopped()) break
    const ops: readonly RowOperation[] = inFlight === 1 ? [...plan.ops, 'request'] : plan.ops
    const contenders: Contender[] = []
    for (const op of ops) {
      for (const target of targets) {
        for (const mode of isSustained ? firstOfEachDoor(target.modes) : target.modes) {
          const work = workOf(mode, op)
          if (work !== undefined) contenders.push({ target, mode, op, work })
        }
      }
    }
    const { rounds, seconds, warmUpSeconds } = plan
    const load = { inFlight: inFlight ?? 1, rate: rate ?? 0, seconds }
    const loadName = inFlight === null ? `${rate} per second` : `${inFlight} in flight`
    if (loadIndex === 0) {
      const own = contenders.filter(({ target }) => target.name === 'carillon')
      await measureInTurns(own, { rounds: 0, warmUpSeconds: options.warmHostsSeconds ?? 0, load, loadName }, onProgress, stopped)
    }
    const measured = isSustained
      ? await measureSustained(contenders, { load, loadName }, onProgress, stopped)
      : await measureInTurns(
          contenders,
          { rounds, warmUpSeconds, load, loadName, ...shareOfTime(endMs, loads.length - loadIndex) },
          onProgress,
          stopped
        )
    for (const [index, { target, mode, op }] of contenders.entries()) {
      const roundsOfRow = measured[index]!
      if (roundsOfRow.length === 0) continue
      const { name, door, promise, promised } = mode
      rows.push(rowOf({ system: target.name, door, mode: name, promise, promised, op, in_flight: inFlight, rate }, roundsOfRow))
    }
  }
  return skipped
}

function loadsOf({ inFlight, rate, alsoRate }: BenchPlan): readonly Pick<BenchRow, 'in_flight' | 'rate'>[] {
  const closed = rate > 0 ? [] : inFlight.map(number => ({ in_flight: number, rate: null }))
  return [...closed, ...[rate, alsoRate].filter(each => each > 0).map(each => ({ in_flight: null, rate: each }))]
}

function firstOfEachDoor(modes: readonly TargetMode[]): readonly TargetMode[] {
  return modes.filter(mode => mode === modes.find(({ door }) => door === mode.door))
}

/** Divides the remaining time of a quick run evenly among the remaining loads. */
function shareOfTime(endMs: number | undefined, loadsLeft: number): Pick<RoundsPlan, 'endMs' | 'idleWaitMsMax'> {
  if (endMs === undefined) return {}
  const nowMs = loadClock.now()
  return { endMs: nowMs + (endMs - nowMs) / loadsLeft, idleWaitMsMax: quickIdleWaitMsMax }
}

/** Group the rows by operation. Within a group they stay in the order of the loads, with all systems at a load together. */
function sortedByOperation(rows: readonly BenchRow[], plan: BenchPlan): BenchRow[] {
  const ops: readonly RowOperation[] = [...plan.ops, 'request']
  return rows.toSorted((a, b) => ops.indexOf(a.op) - ops.indexOf(b.op))
}

function machineOf(): Machine {
  const all = cpus()
  return {
    cpu: all[0]?.model.trim() ?? 'unknown',
    cores: all.length,
    memory_gb: Math.round(totalmem() / 2 ** 30),
    os: `${type()} ${release()}`,
    node: process.versions.node
  }
}
