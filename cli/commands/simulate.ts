import { readFile, writeFile } from 'node:fs/promises'
import { availableParallelism } from 'node:os'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { interruptible } from '../interruption.ts'
import { refuseUnused, wholeOption } from '../options.ts'
import { startProgress } from '../text/progress.ts'
import { CommandFailure, type Terminal, UsageError } from '../terminal.ts'
import { textOfFileBytes } from '../../api/file-text.ts'
import { SeededRandom, systemRandom } from '../../runtime/random.ts'
import { type DenseKind, denseKinds } from '../../simulation/dense/dense-scenario.ts'
import { type PeriodChoice, periodChoices } from '../../simulation/drawn-periods.ts'
import { type FaultKind, faultKinds } from '../../simulation/faults/fault-plan.ts'
import { type ActKind, actKinds } from '../../simulation/operator/act.ts'
import { type Outcome, runWithOperator } from '../../simulation/run.ts'
import {
  courseNames,
  type CourseName,
  drawScenario,
  type Feature,
  featureNames,
  type Scenario,
  type ScenarioOptions,
  simulatedThreadsMax
} from '../../simulation/scenario.ts'
import { runSeeds } from '../../simulation/seed-pool.ts'
import { TraceLog } from '../../simulation/trace-log.ts'
import {
  consistentWorkload,
  lockWorkload,
  type WorkloadChoice,
  workloadChoices,
  type WorkloadName
} from '../../simulation/clients/workload.ts'
import { describe, printShrunk, reportOf, undecidedText } from '../text/simulation-report.ts'
import { type Placement, placements } from '../../model/ring/teams.ts'

interface Flags {
  readonly seed?: number
  readonly seeds?: readonly [number, number]
  readonly runs?: number
  /** Lowest and highest number of hosts. */
  readonly hosts?: readonly [number, number]
  readonly dataThreads?: readonly [number, number]
  readonly datacenters: number
  readonly placement?: Placement
  readonly periods?: PeriodChoice
  readonly minutes: number
  readonly clients: number
  readonly operations?: number
  readonly pause?: number
  readonly faults: readonly FaultKind[]
  readonly workload: readonly WorkloadChoice[]
  readonly acts?: readonly ActKind[]
  readonly with?: readonly Feature[]
  readonly course?: CourseName
  readonly slowScans?: boolean
  readonly consumers?: boolean
  readonly jobs?: boolean
  readonly slowHosts?: boolean
  readonly outages?: boolean
  readonly ringChanges?: string
  readonly dense?: readonly DenseKind[]
  readonly threads: number
  readonly scenario?: string
  readonly shrink?: boolean
  readonly trace?: string
  readonly replay?: string
  readonly until?: number
  readonly actor?: string
  readonly json?: boolean
}

const seedMax = Number.MAX_SAFE_INTEGER
const seedDrawn = 1_000_000_000
const hostsMax = 32
const clientsMax = 64
const pauseMsMax = 3_600_000
const minutesMax = 10_000
const runsMax = 10_000_000
const failuresShown = 10
/** Options from which a scenario is drawn. */
const drawingFlags = [
  ...['--seed', '--hosts', '--data-threads', '--datacenters', '--minutes', '--clients'],
  ...['--operations', '--pause', '--faults', '--acts', '--workload', '--with', '--course', '--slow-scans', '--periods']
]

export const notes = `
The exit status is 1 if an invariant was violated, or if a replay differs.

--json prints {seed, events, operations, acknowledged, refused, indeterminate, undecided, trace_hash, healed_ms, violations:
[{invariant, at_ms, key, text}]}. undecided is the number of keys in consistent buckets whose histories have too many possible
orderings to check; it should be 0. --course adds course: {grown_ms, shrunk_ms, under_load}. With several runs, the output is
{runs, events, operations, acknowledged, undecided, seconds, failures}, and --course adds the count under_load.

--consumers --json prints a line for each run: {seed, events, writes, calls, gaps, trace_hash, violations}. With --jobs, parked
replaces gaps. With --slow-hosts, the line has excused, and failed, which counts the remaining failures by kind of call. With
--outages, it has refused, which counts the writes refused for lack of disk space.

--dense --json prints {runs, events, calls, branches, failures: [{seed, kind, trace_hash, violations}]}. branches counts how
often the runs reached each rare branch of the code.

--ring-changes --json prints {runs, failures: [{case, invariant, text}]}.

--replay --json prints {host, release, began, seconds, ended, steps, skipped, differences, crashes, violations,
first_differences, first_violations, states}.`

