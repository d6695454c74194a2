import type { Periods } from '../../actors/ring/periods.ts'
import { type Random, SeededRandom } from '../../runtime/random.ts'
import type { PlannedFault } from '../faults/fault-plan.ts'
import { drawHoldUps, lockerName } from './hold-ups.ts'
import { drawLateRules, type LateRule } from './late-messages.ts'

/** The kinds of dense run, each with its kind of bucket. New calls get a kind of their own, so that the seeds of the others stay as they are. */
const bucketKinds = Object.freeze({
  consistent: 'consistent',
  plain: 'plain',
  'last-write-wins': 'last-write-wins',
  mergeable: 'mergeable',
  'consistent-counts': 'consistent',
  'plain-counts': 'plain'
} as const)
export type DenseKind = keyof typeof bucketKinds
export const denseKinds = Object.freeze(Object.keys(bucketKinds) as DenseKind[])

/** The clusters, each with its share of the runs. Three owners of one partition give the most coincidences for their CPU. */
const shapes = {
  three: { share: 12, hosts: 3, datacenters: 1, partitions: [1] },
  fallbacks: { share: 1, hosts: 4, datacenters: 1, partitions: [1, 2] },
  sole: { share: 1, hosts: 1, datacenters: 1, partitions: [1, 2] },
  join: { share: 1, hosts: 3, datacenters: 1, partitions: [2, 4] },
  leave: { share: 1, hosts: 4, datacenters: 1, partitions: [2, 4] },
  datacenters: { share: 1, hosts: 3, datacenters: 2, partitions: [1] }
} as const
export type Shape = keyof typeof shapes

/** The shares for buckets without votes, whose writes may go through hints. */
const unvotedShares: Readonly<Record<Shape, number>> = { three: 15, fallbacks: 6, sole: 1, join: 2, leave: 1, datacenters: 1 }

/** Names a run. */
export interface DenseSeed {
  readonly seed: number
  readonly kind: DenseKind
}

/** The kinds take turns. */
export function* denseSeedsOf(kinds: readonly DenseKind[], from: number, to: number): Generator<DenseSeed> {
  for (let seed = from; seed <= to; seed++) yield { seed, kind: kinds[seed % kinds.length]! }
}

/** A short run in which requests, background work and faults all fall on a few keys. Times count from the start of the load. */
export interface DenseScenario extends DenseSeed {
  readonly bucketKind: (typeof bucketKinds)[DenseKind]
  readonly shape: Shape
  /** In each datacenter. */
  readonly hosts: number
  readonly datacenters: number
  readonly partitions: number
  /** Of the bucket. Below the number of hosts, the others are fallbacks. */
  readonly n: number
  /** Whether a consumer follows the bucket's feed. */
  readonly isFollowed: boolean
  readonly periods: Periods
  /** Whether hosts probe each other so often that they notice the short outages, and replace the owners that are away. */
  readonly hasQuickProbes: boolean
  readonly delayMaxMs: number
  readonly isCold: boolean
  readonly encodes: boolean
  /** If set, so little may be in flight to a thread that messages wait for credit. */
  readonly creditBytesMax?: number | undefined
  /** Whether a further client takes and releases long locks. */
  readonly hasLocks?: boolean
  readonly loadMs: number
  readonly clients: number
  /** Mean pause of a client between two calls. */
  readonly pauseMs: number
  readonly requestMs: number
  /** If set, a client gives a call up after this time, and goes on although its request may still act. */
  readonly patienceMs?: number | undefined
  /** Share of the requests that a host decides although it is not the key's first owner. */
  readonly rivalShare: number
  /** Number of keys in use at a time, and how long each is. Whatever a key is left with stays to be checked. */
  readonly keys: number
  readonly keyMs: number
  readonly rules: readonly LateRule[]
  /** Share of the time in which each store refuses writes at once. */
  readonly busyShare: number
  /** Share of the time in which each disk takes longer for a flush than a request may take. */
  readonly slowShare: number
  readonly faults: readonly PlannedFault[]
  /** Share of the purges at which another owner that still has the tombstone is killed. */
  readonly purgeKillShare: number
  /** Whether each value expires just before the eraser's next second, unless a touch renews it. */
  readonly needsRenewals?: boolean
}

