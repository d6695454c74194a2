import { writeFile } from 'node:fs/promises'
import { periodDefaults, type Periods } from '../actors/ring/periods.ts'
import { counted } from '../api/wording.ts'
import { keyText } from '../model/key.ts'
import { runConsumers } from '../simulation/consumers/consumer-run.ts'
import { consumerScenarioText, drawConsumerScenario } from '../simulation/consumers/consumer-scenario.ts'
import type { PeriodChoice } from '../simulation/drawn-periods.ts'
import { runJobs } from '../simulation/jobs/job-run.ts'
import { drawJobScenario, jobScenarioText } from '../simulation/jobs/job-scenario.ts'
import { runOutage } from '../simulation/outages/outage-run.ts'
import { drawOutageScenario, outageScenarioText } from '../simulation/outages/outage-scenario.ts'
import { runSlowHosts } from '../simulation/slow-hosts/slow-run.ts'
import { drawSlowScenario, slowScenarioText } from '../simulation/slow-hosts/slow-scenario.ts'
import type { Violation } from '../simulation/checks/violation.ts'
import { CommandFailure, type Terminal } from './terminal.ts'
import type { Placement } from '../model/ring/teams.ts'

export interface ProgramFlags {
  readonly trace?: string
  readonly json?: boolean
  readonly placement?: Placement
  readonly periods?: PeriodChoice
  /** For jobs: the initial number of hosts, instead of the one that the seed draws. */
  readonly hostsBy?: ((seed: number) => number) | undefined
  /** The number of data threads of each host, if it is given. */
  readonly threadsBy: (seed: number) => number | undefined
}

/** What the flags set, instead of what the seed draws. */
interface Sizes {
  readonly hosts?: number
  readonly threads?: number
  readonly placement?: Placement
  readonly periods?: Periods
}

interface Outcome {
  readonly events: number
  readonly writes: number
  readonly calls: number
  readonly traceHash: string
  readonly violations: readonly Violation[]
}

interface Observer {
  readonly onLine?: (line: string) => void
}

/** Each runs one seed, and describes its scenario and the figure that only its kind has. */
const kinds = {
  async consumers(seed: number, observer: Observer, sizes: Sizes) {
    const scenario = { ...drawConsumerScenario(seed), ...sizes }
    const outcome = await runConsumers(scenario, observer)
    return { outcome, setting: consumerScenarioText(scenario), figure: counted(outcome.gaps, 'gap') }
  },
  async jobs(seed: number, observer: Observer, sizes: Sizes) {
    const scenario = { ...drawJobScenario(seed), ...sizes }
    const outcome = await runJobs(scenario, observer.onLine)
    return { outcome, setting: jobScenarioText(scenario), figure: `${outcome.parked} parked` }
  },
  async 'slow-hosts'(seed: number, observer: Observer, sizes: Sizes) {
    const scenario = { ...drawSlowScenario(seed), ...sizes }
    const outcome = await runSlowHosts(scenario, observer.onLine)
    const failures = Object.entries(outcome.failed).map(([kind, count]) => `, ${count} failed (${kind})`)
    return { outcome, setting: slowScenarioText(scenario), figure: `${outcome.excused} excused${failures.join('')}` }
  },
  async outages(seed: number, observer: Observer, sizes: Sizes) {
    const scenario = { ...drawOutageScenario(seed), ...sizes }
    const outcome = await runOutage(scenario, observer.onLine)
    return { outcome, setting: outageScenarioText(scenario), figure: `${outcome.refused} refused for lack of space` }
  }
}

/** `carillon simulate --jobs` and the other `kinds`: runs the seeds in turn, and prints each outcome as it comes. */
export async function simulatePrograms(
  terminal: Terminal,
  kind: keyof typeof kinds,
  [from, to]: readonly [number, number],
  flags: ProgramFlags
): Promise<void> {
  const failed: number[] = []
  for (let seed = from; seed <= to; seed++) {
    const lines: string[] = []
    const observer: Observer = flags.trace === undefined ? {} : { onLine: line => void lines.push(line) }
    const { outcome, setting, figure } = await kinds[kind](seed, observer, sizesOf(seed, flags))
    if (flags.trace !== undefined) await writeFile(flags.trace, `${lines.join('\n')}\n`)
    if (outcome.violations.length > 0) failed.push(seed)
    const heading = from === to || outcome.violations.length > 0 ? `${setting}\n  ` : `seed ${seed}: `
    await terminal.output.write(
      `${flags.json === true ? JSON.stringify(reportOf(outcome)) : heading + outcomeText(outcome, figure)}\n`
    )
  }
  if (failed.length === 0) return
  const { hosts, threads } = sizesOf(failed[0]!, flags)
  const sizes = (hosts === undefined ? '' : ` --hosts ${hosts}`) + (threads === undefined ? '' : ` --data-threads ${threads}`)
  const placement = flags.placement === undefined ? '' : ` --placement ${flags.placement}`
  const periods = flags.periods === undefined ? '' : ` --periods ${flags.periods}`
  throw new CommandFailure(
    `${failed.length} of ${counted(to - from + 1, 'run')} violated an invariant. Reproduce the first with: carillon simulate --${kind} --seed ${failed[0]}${sizes}${placement}${periods}`
  )
}

function sizesOf(seed: number, flags: ProgramFlags): Sizes {
  const [hosts, threads] = [flags.hostsBy?.(seed), flags.threadsBy(seed)]
  return {
    ...(hosts !== undefined && { hosts }),
    ...(threads !== undefined && { threads }),
    ...(flags.placement && { placement: flags.placement }),
    ...(flags.periods === 'product' && { periods: periodDefaults })
  }
}

/** The figures, and the first violation of each invariant. */
function outcomeText({ events, writes, calls, traceHash, violations }: Outcome, figure: string): string {
  const firsts = violations.filter((each, at) => violations.findIndex(({ invariant }) => invariant === each.invariant) === at)
  return [
    `${events} events, ${writes} writes, ${calls} calls, ${figure}, trace ${traceHash}`,
    ...firsts.map(({ invariant, atMs, text }) => `  ${invariant}, at ${(atMs / 1000).toFixed(3)} s: ${text}`)
  ].join('\n')
}

function reportOf({ traceHash, violations, ...figures }: Outcome): Record<string, unknown> {
  return {
    ...figures,
    trace_hash: traceHash,
    violations: violations.map(({ invariant, atMs, key, text }) => ({
      invariant,
      at_ms: atMs,
      key: key === undefined ? null : keyText(key),
      text
    }))
  }
}
