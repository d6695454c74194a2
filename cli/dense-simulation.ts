import { writeFile } from 'node:fs/promises'
import { counted } from '../api/wording.ts'
import { keyText } from '../model/key.ts'
import { rareBranches } from '../model/rare-branches.ts'
import { JobPool } from '../runtime/threads/job-pool.ts'
import { type DenseOutcome, runDense } from '../simulation/dense/dense-run.ts'
import {
  type DenseKind,
  denseKinds,
  type DenseSeed,
  denseSeedsOf,
  drawDenseScenario
} from '../simulation/dense/dense-scenario.ts'
import { youngHeapMbMax } from '../simulation/seed-pool.ts'
import { interruptible } from './interruption.ts'
import { CommandFailure, type Terminal } from './terminal.ts'
import { startProgress } from './text/progress.ts'

export interface DenseFlags {
  readonly dense: readonly DenseKind[]
  readonly threads: number
  readonly trace?: string
  readonly json?: boolean
}

/** A search of this size, with all kinds, has failed if it misses a rare branch. */
const completeRunsMin = 3_000

/** `carillon simulate --dense`: names the seeds that fail, and says how often the runs have reached each rare branch. */
export async function simulateDense(terminal: Terminal, [from, to]: readonly [number, number], flags: DenseFlags): Promise<void> {
  const total = to - from + 1
  const sums = { runs: 0, events: 0, calls: 0 }
  const branches = Object.fromEntries(rareBranches.map(branch => [branch, 0]))
  const failures: DenseOutcome[] = []
  const progress = await startProgress(terminal, 'simulating', total, () => ({
    doneUnits: sums.runs,
    text: `${sums.runs} of ${total} runs, ${failures.length} failed`
  }))
  const take = (outcome: DenseOutcome): void => {
    sums.runs++
    sums.events += outcome.events
    sums.calls += outcome.calls
    for (const branch of rareBranches) branches[branch]! += outcome.branches[branch] ?? 0
    if (outcome.violations.length > 0) failures.push(outcome)
    for (const { invariant, text } of outcome.violations)
      progress.say(`seed ${outcome.seed}, ${outcome.kind}: ${invariant}: ${text}`)
  }
  const seeds = denseSeedsOf(flags.dense, from, to)
  if (flags.trace === undefined) await runAll(terminal, seeds, Math.min(flags.threads, total), take)
  else for (const seed of seeds) take(await runTraced(seed, flags.trace))
  await progress.end()
  failures.sort((a, b) => a.seed - b.seed)
  const summary = `${counted(sums.runs, 'run')}, ${sums.calls} calls, ${failures.length} with violations`
  const lines = [...rareBranches.map(branch => `${String(branches[branch]).padStart(9)}  ${branch}`), summary]
  const report = { ...sums, branches, failures: failures.map(reportOf) }
  await terminal.output.write(`${flags.json === true ? JSON.stringify(report) : lines.join('\n')}\n`)
  const [first] = failures
  if (first !== undefined)
    throw new CommandFailure(
      `${summary}. Replay the first with: carillon simulate --dense ${first.kind} --seed ${first.seed} --trace run.txt`
    )
  if (sums.runs < total) throw new CommandFailure(`interrupted after ${sums.runs} of ${total} runs`)
  const missed = rareBranches.filter(branch => branches[branch] === 0)
  if (missed.length > 0 && total >= completeRunsMin && denseKinds.every(kind => flags.dense.includes(kind)))
    throw new CommandFailure(`${total} runs never reached these branches, so they were not tested: ${missed.join('; ')}`)
}

async function runAll(
  terminal: Terminal,
  seeds: Iterable<DenseSeed>,
  threads: number,
  take: (outcome: DenseOutcome) => void
): Promise<void> {
  const pool = new JobPool({ threadsMax: threads, queueMax: 0, youngHeapMbMax })
  const job = new URL('../simulation/dense/dense-run.js', import.meta.url)
  try {
    await interruptible(terminal, stop =>
      pool.runEach<DenseSeed, DenseOutcome>(job, 'runDenseSeed', seeds, {
        timeoutMs: Number.POSITIVE_INFINITY,
        stop,
        take: (result, { seed, kind }) => {
          if (!result.ok)
            throw new Error(`the ${kind} simulation of seed ${seed} was aborted: ${result.error.message}`, {
              cause: result.error
            })
          take(result.value)
        }
      })
    )
  } finally {
    await pool.close()
  }
}

async function runTraced({ seed, kind }: DenseSeed, file: string): Promise<DenseOutcome> {
  const scenario = drawDenseScenario(seed, kind)
  const lines = [JSON.stringify(scenario)]
  const outcome = runDense(scenario, line => void lines.push(line))
  await writeFile(file, `${lines.join('\n')}\n`)
  return outcome
}

function reportOf({ seed, kind, traceHash, violations }: DenseOutcome): Record<string, unknown> {
  const shown = violations.map(({ invariant, atMs, key, text }) => ({
    invariant,
    at_ms: atMs,
    key: key === undefined ? null : keyText(key),
    text
  }))
  return { seed, kind, trace_hash: traceHash, violations: shown }
}
