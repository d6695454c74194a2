import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'

export const faultKinds = [
  'kill',
  'nats',
  'thread',
  'pause',
  'partition',
  'one-way',
  'non-transitive',
  'loss',
  'links',
  'disk-full',
  'power',
  'clock'
] as const
export type FaultKind = (typeof faultKinds)[number]

export const workloadKinds = ['set', 'register', 'delete', 'plain', 'consistent', 'count'] as const
export type WorkloadKind = (typeof workloadKinds)[number]
/** The workloads whose bucket is consistent. */
export const consistentKinds: readonly WorkloadKind[] = ['consistent', 'count']

/** Scenarios with two datacenters, each with half of the hosts. */
export const datacenterScenarios = ['datacenter-cut', 'datacenter-lost', 'narrow-link'] as const
export const scenarioNames = [
  'one-down',
  'two-down',
  'pair-cut',
  'frozen',
  'hanging-disk',
  'slow-disk',
  'wiped',
  'kill-loop',
  'power-loss',
  'resize',
  'heal',
  'late-writes',
  ...datacenterScenarios
] as const
export type ScenarioName = (typeof scenarioNames)[number]

const threadsMax = 8
const fewerHosts: Readonly<Partial<Record<ScenarioName, number>>> = { 'hanging-disk': 3, 'late-writes': 3, 'slow-disk': 4 }

export interface ChaosOptions {
  readonly minutes: number
  readonly seed: number
  readonly faults: readonly FaultKind[]
  readonly workloads: readonly WorkloadKind[]
  readonly hosts: number
  /** Data threads of each host. */
  readonly threads: number
  /** Whether the hosts divide their tables at once. */
  readonly divides: boolean
  readonly datacenters: number
  /** Clients of each workload. */
  readonly clients: number
  readonly keys: number
  /** Longest pause of a client between two operations. */
  readonly pauseMs: number
  /** A scenario with its own figures, instead of drawn faults. */
  readonly scenario: ScenarioName | undefined
  /** For the scenario resize: whether hosts are killed as well. */
  readonly kills: boolean
  /** Number of rounds, for scenarios that repeat. */
  readonly rounds: number
  /** For the scenario late-writes: the longest freeze that is drawn. */
  readonly freezeMsMax: number
  /** For the scenario late-writes: rounds with a cut, after those with a freeze. */
  readonly cuts: number
  /** Path of the command that the hosts run; undefined: that of this build. */
  readonly hostProgram: string | undefined
  /** Whether logs, ledger and data are kept even after a successful run. */
  readonly keep: boolean
  readonly json: boolean
  /** Whether the run fails if this machine does not allow one of its faults. */
  readonly needsAll: boolean
  /** Whether all hosts share one network, without namespaces. Cuts are not possible then. */
  readonly plain: boolean
}

export const usage = `npm run chaos -- [options]
  --minutes M      minutes during which faults are injected, or hosts join and leave (resize, heal); default 10. For datacenter-cut: how long the link is cut; default 1
  --seed S         seed for the schedule of faults and the clients' choices; default random, and printed
  --faults LIST    any of ${faultKinds.join(',')}; default all
  --workload LIST  any of ${workloadKinds.join(',')}; default all
  --hosts N        number of hosts, 3 to 9; default 5, 3 for hanging-disk and late-writes, or 4 for slow-disk. With two datacenters: the total, an even number, default 6
  --threads N      data threads of each host, 1 to ${threadsMax}; default 1
  --divided        the hosts divide their tables in their first seconds
  --clients N      clients of each workload; default 6. With two datacenters: half of them in each
  --keys N         keys of each workload; default 300
  --pause MS       longest pause of a client between two operations: less load; default 20
  --scenario NAME  one of ${scenarioNames.join(', ')}, instead of the schedule
  --rounds N       rounds of kill-loop, power-loss and late-writes, default 5, or of datacenter-lost, default 2. For wiped: thousands of keys, default 100
  --freeze S       for late-writes: the longest freeze, 3 to 20 seconds; default 20
  --cuts N         for late-writes: further rounds, with a cut instead of a freeze; default 2
  --host-build DIR the hosts run the build in this folder, such as that of an earlier release; the clients do not
  --kills          for resize: also kill a host every 20 to 40 s
  --plain          run all hosts on the loopback network; faults that need separate networks are skipped
  --keep           keep logs, ledger and data even after a successful run
  --no-skips       fail if this machine does not allow all faults
  --json           print the summary as JSON`

