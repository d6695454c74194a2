import { pairedRatio, type PairedRatio, type RatioFigure } from './ratios.ts'
import type { BenchRow } from './row.ts'
import type { Door, SkippedPeer } from './target.ts'

/** Selects a row of the report. */
interface RowSelector {
  readonly system: string
  /** Default: the TypeScript client, or a peer's own protocol. */
  readonly door?: Door
  /** If absent, the mode with the highest throughput is used. */
  readonly mode?: string
  readonly op: BenchRow['op']
  /** Checks whether a row has the right guarantees. Only for rows of this store. */
  readonly matches?: (row: BenchRow) => boolean
  /** Description for the report if there is no such row: 'puts with W=2'. */
  readonly what: string
}

interface TargetRule {
  readonly what: string
  readonly own: RowSelector
  readonly other: RowSelector
  readonly inFlight: number
  readonly figure: RatioFigure
  readonly bounds: Bounds
}

/** `must` is the worst acceptable ratio; `goal` is the ratio that the store should reach. */
interface Bounds {
  /** True if higher ratios are better, false if lower ones are. */
  readonly atLeast: boolean
  readonly must: number
  readonly goal: number
}

export interface JudgedTarget {
  readonly what: string
  readonly in_flight: number
  readonly figure: RatioFigure
  /** The goal: '≥ 2'. */
  readonly wanted: string
  readonly must: string
  readonly goal: string
  /** Median ratio of the rounds; null if it was not measured. */
  readonly ratio: number | null
  readonly min: number | null
  readonly max: number | null
  /** `met`: the goal is reached; `must met`: only the `must` bound is reached. */
  readonly outcome: 'met' | 'must met' | 'missed' | 'not measured'
  /** Why the target was not measured; '' if it was. */
  readonly why: string
}

/** The targets are for values of this size, on three hosts with three replicas. */
const valueBytesOfTargets = 100
const replicasOfTargets = 3

const put: RowSelector = { system: 'carillon', op: 'put', what: 'puts with N=3, W=2', matches: ({ promised }) => isPut(promised) }
const get: RowSelector = {
  system: 'carillon',
  op: 'get',
  what: 'gets with N=3, R=2',
  matches: ({ promised }) => isGet(promised, 2)
}
const flushedPut: RowSelector = {
  system: 'carillon',
  op: 'put',
  what: 'flushed puts with N=3, W=2',
  matches: ({ promised }) => isPut(promised) && promised?.durability === 'flushed'
}
const committedPut: RowSelector = {
  system: 'carillon',
  op: 'put',
  what: 'committed puts with N=3, W=2',
  matches: ({ promised }) => isPut(promised) && promised?.durability === 'committed'
}
const getOfOne: RowSelector = {
  system: 'carillon',
  op: 'get',
  what: 'gets with N=3, R=1',
  matches: ({ promised }) => isGet(promised, 1)
}

function isPut(promised: BenchRow['promised']): boolean {
  return promised?.replicas === replicasOfTargets && promised.w === 2
}

function isGet(promised: BenchRow['promised'], r: number): boolean {
  return promised?.replicas === replicasOfTargets && promised.r === r
}

function peer(system: string, op: BenchRow['op'], mode?: string): RowSelector {
  return {
    system,
    op,
    ...(mode === undefined ? {} : { mode }),
    what: `${op}s of ${system}${mode === undefined ? '' : ` (${mode})`}`
  }
}

function atLeast(must: number, goal: number): Bounds {
  return { atLeast: true, must, goal }
}

function atMost(must: number, goal: number): Bounds {
  return { atLeast: false, must, goal }
}

/** Targets for throughput at 64 and 256 operations in flight, the two loads that saturate the machine. */
function throughput(what: string, own: RowSelector, other: RowSelector, at64: Bounds, at256: Bounds): TargetRule[] {
  const shared = { what, own, other, figure: 'throughput' } as const
  return [
    { ...shared, inFlight: 64, bounds: at64 },
    { ...shared, inFlight: 256, bounds: at256 }
  ]
}

/** Targets for the throughput of puts and gets at one door, with 64 in flight. */
function doorTargets(
  door: Door,
  what: string,
  other: Pick<RowSelector, 'system' | 'door'>,
  puts: Bounds,
  gets: Bounds
): TargetRule[] {
  return [flushedPut, get].map(own => ({
    what: `${own.op} ${what}`,
    own: { ...own, door },
    other: { ...peer(other.system, own.op), ...other },
    figure: 'throughput',
    inFlight: 64,
    bounds: own === get ? gets : puts
  }))
}

const natsKv = { system: 'nats-kv' }
const natsKvPut = peer('nats-kv', 'put')
const natsKvGet = peer('nats-kv', 'get')
const etcdPut = peer('etcd', 'put')
const perClient = 'connection per client'
const serversOfKv = { figure: 'servers_cpu', inFlight: 64 } as const