export function oneOf<T>(dice: Random, choices: readonly T[]): T {
  return choices[dice.below(choices.length)]!
}

/**
 * Each seed leaves many ingredients out altogether, since one often hides the faults that another would show.
 * @see Groce et al., Swarm Testing (ISSTA 2012)
 */
export function drawDenseScenario(seed: number, kind: DenseKind): DenseScenario {
  const random = new SeededRandom(seed).fork(`dense/${kind}`)
  const dice = random.fork('sizes')
  const bucketKind = bucketKinds[kind]
  const isVoted = bucketKind === 'consistent'
  const shape = oneOf(
    dice,
    (Object.keys(shapes) as Shape[]).flatMap(name => Array<Shape>(isVoted ? shapes[name].share : unvotedShares[name]).fill(name))
  )
  const { hosts, datacenters, partitions } = shapes[shape]
  const loadMs = isVoted ? 3_000 : 2_000
  const names = Array.from({ length: hosts * datacenters }, (_, at) => `h${at + 1}`)
  const hasQuickProbes = (shape === 'three' || shape === 'fallbacks') && random.fork('probes').next() < (isVoted ? 0.08 : 0.25)
  const ns = hasQuickProbes ? [1, 1, 1, 2, hosts - 1] : hosts === 3 ? [3, 3, 3, 3, 2, 2, 1] : [3, 3, 3, 3, 2]
  const n = isVoted ? 3 : oneOf(random.fork('n'), ns)
  const hasFallbacks = !isVoted && hosts > n
  // Only the stamps of this kind decide what stays.
  const hasWrongClocks = kind === 'last-write-wins' && hosts > 1 && random.fork('has wrong clocks').next() < 0.4
  const scenario: DenseScenario = {
    ...{ seed, kind, bucketKind, shape, hosts, datacenters, n, loadMs, hasQuickProbes },
    isFollowed: random.fork('feed').next() < (shape === 'join' || shape === 'leave' ? 0.5 : 0.15),
    partitions: oneOf(dice, hasQuickProbes && !isVoted ? [4] : partitions),
    periods: drawPeriods(random.fork('periods'), isVoted, hasFallbacks),
    delayMaxMs: oneOf(dice, [0.3, 1, 3]),
    isCold: dice.next() < 0.15,
    encodes: dice.next() < 0.1,
    clients: (isVoted ? 2 : 3) + dice.below(3),
    pauseMs: oneOf(dice, isVoted ? [5, 15, 15, 50] : [6, 10, 20, 20]),
    requestMs: oneOf(dice, isVoted ? [20, 50, 150, 400] : [50, 150, 400, 400]),
    rivalShare: oneOf(dice, isVoted ? [0.1, 0.5, 1, 1] : [0, 0.1, 0.3]),
    keys: oneOf(dice, isVoted ? [1, 1, 2, 4] : [1, 2, 4, 6]),
    keyMs: oneOf(dice, hasQuickProbes || hasWrongClocks ? [600, loadMs] : isVoted ? [150, 400, 900] : [100, 200, 600]),
    rules: [
      ...(isVoted ? drawLateRules(random.fork('rules'), true) : drawUnvotedRules(random.fork('rules'))),
      ...(hasFallbacks ? drawHintRules(random.fork('hints')) : []),
      ...(hasWrongClocks ? [missedWrites] : [])
    ],
    busyShare: oneOf(dice, hasQuickProbes ? [0, 0, 0.1] : isVoted ? [0, 0.15, 0.3] : [0, 0.1, 0.25]),
    slowShare: oneOf(random.fork('slow disks'), shape === 'sole' ? [0.1, 0.3] : [0, 0, 0, 0.1]),
    faults: [
      ...drawRingChanges(random.fork('ring'), shape, names),
      ...drawShortFaults(random.fork('faults'), names, loadMs, isVoted ? faultShare : faultShare / 2),
      ...(isVoted ? [] : drawOutages(random.fork('outages'), names, loadMs)),
      ...(hasQuickProbes ? drawSplits(random.fork('splits'), names, loadMs) : []),
      ...(isVoted || hosts === 1 || hasQuickProbes ? [] : drawWrongHosts(random.fork('wrong hosts'), names, loadMs, n)),
      ...(hasWrongClocks ? drawClockJumps(random.fork('clock jumps'), names, loadMs) : []),
      ...drawRepeatedRequests(random.fork('repeated requests'), names, loadMs)
    ],
    purgeKillShare: oneOf(random.fork('purge kills'), hasWrongClocks ? [0, 0.3, 1] : [0])
  }
  const patience = random.fork('patience')
  if (isVoted && shape === 'three' && patience.next() < 0.15) return { ...scenario, ...drawPatientRivals(patience) }
  if (kind === 'plain' && shape === 'three' && n === 3 && random.fork('renewals').next() < 0.2)
    return { ...scenario, ...missedRenewals, periods: { ...scenario.periods, haste: 1, eraserMs: 20, graceMs: 1 } }
  if (kind === 'plain-counts' && shape === 'three' && n === 3 && random.fork('resets').next() < 0.2)
    return { ...scenario, ...missedResets }
  const lateness = random.fork('late requests')
  return lateness.next() < 0.2 ? { ...scenario, ...drawLateRequests(lateness, scenario, names) } : scenario
}