export function define(command: Command, terminal: Terminal): void {
  command
    .description(
      'Simulate whole clusters by running the real actors on virtual time, inject faults chosen by the seed, and check the invariants. The same seed always produces the same history.'
    )
    .addOption(wholeOption('--seed <SEED>', 'seed of the run (default: a random seed, which is printed)', 0, seedMax))
    .addOption(new Option('--seeds <FROM..TO>', 'run once for each seed in this range').argParser(rangeOf))
    .addOption(wholeOption('--runs <N>', 'number of runs, with consecutive seeds starting at --seed', 1, runsMax))
    .addOption(
      new Option(
        '--hosts <N>',
        'initial number of hosts; with a range such as 3..7, the seed chooses (default: 5, or 3 with --course)'
      ).argParser(text => countsOf(text, hostsMax))
    )
    .addOption(dataThreadsOption())
    .addOption(new Option('--placement <NAME>', 'placement of the replicas (default: teams)').choices(placements))
    .addOption(periodsOption())
    .addOption(
      wholeOption('--datacenters <N>', 'number of datacenters, each with --hosts hosts and its own ring', 1, 4).default(1)
    )
    .addOption(
      new Option('--minutes <M>', 'minutes of virtual time with clients and faults, before the cluster is healed and checked')
        .default(5)
        .argParser(minutesOf)
    )
    .addOption(wholeOption('--clients <N>', 'number of clients, each with one operation at a time', 1, clientsMax).default(6))
    .addOption(
      wholeOption('--operations <N>', 'maximum number of operations per client (default: as many as time allows)', 1, seedMax)
    )
    .addOption(
      wholeOption('--pause <MS>', 'mean pause between a client’s operations, in milliseconds (default: 60)', 1, pauseMsMax)
    )
    .addOption(
      new Option('--faults <KINDS>', `all, none, or any of ${faultKinds.join(', ')}, separated by commas`)
        .default(faultKinds, 'all')
        .argParser(text => kindsOf(faultKinds, text))
    )
    .addOption(actsOption())
    .addOption(
      new Option('--workload <NAMES>', `any of ${workloadChoices.join(', ')}, separated by commas; clients take turns`)
        .default(workloadChoices, 'all')
        .argParser(workloadsOf)
    )
    .addOption(featuresOption())
    .addOption(courseOption())
  addKindOptions(command)
    .addOption(
      wholeOption('--threads <N>', 'number of runs to execute in parallel', 1, 256).default(
        availableParallelism(),
        'one per core'
      )
    )
    .addOption(new Option('--scenario <FILE>', 'run a scenario that --shrink printed, instead of one generated from a seed'))
    .addOption(new Option('--shrink', 'reduce a failing scenario to the smallest that still fails, and print it'))
    .addOption(new Option('--trace <FILE>', 'write every message and fault of the run to this file, in order'))
    .addOption(new Option('--replay <FILE>', 'replay a recording made by carillon record, and compare the results'))
    .addOption(wholeOption('--until <SECONDS>', 'with --replay: stop at this time, and print the state of each actor', 0, 86_400))
    .addOption(new Option('--actor <NAME>', 'with --replay: replay only this actor, and print its full state'))
    .option('--json', 'print the output as JSON')
    .action((flags: Flags) => {
      refuseUnusedFlags(command, flags)
      return simulate(terminal, flags)
    })
}

