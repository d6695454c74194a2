import { capacityConstants } from '../../model/capacity/capacity-constants.ts'
import { limits } from '../../model/limits.ts'
import type { Asked, TlsOptions } from '../../api/client/client-options.ts'
import { badRequest } from '../../api/requests/errors.ts'
import { bad } from '../../api/client/operation-options.ts'
import { doorNames } from './peer-names.ts'
import type { Door, OpenTarget } from './target.ts'
import { keysOf, zipfMax } from './workload.ts'

export type BenchOperation = 'put' | 'get' | 'mixed'

/** A temporary cluster, started for the benchmark. */
export interface StartedCluster {
  readonly servers: readonly string[]
  stop(): Promise<void>
}

export interface BenchOptions {
  /** Addresses of the cluster to measure. If absent, `startCluster` starts a temporary one. */
  readonly servers?: readonly string[] | undefined
  readonly token?: string | undefined
  readonly tls?: TlsOptions | undefined
  readonly cluster?: string | undefined
  readonly connectTimeoutMs?: number | undefined
  readonly startCluster?: (() => Promise<StartedCluster>) | undefined
  /** The doors of this store to measure. Default: the client. */
  readonly doors?: readonly Door[] | undefined
  /** Other systems to measure, by name. With peers, the report also has more modes of this store, and a NATS yardstick. */
  readonly peers?: Readonly<Record<string, OpenTarget>> | undefined
  /** Finish within two minutes, peers included, with fewer loads and as many short rounds as fit. */
  readonly quick?: boolean | undefined
  /** Replace the rounds by one load of this many minutes for each system, operation and number in flight. */
  readonly sustainedMinutes?: number | undefined
  /** Operations to measure. Default: put and get; for a sustained load only put. */
  readonly ops?: readonly BenchOperation[] | undefined
  /** Numbers of operations in flight. Default: 1, 64, 256; for a quick run 1, 64; for a sustained load 256. */
  readonly inFlight?: readonly number[] | undefined
  /** Start this many operations per second, however many are in flight (open loop). Default: 0, a closed loop. */
  readonly rate?: number | undefined
  /** After the other loads, also measure at this rate. Default: 0, none. */
  readonly alsoRate?: number | undefined
  /** Size of the values, in bytes. Default: 100. */
  readonly valueBytes?: number | undefined
  /** Number of keys, all stored first. Default: 10,000; for a sustained load, more than a memory table holds. */
  readonly keys?: number | undefined
  /** Zipf skew of the choice of keys; YCSB uses 0.99. Default: 0, a uniform choice. */
  readonly zipf?: number | undefined
  /** Share of gets in `mixed`. Default: 0.5. */
  readonly readShare?: number | undefined
  /** Length of each round. Default: 5; for a quick run 1. */
  readonly seconds?: number | undefined
  /** Number of rounds; the one with the median throughput is reported. Default: 3. */
  readonly rounds?: number | undefined
  /** Length of the warm-up before the first round of each row. Default: a fifth of `seconds`, or half with other doors; at most 2. */
  readonly warmUpSeconds?: number | undefined
  /** Length of a further warm-up of this store at the first load, for each operation and mode. Default: 0. */
  readonly warmHostsSeconds?: number | undefined
  /** Replicas that a get waits for. Default: the bucket's setting. */
  readonly r?: number | undefined
  /** Replicas that a put waits for. Default: the bucket's setting. */
  readonly w?: number | undefined
  readonly durability?: 'flushed' | 'committed' | undefined
  /** Whether gets go to the owners of a key or to a coordinator. Default: the client's. */
  readonly readsFrom?: Asked | undefined
  /** Version of this store, for the report. */
  readonly version?: string | undefined
  /** Default: `bench`. */
  readonly bucket?: string | undefined
  /** Receives a line of text at each step. */
  readonly onProgress?: ((line: string) => void) | undefined
  /** Ends the benchmark early; what has been measured by then is reported. */
  readonly signal?: AbortSignal | undefined
}

/** Kind of run. The figures of a `quick` one are only a first look. */
export type BenchRun = 'full' | 'quick' | 'sustained'

type NumericOption = 'rate' | 'alsoRate' | 'valueBytes' | 'keys' | 'zipf' | 'readShare' | 'seconds' | 'rounds' | 'warmUpSeconds'

/** The options that shape the measurement, checked, with defaults filled in. */
export type BenchPlan = Readonly<Record<NumericOption, number>> & {
  readonly run: BenchRun
  readonly doors: readonly Door[]
  readonly ops: readonly BenchOperation[]
  readonly inFlight: readonly number[]
}

