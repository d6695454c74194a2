import { writeFile } from 'node:fs/promises'
import { counted } from '../api/wording.ts'
import { JobPool } from '../runtime/threads/job-pool.ts'
import { changeKinds } from '../simulation/ring-changes/change-kinds.ts'
import { faultCasesOf, nameOf } from '../simulation/ring-changes/fault-cases.ts'
import { type FaultCase, runFaultCase } from '../simulation/ring-changes/fault-run.ts'
import { youngHeapMbMax } from '../simulation/seed-pool.ts'
import type { Violation } from '../simulation/checks/violation.ts'
import { interruptible } from './interruption.ts'
import { CommandFailure, type Terminal, UsageError } from './terminal.ts'
import { startProgress } from './text/progress.ts'
import type { Placement } from '../model/ring/teams.ts'

export interface RingFlags {
  readonly threads: number
  readonly trace?: string
  readonly json?: boolean
  readonly placement?: Placement
}

/** `carillon simulate --ring-changes SCOPE`: runs each case of the scope, and names those that fail. */
export async function simulateRingChanges(terminal: Terminal, scope: string, flags: RingFlags): Promise<void> {
  const cases = [...faultCasesOf(scope, flags.placement)]
  if (cases.length === 0)
    throw new UsageError(
      `--ring-changes has no case ${scope}: use small, all, a case's name, or one or more of ${Object.keys(changeKinds).join(',')}`
    )
  if (flags.trace !== undefined) await writeTrace(cases, flags.trace)
  const failures: { readonly case: string; readonly invariant: string; readonly text: string }[] = []
  let runs = 0
  const progress = await startProgress(terminal, 'simulating', cases.length, () => ({
    doneUnits: runs,
    text: `${runs} of ${cases.length} runs, ${failures.length} failed`
  }))
  const pool = new JobPool({ threadsMax: Math.min(flags.threads, cases.length), queueMax: 0, youngHeapMbMax })
  const job = new URL('../simulation/ring-changes/fault-run.js', import.meta.url)
  try {
    await interruptible(terminal, stop =>
      pool.runEach<FaultCase, readonly Violation[]>(job, 'runFaultCase', cases, {
        timeoutMs: Number.POSITIVE_INFINITY,
        stop,
        take: (result, faults) => {
          runs++
          const [first] = result.ok ? result.value : [{ invariant: 'the run ends', text: result.error.message }]
          if (first === undefined) return
          failures.push({ case: nameOf(faults), invariant: first.invariant, text: first.text })
          progress.say(`${nameOf(faults)}: ${first.invariant}: ${first.text}`)
        }
      })
    )
  } finally {
    await pool.close()
  }
  await progress.end()
  const summary = `${counted(runs, 'run')}, ${failures.length} with violations`
  await terminal.output.write(`${flags.json === true ? JSON.stringify({ runs, failures }) : summary}\n`)
  const placement = flags.placement === undefined ? '' : ` --placement ${flags.placement}`
  if (failures[0] !== undefined)
    throw new CommandFailure(
      `${summary}. Replay the first with: carillon simulate --ring-changes ${failures[0].case}${placement} --trace run.txt`
    )
  if (runs < cases.length) throw new CommandFailure(`interrupted after ${runs} of ${cases.length} runs`)
}

async function writeTrace(cases: readonly FaultCase[], file: string): Promise<void> {
  if (cases.length > 1) throw new UsageError(`--trace works with a single run: name one case, such as ${nameOf(cases.at(-1)!)}`)
  const lines: string[] = []
  runFaultCase(cases[0]!, line => void lines.push(line))
  await writeFile(file, `${lines.join('\n')}\n`)
}
