import { availableParallelism } from 'node:os'
import { hasFlag } from './flag-value.ts'
import { CpuLimits, shareMin } from './overload/cpu-limits.ts'
import { chosenEvents } from './overload/events.ts'
import { interfaces, type Outcome, Trial } from './overload/trial.ts'
import { median } from './peers/figures.ts'
import type { Bench, Row } from './question.ts'
import { callerKinds, chosenCallers } from './scale/callers.ts'
import { chosenShapes, dataThreadsOf, type Shape } from './scale/shaped-cluster.ts'
import { short } from './targets/judgement.ts'
import { failuresOf } from './targets/paced-load.ts'
import { askTargets, say } from './targets/setting.ts'

/*
 * `node build/bench/overload.js [--quick] [--clusters 3,kv3-flushed] [--callers nats,client,http] [--events 1.5,3,kill,cold,grow]
 * [--share 0.3] [--seconds 12] [--steady 0.7] [--keys N] [--rounds 3] [--warm-up 5] [--json]`
 * Each host, with its nats-server, is limited to `--share` of a core, so that the load takes no CPU from it. That needs Linux, root
 * and cgroups. Without them the benchmark warns, and its rows say `cores_per_host unlimited`.
 *
 * Each round starts a new cluster for each kind of caller, measures its capacity, and runs the events. The default is `1.5,3`.
 * - A number is a flood of that multiple of the capacity.
 * - `kill` kills and restarts one host, and `cold` all hosts, under a load of `--steady` times the capacity.
 * - `grow` adds a host to Carillon during a flood of 1.5.
 *
 * A request is served if it succeeds within a second. Figures are medians of the rounds; `locks_lost` and failures are sums.
 * - `served_percent` is a share of the capacity, or of the load if that is less. `rounds` has it for each round.
 * - `p50_ms` is the median time of the load's successful requests.
 * - `offered` is the multiple that was really sent. It is lower if the callers fall behind, or have no free HTTP connection.
 * - `quiet_…_percent` is the share that is served of a quiet caller's requests, and `health_percent` that of health checks.
 * - `hints`, `hedged_reads` and `writes_to_disk` are for each served request.
 * - `recovery_seconds` is the time after the event until 95 % of the load is served, and after a flood that load is 0.5.
 */

/** Time for measuring the capacity, as a share of `--seconds`. */
const capacityShare = 2 / 3
const shareDefault = 0.3
const steadyDefault = 0.7

interface Measured extends Outcome {
  readonly capacity: number
}

await askTargets('What does a cluster serve in overload, and what do its quiet callers notice?', async (bench, setting) => {
  const { isQuick, rounds } = setting
  const [kinds, events] = [chosenCallers(interfaces), chosenEvents()]
  const seconds = Math.ceil(bench.option('seconds', isQuick ? 1 : 12))
  const steady = bench.option('steady', steadyDefault)
  const keys = hasFlag('--keys') ? Math.ceil(bench.option('keys', 1)) : undefined
  const warmUpSeconds = bench.option('warm-up', isQuick ? 0.3 : 5)
  const shapes = await chosenShapes(bench, isQuick ? '3,kv3' : '3,kv3-flushed')
  const share = await chosenShare(bench, shapes)
  const rows = new Map<string, Measured[]>()
  // The systems take turns, so that all meet the machine in the same state.
  for (let round = 1; round <= rounds; round++) {
    for (const shape of shapes) {
      for (const callers of shape.system === 'Carillon' ? kinds : (['nats'] as const)) {
        const trial = await Trial.start(shape, setting, {
          callers,
          share,
          keys,
          // Each data thread compiles its own code.
          warmUpSeconds: warmUpSeconds * dataThreadsOf(shape),
          capacitySeconds: seconds * capacityShare,
          recoveredSeconds: isQuick ? 1 : 3
        })
        const { capacity } = trial
        const name = `${trial.cluster.name}: ${callerKinds[callers].name}`
        say(`round ${round} of ${rounds}: ${name}: the capacity is ${short(capacity)} requests a second`)
        for (const event of events) {
          for (const [phase, outcome] of Object.entries(await event(trial, { seconds, steady }))) {
            const what = `${name}, ${phase}`
            rows.set(what, [...(rows.get(what) ?? []), { ...outcome, capacity }])
            say(
              `${what}: ${Object.entries(outcome.figures)
                .map(([column, figure]) => `${column} ${short(figure)}`)
                .join(', ')}`
            )
          }
        }
        await trial.stop()
      }
    }
  }
  for (const [what, measured] of rows) bench.row(rowOf(what, measured, share))
})

/** Reads `--share`, and warns if the load can still take CPU from the hosts. @returns undefined if no limits can be set */
async function chosenShare(bench: Bench, shapes: readonly Shape[]): Promise<number | undefined> {
  const share = bench.option('share', shareDefault)
  const cores = availableParallelism()
  if (share < shareMin || share > cores)
    throw new RangeError(`--share is ${share}: use ${shareMin} to ${cores} cores for each host`)
  const reason = await CpuLimits.whyUnavailable()
  if (reason !== undefined) {
    say(`warning: the hosts' CPU cannot be limited (${reason}).`)
    say('The load will take CPU from the hosts, so the figures will be too low. Run this as root, on Linux with cgroups.')
    return undefined
  }
  const hosts = Math.max(...shapes.map(shape => shape.hosts))
  if (hosts * share > cores - 1)
    say(`warning: ${hosts} hosts with ${share} cores each leave less than one of ${cores} cores for the load: lower --share`)
  return share
}

function rowOf(what: string, rounds: readonly Measured[], share: number | undefined): Row {
  const valuesOf = (column: string): number[] => rounds.flatMap(({ figures }) => figures[column] ?? [])
  const cellOf = (column: string): number | string => {
    const values = valuesOf(column).filter(value => !Number.isNaN(value))
    const figure = column === 'locks_lost' ? values.reduce((sum, each) => sum + each, 0) : median(values)
    return figure === Infinity ? 'timed out' : figure
  }
  return {
    what,
    ...Object.fromEntries(Object.keys(rounds[0]!.figures).map(column => [column, cellOf(column)])),
    rounds: valuesOf('served_percent').map(short).join(' ') || undefined,
    capacity_per_second: median(rounds.map(({ capacity }) => capacity)),
    cores_per_host: share ?? 'unlimited',
    ...failuresOf(rounds.flatMap(({ tallies }) => tallies))
  }
}
