// npm test: sets up what is missing, then runs the files build/test/**/*.test.js.
import './node-version.mjs'
import { appendFileSync, existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { root } from './build.mjs'
import { attempt } from './command.mjs'
import { readIfThere } from './optional-file.mjs'
import { fail, SetUpError } from './set-up-error.mjs'
import { setUp } from './setup.mjs'

const usage = `npm test -- [words] [options]
  words         run the files whose path contains one of the words, slow ones too: npm test -- model bus
  --all         also run the slow files: most of those with real clusters, simulations and benchmarks
  --soak        like --all, and also run the long tests
  --coverage    print the code coverage, and write a detailed report to coverage/
  --bail        stop after the first file that fails
  --jobs N      number of files to run at the same time (default 2); from 2 on, simulations run beside them
  --build DIR   run the tests of another build, without set-up`

/** Marks of all files in a folder of test/. A file adds its own with `// test: MARK, MARK`. CONTRIBUTING.md explains them. */
const folderMarks = {
  actors: ['background'],
  bench: ['slow'],
  browser: ['alone', 'own process'],
  cluster: ['slow'],
  console: ['background'],
  fuzz: ['own process'],
  model: ['background'],
  simulation: ['slow', 'background']
}
const knownMark = /^(?:slow|quick|soak|alone|background|own process|seconds \d+)$/
const fileSecondsDefault = 120

try {
  process.exitCode = await main(readOptions(process.argv.slice(2)))
} catch (error) {
  fail(error)
}

function readOptions(args) {
  const [flag, text] = [{ type: 'boolean' }, { type: 'string' }]
  const options = { all: flag, soak: flag, coverage: flag, bail: flag, help: flag, jobs: text, build: text }
  let parsed
  try {
    parsed = parseArgs({ args, options, allowPositionals: true })
  } catch (error) {
    throw new SetUpError(`${error.message}\n\n${usage}`)
  }
  const { values, positionals } = parsed
  if (values.help) {
    console.log(usage)
    process.exit(0)
  }
  const jobs = Number(values.jobs ?? 2)
  if (!Number.isInteger(jobs) || jobs < 1 || jobs > 64)
    throw new SetUpError(`--jobs is ${values.jobs}: use a number from 1 to 64`)
  return { ...values, words: positionals, jobs }
}

/** @returns the exit status */
async function main(options) {
  const env = options.bail ? { TAP_BAIL: '1' } : {}
  if (options.build === undefined) env.CARILLON_NATS_SERVER = await setUp()
  if (options.coverage) env.NODE_V8_COVERAGE = mkdtempSync(join(tmpdir(), 'carillon-coverage-'))
  // Import these only now, since they need packages that the set-up installs.
  const { killTests, runFiles } = await import('./test-process.mjs')
  const { countsText, failureHeading, failureReport } = await import('./tap-tally.mjs')
  const buildFolder = resolve(root, options.build ?? 'build')
  const { chosen, slowLeft } = choose(findFiles(buildFolder), options)

  let stopped = false
  const onSignal = signal => {
    stopped = true
    killTests()
    console.log(`\nStopped by ${signal}.`)
  }
  process.on('SIGINT', onSignal).on('SIGTERM', onSignal)

  const failuresFile = join(buildFolder, 'test-failures.txt')
  const total = { passed: 0, failed: 0, skipped: 0 }
  const headings = []
  const completed = result => {
    const { name, failed, seconds = 0, cpuSeconds } = result
    const cpu = cpuSeconds >= 1 ? `, ${cpuSeconds.toFixed(1)} s of CPU` : ''
    console.log(
      `${failed > 0 ? 'FAIL' : 'ok  '} ${name}  ${countsText(result).replace(', 0 failed', '')}  ${seconds.toFixed(1)} s${cpu}`
    )
    if (failed > 0) {
      // Report at once, so that an interrupted run shows failures too. The file keeps them until another run fails.
      const report = failureReport(result)
      console.log(report)
      if (total.failed === 0) writeFileSync(failuresFile, `Failures of ${new Date().toISOString()}\n`)
      appendFileSync(failuresFile, report)
      headings.push(...result.failures.map(failure => `  ${failureHeading(name, failure)}`))
      if (options.bail) stopped = true
    }
    for (const field of Object.keys(total)) total[field] += result[field]
  }
  await runInLanes(chosen, options.jobs, (queue, isInBackground) =>
    runFiles(() => (stopped ? undefined : queue.shift()), completed, { env, isInBackground })
  )

  if (options.coverage) await reportCoverage(env.NODE_V8_COVERAGE)
  if (total.failed > 0) console.log(`\nFailed (details above, and in ${relative(root, failuresFile)}):\n${headings.join('\n')}`)
  if (slowLeft > 0) console.log(`\nSlow files that did not run: ${slowLeft}. To run them too: npm test -- --all`)
  if (total.passed + total.failed === 0)
    console.log(`\nNo test ran${options.words.length > 0 ? `: no file path contains ${options.words.join(' or ')}` : ''}.`)
  console.log(`\n${countsText(total)}`)
  return total.failed > 0 || total.passed === 0 || stopped ? 1 : 0
}

/** @returns all test files with their marks, sorted by the name of their source, such as `test/model/ring.test.ts` */
function findFiles(buildFolder) {
  const folder = join(buildFolder, 'test')
  const found = existsSync(folder) ? readdirSync(folder, { recursive: true }) : []
  return found
    .filter(compiled => compiled.endsWith('.test.js'))
    .sort()
    .map(compiled => {
      const [name, path] = [`test/${compiled.replace(/\.js$/, '.ts')}`, join(folder, compiled)]
      // Prefer the source, since the compiler may drop the first comment.
      const lines = (readIfThere(join(root, name)) ?? readIfThere(path)).match(/(?<=^\/\/ test: ).*/gm) ?? []
      const marks = [...(folderMarks[compiled.split('/')[0]] ?? []), ...lines.flatMap(line => line.split(', '))]
      const unknown = marks.find(mark => !knownMark.test(mark))
      if (unknown !== undefined) throw new SetUpError(`${name} has the unknown mark "${unknown}": use one from CONTRIBUTING.md`)
      return {
        name,
        path,
        slow: marks.includes('slow') && !marks.includes('quick'),
        soak: marks.includes('soak'),
        alone: marks.includes('alone'),
        background: marks.includes('background') && !marks.includes('alone'),
        ownProcess: marks.includes('own process'),
        seconds: Number(marks.find(mark => mark.startsWith('seconds '))?.split(' ')[1] ?? fileSecondsDefault)
      }
    })
}

/** @returns the files to run, and how many more `--all` would run */
function choose(files, { words, all, soak }) {
  if (words.length > 0) return { chosen: files.filter(file => words.some(word => file.name.includes(word))), slowLeft: 0 }
  const suite = files.filter(file => soak || !file.soak)
  const chosen = suite.filter(file => all || soak || !file.slow)
  return { chosen, slowLeft: suite.length - chosen.length }
}

/**
 * Tests with real hosts mostly wait. Background files use the time that they leave, at the lowest priority, so that they delay
 * nothing. Simulations are kept for the core that a file leaves idle when it runs alone, the longest first.
 * @param work runs the files of a queue one after another, which it empties
 */
async function runInLanes(files, jobs, work) {
  const isSimulation = file => file.name.startsWith('test/simulation/')
  const background = files.filter(file => file.background && !isSimulation(file))
  const simulations = files.filter(file => file.background && isSimulation(file)).sort((a, b) => b.seconds - a.seconds)
  const together = files.filter(file => !file.background && !file.alone)
  const alone = files.filter(file => file.alone)
  if (jobs === 1) {
    await work([...background, ...simulations, ...together, ...alone])
    return
  }
  const inBackground = [work(background, true)]
  await Promise.all(Array.from({ length: jobs }, () => work(together)))
  inBackground.push(work(simulations, true))
  await work(alone)
  await Promise.all([...inBackground, ...Array.from({ length: jobs - 1 }, () => work(simulations))])
}

async function reportCoverage(folder) {
  const c8 = join(root, 'node_modules', 'c8', 'bin', 'c8.js')
  const excluded = ['test', 'node_modules', 'scripts'].map(name => `--exclude=${name}/**`)
  const args = ['report', `--temp-directory=${folder}`, '--reporter=text', '--reporter=html', '--exclude-after-remap']
  const { output } = await attempt(process.execPath, [c8, ...args, ...excluded], { cwd: root })
  console.log(`\n${output.trimEnd()}`)
  rmSync(folder, { recursive: true, force: true })
}
