// npm run fuzz: tries the parsers of outside input with damaged and hostile inputs. See docs/internals/testing.md.
import { parseArgs } from 'node:util'
import { Worker } from 'node:worker_threads'
import { terminateThread } from '../../runtime/threads/exit-guard.ts'
import type { FuzzOrder, FuzzReport } from './fuzz-worker.ts'
import { inputOf } from './fuzzed-parser.ts'
import { type Finding, type ParserTally, tryCase } from './fuzzer.ts'
import { parsers } from './parsers.ts'

const usage = `npm run fuzz -- [--inputs N] [--seed N] [--parser WORD] [--case N]

  --inputs N      how many inputs to try, over all parsers (default 1000000)
  --seed N        tries the same inputs again (default: a new one)
  --parser WORD   only the parsers whose name contains the word; may be repeated
  --case N        only this case of one parser, as a finding names it
`

/** A case that takes longer is taken for endless. Other processes may have the processor meanwhile. */
const hangMs = 60_000
const watchMs = 1_000
const progressMs = 60_000

const { values } = parseArgs({
  options: {
    inputs: { type: 'string', default: '1000000' },
    seed: { type: 'string', default: String(Date.now() % 2 ** 32) },
    parser: { type: 'string', multiple: true, default: [] },
    case: { type: 'string' },
    help: { type: 'boolean', default: false }
  }
})
const chosen = parsers.filter(({ name }) => values.parser.length === 0 || values.parser.some(word => name.includes(word)))

if (values.help || chosen.length === 0) {
  process.stdout.write(`${usage}\nParsers: ${parsers.map(({ name }) => name).join(', ')}\n`)
  process.exitCode = values.help ? 0 : 2
} else if (values.case === undefined) await run(Number(values.inputs), Number(values.seed))
else await repeat(Number(values.case))

async function run(inputs: number, seed: number): Promise<void> {
  const shares = chosen.reduce((sum, { share = 1 }) => sum + share, 0)
  const inputsEach = Math.ceil(inputs / shares)
  process.stdout.write(`seed ${seed}, ${chosen.length} parsers, ${inputsEach} inputs for most of them\n`)
  const progress = new Float64Array(new SharedArrayBuffer(3 * Float64Array.BYTES_PER_ELEMENT))
  const order: FuzzOrder = { names: chosen.map(({ name }) => name), seed, inputsEach, progress }
  const worker = new Worker(new URL('fuzz-worker.js', import.meta.url), { workerData: order })
  let findings = 0
  let tallies: readonly ParserTally[] = []
  await new Promise<void>((resolve, reject) => {
    const stop = (): void => void terminateThread(worker).then(() => resolve())
    const watch = watchProgress(progress, () => {
      findings++
      stop()
    })
    process.once('SIGINT', stop).once('SIGTERM', stop)
    worker.on('message', (report: FuzzReport) => {
      if (report.kind === 'end') return resolve()
      if (report.kind === 'turn') {
        tallies = report.tallies
        return
      }
      findings++
      process.stdout.write(textOf(report.finding))
    })
    worker.once('error', reject)
    worker.once('exit', () => clearInterval(watch))
  })
  process.stdout.write(`${tallies.map(lineOf).join('\n')}\n${progress[2]} inputs, ${findings} findings\n`)
  process.exitCode = findings === 0 ? 0 : 1
}

/** Says from time to time how far it is. @param hangs called if a case does not end */
function watchProgress(progress: Float64Array, hangs: () => void): NodeJS.Timeout {
  let [seen, sinceMs, saidMs] = [0, performance.now(), performance.now()]
  const watch = setInterval(() => {
    const [parser = 0, number, count = 0] = progress
    const nowMs = performance.now()
    const { name } = chosen[parser]!
    if (count !== seen) [seen, sinceMs] = [count, nowMs]
    else if (nowMs - sinceMs > hangMs) {
      process.stdout.write(`\n${name}: it does not end\n  npm run fuzz -- --parser '${name}' --case ${number}\n`)
      clearInterval(watch)
      return hangs()
    }
    if (nowMs - saidMs > progressMs) {
      process.stdout.write(`${new Date().toISOString().slice(11, 19)} ${count} inputs, ${name}\n`)
      saidMs = nowMs
    }
  }, watchMs)
  return watch
}

async function repeat(number: number): Promise<void> {
  for (const parser of chosen) {
    const input = inputOf(parser, number)
    process.stdout.write(`${parser.name}: an input of ${input.length}\n${shown(input)}\n`)
    const finding = await tryCase(parser, number)
    process.stdout.write(finding === undefined ? 'nothing is wrong with it\n' : textOf(finding))
    if (finding !== undefined) process.exitCode = 1
    await parser.close?.()
  }
}

function textOf({ parser, number, kind, text, input }: Finding): string {
  const command = `npm run fuzz -- --parser '${parser}' --case ${number}`
  return `\n${parser}: ${kind}\n  ${text.replaceAll('\n', '\n  ')}\n  ${command}\n  smallest input: ${shown(input)}\n`
}

function shown(input: Buffer | string): string {
  const text = typeof input === 'string' ? JSON.stringify(input) : `base64 ${Buffer.from(input).toString('base64')}`
  return text.length > 2_000 ? `${text.slice(0, 2_000)}…` : text
}

function lineOf({ name, inputs, accepted, cpuMs, slowestMs, slowest }: ParserTally): string {
  const share = `${Math.round((100 * accepted) / inputs)} % accepted`.padStart(15)
  const cost = `${Math.round((1_000 * cpuMs) / inputs)} µs`.padStart(8)
  return `${name.padEnd(28)} ${String(inputs).padStart(9)} inputs ${share} ${cost} each, slowest ${slowestMs.toFixed(1)} ms (${slowest})`
}
