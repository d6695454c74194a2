import { cpus } from 'node:os'
import { buildsOf } from './request-cost/builds.ts'
import { type CostRow, tableOf } from './request-cost/comparison.ts'
import { measureCase } from './request-cost/measurement.ts'
import { caseText, type Plan, planOf, usage } from './request-cost/plan.ts'

/*
 * `node build/bench/request-cost.js [--against COMMIT]… [--cases nats,http] [--json]`; `--help` has all options.
 * Runs several builds side by side. They get the same bursts of requests in turns of milliseconds, so a change in the machine's speed
 * meets all alike. Exits with 1 if a request fails or a reply is wrong, and never because of a figure.
 */
const question = 'What does a request cost, beside another commit?'

async function compare(plan: Plan): Promise<void> {
  const builds = await buildsOf(plan)
  const stop = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => stop.abort(new Error('interrupted')))
  const machine = { cpu: cpus()[0]?.model ?? '', cores: cpus().length, node: process.version }
  const print = (text: string): void => (plan.isJson ? undefined : console.log(text))
  print(`${question}\n${machine.cpu}, ${machine.cores} cores, Node ${machine.node}`)
  print(`CPU is in µs for a request, and times are those of a burst. In brackets: the ratio to ${builds[0]!.name}.`)
  const rows: CostRow[] = []
  for (const each of plan.cases) {
    if (stop.signal.aborted) break
    try {
      const measured = await measureCase(each, builds, stop.signal)
      rows.push(...measured)
      print(`\n${caseText(each)}\n${tableOf(measured)}`)
    } catch (error) {
      console.error(`The case ${each.name} was not measured: ${(error as Error).message}`)
      process.exitCode = 1
    }
  }
  if (plan.isJson) console.log(JSON.stringify({ question, machine, cases: plan.cases, rows }))
}

try {
  const words = process.argv.slice(2)
  if (words.includes('--help')) console.log(`${question}\n\n${usage}`)
  else if (process.platform !== 'linux') throw new RangeError('the CPU of threads is read from /proc: run this on Linux')
  else await compare(planOf(words))
} catch (error) {
  if (!(error instanceof RangeError)) throw error
  console.error(error.message)
  process.exitCode = 2
}
