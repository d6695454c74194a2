import { type Outcome, runWithOperator } from './run.ts'
import { drawScenario, type ScenarioOptions } from './scenario.ts'

/** One run, on a thread of the job pool. */
export function runSeed(options: ScenarioOptions): Promise<Outcome> {
  return runWithOperator(drawScenario(options))
}
