// .ci/run: installs what its parts need, and runs them. A test or a fault that would be skipped fails here.
import './node-version.mjs'
import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './build.mjs'
import { currentNatsServer } from './ci-nats-server.mjs'
import { allPrograms, asRoot, fetchAptLists, installPrograms } from './ci-programs.mjs'
import { attempt } from './command.mjs'
import { Phases } from './phases.mjs'
import { fail, SetUpError } from './set-up-error.mjs'
import { setUp } from './setup.mjs'

const testFolders = readdirSync(join(root, 'test'), { withFileTypes: true }).flatMap(each =>
  each.isDirectory() ? each.name : []
)
const firstSeed = randomInt(1_000, 1_000_000_000)
const seeds = process.env.CARILLON_CI_SEEDS ?? `${firstSeed}..${firstSeed + 199}`
/** The set-up may install nats-server for this user only, where parts that run as root would not find it. */
const forHosts = ['nats-server', 'promtool', 'openssl', 'python3', 'tc', 'mkfs.ext4']
const forClusters = [...forHosts, 'go', 'nats.go']
const onCurrentNats = { programs: ['nats-server', 'openssl', 'python3'], needsAptLists: true, natsServer: currentNatsServer }
const testCommand = 'scripts/test.mjs --no-skips'
/** Ends a command that hangs. Each test file has a shorter limit of its own. */
const commandSecondsMax = 4_800

/** A part has `commands` for Node, or `folders` of tests. The folders of several parts share one run, so that no core idles. */
const parts = {
  lint: { about: 'types, linter, formatting and structure', commands: ['scripts/lint.mjs'] },
  frameworks: { about: 'the package in the quick projects of test/frameworks', commands: ['scripts/frameworks.mjs --quick'] },
  chaos: {
    about: 'two short runs of real hosts under faults',
    programs: forHosts,
    needsRoot: true,
    commands: [
      'scripts/chaos.mjs --no-skips --minutes 0.25 --seed 21',
      'scripts/chaos.mjs --no-skips --scenario power-loss --rounds 1 --seed 1'
    ]
  },
  units: {
    about: 'the tests outside of the next two parts',
    programs: allPrograms,
    needsRoot: true,
    folders: testFolders.filter(folder => !['cluster', 'simulation', 'frameworks'].includes(folder))
  },
  clusters: {
    about: 'the tests with real hosts',
    programs: forClusters,
    needsRoot: true,
    needsAptLists: true,
    folders: ['cluster']
  },
  simulations: { about: 'the tests of whole clusters on virtual time', folders: ['simulation'] },
  'current-nats': {
    about: "the README's examples, the bus and a company's own NATS, on a current nats-server",
    ...onCurrentNats,
    commands: [`${testCommand} test/bus cluster/readme.test own-nats.test own-nats-tls`]
  },
  'nats-outages': {
    about: "outages of a company's own NATS, on a current nats-server",
    isScheduled: true,
    ...onCurrentNats,
    commands: [`${testCommand} own-nats-outages`]
  },
  soak: {
    about: 'the long tests, or those that CARILLON_SOAK_FILES names',
    isScheduled: true,
    programs: forClusters,
    commands: [`${testCommand} --soak-only ${process.env.CARILLON_SOAK_FILES ?? ''}`]
  },
  seeds: {
    about: '200 fresh seeds of each kind of simulation, or those that CARILLON_CI_SEEDS names',
    isScheduled: true,
    commands: [
      '--minutes 0.25',
      '--placement teams --hosts 6..9 --minutes 0.25',
      '--slow-scans --hosts 3 --minutes 0.25 --pause 400',
      '--consumers --placement teams',
      '--jobs',
      '--slow-hosts'
    ].map(kind => `build/deploy/carillon.js simulate ${kind} --data-threads 1..8 --seeds ${seeds}`)
  },
  dense: {
    about: '3,000 fresh dense runs, and the old faults that they have to find again',
    isScheduled: true,
    commands: [`build/deploy/carillon.js simulate --dense --seed ${firstSeed} --runs 3000`, 'scripts/mutants.mjs']
  },
  'ring-changes': {
    about: 'each fault at each step of each kind of ring change',
    isScheduled: true,
    commands: ['teams', 'spread'].map(name => `build/deploy/carillon.js simulate --ring-changes all --placement ${name}`)
  },
  'all-frameworks': {
    about: 'the package in all projects of test/frameworks',
    isScheduled: true,
    commands: ['scripts/frameworks.mjs']
  },
  guest: {
    about: "the package under systemd, and the image's last stage, in an emulated machine",
    isScheduled: true,
    programs: ['mmdebstrap', 'qemu-system-x86_64', 'mkfs.ext4'],
    needsRoot: true,
    needsAptLists: true,
    commands: ['scripts/guest.mjs']
  }
}

