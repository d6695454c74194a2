import { cpus } from 'node:os'
import { flagValue, hasFlag, unusedFlags } from './flag-value.ts'

const optionsHint = 'The source file of the benchmark begins with its options. Give them as --name VALUE.'

/** One line of a benchmark's result. */
export interface Row {
  readonly what: string
  /** CPU per operation: user and system time of all threads of this process. */
  readonly cpu_ns?: number | undefined
  readonly operations?: number | undefined
  /** Any other figure, with its unit in its name. */
  readonly [figure: string]: string | number | undefined
}

/** Options and output for one benchmark. */
export interface Bench {
  /** The value of `--name VALUE` on the command line. */
  option(name: string, fallback: number): number
  row(row: Row): void
}

/** CPU that this process has used so far, user and system, in ns. */
export function cpuNs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) * 1_000
}

/**
 * Runs one benchmark, which answers one question. Prints the question and a row for each figure, or one object with `--json`.
 */
export async function ask(question: string, answer: (bench: Bench) => void | Promise<void>): Promise<void> {
  if (hasFlag('--help')) return console.log(`${question}\n${optionsHint}`)
  const option = (name: string, fallback: number): number => {
    const flag = `--${name}`
    const value = hasFlag(flag) ? Number(flagValue(flag)) : fallback
    if (!Number.isFinite(value) || value <= 0) throw new RangeError(`${flag} is ${flagValue(flag)}: use a number above 0`)
    return value
  }
  const rows: Row[] = []
  const machine = { cpu: cpus()[0]?.model ?? '', cores: cpus().length, node: process.version }
  const isJson = hasFlag('--json')
  if (!isJson) {
    console.log(question)
    console.log(`${machine.cpu}, ${machine.cores} cores, Node ${machine.node}`)
  }
  const row = (one: Row): void => {
    rows.push(one)
    if (!isJson) console.log(lineOf(one))
  }
  await answer({ option, row })
  for (const flag of unusedFlags()) console.error(`${flag} had no effect. ${optionsHint}`)
  if (isJson) console.log(JSON.stringify({ question, machine, rows: rows.map(rounded) }))
}

function rounded(row: Row): Row {
  const cells = Object.entries(row).map(([name, value]) => [
    name,
    typeof value === 'number' ? Number(value.toPrecision(4)) : value
  ])
  return Object.fromEntries(cells) as Row
}

function lineOf({ what, cpu_ns: ns, ...figures }: Row): string {
  const cells = [what.padEnd(46)]
  if (ns !== undefined) cells.push(`${nanoseconds(ns)} CPU`.padStart(14))
  for (const [name, value] of Object.entries(figures)) {
    if (value !== undefined && name !== 'operations')
      cells.push(`${name} ${typeof value === 'number' ? Number(value.toPrecision(4)) : value}`)
  }
  return cells.join('  ')
}

function nanoseconds(ns: number): string {
  return ns < 1e3 ? `${ns.toFixed(1)} ns` : ns < 1e6 ? `${(ns / 1e3).toFixed(2)} µs` : `${(ns / 1e6).toFixed(2)} ms`
}
