import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { flagValue, hasFlag } from '../flag-value.ts'
import { ask, type Bench } from '../question.ts'

const pairsDefault = 1_000_000
const pairsQuick = 20_000

/** Options of benchmarks that check targets, in addition to those of all benchmarks. */
export interface TargetSetting {
  /** Run small and short, to check that the benchmark works. The figures mean nothing. */
  readonly isQuick: boolean
  readonly pairs: number
  /** Length of each measurement. */
  readonly seconds: number
  readonly rounds: number
  /** Folder for the data of all clusters. */
  readonly data: string
  /** Registers a function to run when the benchmark ends or is interrupted. The last one registered runs first. */
  atEnd(end: () => Promise<void>): void
}

/**
 * Runs a benchmark that checks targets. Its options are `--quick`, `--pairs N` (default 1,000,000), `--seconds S` (3),
 * `--rounds N` (3) and `--data DIR`. With `--data`, the clusters' data is kept in that folder, so that the next benchmark need
 * not store the pairs again. Otherwise a temporary folder is used.
 */
export async function askTargets(
  question: string,
  answer: (bench: Bench, setting: TargetSetting) => Promise<void>
): Promise<void> {
  const isQuick = hasFlag('--quick')
  const givenData = flagValue('--data')
  const data = givenData ?? mkdtempSync(join(tmpdir(), 'carillon-targets-'))
  const ends: (() => Promise<void>)[] = [
    async () => {
      if (givenData === undefined) rmSync(data, { recursive: true, force: true })
    }
  ]
  const runEnds = async (): Promise<void> => {
    for (let one = ends.pop(); one !== undefined; one = ends.pop()) await one()
  }
  // After a signal the benchmark fails too, since its hosts stop. It must not exit before the last function has run.
  let ending: Promise<void> | undefined
  const end = (): Promise<void> => (ending ??= runEnds())
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => void end().finally(() => process.exit(1)))
  try {
    await ask(question, bench =>
      answer(bench, {
        isQuick,
        pairs: bench.option('pairs', isQuick ? pairsQuick : pairsDefault),
        seconds: bench.option('seconds', isQuick ? 0.5 : 3),
        rounds: Math.ceil(bench.option('rounds', isQuick ? 1 : 3)),
        data,
        atEnd: one => void ends.push(one)
      })
    )
  } finally {
    await end()
  }
}

/** Prints progress to stderr. */
export function say(line: string): void {
  process.stderr.write(`bench: ${line}\n`)
}