/** Requests that are held up on their way. Only encoded messages wait for credit, and have their age worked out from frames. */
function drawLateRequests(dice: Random, scenario: DenseScenario, hosts: readonly string[]): Partial<DenseScenario> {
  const encodes = dice.next() < 0.7
  const hasLocks = scenario.bucketKind === 'consistent' && dice.next() < 0.6
  const clients = [...Array.from({ length: scenario.clients }, (_, at) => `c${at + 1}`), ...(hasLocks ? [lockerName] : [])]
  return {
    encodes,
    hasLocks,
    creditBytesMax: encodes ? oneOf(dice, [undefined, 512, 2_048]) : undefined,
    // Many more unknown outcomes would allow too many orders to check that a history is linearizable.
    patienceMs: scenario.bucketKind === 'consistent' ? undefined : oneOf(dice, [undefined, scenario.requestMs / 4]),
    faults: [...scenario.faults, ...drawHoldUps(dice, hosts, clients, scenario)]
  }
}

/** Requests that outlast a delete and its purge. Nothing else is late, since that would hold up the purge. */
function drawPatientRivals(dice: Random): Partial<DenseScenario> {
  const kinds = oneOf(dice, [['vote'], ['vote'], ['vote', 'voted', 'outvoted']])
  const rule = {
    kinds,
    strikes: 'request',
    share: oneOf(dice, [0.05, 0.15]),
    lostShare: 0,
    heldMsMax: 400,
    awaits: 'purge'
  } as const
  return { rules: [rule], clients: 6, pauseMs: 50, requestMs: 1_000, rivalShare: 1, keys: 1, busyShare: 0, slowShare: 0 }
}

function drawPeriods(dice: Random, isVoted: boolean, hasFallbacks: boolean): Periods {
  const roundMs = oneOf(dice, [10, 20, 40])
  return {
    floors: { roundMs, pauseMsMax: roundMs },
    haste: oneOf(dice, hasFallbacks ? [200, 400] : isVoted ? [20, 100, 200, 400] : [20, 20, 100, 400]),
    snapshotMs: oneOf(dice, [1, 10, 30]),
    settleMs: oneOf(dice, [1, 1, 10]),
    eraserMs: oneOf(dice, isVoted ? [20, 100, 1_000] : [20, 20, 100]),
    graceMs: oneOf(dice, isVoted ? [1, 50, 500] : [1, 1, 50])
  }
}

/**
 * The steps of requests without votes. Handoffs, floors and the eraser send most of these kinds too, and would wait out the run
 * for a lost one. So only those that `mayBeLost` are; the others go missing at busy stores and in outages.
 */
const unvotedSteps = [
  { kinds: ['replicate', 'replicate-list'], mayBeLost: false },
  { kinds: ['replicate', 'replicate-list', 'hint'], mayBeLost: false },
  { kinds: ['replicate-list', 'hint'], mayBeLost: true },
  { kinds: ['stored', 'list-done'], mayBeLost: false },
  { kinds: ['compare', 'compare-list'], mayBeLost: false },
  { kinds: ['record', 'same'], mayBeLost: false },
  { kinds: ['record', 'same', 'list-done'], mayBeLost: false }
]

