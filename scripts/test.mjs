// npm test: sets up what is missing, then runs the files build/test/**/*.test.js.
import './node-version.mjs'
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, posix, relative, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { root } from './build.mjs'
import { attempt } from './command.mjs'
import { Phases } from './phases.mjs'
import { fail, SetUpError } from './set-up-error.mjs'
import { setUp } from './setup.mjs'
import { findFiles } from './test-files.mjs'

const usage = `npm test -- [words] [folders] [options]
  words         run the files whose path contains one of the words, slow ones too: npm test -- model bus
  folders       run the files of a folder, slow ones too, but no long tests: npm test -- test/model test/actors/feed
  --all         also run the slow files: most of those with real clusters, simulations and benchmarks
  --soak        like --all, and also run the long tests
  --soak-only   run only the long tests
  --no-skips    fail a test that would be skipped, such as for a missing program
  --coverage    print the code coverage, and write a detailed report to coverage/
  --bail        stop after the first file that fails
  --jobs N      number of files to run at the same time (default 2); from 2 on, simulations run beside them
  --build DIR   run the tests of another build, without set-up`

const slowestShown = 10

try {
  process.exitCode = await main(readOptions(process.argv.slice(2)))
} catch (error) {
  fail(error)
}

function readOptions(args) {
  const [flag, text] = [{ type: 'boolean' }, { type: 'string' }]
  const options = {
    all: flag,
    soak: flag,
    'soak-only': flag,
    'no-skips': flag,
    coverage: flag,
    bail: flag,
    help: flag,
    jobs: text,
    build: text
  }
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
  const env = {}
  if (options.build === undefined) env.CARILLON_NATS_SERVER = await setUp()
  if (options.coverage) env.NODE_V8_COVERAGE = mkdtempSync(join(tmpdir(), 'carillon-coverage-'))
  // Import these only now, since they need packages that the set-up installs.
  const { killTests, runFiles, stopYielding } = await import('./test-process.mjs')
  const { countsText, failureHeading, failureReport, withSkipsFailed } = await import('./tap-tally.mjs')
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
  const results = []
  const completed = counts => {
    const result = options['no-skips'] ? withSkipsFailed(counts) : counts
    const { name, failed } = result
    results.push(result)
    console.log(`${failed > 0 ? 'FAIL' : 'ok  '} ${name}  ${countsText(result).replace(', 0 failed', '')}  ${timeText(result)}`)
    if (result.skipped > 0)
      for (const reason of new Set(result.skips.map(({ message }) => message))) console.log(`     ${reason}`)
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
  const phases = await runInLanes(chosen, options.jobs, stopYielding, (queue, isInBackground) =>
    runFiles(() => (stopped ? undefined : queue.shift()), completed, { env, isInBackground })
  )

  if (results.length > slowestShown) console.log(`\nThe slowest files:\n${slowestText(results)}\n\n${phases}`)
  if (options.coverage) await reportCoverage(env.NODE_V8_COVERAGE)
  if (total.failed > 0) console.log(`\nFailed (details above, and in ${relative(root, failuresFile)}):\n${headings.join('\n')}`)
  if (slowLeft > 0) console.log(`\nSlow files that did not run: ${slowLeft}. To run them too: npm test -- --all`)
  if (total.passed + total.failed === 0) console.log('\nNo test ran.')
  console.log(`\n${countsText(total)}`)
  return total.failed > 0 || total.passed === 0 || stopped ? 1 : 0
}

function timeText({ seconds = 0, cpuSeconds }) {
  return `${seconds.toFixed(1)} s${cpuSeconds >= 1 ? `, ${cpuSeconds.toFixed(1)} s of CPU` : ''}`
}

/** A background file counts by its CPU time, since it mostly waits for a core. */
function slowestText(results) {
  const costOf = ({ background, cpuSeconds, seconds = 0 }) => (background && cpuSeconds >= 0 ? cpuSeconds : seconds)
  const slowest = results.toSorted((a, b) => costOf(b) - costOf(a)).slice(0, slowestShown)
  return slowest.map(result => `  ${result.name}  ${timeText(result)}`).join('\n')
}

/** @returns the files to run, and how many more `--all` would run */
function choose(files, { words, all, soak, 'soak-only': isSoakOnly }) {
  const candidates = files.filter(file => file.tier === 'soak' || !isSoakOnly)
  const suite = candidates.filter(file => soak || isSoakOnly || file.tier !== 'soak')
  if (words.length === 0) {
    const chosen = suite.filter(file => all || soak || isSoakOnly || file.tier === 'quick')
    return { chosen, slowLeft: suite.length - chosen.length }
  }
  const named = words.flatMap(word => {
    const isInFolder = file => file.name.startsWith(posix.join(word, '/'))
    const found = files.some(isInFolder)
      ? suite.filter(isInFolder)
      : candidates.filter(file => file.name.includes(posix.normalize(word)))
    if (found.length === 0) throw new SetUpError(`No test ran: no file path contains ${word}.`)
    return found
  })
  return { chosen: files.filter(file => named.includes(file)), slowLeft: 0 }
}

/**
 * Tests on real time often wait. Background files use the CPU that they leave, at the lowest priority. Each queue begins with the
 * files that have the highest time limits, so that no lane is left with a long file at the end.
 * @param work runs the files of a queue one after another, which it empties
 * @returns the times of the phases
 */
async function runInLanes(files, jobs, stopYielding, work) {
  const queueOf = isWanted => files.filter(isWanted).sort((a, b) => b.seconds - a.seconds)
  const together = queueOf(file => !file.background && !file.alone)
  const [alone, background] = [queueOf(file => file.alone), queueOf(file => file.background)]
  const lanes = (count, queue, isInBackground) => Array.from({ length: count }, () => work(queue, isInBackground))
  const yielding = lanes(jobs > 1 && background.length < files.length ? 1 : 0, background, true)
  const phases = new Phases()
  await phases.run('files side by side', () => Promise.all(lanes(jobs, together)))
  await phases.run('files that run alone', () => work(alone))
  stopYielding()
  await phases.run('the remaining background files', () =>
    Promise.all([...yielding, ...lanes(jobs - yielding.length, background)])
  )
  return phases
}

async function reportCoverage(folder) {
  const c8 = join(root, 'node_modules', 'c8', 'bin', 'c8.js')
  const excluded = ['test', 'node_modules', 'scripts'].map(name => `--exclude=${name}/**`)
  const args = ['report', `--temp-directory=${folder}`, '--reporter=text', '--reporter=html', '--exclude-after-remap']
  const { output } = await attempt(process.execPath, [c8, ...args, ...excluded], { cwd: root })
  console.log(`\n${output.trimEnd()}`)
  rmSync(folder, { recursive: true, force: true })
}
