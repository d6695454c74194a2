// test: slow
import t from 'tap'
import type { PutRequest } from '../../../actors/coordinator/coordinator-protocol.ts'
import type { ExchangeMessage, ExchangeReply } from '../../../actors/repair/exchange/exchange-protocol.ts'
import { sizeOfMessage } from '../../../actors/repair/exchange/exchange-records.ts'
import type { ComparisonKept, WorkMessage } from '../../../actors/repair/work/work-protocol.ts'
import { gossipDefaults } from '../../../actors/ring/system-resources.ts'
import { workBehaviours } from '../../../actors/tree.ts'
import { addressOf, hostOf, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { type Key, keyOfText, partitionOf, positionOf, systemKeysEnd } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { passOf, type TreeProgress } from '../../../model/repair/comparison.ts'
import { nodeAt, treeHashOf } from '../../../model/repair/merkle-tree.ts'
import { decodeWords } from '../../../model/repair/tree-codec.ts'
import { versionWithRange, wireOfWindows, wireRange } from '../../../model/wire-version.ts'
import type { AnyBehaviour } from '../../../runtime/actor.ts'
import { wrongSummaries } from '../../../simulation/checks/replica-check.ts'
import { plainPut } from '../../../simulation/clients/plain-put.ts'
import type { SimulatedCluster, SimulationOptions } from '../../../simulation/cluster/simulated-cluster.ts'
import { fillerOf, fillerPairs, killExchanges } from '../../../simulation/faults/slow-scans.ts'
import { faultKinds } from '../../../simulation/faults/fault-plan.ts'
import { runScenario } from '../../../simulation/run.ts'
import { drawScenario } from '../../../simulation/scenario.ts'
import { areEqual, crashesOf, keyAt, place, recordOf, startAll, stoppedCluster, sumOf } from './exchange-cluster.ts'

type Seen = ExchangeMessage | ExchangeReply | WorkMessage

const partitions = 8
const filler = fillerOf(0, partitions)
const [first, middle, last] = [0, fillerPairs / 2, -1].map(at => filler.at(at)!.key) as [Key, Key, Key]
const scanMs = 60_000
const slow = { scanRecordMs: scanMs / fillerPairs }
const busy = { weather: { delayMinMs: 40, delayMaxMs: 50 }, defaults: { resolver: 'last-write-wins' } } as const

/** The worker of h2 hears nothing, so h1 has to repair both hosts. */
const ledByFirst: AnyBehaviour = {
  ...workBehaviours.exchange,
  receive: (state, message, context) =>
    context.host === 'h1' ? workBehaviours.exchange.receive(state, message, context) : undefined
}

/** Two stopped hosts, whose partition 0 is large. */
class Pair {
  readonly cluster: SimulatedCluster
  /** What the hosts have sent each other. */
  readonly sent: Seen[] = []
  /** Each progress in partition 0 that a worker has reported. */
  readonly reports: (TreeProgress & { readonly runMs: number })[] = []
  onSent: (message: Seen) => void = () => {}
  readonly #partitions: number

  constructor(options: Partial<SimulationOptions> = {}) {
    const behaviours = { ...workBehaviours, exchange: ledByFirst }
    this.#partitions = options.partitions ?? partitions
    this.cluster = stoppedCluster({ seed: 5, hosts: 2, threads: 1, partitions, workBehaviours: behaviours, ...options })
    for (const host of ['h1', 'h2']) for (const { key, record } of filler) this.place(host, key, record)
    this.cluster.simulation.watch(({ from, to, message: sent }) => {
      const message = sent as Seen
      if (message.kind === 'keep-comparison') {
        const { trees, runMs } = message.comparison
        this.reports.push({ ...trees.find(tree => tree.partition === 0)!, runMs })
      }
      if (from === undefined || hostOf(from) === hostOf(to.address)) return
      this.sent.push(message)
      this.onSent(message)
    })
  }

  get scanned(): number {
    return sumOf(this.cluster, 'exchange_scanned_total')
  }

  get cursors(): Key[] {
    return this.sentOf('fill-windows').map(({ asks }) => asks[0]![2])
  }

  sentOf<K extends Seen['kind']>(kind: K): Extract<Seen, { kind: K }>[] {
    return this.sent.filter((message): message is Extract<Seen, { kind: K }> => message.kind === kind)
  }

  place(host: string, key: Key, record: Uint8Array | undefined): void {
    place(this.cluster.machine(host), key, record, this.#partitions)
  }

  has(host: string, key: Key): boolean {
    return this.cluster.machine(host).disk.pairs(0)!.has(key)
  }

  /** Starts the hosts that are stopped, and runs them. @throws {Error} it takes too long, or an actor crashes */
  until(isDone: () => boolean, msMax = 5 * scanMs): void {
    startAll(this.cluster)
    const isInTime = this.cluster.simulation.runUntil(isDone, msMax, 500)
    if (!isInTime || this.cluster.crashes.length > 0) throw new Error(`no ${isDone} in ${msMax} ms ${crashesOf(this.cluster)}`)
  }

  untilCompared(): void {
    this.until(() => this.reports.at(-1)?.isCurrent === true)
  }

  /** Writes the keys in turn, so often that some writes are always in flight. */
  keepWriting(keys: readonly Key[], everyMs = 20): void {
    const client = this.cluster.client('writer', undefined)
    const coordinator = refTo<PutRequest>(addressOf(threadAddressOf('h2', 'data-0'), 'coordinator'))
    const write = (turn: number): void => {
      const key = keys[turn % keys.length]!
      const replyTo = { address: addressOf(client.thread, 'nobody'), correlation: turn + 1, incarnation: 0 }
      client.send(coordinator, plainPut({ key, value: Buffer.from('v'), replyTo }), 2_000)
      this.cluster.simulation.at(this.cluster.clock.now() + everyMs, () => write(turn + 1))
    }
    write(0)
  }
}

t.test('pass: the last key differs, workers are killed and requests time out → repaired by one scan of each host', async t => {
  const pair = new Pair(slow)
  const { cluster } = pair
  pair.place('h2', last, undefined)
  for (const windows of [4, 8]) {
    pair.until(() => pair.cursors.length >= windows)
    t.ok(killExchanges(cluster) > 0)
  }
  pair.until(() => pair.cursors.length >= 12)
  const { clock } = cluster.host('h2').threads.get('data-0')!
  clock.pause()
  cluster.clock.run(cluster.clock.now() + 25_000)
  clock.resume()
  pair.untilCompared()
  t.ok(areEqual(cluster.machines))
  t.ok(new Set(pair.reports.filter(passOf).map(({ runMs }) => runMs)).size >= 3, 'the pass took several runs')
  t.same(pair.cursors, pair.cursors.toSorted(), 'the cursor never went back')
  t.equal(pair.scanned, 2 * fillerPairs - 1)
})

t.test('pass: it takes several runs → it counts from the first', async t => {
  const pair = new Pair(slow)
  pair.place('h1', last, undefined)
  pair.untilCompared()
  const [begun, ended] = [pair.reports.find(passOf)!, pair.reports.find(({ isCurrent }) => isCurrent)!]
  t.ok(pair.has('h1', last))
  t.ok(ended.runMs > begun.runMs)
  t.equal(ended.comparedMs, begun.runMs)
})

t.test('pass: only the first key differs → it ends early', async t => {
  const pair = new Pair(slow)
  pair.place('h2', first, undefined)
  pair.untilCompared()
  t.same([pair.has('h2', first), pair.cursors], [true, [systemKeysEnd]])
})

t.test('pass: the peer restarts, and has lost a record behind the cursor → it starts over before it counts', async t => {
  const pair = new Pair(slow)
  pair.place('h2', last, undefined)
  pair.until(() => pair.cursors.length >= 5)
  pair.cluster.kill('h2', true)
  pair.place('h2', first, undefined)
  pair.untilCompared()
  t.ok(areEqual(pair.cluster.machines))
})

t.test('pass: a record cannot be merged → later keys are repaired, and nothing counts until it can', async t => {
  const pair = new Pair({ scanRecordMs: 10 })
  const { disk } = pair.cluster.machine('h2')
  for (const key of [first, last]) pair.place('h2', key, undefined)
  pair.onSent = message => {
    if (message.kind === 'push-records') disk.failing = message.records[0]!.pairs.some(([key]) => key === first)
    if (message.kind === 'records-pushed') disk.failing = false
  }
  pair.until(() => pair.has('h2', last) && pair.cursors.at(-1) === systemKeysEnd)
  t.notOk(pair.has('h2', first))
  t.notOk(pair.reports.some(({ isCurrent }) => isCurrent))
  pair.onSent = () => (disk.failing = false)
  pair.untilCompared()
  t.ok(areEqual(pair.cluster.machines))
})

t.test('pass: the disk of the leader is full, and both lack records → the peer gets its own, and the pass gives up', async t => {
  const pair = new Pair()
  pair.place('h1', first, undefined)
  pair.place('h2', last, undefined)
  startAll(pair.cluster)
  pair.cluster.machine('h1').disk.full = true
  pair.until(() => pair.has('h2', last), 30_000)
  pair.until(() => pair.reports.some(passOf) && pair.reports.at(-1)!.pass === undefined, 30_000)
  t.notOk(pair.reports.some(({ isCurrent }) => isCurrent))
})

t.test('exchange: a key is written all the time → its partition is compared without a scan', async t => {
  const pair = new Pair(busy)
  pair.keepWriting([middle])
  pair.until(() => pair.sentOf('leave-out-keys').length > 0, 40_000)
  pair.reports.length = 0
  pair.until(() => pair.reports.length > 0, 5_000)
  t.equal(pair.reports[0]!.comparedMs, pair.reports[0]!.runMs)
  t.same([pair.reports[0]!.isCurrent, pair.scanned], [true, 0])
})

t.test('exchange: a write was missed below the same node as a busy key → repaired before the partition counts', async t => {
  const pair = new Pair(busy)
  const missed = filler.find(({ key }) => nodeAt(1, treeHashOf(key)) === nodeAt(1, treeHashOf(middle)))!.key
  pair.place('h2', missed, undefined)
  pair.keepWriting([middle])
  pair.untilCompared()
  t.ok(pair.sentOf('leave-out-keys').length > 0)
  t.ok(pair.has('h2', missed))
})

t.test('exchange: many long keys are written → only a batch of them is named as busy', async t => {
  const pair = new Pair(busy)
  const keys = Array.from({ length: 3_200 }, (_, at) => keyOfText('b', `${at}`.padEnd(500, '-')))
  for (const { key } of filler.slice(0, 100)) pair.place('h2', key, undefined)
  pair.onSent = ({ kind }) => {
    if (kind === 'roots-differ' && pair.sentOf(kind).length === 1)
      pair.keepWriting(
        keys.filter(key => partitionOf(positionOf(key), partitions) === 0),
        1
      )
  }
  pair.until(() => pair.sentOf('leave-out-keys').length > 0, 30_000)
  t.ok(sizeOfMessage(pair.sentOf('leave-out-keys')[0]) < limits.exchangeBatchBytes)
})

t.test('exchange: the peer has far more keys in many partitions → they are listed in batches', async t => {
  const pair = new Pair({ partitions: 16 })
  const record = recordOf(1, 1, 1)
  for (let at = 0; at < 28_000; at++) pair.place('h2', keyAt(at), record)
  for (let at = 0; at < 200; at++) pair.place('h1', keyAt(at), record)
  pair.onSent = ({ kind }) => kind === 'fetch-records' && pair.cursors.length > 0 && pair.cluster.host('h2').pause()
  pair.until(() => pair.cluster.host('h2').isPaused)
  t.ok(Math.max(...pair.sentOf('nodes-read').map(sizeOfMessage)) < limits.exchangeBatchBytes)
})

t.test('exchange: a stored summary is wrong → it is counted again, and the passes end', async t => {
  const pair = new Pair()
  pair.cluster.machine('h2').disk.summary(0)!.change(first, filler[0]!.record, undefined)
  t.equal(wrongSummaries(pair.cluster).length, 1)
  pair.until(() => wrongSummaries(pair.cluster).length === 0, 120_000)
  pair.cluster.clock.run(pair.cluster.clock.now() + 5_000)
  const { scanned } = pair
  pair.cluster.clock.run(pair.cluster.clock.now() + 60_000)
  t.equal(pair.scanned, scanned)
})

for (const older of ['h1', 'h2'])
  t.test(`exchange: h1 leads, and ${older} speaks no windows → both are repaired, and no request names one`, async t => {
    const pair = new Pair()
    pair.cluster.machine(older).version = versionWithRange('0', { ...wireRange, most: wireOfWindows - 1 })
    pair.place('h1', first, undefined)
    pair.place('h2', last, undefined)
    pair.untilCompared()
    t.ok(areEqual(pair.cluster.machines))
    t.same(
      pair.sent.filter(message => 'window' in message),
      []
    )
  })

for (const [what, wasDown, expected] of [
  ['both hosts have started → all is fetched, and only news are pushed', false, ['fetch older,newer,theirs', 'push older']],
  ['the peer was down → ours are pushed, and only news are fetched', true, ['push older,newer', 'fetch newer,theirs']]
] as const)
  t.test(`moves: ${what}`, async t => {
    const pair = new Pair()
    const { cluster } = pair
    const named = { older: first, newer: middle, theirs: last }
    const namesOf = (hashes: readonly number[]) =>
      Object.entries(named).flatMap(([name, key]) => (hashes.includes(treeHashOf(key)) ? name : []))
    for (const host of ['h1', 'h2']) {
      for (const key of [first, middle]) pair.place(host, key, recordOf(1, 2))
      pair.place(host, last, undefined)
    }
    if (wasDown) {
      startAll(cluster)
      cluster.clock.run(cluster.clock.now() + gossipDefaults.backMs + 10_000)
      cluster.kill('h2', false)
      cluster.clock.run(cluster.clock.now() + 20_000)
    }
    for (const [key, counter] of [
      [first, 1],
      [middle, 3],
      [last, 4]
    ] as const)
      pair.place('h2', key, recordOf(1, counter))
    pair.until(() => areEqual(cluster.machines))
    const moves = pair.sent.flatMap(message => {
      if (message.kind === 'fetch-records') return `fetch ${namesOf(decodeWords(message.asks[0]![2]))}`
      return message.kind === 'push-records' ? `push ${namesOf(message.records[0]!.pairs.map(([key]) => treeHashOf(key)))}` : []
    })
    t.same(moves, expected)
  })

t.test('simulation: a seed with slow scans → passes are resumed, and no invariant is violated', async t => {
  const load = { minutes: 0.1, clients: 1, pauseMs: 400, workloads: ['recreate'] } as const
  let resumed = 0
  const { violations } = runScenario(drawScenario({ seed: 3, hosts: 3, faults: ['kill'], hasSlowScans: true, ...load }), {
    onMessage({ message }) {
      if (message.kind === 'comparison-kept' && (message as ComparisonKept).comparison?.trees.some(passOf) === true) resumed++
    }
  })
  t.same(violations, [])
  t.ok(resumed > 0)
})

t.test('slow scans: the cluster forms late, and its founder dies → the filler was placed on all owners, and stays', async t => {
  const shape = { hosts: 3, threads: 1, minutes: 0.25, pauseMs: 400, faults: faultKinds, hasSlowScans: true }
  t.strictSame(runScenario(drawScenario({ seed: 534_046_989, ...shape })).violations, [])
})