function drawUnvotedRules(dice: Random): LateRule[] {
  const rules = drawLateRules(dice, false)
  if (dice.next() < 0.15) return rules
  const isOfRequests = ({ kinds }: LateRule): boolean => kinds.some(kind => ['replicate-list', 'stored', 'same'].includes(kind))
  const ofRequests = Array.from({ length: 1 + dice.below(2) }, (): LateRule => {
    const { kinds, mayBeLost } = oneOf(dice, unvotedSteps)
    return {
      kinds,
      strikes: oneOf(dice, ['message', 'request', 'link', 'link'] as const),
      share: oneOf(dice, [0.15, 0.3, 0.5]),
      lostShare: mayBeLost ? oneOf(dice, [0.3, 1]) : 0,
      heldMsMax: oneOf(dice, [60, 150, 400]),
      awaits: oneOf(dice, [undefined, 'purge', 'purge', 'floor', 'expiry', 'write'] as const)
    }
  })
  return [...ofRequests, ...rules.filter(rule => !isOfRequests(rule))]
}

/** Owners that answer late get fallbacks. If many do, hints never run out, and no floor is proved. */
function drawHintRules(dice: Random): LateRule[] {
  const strikes = oneOf(dice, ['request', 'link'] as const)
  const rule = { strikes, lostShare: 0, awaits: oneOf(dice, [undefined, 'purge', 'floor'] as const) }
  return [
    { kinds: ['replicate', 'replicate-list'], share: oneOf(dice, [0.02, 0.05, 0.1]), heldMsMax: 150, ...rule },
    { kinds: ['hint'], share: oneOf(dice, [0, 0.5]), heldMsMax: 400, ...rule },
    { kinds: ['hints', 'hint-delivered'], share: oneOf(dice, [0, 0.8]), heldMsMax: 250, ...rule }
  ]
}

/** The network splits again and again. Clients reach both sides. */
function drawSplits(dice: Random, names: readonly string[], loadMs: number): PlannedFault[] {
  const everyMs = oneOf(dice, [300, 500])
  const suspects = dice.next() < 0.6 ? [oneOf(dice, names)] : names
  return Array.from({ length: Math.floor(loadMs / everyMs) }, (_, at) => {
    const apart = [oneOf(dice, suspects), ...(dice.next() < 0.3 ? [oneOf(dice, names)] : [])]
    const groups = [names.filter(name => apart.includes(name)), names.filter(name => !apart.includes(name))]
    return { kind: 'partition', groups, isOneWay: false, atMs: at * everyMs, lastsMs: everyMs * (0.4 + 0.25 * dice.next()) }
  })
}

/** One host dies again and again, or stands still. */
function drawOutages(dice: Random, names: readonly string[], loadMs: number): PlannedFault[] {
  const host = oneOf(dice, names)
  const kind = oneOf(dice, ['kill', 'power', 'pause'] as const)
  const count = oneOf(dice, [0, 0, 0, 0, 2, 5])
  return Array.from({ length: count }, (_, at) => ({
    kind,
    host,
    atMs: (at * loadMs) / count + dice.below(200),
    lastsMs: oneOf(dice, [5, 80])
  }))
}

/** A host with a wrong clock, or with an old copy of its disk. The other hosts notice that only if the copy is seconds old. */
function drawWrongHosts(dice: Random, names: readonly string[], loadMs: number, n: number): PlannedFault[] {
  const faults: PlannedFault[] = []
  if (dice.next() < 0.2) {
    const atMs = dice.below(loadMs / 2)
    const offsetMs = oneOf(dice, [-2_000, -100, -10, 10, 100, 2_000])
    faults.push({ kind: 'skew', host: oneOf(dice, names), offsetMs, atMs, lastsMs: dice.below(loadMs - atMs) })
  }
  if (dice.next() < 0.15 && n > 1) {
    const ageMs = oneOf(dice, [100, 400, 800])
    const times = { atMs: ageMs + dice.below(loadMs / 2), lastsMs: oneOf(dice, [5, 50]) }
    faults.push({ kind: 'restore', host: oneOf(dice, names), ageMs, ...times })
  } else if (dice.next() < 0.08 && n > 1) {
    const ageMs = 12_000
    faults.push({ kind: 'restore', host: oneOf(dice, names), ageMs, atMs: ageMs + dice.below(loadMs), lastsMs: 5 })
  }
  return faults
}