function refuseUnusedFlags(command: Command, flags: Flags): void {
  const programFlags = ['--consumers', '--jobs', '--slow-hosts', '--outages']
  const ofSeeds = [...drawingFlags, '--seeds', '--runs', '--scenario', '--shrink', ...programFlags]
  if (flags.dense !== undefined) {
    const others = ofSeeds.filter(flag => !['--seed', '--seeds', '--runs'].includes(flag))
    refuseUnused(command, [...others, '--placement', '--ring-changes', '--replay'], 'with --dense')
  }
  if (flags.replay !== undefined) refuseUnused(command, [...ofSeeds, '--ring-changes', '--placement'], 'with --replay')
  if (flags.ringChanges !== undefined) refuseUnused(command, ofSeeds, 'with --ring-changes')
  if (flags.slowScans === true) refuseUnused(command, ['--acts'], 'with --slow-scans')
  const programs = programsOf(flags)
  if (programs !== undefined) {
    const own = { consumers: ['--periods'], jobs: ['--periods', '--hosts'], 'slow-hosts': [], outages: [] }[programs]
    const others = programFlags.filter(flag => flag !== `--${programs}`)
    const drawn = drawingFlags.filter(flag => !['--seed', '--data-threads', ...own].includes(flag))
    refuseUnused(command, [...others, ...drawn, '--threads', '--scenario', '--shrink'], `with --${programs}`)
  }
  if (flags.scenario !== undefined) refuseUnused(command, [...drawingFlags, '--placement'], 'with --scenario')
  if (flags.seeds !== undefined) refuseUnused(command, ['--seed', '--runs'], 'with --seeds')
}

function programsOf(flags: Flags): 'consumers' | 'jobs' | 'slow-hosts' | 'outages' | undefined {
  if (flags.slowHosts === true) return 'slow-hosts'
  return (['consumers', 'jobs', 'outages'] as const).find(kind => flags[kind] === true)
}

/** Adds the options that choose another kind of run. */
function addKindOptions(command: Command): Command {
  return command
    .option(
      '--slow-scans',
      'make the replicas of one partition differ and take up to three minutes to scan, and kill repair exchanges; no operator actions are run'
    )
    .option('--consumers', 'simulate consumers of feeds and groups instead; the seed chooses the hosts, the load and the faults')
    .option(
      '--jobs',
      'simulate job writers and workers instead; the seed chooses the load, the faults and, without --hosts, the hosts'
    )
    .option('--slow-hosts', 'simulate every kind of call with slow disks, hosts and links instead; the seed chooses the cluster')
    .option(
      '--outages',
      'simulate an outage of one of three hosts instead, long enough to fill the other hosts’ disks; the seed chooses the rest'
    )
    .addOption(denseOption())
    .option(
      '--ring-changes <SCOPE>',
      'inject each fault at each step of a ring change instead; SCOPE is small, all, a list of kinds, or a single case'
    )
}

function dataThreadsOption(): Option {
  const text =
    'number of data threads per host; with a range such as 1..8, the seed chooses (default: 1 or 2, and 1 with --jobs or --outages)'
  return new Option('--data-threads <N>', text).argParser(counts => countsOf(counts, simulatedThreadsMax))
}

function denseOption(): Option {
  const text = `simulate short runs instead, in which purges, expiry and repairs race with requests: all, or any of ${denseKinds.join(', ')}`
  return new Option('--dense [KINDS]', text).preset('all').argParser(names => {
    const isKnown = names === 'all' || names.split(',').every(word => denseKinds.some(kind => kind === word.trim()))
    if (!isKnown) throw new InvalidArgumentError(`Expected all, or any of ${denseKinds.join(', ')}.`)
    return kindsOf(denseKinds, names)
  })
}

function periodsOption(): Option {
  const text =
    'how often purges, erasures and repairs run: at intervals drawn from the seed, or at the intervals of a real host (default: drawn)'
  return new Option('--periods <KIND>', text).choices(periodChoices)
}

function featuresOption(): Option {
  const text = `features to enable in every run: all, or any of ${featureNames.join(', ')} (default: chosen by the seed)`
  return new Option('--with <FEATURES>', text).argParser(names => kindsOf(featureNames, names))
}

