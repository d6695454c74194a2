import { counted } from '../../api/wording.ts'
import { keyText } from '../../model/key.ts'
import { periodsText } from '../../simulation/drawn-periods.ts'
import { faultText } from '../../simulation/faults/fault-plan.ts'
import { type Outcome, runWithOperator } from '../../simulation/run.ts'
import type { Scenario } from '../../simulation/scenario.ts'
import { shrink } from '../../simulation/shrink.ts'
import { TraceLog } from '../../simulation/trace-log.ts'
import type { Terminal } from '../terminal.ts'

const shrinkRunsMax = 400
const traceTailLines = 60
const violationsShown = 5

/** The outcome for JSON output. Tools rely on its fields: see the notes of the command. */
export function reportOf({ traceHash, healedMs, violations, course, ...figures }: Outcome): Record<string, unknown> {
  return {
    ...figures,
    trace_hash: traceHash,
    healed_ms: Number.isFinite(healedMs) ? healedMs : null,
    ...(course === undefined
      ? {}
      : { course: { grown_ms: course.grownMs ?? null, shrunk_ms: course.shrunkMs ?? null, under_load: course.wasUnderLoad } }),
    violations: violations.map(({ invariant, atMs, key, text }) => ({
      invariant,
      at_ms: atMs,
      key: key === undefined ? null : keyText(key),
      text
    }))
  }
}

/** @param keys number of keys in the consistent bucket that could not be checked */
export function undecidedText(keys: number): string {
  return `${counted(keys, 'consistent key')} NOT CHECKED, because there are too many possible orderings`
}

/** Prints the outcome for people. @param showsTail add the messages about the first key that was violated */
export async function describe(terminal: Terminal, scenario: Scenario, outcome: Outcome, showsTail: boolean): Promise<void> {
  const { events, operations, acknowledged, refused, indeterminate, violations, traceHash } = outcome
  const faults = planText(scenario)
  await terminal.output.write(
    `seed ${outcome.seed}: ${scenario.hosts} hosts, ${(scenario.untilMs - scenario.fromMs) / 60_000} minutes, ${scenario.clients.length} clients, ${scenario.faults.length} faults\n${faults}` +
      `${events} events, trace ${traceHash}\n` +
      `${operations} writes: ${acknowledged} acknowledged, ${refused} refused, ${indeterminate} of unknown outcome\n`
  )
  if (outcome.undecided > 0) await terminal.output.write(`${undecidedText(outcome.undecided)}\n`)
  if (Number.isFinite(outcome.healedMs))
    await terminal.output.write(`all replicas were equal ${outcome.healedMs / 1000} s after healing\n`)
  for (const { invariant, atMs, text } of violations.slice(0, violationsShown))
    await terminal.output.write(`${invariant}, at ${(atMs / 1000).toFixed(3)} s: ${text}\n`)
  const [first] = violations
  if (first === undefined) return
  if (violations.length > violationsShown) await terminal.output.write(`and ${violations.length - violationsShown} more\n`)
  if (first.key === undefined || !showsTail) return
  await terminal.output.write(`\nThe last messages about ${keyText(first.key)} (--trace FILE writes all messages):\n`)
  await terminal.output.write(`${(await tailOf(scenario, first.key, first.atMs)).join('\n')}\n\n`)
}

function planText({ faults, acts = [], periods }: Scenario): string {
  const operator = acts.length === 0 ? [] : [`then an operator: ${acts.map(({ kind }) => kind).join(', ')}`]
  return [...(periods ? [periodsText(periods)] : []), ...faults.map(faultText), ...operator].map(line => `  ${line}\n`).join('')
}

/** Repeats the run, and collects the lines about one key until the violation. */
async function tailOf(scenario: Scenario, key: string, untilMs: number): Promise<string[]> {
  const lines: string[] = []
  let isOver = false
  const log = new TraceLog(line => {
    if (!isOver) lines.push(line)
    if (lines.length > 2 * traceTailLines) lines.splice(0, traceTailLines)
  }, key as never)
  await runWithOperator(scenario, {
    onFault: log.onFault,
    onMessage: seen => {
      isOver ||= seen.atMs > untilMs
      log.onMessage(seen)
    }
  })
  return lines.slice(-traceTailLines)
}

/** Shrinks the scenario, reports progress, and prints the result. */
export async function printShrunk(terminal: Terminal, scenario: Scenario): Promise<void> {
  await terminal.errors.write(`shrinking, with at most ${shrinkRunsMax} runs …\n`)
  const pendingWrites: Promise<void>[] = []
  const result = await shrink(scenario, {
    run: candidate => runWithOperator(candidate),
    runsMax: shrinkRunsMax,
    onStep: ({ faults, clients, hosts, fromMs, untilMs }, runs) => {
      const seconds = (untilMs - fromMs) / 1000
      const line = `run ${runs}: ${faults.length} faults, ${clients.length} clients, ${hosts} hosts, ${seconds} s\n`
      pendingWrites.push(terminal.errors.write(line))
    }
  })
  await Promise.all(pendingWrites)
  const faults = planText(result.scenario)
  await terminal.errors.write(`after ${result.runs} runs:\n${faults}${result.violation.invariant}: ${result.violation.text}\n`)
  await terminal.errors.write('Save the next line to a file, and run it with --scenario FILE:\n')
  await terminal.output.write(`${JSON.stringify(result.scenario)}\n`)
}
