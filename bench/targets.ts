import { mkdtempSync, rmSync } from 'node:fs'
import { release, tmpdir, totalmem, type } from 'node:os'
import { join } from 'node:path'
import { flagValue } from './flag-value.ts'
import type { Row } from './question.ts'
import { type Answer, answerOf } from './targets/answer.ts'

/*
 * `node build/bench/targets.js [--quick] [--json] [--only growth,idle] [--pairs 1000000] [--seconds 3] [--rounds 3]`
 * Checks all targets that `carillon bench --peers` does not check. Questions run one after the other, each in its own process,
 * and share stored pairs of the same size. Prints a Markdown table. Exits with 1 if a target could not be measured.
 */
const questions = ['runtime', 'idle', 'growth', 'repair', 'much-data']
const forwardedFlags = ['--pairs', '--seconds', '--rounds']

const args = process.argv.slice(2)
const selected = flagValue('--only')?.split(',') ?? questions
for (const name of selected)
  if (!questions.includes(name)) throw new RangeError(`--only ${name}: choose from ${questions.join(', ')}`)

const data = mkdtempSync(join(tmpdir(), 'carillon-targets-'))
const stop = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => stop.abort())
const flags = [
  ...(args.includes('--quick') ? ['--quick'] : []),
  ...forwardedFlags.flatMap(flag => (args.includes(flag) ? [flag, flagValue(flag) ?? ''] : []))
]
const rows: Row[] = []
let machine: Answer['machine'] | undefined
const startMs = performance.now()
const minutes = (): string => ((performance.now() - startMs) / 60_000).toFixed(1)
try {
  for (const name of questions.filter(each => selected.includes(each))) {
    if (stop.signal.aborted) break
    try {
      const answer = await answerOf(`targets/${name}.js`, [...flags, '--data', data], stop.signal)
      rows.push(...answer.rows)
      machine = answer.machine
    } catch (error) {
      rows.push({ what: name, wanted: '', measured: '–', outcome: 'not measured', why: (error as Error).message })
    }
    process.stderr.write(`targets: ${name} completed after ${minutes()} min\n`)
  }
} finally {
  rmSync(data, { recursive: true, force: true })
}

const isComplete = !stop.signal.aborted && rows.every(({ outcome }) => outcome !== 'not measured')
const conditions = `${machine?.cores} × ${machine?.cpu}, ${Math.round(totalmem() / 2 ** 30)} GiB, ${type()} ${release()}, Node ${machine?.node}; ${minutes()} minutes.`
const table = `${conditions}\n\n${targetTable(rows)}`
process.stdout.write(args.includes('--json') ? `${JSON.stringify({ machine, rows })}\n` : `${table}\n`)
process.exitCode = isComplete ? 0 : 1

/** Formats the rows as a Markdown table: target, requirement, result and further figures. */
function targetTable(rows: readonly Row[]): string {
  const lines = rows.map(({ what, wanted, measured, outcome, operations: _operations, cpu_ns: _ns, ...figures }) => {
    const details = Object.entries(figures).filter(([, value]) => value !== undefined)
    return [what, wanted, measured, outcome, details.map(([name, value]) => `${nameText(name)} ${valueText(value)}`).join(', ')]
  })
  return [['target', 'required', 'measured', 'outcome', 'details'], ['---', '--:', '--:', '---', '---'], ...lines]
    .map(cells => `| ${cells.map(cell => String(cell ?? '').replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n')
}

/** `at_rest_ms` → `at rest (ms)`. */
function nameText(name: string): string {
  const unit = /_(ms|s|us|mb|kb|bytes)$/.exec(name)?.[1]
  const words = (unit === undefined ? name : name.slice(0, -unit.length - 1)).replaceAll('_', ' ')
  return unit === undefined ? words : `${words} (${{ us: 'µs', mb: 'MB', kb: 'KB' }[unit] ?? unit})`
}

function valueText(value: string | number | undefined): string {
  return typeof value === 'number' ? Number(value.toPrecision(3)).toLocaleString('en') : String(value)
}
