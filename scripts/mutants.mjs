// Takes each fix of scripts/mutant-list.mjs out in turn, and expects a search to fail: npm run mutants -- [NAME…] [--seeds N]
import './node-version.mjs'
import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join, relative, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { build } from 'esbuild'
import { Piscina } from 'piscina'
import { root } from './build.mjs'
import { mutants, mutated } from './mutant-list.mjs'

const { values: flags, positionals: names } = parseArgs({
  options: {
    // A search ends at its first failure. The rarest mutant fails in about one seed of 1,500, and must not be missed by chance.
    seeds: { type: 'string', default: '10000' },
    from: { type: 'string', default: '1' },
    threads: { type: 'string', default: `${availableParallelism()}` }
  },
  allowPositionals: true
})
const [seeds, from, threads] = [flags.seeds, flags.from, flags.threads].map(Number)
const unknown = names.find(name => !Object.hasOwn(mutants, name))
if (unknown !== undefined) refuse(`there is no mutant ${unknown}: expected any of ${Object.keys(mutants).join(', ')}`)
if (![seeds, from, threads].every(number => Number.isInteger(number) && number > 0))
  refuse('--seeds, --from and --threads take a whole number above 0')

const entry = `
import { runConsumers } from './consumers/consumer-run.ts'
import { drawConsumerScenario } from './consumers/consumer-scenario.ts'
import { runDenseSeed } from './dense/dense-run.ts'
export const runSeed = job => (job.kind === 'consumers' ? runConsumers(drawConsumerScenario(job.seed)) : runDenseSeed(job))`

const folder = join(root, '.build', `mutants-${process.pid}`)
mkdirSync(folder, { recursive: true })
try {
  const unchanged = await import(pathToFileURL(await bundleOf(undefined)).href)
  for (const name of names.length > 0 ? names : Object.keys(mutants)) {
    const failure = await firstFailure(await bundleOf(name), mutants[name].kind)
    const isFound =
      failure !== undefined && (await unchanged.runSeed({ seed: failure.seed, kind: mutants[name].kind })).violations.length === 0
    if (!isFound) process.exitCode = 1
    if (failure === undefined) console.log(`${name}: NOT FOUND in ${seeds} seeds`)
    else {
      const [{ invariant, text }] = failure.violations
      console.log(
        `${name}: seed ${failure.seed} fails${isFound ? '' : ' WITHOUT THE MUTANT TOO'}, ${invariant}: ${text.slice(0, 160)}`
      )
    }
  }
} finally {
  rmSync(folder, { recursive: true, force: true })
}

function refuse(why) {
  console.error(why)
  process.exit(2)
}

/** Bundles the runs from the sources, with the edits of one mutant or of none. No source changes. */
async function bundleOf(name) {
  const outfile = join(folder, `${name ?? 'unchanged'}.mjs`)
  const load = ({ path }) => ({
    contents: mutated(name, relative(root, path).replaceAll(sep, '/'), readFileSync(path, 'utf8')),
    loader: 'ts'
  })
  await build({
    ...{ stdin: { contents: entry, resolveDir: join(root, 'simulation') }, outfile, bundle: true, packages: 'external' },
    ...{ platform: 'node', format: 'esm', logLevel: 'error' },
    plugins: name === undefined ? [] : [{ name: 'mutant', setup: bundler => bundler.onLoad({ filter: /\.ts$/ }, load) }]
  })
  return outfile
}

/** @returns the outcome of the lowest seed that fails */
async function firstFailure(bundle, kind) {
  const resourceLimits = { maxYoungGenerationSizeMb: 96 }
  const pool = new Piscina({
    filename: pathToFileURL(bundle).href,
    name: 'runSeed',
    minThreads: threads,
    maxThreads: threads,
    resourceLimits
  })
  let next = from
  const failures = []
  const search = async () => {
    while (next < from + seeds && failures.length === 0) {
      const outcome = await pool.run({ seed: next++, kind })
      if (outcome.violations.length > 0) failures.push(outcome)
    }
  }
  try {
    await Promise.all(Array.from({ length: threads }, search))
  } finally {
    await pool.destroy()
  }
  return failures.sort((a, b) => a.seed - b.seed)[0]
}