const usage = `.ci/run [parts]
${Object.entries(parts)
  .map(([name, { about, isScheduled }]) => `  ${name.padEnd(16)}${about}${isScheduled ? ' (only if named)' : ''}`)
  .join('\n')}`

try {
  const names = process.argv.slice(2)
  if (names.includes('--help')) console.log(usage)
  else process.exitCode = await main(choose(names))
} catch (error) {
  fail(error)
}

function choose(names) {
  const unknown = names.find(name => !Object.hasOwn(parts, name))
  if (unknown !== undefined) throw new SetUpError(`There is no part ${unknown}.\n\n${usage}`)
  const all = Object.entries(parts).map(([name, part]) => ({ name, ...part }))
  return all.filter(({ name, isScheduled }) => (names.length > 0 ? names.includes(name) : !isScheduled))
}

/** @returns the exit status */
async function main(chosen) {
  process.env.CI = 'true'
  const phases = new Phases()
  await phases.run('programs', async () => {
    await installPrograms([...new Set(chosen.flatMap(part => part.programs ?? []))])
    if (chosen.some(part => part.needsAptLists)) await fetchAptLists()
  })
  await phases.run('set-up', async () => {
    await fetchHistory()
    await setUp()
  })
  const failed = []
  for (const part of withTestsJoined(chosen)) if (!(await phases.run(part.name, () => passes(part)))) failed.push(part.name)
  console.log(`\n${phases}\n\n${failed.length === 0 ? 'All parts passed.' : `FAILED: ${failed.join('; ')}`}`)
  return failed.length === 0 ? 0 : 1
}

/** The tests of earlier releases build them from the history, and fail without it. */
async function fetchHistory() {
  const { output } = await attempt('git', ['rev-parse', '--is-shallow-repository'], { cwd: root })
  if (output.trim() === 'true') await succeeds(['git', 'fetch', '--quiet', '--unshallow'])
}

function withTestsJoined(chosen) {
  const tests = chosen.filter(part => part.folders !== undefined)
  if (tests.length === 0) return chosen
  const joined = {
    name: tests.map(part => part.name).join(', '),
    needsRoot: tests.some(part => part.needsRoot),
    commands: [[testCommand, ...tests.flatMap(part => part.folders).map(folder => `test/${folder}`)].join(' ')]
  }
  return [...chosen.filter(part => !tests.includes(part)), joined]
}

/** Runs the commands of a part side by side. */
async function passes({ name, commands, needsRoot, natsServer }) {
  console.log(`\n== ${name}\n${commands.map(command => `node ${command}`).join('\n')}`)
  let variables = []
  try {
    if (natsServer !== undefined) variables = ['env', `CARILLON_NATS_SERVER=${await natsServer()}`]
  } catch (error) {
    // The other parts still run.
    console.log(error.message)
    return false
  }
  const limited = [...variables, 'timeout', '--foreground', '--kill-after=30', String(commandSecondsMax), process.execPath]
  const calls = commands.map(command => [...limited, ...command.trim().split(/\s+/)])
  const results = await Promise.all(calls.map(words => succeeds(needsRoot ? asRoot(words) : words)))
  // Files that root has made in the checkout would stop the user's next build.
  if (needsRoot && process.getuid() !== 0)
    await succeeds(asRoot(['chown', '-Rh', '--from=0', `${process.getuid()}:${process.getgid()}`, root]))
  return results.every(Boolean)
}

async function succeeds([program, ...args]) {
  const [status] = await once(spawn(program, args, { cwd: root, stdio: 'inherit' }), 'exit').catch(error => {
    throw new SetUpError(`${program} cannot be started (${error.code}): install it`)
  })
  return status === 0
}
