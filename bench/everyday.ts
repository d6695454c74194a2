import { join } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import { together } from '../api/client/calls/batch.ts'
import { type CallName, type CheckedCall, checkedCalls, keyOf, orderOf, type System } from './everyday/calls.ts'
import { clusterCalls, embeddedCalls } from './everyday/carillon-calls.ts'
import { etcdCalls, natsKvCalls, redisCalls, sqliteCalls } from './everyday/peer-calls.ts'
import { Failures } from './failures.ts'
import { hasFlag } from './flag-value.ts'
import { type AtEnd, startInstalled } from './peer-clients.ts'
import { idleRule, timeUntilIdle } from './peers/idle-watch.ts'
import { OpenedTargets } from './peers/opening.ts'
import type { Bench } from './question.ts'
import { short } from './targets/judgement.ts'
import { askTargets, say, type TargetSetting } from './targets/setting.ts'
import { TargetCluster } from './targets/target-cluster.ts'
import { until } from './targets/waiting.ts'
import { mediansInTurns } from './turns.ts'

/*
 * `npm install --prefix FOLDER ioredis@6 @nats-io/kv@3 @nats-io/transport-node@3 etcd3@1`
 * `node build/bench/everyday.js --clients FOLDER [--million] [--quick] [--seconds 0.5] [--rounds 3] [--json]`
 * Measures `openStore` beside SQLite and Redis, and then three hosts beside NATS KV and etcd. With `--million`, it measures only
 * gets, listings and sets of the first three, among a million keys and in rounds of 1.5 s.
 */
interface Table {
  readonly keys: number
  /** Default length of a round. */
  readonly seconds: number
  /** Each call, with the systems that take turns at it; by default all that have it. */
  readonly rows: readonly (readonly [call: CallName, systems?: readonly string[]])[]
  starts(data: string, atEnd: AtEnd): Promise<Record<string, () => Promise<System>>>
  /** Runs between storing the keys and the first row. */
  prepare?(systems: readonly System[], keys: number, isQuick: boolean): Promise<void>
}

const inFlightMany = 64
const keysQuick = 200
const keysPerFill = 10_000
const fillsInFlight = 128
const restMsMax = 30_000

const oneMachine: Table = {
  keys: 50_000,
  seconds: 0.5,
  rows: [
    ['get'],
    ['one set in twenty calls'],
    ['set'],
    ['update'],
    ['increment'],
    ['lock and release'],
    ['ten entries by prefix']
  ],
  starts: async (data, atEnd) => ({
    openStore: () => embeddedCalls(join(data, 'store'), atEnd),
    SQLite: () => sqliteCalls(join(data, 'sqlite'), atEnd),
    Redis: () => redisCalls(atEnd)
  }),
  // Random gets would take longer than the warm-up to bring each key into the caches.
  async prepare(systems, keys) {
    for (const system of systems) await together(keysBetween(0, keys), inFlightMany, checkedCalls(system).get)
  }
}

const million: Table = {
  ...oneMachine,
  keys: 1_000_000,
  seconds: 1.5,
  // Sets come last, since they leave work behind.
  rows: [['get'], ['ten entries by prefix'], ['set']],
  // The threads of `openStore` may still be moving writes to its table.
  async prepare(_systems, _keys, isQuick) {
    const processes = async () => [{ pid: process.pid, role: 'hosts' as const }]
    await timeUntilIdle({ processes }, () => isQuick, { ...idleRule, msMax: restMsMax })
  }
}

const besideNatsKv = ['three hosts', 'NATS KV', 'NATS KV, flushed']

const threeReplicas: Table = {
  keys: 10_000,
  seconds: 0.5,
  rows: [
    ['get', besideNatsKv],
    ['set', besideNatsKv],
    ['update', besideNatsKv],
    ['update', ['three hosts, consistent', 'etcd']],
    ['lock and release', ['three hosts', 'etcd']],
    ['ten entries by prefix', ['three hosts', 'etcd']]
  ],
  async starts(data, atEnd) {
    const cluster = await TargetCluster.start(join(data, 'hosts'), 3)
    atEnd(() => cluster.stop())
    return {
      'three hosts': () => clusterCalls(cluster.servers, 'plain', atEnd),
      'three hosts, consistent': () => clusterCalls(cluster.servers, 'consistent', atEnd),
      'NATS KV': () => natsKvCalls('nats-kv', atEnd),
      'NATS KV, flushed': () => natsKvCalls('nats-kv-flushed', atEnd),
      etcd: () => etcdCalls(atEnd)
    }
  }
}