const operations: readonly BenchOperation[] = ['put', 'get', 'mixed']

/** Defaults that depend on the kind of run. */
const defaults = {
  full: { ops: ['put', 'get'], inFlight: [1, 64, 256], seconds: 5, rounds: 3 },
  quick: { ops: ['put', 'get'], inFlight: [1, 64], seconds: 1, rounds: 3 },
  sustained: { ops: ['put'], inFlight: [256], seconds: 300, rounds: 1 }
} as const satisfies Record<BenchRun, Pick<BenchPlan, 'ops' | 'inFlight' | 'seconds' | 'rounds'>>
const keysDefault = 10_000
const keysMax = 10_000_000
const minutesMin = 0.05
const minutesMax = 1_440

/** @throws {BadRequest} an option is invalid; the message has its name, its value and what was expected */
export function benchPlan(options: BenchOptions): BenchPlan {
  const run = runOf(options)
  const runDefaults = defaults[run]
  const ops = options.ops ?? runDefaults.ops
  if (ops.length === 0) throw badRequest('ops is empty: expected put, get, mixed')
  for (const op of ops) if (!operations.includes(op)) throw bad('op', op, operations.join(', '))
  const doors = options.doors ?? ['client']
  if (doors.length === 0 || doors.some(door => !doorNames.includes(door))) throw bad('doors', doors, doorNames.join(', '))
  const inFlight = options.inFlight ?? runDefaults.inFlight
  if (inFlight.length === 0) throw badRequest('inFlight is empty: give at least one number')
  for (const number of inFlight) checkedNumber('inFlight', number, 1, limits.clientRequestsMax, true)
  const isSustained = run === 'sustained'
  const seconds = isSustained
    ? checkedNumber('sustainedMinutes', options.sustainedMinutes!, minutesMin, minutesMax, false) * 60
    : checkedNumber('seconds', options.seconds ?? runDefaults.seconds, 0.05, 3_600, false)
  const valueBytes = checkedNumber('valueBytes', options.valueBytes ?? 100, 0, limits.pairBytesCeiling, true)
  const keys = options.keys ?? (isSustained ? keysBeyondMemoryTable(valueBytes) : keysDefault)
  // The client stores the initial values, so only its code has been compiled by then.
  const warmUpDivisor = doors.every(door => door === 'client') ? 5 : 2
  return {
    run,
    doors,
    ops,
    inFlight,
    rate: checkedNumber('rate', options.rate ?? 0, 0, 10_000_000, false),
    alsoRate: checkedNumber('alsoRate', options.alsoRate ?? 0, 0, 10_000_000, false),
    valueBytes,
    keys: checkedNumber('keys', keys, 1, keysMax, true),
    zipf: options.zipf === undefined || options.zipf === 0 ? 0 : checkedNumber('zipf', options.zipf, 0.01, zipfMax, false),
    readShare: checkedNumber('readShare', options.readShare ?? 0.5, 0, 1, false),
    seconds,
    rounds: checkedNumber('rounds', options.rounds ?? runDefaults.rounds, 1, 100, true),
    warmUpSeconds: isSustained
      ? 0
      : checkedNumber('warmUpSeconds', options.warmUpSeconds ?? Math.min(seconds / warmUpDivisor, 2), 0, 600, false)
  }
}

function runOf({ quick = false, sustainedMinutes, seconds, rounds, warmUpSeconds }: BenchOptions): BenchRun {
  if (sustainedMinutes === undefined) return quick ? 'quick' : 'full'
  if (quick) throw badRequest('a sustained load cannot be quick: leave out quick or sustainedMinutes')
  if ((seconds ?? rounds ?? warmUpSeconds) !== undefined)
    throw badRequest('a sustained load has no rounds: leave out seconds, rounds and warmUpSeconds')
  return 'sustained'
}

/** Enough keys to overflow the memory table of a data thread, rounded up to a multiple of 10,000. */
function keysBeyondMemoryTable(valueBytes: number): number {
  const pairBytes = capacityConstants.memoryEntryBytes.value + keysOf(1)[0]!.length + valueBytes
  return Math.ceil(limits.memoryTableBytesMax / pairBytes / 10_000) * 10_000
}

function checkedNumber(name: string, value: number, min: number, max: number, whole: boolean): number {
  if (typeof value !== 'number' || !(value >= min && value <= max) || (whole && !Number.isInteger(value))) {
    throw bad(name, value, `${whole ? 'a whole number' : 'a number'} from ${min} to ${max}`)
  }
  return value
}
