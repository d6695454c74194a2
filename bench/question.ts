import { cpus } from 'node:os'
import { allocatedBytes, median } from './allocation.ts'
import { flagValue } from './flag-value.ts'

/** One line of a benchmark's result. */
export interface Row {
  readonly what: string
  /** CPU per operation: user and system time of all threads of this process. */
  readonly cpu_ns?: number | undefined
  /** Bytes allocated per operation, on the heap and outside it. Missing without --expose-gc, or if other threads take part. */
  readonly bytes?: number | undefined
  readonly operations?: number | undefined
  /** Any other figure, with its unit in its name. */
  readonly [figure: string]: string | number | undefined
}

/** Options, measurements and output for one benchmark. */
export interface Bench {
  /** Length of one round, in ms of CPU or of elapsed time. */
  readonly roundMs: number
  /** The value of `--name VALUE` on the command line. */
  option(name: string, fallback: number): number
  /**
   * Measures CPU and allocation of a synchronous operation.
   * @param run runs the given number of operations, one after the other
   */
  measure(what: string, run: (operations: number) => void, figures?: Readonly<Record<string, number>>): void
  row(row: Row): void
}

const rounds = 5
const roundMsDefault = 100
const firstOperations = 64
/** An operation that takes no time would never complete a round. */
const operationsMax = 1e12

/** CPU that this process has used so far, user and system, in ns. */
export function cpuNs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) * 1_000
}

/**
 * Runs one benchmark, which answers one question. Prints the question and a row for each figure, or one object with `--json`.
 * Each figure is the median of five rounds of `--ms N` of CPU.
 */
export async function ask(question: string, answer: (bench: Bench) => void | Promise<void>): Promise<void> {
  const args = process.argv.slice(2)
  const option = (name: string, fallback: number): number => {
    const flag = `--${name}`
    const value = args.includes(flag) ? Number(flagValue(flag)) : fallback
    if (!Number.isFinite(value) || value <= 0) throw new RangeError(`${flag} is ${flagValue(flag)}: use a number above 0`)
    return value
  }
  const roundMs = option('ms', roundMsDefault)
  const rows: Row[] = []
  const machine = {
    cpu: cpus()[0]?.model ?? '',
    cores: cpus().length,
    node: process.version,
    exposes_gc: globalThis.gc !== undefined
  }
  const isJson = args.includes('--json')
  if (!isJson) {
    console.log(question)
    console.log(`${machine.cpu}, ${machine.cores} cores, Node ${machine.node}`)
    if (!machine.exposes_gc) console.log('no memory figures: run node with --expose-gc to get them')
  }
  const row = (one: Row): void => {
    rows.push(one)
    if (!isJson) console.log(lineOf(one))
  }
  await answer({
    roundMs,
    option,
    row,
    measure(what, run, figures = {}) {
      const { ns, operations } = cpuOf(run, roundMs)
      row({ what, cpu_ns: ns, bytes: allocatedBytes(run), operations, ...figures })
    }
  })
  if (isJson) console.log(JSON.stringify({ question, machine, rows: rows.map(rounded) }))
}

/** Finds how many operations take `roundMs`, which also warms up the code, then measures rounds of that many. */
function cpuOf(run: (operations: number) => void, roundMs: number): { ns: number; operations: number } {
  let operations = firstOperations
  for (;;) {
    const used = nsOf(run, operations)
    if (used >= roundMs * 1e6) break
    if (operations > operationsMax)
      throw new Error(`${operations} operations took only ${used} ns of CPU: measure an operation that does some work`)
    // The system counts CPU in steps, so a very short round may seem to take none.
    operations = used < roundMs * 1e5 ? operations * 8 : Math.ceil((operations * roundMs * 1.05e6) / used)
  }
  const ns = median(Array.from({ length: rounds }, () => nsOf(run, operations) / operations))
  return { ns, operations: operations * rounds }
}

function nsOf(run: (operations: number) => void, operations: number): number {
  const before = cpuNs()
  run(operations)
  return cpuNs() - before
}

function rounded(row: Row): Row {
  const cells = Object.entries(row).map(([name, value]) => [
    name,
    typeof value === 'number' ? Number(value.toPrecision(4)) : value
  ])
  return Object.fromEntries(cells) as Row
}

function lineOf({ what, cpu_ns: ns, bytes, ...figures }: Row): string {
  const cells = [what.padEnd(46)]
  if (ns !== undefined) cells.push(`${nanoseconds(ns)} CPU`.padStart(14))
  if (bytes !== undefined) cells.push(`${bytes < 10 ? bytes.toFixed(1) : Math.round(bytes)} B`.padStart(9))
  for (const [name, value] of Object.entries(figures)) {
    if (value !== undefined && name !== 'operations')
      cells.push(`${name} ${typeof value === 'number' ? Number(value.toPrecision(4)) : value}`)
  }
  return cells.join('  ')
}

function nanoseconds(ns: number): string {
  return ns < 1e3 ? `${ns.toFixed(1)} ns` : ns < 1e6 ? `${(ns / 1e3).toFixed(2)} µs` : `${(ns / 1e6).toFixed(2)} ms`
}