/** An error in the command line: exit status 2. */
export class UsageError extends Error {}

const text = { type: 'string' } as const
const flag = { type: 'boolean' } as const
const flags = {
  minutes: text,
  seed: text,
  faults: text,
  workload: text,
  hosts: text,
  threads: text,
  clients: text,
  keys: text,
  pause: text,
  scenario: text,
  rounds: text,
  freeze: text,
  cuts: text,
  'host-build': text,
  kills: flag,
  divided: flag,
  plain: flag,
  keep: flag,
  json: flag,
  'no-skips': flag,
  help: flag
}

function programIn(build: string | boolean | undefined): string | undefined {
  if (typeof build !== 'string') return undefined
  const program = resolve(build, 'deploy', 'carillon.js')
  if (!existsSync(program)) throw new UsageError(`--host-build has no ${program}: name the folder build of a built checkout`)
  return program
}

/** @throws {UsageError} */
export function readOptions(args: readonly string[]): ChaosOptions {
  let values: Record<string, string | boolean | undefined>
  try {
    values = parseArgs({
      args: [...args],
      options: flags
    }).values
  } catch (error) {
    throw new UsageError((error as Error).message)
  }
  if (values['help'] === true) throw new UsageError('')
  const number = (name: string, fallback: number, min: number, max: number): number => {
    const value = values[name] === undefined ? fallback : Number(values[name])
    if (!(value >= min && value <= max)) throw new UsageError(`--${name} is not valid: expected a number from ${min} to ${max}`)
    return value
  }
  const list = <T extends string>(name: string, allowed: readonly T[]): readonly T[] => {
    const given = values[name]
    if (given === undefined || given === 'all') return allowed
    if (given === 'none' || given === '') return []
    const words = String(given).split(',')
    const wrong = words.find(word => !allowed.includes(word as T))
    if (wrong !== undefined) throw new UsageError(`--${name} contains ${wrong}: expected ${allowed.join(', ')}`)
    return words as T[]
  }
  const scenario = values['scenario']
  if (scenario !== undefined && !scenarioNames.includes(scenario as ScenarioName))
    throw new UsageError(`--scenario is ${String(scenario)}: expected ${scenarioNames.join(', ')}`)
  const isDouble = datacenterScenarios.some(name => name === scenario)
  const usualHosts = isDouble ? 6 : (fewerHosts[scenario as ScenarioName] ?? 5)
  const hostsMin = scenario === 'resize' || scenario === 'heal' ? 5 : scenario === 'slow-disk' ? 4 : 3
  const hosts = Math.floor(number('hosts', usualHosts, hostsMin, 9))
  if (isDouble && hosts % 2 === 1) throw new UsageError(`--hosts is odd, but there are two datacenters: expected 4, 6 or 8`)
  const rounds = scenario === 'wiped' ? 100 : scenario === 'datacenter-lost' ? 2 : 5
  return {
    minutes: number('minutes', isDouble ? 1 : 10, 0, 10_000),
    seed: Math.floor(number('seed', Math.floor(Math.random() * 2 ** 31), 0, 2 ** 48)),
    faults: list('faults', faultKinds),
    workloads: list('workload', workloadKinds),
    hosts,
    threads: Math.floor(number('threads', 1, 1, threadsMax)),
    divides: values['divided'] === true,
    datacenters: isDouble ? 2 : 1,
    clients: Math.floor(number('clients', 6, 1, 200)),
    keys: Math.floor(number('keys', 300, 1, 1_000_000)),
    pauseMs: Math.floor(number('pause', 20, 1, 60_000)),
    scenario: scenario as ScenarioName | undefined,
    kills: values['kills'] === true,
    rounds: Math.floor(number('rounds', rounds, 1, 100_000)),
    freezeMsMax: Math.floor(1_000 * number('freeze', 20, 3, 20)),
    cuts: Math.floor(number('cuts', 2, 0, 100_000)),
    hostProgram: programIn(values['host-build']),
    plain: values['plain'] === true,
    keep: values['keep'] === true,
    needsAll: values['no-skips'] === true,
    json: values['json'] === true
  }
}
