import { writeFile } from 'node:fs/promises'
import { counted } from '../api/wording.ts'
import { keyText } from '../model/key.ts'
import { type ConsumerOutcome, runConsumers } from '../simulation/consumers/consumer-run.ts'
import { consumerScenarioText, drawConsumerScenario } from '../simulation/consumers/consumer-scenario.ts'
import { CommandFailure, type Terminal } from './terminal.ts'

export interface ConsumerFlags {
  readonly trace?: string
  readonly json?: boolean
}

/** `carillon simulate --consumers`: runs the seeds in turn, and prints each outcome as it comes. */
export async function simulateConsumers(
  terminal: Terminal,
  [from, to]: readonly [number, number],
  flags: ConsumerFlags
): Promise<void> {
  const failed: number[] = []
  for (let seed = from; seed <= to; seed++) {
    const scenario = drawConsumerScenario(seed)
    const lines: string[] = []
    const outcome = await runConsumers(scenario, flags.trace === undefined ? {} : { onLine: line => void lines.push(line) })
    if (flags.trace !== undefined) await writeFile(flags.trace, `${lines.join('\n')}\n`)
    if (outcome.violations.length > 0) failed.push(seed)
    const heading = from === to || outcome.violations.length > 0 ? `${consumerScenarioText(scenario)}\n  ` : `seed ${seed}: `
    await terminal.output.write(`${flags.json === true ? JSON.stringify(reportOf(outcome)) : heading + outcomeText(outcome)}\n`)
  }
  if (failed.length === 0) return
  throw new CommandFailure(
    `${failed.length} of ${counted(to - from + 1, 'run')} violated an invariant. Reproduce the first with: carillon simulate --consumers --seed ${failed[0]}`
  )
}

/** The figures, and the first violation of each invariant. */
function outcomeText({ events, writes, calls, gaps, traceHash, violations }: ConsumerOutcome): string {
  const firsts = violations.filter((each, at) => violations.findIndex(({ invariant }) => invariant === each.invariant) === at)
  return [
    `${events} events, ${writes} writes, ${calls} calls, ${counted(gaps, 'gap')}, trace ${traceHash}`,
    ...firsts.map(({ invariant, atMs, text }) => `  ${invariant}, at ${(atMs / 1000).toFixed(3)} s: ${text}`)
  ].join('\n')
}

function reportOf({ traceHash, violations, ...figures }: ConsumerOutcome): Record<string, unknown> {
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