function courseOption(): Option {
  const text =
    'membership changes during the faults: with resize, two hosts join and two leave; with team, three join and three leave. One run in four has no faults'
  return new Option('--course <NAME>', text).choices(courseNames)
}

function actsOption(): Option {
  const text = `operator actions to simulate after the faults: all, none, or any of ${actKinds.join(', ')}`
  return new Option('--acts <KINDS>', `${text} (default: all, in runs with all faults and one datacenter)`).argParser(kinds =>
    kindsOf(actKinds, kinds)
  )
}

async function simulate(terminal: Terminal, flags: Flags): Promise<void> {
  const { replay } = flags
  if (replay !== undefined) {
    const { replayRecording } = await import('../replay.ts')
    return replayRecording(terminal, { ...flags, replay })
  }
  if (flags.until !== undefined || flags.actor !== undefined)
    throw new UsageError('--until and --actor apply only to a recording: specify one with --replay')
  if (flags.ringChanges !== undefined) {
    const { simulateRingChanges } = await import('../ring-simulation.ts')
    return simulateRingChanges(terminal, flags.ringChanges, flags)
  }
  if (flags.course !== undefined && flags.datacenters > 1)
    throw new UsageError('--course supports a single datacenter: remove --datacenters')
  if ((flags.acts ?? []).length > 0 && flags.datacenters > 1)
    throw new UsageError('--acts supports a single datacenter: remove --datacenters')
  if (flags.with?.includes('healing') === true && (flags.course !== undefined || !flags.faults.includes('outage')))
    throw new UsageError(
      '--with healing requires the outage fault, and cannot be used with --course: include outage in --faults, and leave out --course'
    )
  const seed = flags.seed ?? systemRandom().below(seedDrawn)
  const programs = programsOf(flags)
  if (flags.dense !== undefined) {
    const { simulateDense } = await import('../dense-simulation.ts')
    return simulateDense(terminal, seedsOf(flags, seed), { ...flags, dense: flags.dense })
  }
  if (programs !== undefined) {
    const { simulatePrograms } = await import('../program-simulation.ts')
    return simulatePrograms(terminal, programs, seedsOf(flags, seed), {
      ...flags,
      hostsBy: flags.hosts && (each => hostsBy(each, flags)),
      threadsBy: each => threadsBy(each, flags)
    })
  }
  if (flags.seeds !== undefined || flags.runs !== undefined) return simulateMany(terminal, flags, seed)
  const scenario = flags.scenario === undefined ? drawScenario(optionsOf(flags, seed)) : await scenarioOf(flags.scenario)
  const outcome = await runTraced(scenario, flags)
  if (flags.json === true) await terminal.output.write(`${JSON.stringify(reportOf(outcome))}\n`)
  else await describe(terminal, scenario, outcome, flags.trace === undefined)
  if (outcome.violations.length === 0) return
  if (flags.shrink === true) await printShrunk(terminal, scenario)
  throw new CommandFailure(
    `${outcome.violations.length} violations. Reproduce them with: ${flags.scenario === undefined ? replayOf(outcome.seed, flags) : `carillon simulate --scenario ${flags.scenario}`}`
  )
}

function seedsOf(flags: Flags, first: number): readonly [number, number] {
  const [from, to] = flags.seeds ?? [first, first + (flags.runs ?? 1) - 1]
  if (flags.trace !== undefined && to > from) throw new UsageError('--trace works with a single run: give only --seed')
  return [from, to]
}

async function runTraced(scenario: Scenario, flags: Flags): Promise<Outcome> {
  if (flags.trace === undefined) return runWithOperator(scenario)
  const lines: string[] = []
  const outcome = await runWithOperator(scenario, new TraceLog(line => void lines.push(line)))
  await writeFile(flags.trace, `${lines.join('\n')}\n`)
  return outcome
}