function keysBetween(from: number, to: number): string[] {
  return Array.from({ length: to - from }, (_, at) => keyOf(from + at))
}

async function storeOrders({ fill, set }: System, count: number): Promise<void> {
  const store = (key: string) => set(key, orderOf(key))
  // A store may refuse writes while its disk catches up.
  const retry = (key: string, error: unknown) =>
    until(`${key} is stored after ${String(error)}`, () =>
      store(key).then(
        () => true,
        () => false
      )
    )
  for (let from = 0; from < count; from += keysPerFill) {
    const keys = keysBetween(from, Math.min(count, from + keysPerFill))
    await (fill?.(keys) ?? together(keys, fillsInFlight, key => store(key).catch((error: unknown) => retry(key, error))))
    await turn()
  }
}

/**
 * Each caller picks among keys of its own, so that no update or lock meets another. Unlike with `drive`, a round lasts until its last
 * call has ended, since some calls take nearly as long as a round.
 * @returns successful calls a second
 */
async function rateOf(call: CheckedCall, failures: Failures, keys: number, callers: number, seconds: number): Promise<number> {
  // SQLite's calls never let the event loop run.
  await turn()
  const share = Math.floor(keys / callers)
  const startMs = performance.now()
  let succeeded = 0
  const repeat = async (caller: number): Promise<void> => {
    do {
      try {
        await call(keyOf(caller + callers * Math.floor(Math.random() * share)))
        succeeded++
      } catch (error) {
        failures.add(error)
      }
    } while (performance.now() - startMs < 1_000 * seconds)
  }
  await Promise.all(Array.from({ length: callers }, (_, caller) => repeat(caller)))
  return (1_000 * succeeded) / (performance.now() - startMs)
}

async function measure(table: Table, bench: Bench, { isQuick, rounds, data, atEnd }: TargetSetting): Promise<void> {
  const keys = isQuick ? keysQuick : table.keys
  const seconds = bench.option('seconds', isQuick ? 0.01 : table.seconds)
  const systems = await startInstalled(bench, await table.starts(data, atEnd))
  for (const system of systems) {
    say(`${system.name}: storing ${short(keys)} keys`)
    await storeOrders(system, keys)
  }
  await table.prepare?.(systems, keys, isQuick)
  for (const [what, names] of table.rows) {
    const cells = systems.flatMap(system => {
      const call = checkedCalls(system)[what]
      return call === undefined || names?.includes(system.name) === false ? [] : [{ system, call, failures: new Failures() }]
    })
    const medians = await mediansInTurns(cells, rounds, async ({ system, call, failures }, round) => {
      const isWarmUp = round === 0 && !isQuick
      return {
        one: await rateOf(call, failures, keys, 1, isWarmUp ? 0.1 : seconds),
        many: await rateOf(call, failures, keys, inFlightMany, isWarmUp ? (system.warmUpSeconds ?? 1) : seconds)
      }
    })
    for (const [at, { system, failures }] of cells.entries()) {
      const { one, many } = medians[at]!
      bench.row({ what: `${what}: ${system.name}`, per_s_at_1: one, per_s_at_64: many, keys, failed: failures.text })
    }
  }
}

await askTargets('How many everyday calls a second does an application get, with 1 and 64 in flight?', async (bench, setting) => {
  const opened = new OpenedTargets()
  setting.atEnd(() => opened.close())
  for (const table of hasFlag('--million') ? [million] : [oneMachine, threeReplicas]) {
    await measure(table, bench, { ...setting, atEnd: end => opened.atClose(end) })
    await opened.close()
  }
})
