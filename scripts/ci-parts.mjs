// The parts of .ci/run. A part runs the test files that its function `tests` picks, or its `commands` for Node side by side.
import { randomInt } from 'node:crypto'
import { currentNatsServer } from './ci-nats-server.mjs'
import { allPrograms } from './ci-programs.mjs'
import { mutants } from './mutant-list.mjs'

const firstSeed = randomInt(1_000, 1_000_000_000)
const seedsOfKind = 200
const simulate = 'build/deploy/carillon.js simulate'
const lateWrites = 'scripts/chaos.mjs --no-skips --scenario late-writes'

/** Together, these take over an hour. */
const ringChangeKinds = {
  moves: 'join,group,refill,leave,weight,replace',
  repairs: 'replace-dead,remove,heal-replace,heal-remove,heal-to-two,back-to-three',
  overtakes: ['waiting', 'running', 'planned'].flatMap(join => [`overtake-${join}`, `overtake-${join}-mixed`]).join()
}

/** The set-up may install nats-server for this user only, where parts that run as root would not find it. */
const forHosts = { programs: ['nats-server', 'promtool', 'openssl', 'python3', 'tc', 'mkfs.ext4'], needsRoot: true }
const forTests = { programs: allPrograms, needsRoot: true, needsAptLists: true }
const onCurrentNats = { programs: ['nats-server', 'openssl', 'python3'], needsAptLists: true, natsServer: currentNatsServer }

const isIn = ({ name }, folder) => name.startsWith(`test/${folder}/`)
const isSoak = ({ tier }) => tier === 'soak'
const isUpgrade = ({ name }) => /^test\/cluster\/upgrades\/(?:mixed|older)-/.test(name)

/** What each change has to pass, in the order in which it runs. */
const gate = {
  lint: { about: 'linter, formatting and structure; the set-up has checked the types', commands: ['scripts/lint.mjs'] },
  quick: { about: "the README's npm test", ...forTests, tests: file => file.tier === 'quick' },
  'bare-machine': {
    about: "npm start and some quick tests with a container's rights, few programs and an odd path",
    ...forHosts,
    commands: ['scripts/bare-machine.mjs']
  },
  promises: {
    about: 'the tests marked gate: simulations, kills, the last release, the package, a few clusters',
    ...forTests,
    tests: file => file.tier === 'gate'
  },
  chaos: {
    about: 'short runs of real hosts under faults',
    ...forHosts,
    commands: [
      'scripts/chaos.mjs --no-skips --minutes 0.25 --seed 21',
      'scripts/chaos.mjs --no-skips --scenario power-loss --rounds 1 --seed 1'
    ]
  },
  'late-writes': {
    about: 'writes that time out in a frozen host, its nats-server, and both',
    ...forHosts,
    commands: [`${lateWrites} --rounds 3 --freeze 5 --cuts 0 --seed 1`]
  }
}