/** Targets that one run can check. docs/performance.md lists those that need other measurements. */
const rules: readonly TargetRule[] = [
  ...throughput('put, W=2, against NATS JetStream KV', put, natsKvPut, atLeast(0.7, 1.5), atLeast(1.5, 3.5)),
  ...throughput('get, R=2, against NATS JetStream KV', get, natsKvGet, atLeast(1.3, 2.5), atLeast(1.5, 3.5)),
  ...throughput('flushed put, W=2, against etcd', flushedPut, etcdPut, atLeast(2.5, 5), atLeast(4, 8)),
  ...throughput('quorum get, R=2, against etcd', get, peer('etcd', 'get'), atLeast(6, 12), atLeast(8, 15)),
  ...throughput(
    'put, W=2, against Redis SET + WAIT 1, a connection per client',
    put,
    peer('redis', 'put', perClient),
    atLeast(0.6, 1),
    atLeast(1.5, 3)
  ),
  ...throughput(
    'get, R=1, against Redis GET, a connection per client',
    getOfOne,
    peer('redis', 'get', perClient),
    atLeast(1.5, 3),
    atLeast(1.8, 3)
  ),
  {
    what: 'get, R=2, against NATS JetStream KV',
    own: get,
    other: natsKvGet,
    figure: 'p50',
    inFlight: 1,
    bounds: atMost(0.8, 0.6)
  },
  {
    what: 'flushed put, W=2, against etcd',
    own: flushedPut,
    other: etcdPut,
    figure: 'p50',
    inFlight: 1,
    bounds: atMost(0.6, 0.4)
  },
  { what: 'put, W=2, against NATS JetStream KV', own: put, other: natsKvPut, ...serversOfKv, bounds: atMost(2, 1) },
  { what: 'get, R=2, against NATS JetStream KV', own: get, other: natsKvGet, ...serversOfKv, bounds: atMost(1, 0.7) },
  ...throughput('flushed puts against committed ones', flushedPut, committedPut, atLeast(0.9, 0.95), atLeast(0.9, 0.95)),
  ...doorTargets('nats', 'over NATS, against NATS JetStream KV', natsKv, atLeast(0.75, 1.3), atLeast(0.6, 1)),
  ...doorTargets('thread', 'at a thread, against NATS JetStream KV', natsKv, atLeast(0.85, 1.5), atLeast(0.75, 1.5)),
  ...doorTargets(
    'http',
    'over HTTP, against etcd over HTTP',
    { system: 'etcd', door: 'http' },
    atLeast(1.6, 2.5),
    atLeast(2.2, 4)
  )
]

/** Compare the figures of a run with the targets that it can check. */
export function judgedTargets(
  rows: readonly BenchRow[],
  valueBytes: number,
  skipped: readonly SkippedPeer[],
  doors: readonly Door[] = ['client']
): JudgedTarget[] {
  const ofDoors = rules.filter(({ own }) => doors.includes(own.door ?? 'client'))
  return ofDoors.map(rule => {
    const { what, inFlight, figure, bounds } = rule
    const [must, goal] = [boundText(bounds, bounds.must), boundText(bounds, bounds.goal)]
    const named = { what, in_flight: inFlight, figure, wanted: goal, must, goal }
    const ratio = valueBytes === valueBytesOfTargets ? ratioOf(rule, rows, skipped) : sizeMismatch(valueBytes)
    if (typeof ratio === 'string') return { ...named, ratio: null, min: null, max: null, outcome: 'not measured', why: ratio }
    const { median, min, max } = ratio
    return { ...named, ratio: median, min, max, outcome: outcomeOf(median, bounds), why: '' }
  })
}

function boundText({ atLeast }: Bounds, bound: number): string {
  return `${atLeast ? '≥' : '≤'} ${bound}`
}

function outcomeOf(ratio: number, { atLeast, must, goal }: Bounds): JudgedTarget['outcome'] {
  const reaches = (bound: number): boolean => (atLeast ? ratio >= bound : ratio <= bound)
  if (reaches(goal)) return 'met'
  return reaches(must) ? 'must met' : 'missed'
}

function sizeMismatch(bytes: number): string {
  return `the values have ${bytes} bytes, but the target is for ${valueBytesOfTargets}`
}

/** @returns the ratio, or the reason why there is none */
function ratioOf(
  { own, other, inFlight, figure }: TargetRule,
  rows: readonly BenchRow[],
  skipped: readonly SkippedPeer[]
): PairedRatio | string {
  for (const { system } of [own, other]) {
    if (skipped.some(each => each.peer === system)) return `${system} was skipped`
    if (!rows.some(row => row.system === system)) return `${system} was not part of this run`
  }
  const ownRow = bestRow(own, rows, inFlight)
  const otherRow = bestRow(other, rows, inFlight)
  if (ownRow === undefined) return `no ${own.what}, ${inFlight} in flight`
  if (otherRow === undefined) return `no ${other.what}, ${inFlight} in flight`
  return pairedRatio(ownRow, otherRow, figure) ?? `no round has this figure for both systems`
}

/** For this store, the first matching row: the usual mode if its guarantees suffice. For a peer, its fastest row. */
function bestRow(
  { system, door = 'client', mode, op, matches }: RowSelector,
  rows: readonly BenchRow[],
  inFlight: number
): BenchRow | undefined {
  const found = rows.filter(
    row =>
      row.system === system &&
      (row.door ?? 'client') === door &&
      row.op === op &&
      row.in_flight === inFlight &&
      (mode === undefined || row.mode === mode)
  )
  if (matches !== undefined) return found.find(matches)
  return found.toSorted((a, b) => b.throughput - a.throughput)[0]
}