async function simulateMany(terminal: Terminal, flags: Flags, firstSeed: number): Promise<void> {
  if (flags.trace !== undefined || flags.scenario !== undefined || flags.shrink === true)
    throw new UsageError('--trace, --scenario and --shrink work with a single run: give only --seed')
  const [from, to] = flags.seeds ?? [firstSeed, firstSeed + (flags.runs ?? 1) - 1]
  const total = to - from + 1
  if (total > runsMax) throw new UsageError(`${total} runs exceed the limit of ${runsMax}: request fewer runs`)
  const sums = {
    runs: 0,
    events: 0,
    operations: 0,
    acknowledged: 0,
    undecided: 0,
    ...(flags.course === undefined ? {} : { under_load: 0 })
  }
  const failures: Outcome[] = []
  const startedMs = terminal.clock.now()
  const progress = await startProgress(terminal, 'simulating', total, () => ({
    doneUnits: sums.runs,
    text: `${sums.runs} runs, ${sums.events} events, ${failures.length} failed`
  }))
  await interruptible(terminal, signal =>
    runSeeds({
      scenarios: scenariosOf(flags, from, to),
      threads: Math.min(flags.threads, total),
      signal,
      onOutcome: outcome => {
        sums.runs++
        sums.events += outcome.events
        sums.operations += outcome.operations
        sums.acknowledged += outcome.acknowledged
        sums.undecided += outcome.undecided
        if (sums.under_load !== undefined && outcome.course?.wasUnderLoad === true) sums.under_load++
        const [first] = outcome.violations
        if (first === undefined) return
        failures.push(outcome)
        progress.say(`seed ${outcome.seed}: ${first.invariant}: ${first.text}`)
      }
    })
  )
  await progress.end()
  failures.sort((a, b) => a.seed - b.seed)
  const seconds = (terminal.clock.now() - startedMs) / 1000
  if (flags.json === true) {
    await terminal.output.write(`${JSON.stringify({ ...sums, seconds, failures: failures.map(reportOf) })}\n`)
  } else {
    const { runs, events, acknowledged, undecided, under_load } = sums
    const course = under_load === undefined ? '' : `${under_load} completed under load, `
    const rate = Math.round(events / Math.max(seconds, 0.001))
    await terminal.output.write(
      `${runs} runs, ${events} events (${rate}/s), ${acknowledged} acknowledged writes, ${course}${failures.length} runs with violations\n`
    )
    if (undecided > 0) await terminal.output.write(`${undecidedText(undecided)}\n`)
    for (const { seed } of failures.slice(0, failuresShown)) await terminal.output.write(`  ${replayOf(seed, flags)}\n`)
  }
  if (failures.length > 0) throw new CommandFailure(`${failures.length} of ${sums.runs} runs violated an invariant`)
  if (sums.runs < total) throw new CommandFailure(`interrupted after ${sums.runs} of ${total} runs`)
}

function optionsOf(flags: Flags, seed: number): ScenarioOptions {
  const { minutes, clients, operations, pause, faults, workload } = flags
  return {
    ...{ seed, hosts: hostsBy(seed, flags), datacenters: flags.datacenters, minutes, clients, faults },
    threads: threadsBy(seed, flags),
    placement: flags.placement,
    periods: flags.periods,
    features: flags.with,
    acts: flags.acts ?? (faults === faultKinds && flags.datacenters === 1 && flags.slowScans !== true ? actKinds : []),
    hasSlowScans: flags.slowScans === true,
    workloads: workload.filter((name): name is WorkloadName => name !== consistentWorkload && name !== lockWorkload),
    ...(workload === workloadChoices
      ? {}
      : { isConsistent: workload.includes(consistentWorkload), hasLocks: workload.includes(lockWorkload) }),
    ...(flags.course === undefined ? {} : { course: flags.course }),
    ...(operations === undefined ? {} : { operationsMax: operations }),
    ...(pause === undefined ? {} : { pauseMs: pause })
  }
}

function* scenariosOf(flags: Flags, from: number, to: number): Generator<ScenarioOptions> {
  for (let seed = from; seed <= to; seed++) yield optionsOf(flags, seed)
}

