import { join } from 'node:path'
import { connect } from '../api/client/client.ts'
import type { Store } from '../api/client/store.ts'
import { type Random, SeededRandom } from '../runtime/random.ts'
import { ChaosCluster } from './chaos-cluster.ts'
import type { HostPlace } from './chaos-host.ts'
import { checkCounts } from './count-client.ts'
import type { Ground } from './ground.ts'
import { checkHints } from './hints.ts'
import { Ledger } from './ledger.ts'
import { Load } from './load.ts'
import { workloadKey } from './load-client.ts'
import type { ChaosOptions, WorkloadKind } from './options.ts'
import { checkDots, readAll, waitForEquality } from './replicas.ts'
import type { Report } from './report.ts'
import { registers } from './workload.ts'

/** I9: once every host sees every other, all replicas have to be equal within this time, without client traffic. */
export const equalMsMax = 30_000
const replicasWanted = 3

/** Resources of a scenario: running hosts, a ledger, and a report. */
export interface Stage {
  readonly options: ChaosOptions
  readonly cluster: ChaosCluster
  readonly ledger: Ledger
  readonly random: Random
  readonly report: Report
  readonly directory: string
}

export interface StageOptions {
  readonly options: ChaosOptions
  readonly ground: Ground
  readonly directory: string
  readonly report: Report
  readonly skewed?: boolean
  /** Size of each host's disk. */
  readonly diskMegabytes?: number
  /** Number of initial hosts; omitted: all. */
  readonly begins?: number
  /** Further settings of the hosts, by flag. */
  readonly flags?: HostPlace['flags']
  /** Whether all ports accept only TLS. Only `withStore` and the hosts' `ask` can then reach them. */
  readonly hasTls?: boolean
}

/** A test in steps, with its own figures. */
export type Scenario = (stage: Stage) => Promise<void>

export async function setStage({
  options,
  ground,
  directory,
  report,
  skewed = false,
  diskMegabytes = 256,
  begins,
  flags,
  hasTls = false
}: StageOptions): Promise<Stage> {
  const { hosts, datacenters, threads, divides, hostProgram } = options
  const cluster = await ChaosCluster.make({
    hosts,
    begins: begins ?? hosts,
    datacenters,
    directory,
    ground,
    diskMegabytes,
    skewed,
    hasTls,
    hostProgram,
    flags: { threads, ...(divides && { 'storage-divide-bytes': 1 }), ...flags }
  })
  report.onEnd(() => cluster.stop())
  report.say(`${cluster.members.length} hosts, ready after ${((await cluster.start()) / 1000).toFixed(1)} s`)
  const ledger = new Ledger(join(directory, 'ledger.ndjson'))
  report.onEnd(async () => ledger.close())
  return { options, cluster, ledger, random: new SeededRandom(options.seed), report, directory }
}

/** @param areFree whether every client knows every host, and has its own connection */
export function startLoad(
  stage: Stage,
  kinds: readonly WorkloadKind[] = stage.options.workloads,
  areFree = false
): Promise<Load> {
  const { options, cluster, ledger, random } = stage
  const { clients, keys, pauseMs } = options
  return Load.start({
    hosts: cluster.hosts,
    side: '',
    level: undefined,
    kinds,
    clients,
    keys,
    pauseMs,
    random: random.fork('clients'),
    ledger,
    areFree
  })
}

/** Calls `use` with a connection that knows every host of a datacenter, and closes it afterwards. */
export async function withStore<T>({ cluster }: Stage, use: (store: Store) => Promise<T>, dc = 'dc1'): Promise<T> {
  const { caFile } = cluster.host(1)
  const servers = cluster.hostsOf(dc).map(host => host.nats)
  const store = await connect({ servers, ...(caFile !== undefined && { tls: { caFile } }) })
  try {
    return await use(store)
  } finally {
    await store.close()
  }
}

/** All keys that the workloads wrote, as `bucket/key`. */
export function keysOf({ ledger }: Stage): string[] {
  return [...ledger.keys, ...[...registers.keys()].map(key => workloadKey('register', key))]
}

/**
 * Final check with no cuts, all hosts running and no client writing. The hosts have to find each other, and the clients' ledger
 * has to hold (I5 to I9, I12, I16).
 */
export async function checkHealed(stage: Stage, within: EqualityLimit = {}): Promise<void> {
  const { cluster, report } = stage
  try {
    report.say(`healed; every host sees every other after ${((await cluster.settled()) / 1000).toFixed(1)} s`)
  } catch (error) {
    report.violate(`I16: ${(error as Error).message}`)
  }
  await checkEquality(stage, within)
  await checkHints(cluster.members, report)
  await checkValues(stage)
}

interface EqualityLimit {
  /** Time of healing, by `performance.now()`. Default: now. */
  readonly sinceMs?: number
  /** Time limit after that, in milliseconds. */
  readonly limitMs?: number
}

/** I9: checks that all replicas of every key become equal within the limit. */
export async function checkEquality(
  stage: Stage,
  { sinceMs = performance.now(), limitMs = equalMsMax }: EqualityLimit = {}
): Promise<void> {
  const { cluster, report } = stage
  const keys = keysOf(stage)
  const { unequal } = await waitForEquality(cluster.witnesses, keys, limitMs - (performance.now() - sinceMs))
  const tookMs = performance.now() - sinceMs
  const isEqual = unequal.size === 0
  report.figure('replicas', { keys: keys.length, unequal: unequal.size, equal_after_ms: isEqual ? Math.round(tookMs) : null })
  if (isEqual) return
  const shown = [...unequal].slice(0, 5).map(([key, how]) => `${key}: ${how}`)
  report.violate(
    `I9: the replicas of ${unequal.size} of ${keys.length} keys differ ${Math.round(tookMs / 1000)} s after healing (${shown.join('; ')})`
  )
}

export async function checkValues(stage: Stage): Promise<void> {
  const { cluster, ledger, report } = stage
  report.violate(...(await checkDots(cluster.members[0]!, keysOf(stage))))
  for (const dc of cluster.datacenters) await withStore(stage, store => checkValuesOf(stage, store), dc)
  report.figure('writes', { attempted: ledger.attempts, acknowledged: ledger.acknowledgements })
}

async function checkValuesOf(stage: Stage, store: Store): Promise<void> {
  const { cluster, ledger, report, options } = stage
  const replicas = Math.min(replicasWanted, options.hosts / cluster.datacenters.length)
  const { values, failures } = await readAll(store, keysOf(stage), replicas)
  for (const [key, why] of failures) report.violate(`${key} cannot be read from all replicas after healing: ${why}`)
  const written = ledger.keys.flatMap(key => (values.has(key) ? [[key, values.get(key)!] as const] : []))
  report.violate(...ledger.check(new Map(written)))
  await checkCounts(store, report, options.hostProgram === undefined)
  for (const [key, { acknowledged }] of registers) {
    const present = values.get(workloadKey('register', key))
    if (present !== undefined && Math.max(0, ...present.map(Number)) < acknowledged)
      report.violate(`I5: register ${key} holds ${present.join(' ')} in the end, and ${acknowledged} was acknowledged`)
  }
}

/** Reports unexpected exits, and how often each host was started. */
export function tellEnds({ cluster, report }: Stage): void {
  const unasked = cluster.hosts.flatMap(host => host.unaskedEnds)
  report.figure('hosts', { starts: cluster.hosts.map(host => host.starts), unasked_ends: unasked.length })
  for (const { host, how } of unasked) report.say(`${host} ended by itself: ${how}; see its log`)
}
