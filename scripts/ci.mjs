// .ci/run: installs what its parts need, and runs them. A test or a fault that would be skipped fails here.
import './node-version.mjs'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { root } from './build.mjs'
import { partsNamed, runParts } from './ci-parts.mjs'
import { asRoot, fetchAptLists, installPrograms } from './ci-programs.mjs'
import { attempt } from './command.mjs'
import { Phases } from './phases.mjs'
import { fail, SetUpError } from './set-up-error.mjs'
import { setUp } from './setup.mjs'
import { findFiles } from './test-files.mjs'

/** A part that takes longer fails, and has to be split. Each test file has a shorter limit of its own. */
const partSecondsMax = 3_600
/** The exit status of `timeout` at its limit. */
const timedOut = 124

const rowsOf = group => partsNamed(group).map(({ name, about }) => `  ${name.padEnd(31)}${about}`)
const usage = `.ci/run [--list] [gate | release | PART]…

gate, the default, stops at the first stage that fails:
${rowsOf('gate').join('\n')}

release runs all of these:
${rowsOf('release').join('\n')}

The first words of a name, such as seeds, pick all parts that begin with them. --list only prints the names, as JSON.
CARILLON_CI_SEEDS=7..9 replaces the fresh seeds of seeds.`

try {
  const words = process.argv.slice(2)
  const names = words.filter(word => word !== '--list')
  if (words.includes('--help')) console.log(usage)
  else if (words.includes('--list')) console.log(JSON.stringify(choose(names).map(part => part.name)))
  else process.exitCode = await main(choose(names))
} catch (error) {
  fail(error)
}

function choose(words) {
  if (words.length === 0) return partsNamed('gate')
  const unknown = words.find(word => partsNamed(word).length === 0)
  if (unknown !== undefined) throw new SetUpError(`There is no part ${unknown}.\n\n${usage}`)
  const names = words.flatMap(partsNamed).map(part => part.name)
  return ['gate', 'release'].flatMap(partsNamed).filter(part => names.includes(part.name))
}

/** @returns the exit status */
async function main(chosen) {
  process.env.CI = 'true'
  if (process.env.CARILLON_SOAK_FILES)
    console.warn('CARILLON_SOAK_FILES is ignored, since a part passes only as a whole. Use npm test -- --soak-only WORD.')
  const phases = new Phases()
  await phases.run('set-up', async () => {
    // The other programs wait for their part, so that a lint error shows early.
    if (chosen.some(part => part.programs?.includes('nats-server'))) await installPrograms(['nats-server'])
    await fetchHistory()
    await setUp()
  })
  const { failed, left } = await runParts(chosen, part => phases.run(part.name, () => passes(part)))
  console.log(`\n${phases}\n\n${failed.length === 0 ? 'All parts passed.' : `FAILED: ${failed.join(' ')}`}`)
  if (left.length > 0) console.log(`Not run: ${left.join(' ')}`)
  return failed.length === 0 ? 0 : 1
}

/** The tests of earlier releases build them from the history, and fail without it. */
async function fetchHistory() {
  const { output } = await attempt('git', ['rev-parse', '--is-shallow-repository'], { cwd: root })
  if (output.trim() === 'true') await statusOf(['git', 'fetch', '--quiet', '--unshallow'])
}

async function passes(part) {
  const { name, about, programs = [], needsAptLists, needsRoot, natsServer } = part
  console.log(`\n== ${name}: ${about}`)
  let variables = []
  try {
    await installPrograms(programs)
    if (needsAptLists) await fetchAptLists()
    if (natsServer !== undefined) variables = ['env', `CARILLON_NATS_SERVER=${await natsServer()}`]
  } catch (error) {
    console.log(error.message)
    return false
  }
  for (const command of part.commands ?? []) console.log(`node ${command}`)
  const limited = [...variables, 'timeout', '--foreground', '--kill-after=30', String(partSecondsMax)]
  const calls = callsOf(part).map(words => [...limited, ...words])
  const statuses = await Promise.all(calls.map(words => statusOf(needsRoot ? asRoot(words) : words)))
  if (statuses.includes(timedOut)) console.log(`${name} did not end within ${partSecondsMax} s: find what hangs, or split it.`)
  // Files that root has made in the checkout would stop the user's next build.
  if (needsRoot && process.getuid() !== 0)
    await statusOf(asRoot(['chown', '-Rh', '--from=0', `${process.getuid()}:${process.getgid()}`, root]))
  return statuses.every(status => status === 0)
}

function callsOf({ name, group, tests, commands }) {
  if (tests === undefined) return commands.map(command => [process.execPath, ...command.split(' ')])
  const files = findFiles(join(root, 'build')).flatMap(file => (tests(file) ? file.name : []))
  if (files.length === 0) throw new SetUpError(`The part ${name} has no test file: correct it in scripts/ci-parts.mjs.`)
  // Without names, as the README has it.
  const command = name === 'quick' ? ['npm', 'test', '--'] : [process.execPath, 'scripts/test.mjs', ...files]
  return [[...command, '--no-skips', ...(group === 'gate' ? ['--bail'] : [])]]
}

async function statusOf([program, ...args]) {
  const [status] = await once(spawn(program, args, { cwd: root, stdio: 'inherit' }), 'exit').catch(error => {
    throw new SetUpError(`${program} cannot be started (${error.code}): install it`)
  })
  return status
}