/** A wrong stamp matters only to an owner that has missed it. */
const missedWrites: LateRule = {
  kinds: ['replicate-list'],
  strikes: 'message',
  share: 0.3,
  lostShare: 1,
  heldMsMax: 0,
  awaits: undefined
}

/** Owners miss touches, and keys are soon left alone. With slow repair, the eraser is then the first to compare the owners. */
const missedRenewals: Partial<DenseScenario> = {
  needsRenewals: true,
  rules: [{ ...missedWrites, kinds: ['replicate'], share: 0.4 }],
  keys: 6,
  keyMs: 100
}

/** Several owners count at once. Their reads and copies are late, so one may add to a number from before a reset. */
const missedResets: Partial<DenseScenario> = {
  rules: [
    { kinds: ['record', 'same'], strikes: 'request', share: 0.6, lostShare: 0, heldMsMax: 30, awaits: undefined },
    { kinds: ['replicate', 'replicate-list'], strikes: 'link', share: 0.4, lostShare: 0, heldMsMax: 100, awaits: undefined }
  ],
  busyShare: 0,
  rivalShare: 1,
  clients: 6,
  pauseMs: 6,
  keys: 1,
  keyMs: 100,
  requestMs: 150
}

/** One clock after the other runs ahead, and is corrected. */
function drawClockJumps(dice: Random, names: readonly string[], loadMs: number): PlannedFault[] {
  const everyMs = oneOf(dice, [100, 1_000])
  const offsetMs = oneOf(dice, [200, 2_000])
  return Array.from({ length: loadMs / everyMs }, (_, at) => ({
    ...{ kind: 'skew', host: oneOf(dice, names), offsetMs },
    ...{ atMs: at * everyMs, lastsMs: dice.next() * everyMs }
  }))
}

/** Requests of the first client arrive twice. */
function drawRepeatedRequests(dice: Random, names: readonly string[], loadMs: number): PlannedFault[] {
  if (dice.next() >= faultShare) return []
  return names.map(to => ({ kind: 'duplication', amount: 0.4, from: 'c1', to, atMs: 0, lastsMs: loadMs }))
}

function drawRingChanges(dice: Random, shape: Shape, names: readonly string[]): PlannedFault[] {
  const times = { atMs: dice.below(1_000), lastsMs: dice.below(2_000) }
  const othersMs = Array.from({ length: dice.below(3) }, () => dice.below(200))
  if (shape === 'join' || (shape === 'sole' && dice.next() < 0.6)) return [{ kind: 'join', othersMs, ...times }]
  return shape === 'leave' ? [{ kind: 'leave', host: oneOf(dice, names), isTakenBack: dice.next() < 0.3, ...times }] : []
}

/** Share of the runs that have a given kind of short fault. */
const faultShare = 0.06

function drawShortFaults(dice: Random, names: readonly string[], loadMs: number, share: number): PlannedFault[] {
  const kinds = ['kill', 'power', 'thread', 'pause', 'disk-full', 'disk-failing', 'cut', 'partition', 'duplication'] as const
  const chosen = kinds.filter(() => dice.next() < share).flatMap(kind => Array<typeof kind>(1 + dice.below(3)).fill(kind))
  return chosen.flatMap((kind): PlannedFault[] => {
    const lastsMs = oneOf(dice, [5, 50, 300, 800])
    const times = { atMs: dice.below(loadMs - lastsMs), lastsMs }
    const host = oneOf(dice, names)
    const others = names.filter(name => name !== host)
    if (kind === 'thread') return [{ kind, host, thread: oneOf(dice, ['system', 'data-0']), ...times }]
    if (kind !== 'cut' && kind !== 'partition' && kind !== 'duplication') return [{ kind, host, ...times }]
    if (others.length === 0) return []
    if (kind === 'partition') return [{ kind, groups: [[host], others], isOneWay: dice.next() < 0.3, ...times }]
    const link = { from: host, to: oneOf(dice, others), ...times }
    return [kind === 'cut' ? { kind, ...link } : { kind, amount: 0.4, ...link }]
  })
}
