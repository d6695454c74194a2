// Rules for imports and files, as data. scripts/lint-structure.mjs checks them, and CONTRIBUTING.md explains them.
import { readFileSync } from 'node:fs'

export const linesWarned = 500

/** Words that do not say what a file is about. */
export const bannedWords = ['util', 'utils', 'common', 'helper', 'helpers', 'manager', 'misc']

/**
 * Words that had two meanings, or that readers had to look up, and what to write instead. Checked in identifiers, as parts of
 * camel case; names in strings and JSON members written with underscores are not.
 */
export const retiredWords = [
  ['wholeness', 'hasAllData'],
  ['elsewhere', 'the name of the other place'],
  ['clerk', 'messenger'],
  ['desk', 'connection, or requests'],
  ['anew', 'again, or as new'],
  ['under way', 'in flight, or running'],
  ['stand in', 'fallback, or double'],
  ['stand ins', 'fallbacks, or doubles']
]

const ports = ['bus/bus.ts', 'storage/record-store.ts']

/**
 * Folders (`model/`) and single files that each folder may import, besides its own files. Folders that are not listed may import
 * anything: test, chaos and examples.
 */
export const layers = {
  model: [],
  bus: ['model/'],
  storage: ['model/'],
  // The entry point gives the library its bus between hosts.
  'runtime/index.ts': ['runtime/', 'model/', ...ports, 'bus/actor-nats.ts'],
  'runtime/time/system-clock.ts': ['runtime/', 'bus/real-time.ts'],
  runtime: ['model/', ...ports],
  actors: ['runtime/', 'model/', ...ports, 'bus/codec.ts'],
  // Of the operations only the types, for `store.admin`.
  'api/client': ['actors/', 'runtime/', 'model/', 'bus/', 'storage/record-store.ts', 'api/', 'ops/operations.ts'],
  'api/nats': ['actors/', 'runtime/', 'model/', 'bus/', 'storage/record-store.ts', 'api/'],
  api: ['actors/', 'runtime/', 'model/', ...ports, 'bus/codec.ts', 'bus/real-time.ts'],
  ops: ['api/', 'actors/', 'runtime/', 'storage/', 'bus/', 'model/'],
  // Only types, and modules that run in a browser: the build fails if one of them needs Node.
  console: ['ops/', 'api/', 'runtime/', 'model/'],
  simulation: ['ops/', 'api/', 'actors/', 'runtime/', 'storage/', 'bus/', 'model/'],
  deploy: ['simulation/', 'ops/', 'api/', 'actors/', 'runtime/', 'storage/', 'bus/', 'model/'],
  cli: ['deploy/', 'simulation/', 'bench/peers/', 'ops/', 'api/', 'actors/', 'runtime/', 'storage/', 'bus/', 'model/'],
  'bench/peers': ['deploy/', 'ops/', 'api/', 'runtime/', 'bus/', 'model/'],
  'bench/request-cost/builds.ts': ['bench/', 'deploy/', 'test/cluster/upgrades/earlier-build.ts'],
  bench: ['deploy/', 'simulation/', 'ops/', 'api/', 'actors/', 'runtime/', 'storage/', 'bus/', 'model/']
}

/** The entry point of the command line. Installed services refer to this path, so it must not move. */
export const program = 'deploy/carillon.ts'

/** The folders of `actors/`, each with the others that it may import. All of them may import protocols. */
export const rooms = {
  ring: [],
  vnode: ['ring'],
  coordinator: ['ring', 'vnode'],
  feed: ['ring', 'vnode'],
  membership: ['ring'],
  repair: ['ring', 'vnode'],
  moves: ['ring', 'vnode', 'repair']
}

/** Files that may consist of re-exports: the entry points of the package. */
export const barrels = Object.values(
  JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')).exports
).flatMap(door => door.default?.replace(/^\.\/build\/(.+)\.js$/, '$1.ts') ?? [])

/** Folders whose code may use clock, randomness, timers, process, disk and network only through the context or a port. */
export const pureFolders = ['model/', 'actors/', 'runtime/']

/** Adapters in these folders, which provide such access. */
export const adapters = [
  'runtime/time/system-clock.ts',
  'runtime/random.ts',
  'runtime/descriptors.ts',
  'runtime/threads/worker-host.ts',
  'runtime/threads/worker-thread.ts',
  'runtime/threads/thread-life.ts',
  'runtime/threads/exit-guard.ts',
  'runtime/threads/job-pool.ts',
  'runtime/metrics/garbage-collection.ts',
  'runtime/threads/port-bus.ts',
  'runtime/metrics/prometheus.ts'
]

export const impureMembers = /^(?:Date\.now|Math\.random|performance\.now|process\..+)$/

/** Also as members of `globalThis` or `crypto`. A file may declare a function of its own with such a name. */
export const impureCalls = [
  'setTimeout',
  'setInterval',
  'setImmediate',
  'queueMicrotask',
  'randomUUID',
  'randomBytes',
  'randomInt',
  'getRandomValues',
  'fetch'
]

export const impureModules =
  /^(?:node:)?(?:fs|net|http|https|http2|tls|dgram|dns|child_process|cluster|worker_threads|timers|process|os|perf_hooks|readline|inspector)(?:\/.*)?$/

/** tap's assertions that accept longer lists or strings than their pattern. */
export const looseAssertions = ['match', 'matchStrict', 'matchOnly', 'matchOnlyStrict', 'resolveMatch', 'has', 'hasStrict']