/** What a release has to pass besides. */
const release = {
  units: {
    about: 'the slow tests outside of the next two parts',
    ...forTests,
    tests: file => file.tier === 'slow' && !isIn(file, 'cluster') && !isIn(file, 'simulation')
  },
  clusters: {
    about: 'the slow tests with real hosts',
    ...forTests,
    tests: file => file.tier === 'slow' && isIn(file, 'cluster')
  },
  simulations: { about: 'the slow tests on virtual time', tests: file => file.tier === 'slow' && isIn(file, 'simulation') },
  'soak-upgrades': { about: 'the long tests of older releases', ...forTests, tests: file => isSoak(file) && isUpgrade(file) },
  'soak-clusters': {
    about: 'the other long tests with real hosts',
    ...forTests,
    tests: file => isSoak(file) && isIn(file, 'cluster') && !isUpgrade(file)
  },
  'soak-units': { about: 'the remaining long tests', ...forTests, tests: file => isSoak(file) && !isIn(file, 'cluster') },
  'current-nats': {
    about: "the README's examples, the bus, a company's own NATS and the flushing NATS KV again, on a current nats-server",
    ...onCurrentNats,
    tests: file =>
      isIn(file, 'bus') ||
      /^test\/(?:cluster\/\w+\/(?:readme|own-nats|own-nats-tls)|bench\/peers\/flushed-kv)\.test/.test(file.name)
  },
  'nats-outages': {
    about: "outages of a company's own NATS again, on a current nats-server",
    ...onCurrentNats,
    tests: file => file.name === 'test/cluster/security/own-nats-outages.test.ts'
  },
  freezes: {
    about: 'like late-writes, with 30 freezes of up to 20 s, and 8 cuts',
    ...forHosts,
    commands: [firstSeed, firstSeed + 1].map(seed => `${lateWrites} --rounds 15 --cuts 4 --seed ${seed}`)
  },
  // A seed of these two kinds takes up to a minute of CPU.
  ...inShares('seeds-faults', 4, (share, shares) => freshSeeds('--minutes 0.25', share, shares)),
  ...inShares('seeds-teams', 4, (share, shares) => freshSeeds('--placement teams --hosts 6..9 --minutes 0.25', share, shares)),
  'seeds-scans': freshSeeds('--slow-scans --hosts 3 --minutes 0.25 --pause 400'),
  'seeds-consumers': freshSeeds('--consumers --placement teams'),
  'seeds-jobs': freshSeeds('--jobs'),
  'seeds-slow-hosts': freshSeeds('--slow-hosts'),
  'seeds-outages': freshSeeds('--outages'),
  'seeds-counts': freshSeeds('--with counts --workload consistent --acts none --minutes 0.25'),
  dense: { about: '3,000 fresh dense runs', commands: [`${simulate} --dense --seed ${firstSeed} --runs 3000`] },
  ...inShares('mutants', 3, someMutants),
  ...ringChanges('teams'),
  ...ringChanges('spread'),
  'bare-root': { about: 'like bare-machine, with all of npm test', ...forHosts, commands: ['scripts/bare-machine.mjs --all'] },
  'bare-user': { about: 'the same as a user without root', ...forHosts, commands: ['scripts/bare-machine.mjs --all --user'] },
  cost: {
    about: 'reports the cost of a request beside a fixed baseline; fails if a request does, never for a figure',
    programs: ['nats-server'],
    commands: ['build/bench/request-cost.js']
  },
  frameworks: { about: 'the package in all projects of test/frameworks', commands: ['scripts/frameworks.mjs'] },
  guest: {
    about: "the package under systemd, and the image's last stage, in an emulated machine",
    programs: ['mmdebstrap', 'qemu-system-x86_64', 'mkfs.ext4'],
    needsRoot: true,
    needsAptLists: true,
    commands: ['scripts/guest.mjs']
  }
}

/** Splits work that would take over an hour into parts with numbered names. */
function inShares(name, shares, partOf) {
  return Object.fromEntries(Array.from({ length: shares }, (_, share) => [`${name}-${share + 1}`, partOf(share, shares)]))
}

function freshSeeds(kind, share = 0, shares = 1) {
  const count = seedsOfKind / shares
  const first = firstSeed + share * count
  const seeds = process.env.CARILLON_CI_SEEDS ?? `${first}..${first + count - 1}`
  return {
    about: `${count} fresh seeds of simulate ${kind}`,
    commands: [`${simulate} ${kind} --data-threads 1..8 --seeds ${seeds}`]
  }
}

function someMutants(share, shares) {
  const names = Object.keys(mutants).filter((_, at) => at % shares === share)
  return {
    about: `${names.length} old faults that the simulator has to find again`,
    commands: [`scripts/mutants.mjs ${names.join(' ')}`]
  }
}

function ringChanges(placement) {
  const partOf = (name, kinds) => ({
    about: `each fault at each step of the ${name}, with the placement ${placement}`,
    commands: [`${simulate} --ring-changes ${kinds} --placement ${placement}`]
  })
  return Object.fromEntries(
    Object.entries(ringChangeKinds).map(([name, kinds]) => [`ring-changes-${placement}-${name}`, partOf(name, kinds)])
  )
}

/** @param word `gate`, `release`, a part's name, or the first words of several, such as `seeds` */
export function partsNamed(word) {
  const wanted = word === 'all-frameworks' ? 'frameworks' : word
  return Object.entries({ gate, release })
    .flatMap(([group, parts]) => Object.entries(parts).map(([name, part]) => ({ name, group, ...part })))
    .filter(({ name, group }) => group === wanted || `${name}-`.startsWith(`${wanted}-`))
}

/**
 * Runs each part once. A failure in the gate ends the run. The parts of a release take hours, so they all get their turn.
 * @returns the names of those that failed, and of those that did not run
 */
export async function runParts(parts, passes) {
  const [failed, left] = [[], [...parts]]
  for (let part = left.shift(); part !== undefined; part = left.shift()) {
    if (await passes(part)) continue
    failed.push(part.name)
    if (part.group === 'gate') break
  }
  return { failed, left: left.map(part => part.name) }
}