function hostsBy(seed: number, { hosts, course }: Flags): number {
  const [from, to] = hosts ?? (course === undefined ? [5, 5] : [3, 3])
  return from + (seed % (to - from + 1))
}

/** It is drawn, since the remainders of a seed already decide which clients it has. */
function threadsBy(seed: number, { dataThreads }: Flags): number | undefined {
  if (dataThreads === undefined) return undefined
  const [from, to] = dataThreads
  return from + new SeededRandom(seed).fork('threads').below(to - from + 1)
}

/** The command that repeats the run. */
function replayOf(seed: number, flags: Flags): string {
  const { minutes, clients, operations, pause, faults, workload } = flags
  const words = ['carillon', 'simulate', '--seed', `${seed}`, '--hosts', `${hostsBy(seed, flags)}`, '--minutes', `${minutes}`]
  if (flags.datacenters > 1) words.push('--datacenters', `${flags.datacenters}`)
  if (flags.dataThreads !== undefined) words.push('--data-threads', `${threadsBy(seed, flags)}`)
  if (flags.placement !== undefined) words.push('--placement', flags.placement)
  if (flags.periods !== undefined) words.push('--periods', flags.periods)
  words.push('--clients', `${clients}`)
  if (operations !== undefined) words.push('--operations', `${operations}`)
  if (pause !== undefined) words.push('--pause', `${pause}`)
  if (faults !== faultKinds) words.push('--faults', faults.length === 0 ? 'none' : faults.join())
  if (flags.acts !== undefined) words.push('--acts', flags.acts.join() || 'none')
  if (flags.with !== undefined) words.push('--with', flags.with.join() || 'none')
  if (flags.course !== undefined) words.push('--course', flags.course)
  if (flags.slowScans === true) words.push('--slow-scans')
  if (workload !== workloadChoices) words.push('--workload', workload.join())
  return words.join(' ')
}

async function scenarioOf(file: string): Promise<Scenario> {
  try {
    return JSON.parse(textOfFileBytes(await readFile(file))) as Scenario
  } catch (error) {
    throw new CommandFailure(
      `${file} does not contain a valid scenario: ${error instanceof Error ? error.message : String(error)}`
    )
  }
}

function rangeOf(text: string): readonly [number, number] {
  const match = /^(\d{1,15})\.\.(\d{1,15})$/.exec(text)
  const [from, to] = [Number(match?.[1]), Number(match?.[2])]
  if (!(from <= to)) throw new InvalidArgumentError('Expected two seeds, the lower first, such as 1..200.')
  return [from, to]
}

function countsOf(text: string, max: number): readonly [number, number] {
  const match = /^(\d{1,2})(?:\.\.(\d{1,2}))?$/.exec(text)
  const from = Number(match?.[1])
  const to = Number(match?.[2] ?? match?.[1])
  if (!(from >= 1 && from <= to && to <= max))
    throw new InvalidArgumentError(`Expected a number from 1 to ${max}, or a range, such as 3..7.`)
  return [from, to]
}

function minutesOf(text: string): number {
  const value = /^[0-9]*\.?[0-9]+$/.test(text) ? Number(text) : 0
  if (!(value > 0 && value <= minutesMax)) throw new InvalidArgumentError(`Expected a number above 0, up to ${minutesMax}.`)
  return value
}

function kindsOf<Kind extends string>(all: readonly Kind[], text: string): readonly Kind[] {
  if (text === 'all') return all
  if (text === 'none') return []
  return text.split(',').map(word => {
    const kind = all.find(each => each === word.trim())
    if (kind === undefined) throw new InvalidArgumentError(`Expected all, none, or any of ${all.join(', ')}.`)
    return kind
  })
}

function workloadsOf(text: string): readonly WorkloadChoice[] {
  if (text === 'all') return workloadChoices
  return text.split(',').map(word => {
    const name = workloadChoices.find(each => each === word.trim())
    if (name === undefined) throw new InvalidArgumentError(`Expected all, or any of ${workloadChoices.join(', ')}.`)
    return name
  })
}
