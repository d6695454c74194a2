import t from 'tap'
import { FloorRound, type RoundEnd } from '../../../actors/repair/floors/floor-round.ts'
import { Waiter } from '../../../actors/repair/waiter.ts'
import { classesHash, type KeyClasses } from '../../../actors/ring/key-classes.ts'
import type { TreeRoot } from '../../../actors/vnode/repair/merkle-protocol.ts'
import type { VnodeMessage, VnodeReply } from '../../../actors/vnode/vnode-protocol.ts'
import { hostOf, type Ref } from '../../../bus/bus.ts'
import { fault } from '../../../model/fault.ts'
import { keyOfText } from '../../../model/key.ts'
import { MerkleTree } from '../../../model/repair/merkle-tree.ts'
import { digestOf } from '../../../model/versions/siblings-codec.ts'
import { type VersionVector, vnodeIdOf } from '../../../model/versions/version-vector.ts'
import { ringOfHosts } from '../host-views.ts'
import { recordOf } from '../records.ts'

/* One round in each case: the hosts' replies in, the floor and the sweep out. h1 leads, h1 to h3 are owners, and h4 is none. */

type Phase = FloorRound['phase']

/** By phase and host: what differs from the usual reply. */
type Given = { readonly [P in Phase]?: Readonly<Record<string, object | 'silent'>> } & {
  readonly checked?: readonly number[]
  /** Whether the leader has lost a write by the end of a check. */
  readonly hasGaps?: true
  /** Whether each reply arrives again as a refusal. */
  readonly repeats?: true
  readonly showsBound?: true
  /** Whether the round is a renewal of a class without tombstones. */
  readonly renews?: true
}

/** What a case leaves out must not happen. */
interface Outcome {
  readonly stopsIn?: Phase
  readonly waitsIn?: Phase
  readonly raised?: VersionVector
  readonly bound?: VersionVector | undefined
  readonly sweeps?: true
}

const [id, ownId] = [vnodeIdOf(1, 1), vnodeIdOf(1, 2)]
const key = keyOfText('b', 'k')
const classes: KeyClasses = { replicas: 3, others: [] }
const root: TreeRoot = { n: 3, depth: 1, keys: 4, high: 1, low: 2, seen: [id, 9] }
const roots: VnodeReply = { kind: 'roots', partition: 0, classes: classesHash(classes), trees: [root], corrupt: 0 }
const stored: VnodeReply = { kind: 'stored', durability: 'flushed' }
const usual: Readonly<Record<Phase, VnodeReply>> = {
  inherit: { kind: 'floors', joined: [] },
  before: roots,
  guard: { kind: 'floor-guarded', partition: 0, hints: false, records: false, ids: [ownId, 1] },
  prepare: { kind: 'floor-prepared', partition: 0, token: 't', floor: [] },
  roots,
  snapshot: { kind: 'changed', keys: [key] },
  compare: { kind: 'snapshot-read', root, records: [new Uint8Array(0)] },
  raise: stored,
  sweep: { kind: 'swept', partition: 0, purged: 1, left: 0 },
  flush: stored
}

function outcomeOf(given: Given): Outcome {
  const view = ringOfHosts(['h1', 'h2', 'h3', 'h4'], 4)
  const sent: { host: string; phase: Phase; message: VnodeMessage & { replyTo: Ref } }[] = []
  const send = (to: Ref, message: never): void => void sent.push({ host: hostOf(to.address), phase: round.phase, message })
  const replyRef = (correlation: number) => ({ correlation })
  const context = { host: 'h1', correlation: 0, send, replyRef, signal() {}, after() {}, cancel() {} }
  const waiter = new Waiter<VnodeReply>(context as never)
  const round = new FloorRound(
    {
      partition: 0,
      n: 3,
      view,
      classes,
      checked: given.checked,
      renews: given.renews === true,
      hasTombstones: given.renews !== true
    },
    waiter,
    context as never
  )
  let end = undefined as RoundEnd | undefined
  round.start(outcome => (end = outcome))
  for (const { host, phase, message } of sent) {
    context.correlation = message.replyTo.correlation
    const reply = (each: VnodeReply): void => waiter.receive(each)
    const dot = [ownId, 2]
    const seen = given.hasGaps ? { vector: [], cloud: dot } : { vector: dot, cloud: [] }
    if (message.kind === 'write') reply({ kind: 'minted', siblings: recordOf(ownId, 2), context: seen })
    const change = given[phase]?.[host]
    if (change !== 'silent') reply({ ...usual[phase], ...change })
    if (given.repeats) reply(failed)
  }
  const prepare = sent.map(({ message }) => message).find(message => message.kind === 'prepare-floor')
  const raise = sent.map(({ message }) => message).find(message => message.kind === 'raise-floor')
  return {
    ...(end === undefined ? { waitsIn: round.phase } : end.why !== '' && { stopsIn: round.phase }),
    ...(raise && { raised: raise.floor }),
    ...(given.showsBound && { bound: prepare?.bound }),
    ...(sent.some(({ message }) => message.kind === 'sweep') && { sweeps: true })
  }
}

function table(subject: string, cases: Readonly<Record<string, readonly [Given, Outcome]>>): void {
  for (const [name, [given, outcome]] of Object.entries(cases))
    t.test(`floor round, ${subject}: ${name}`, async t => void t.strictSame(outcomeOf(given), outcome))
}

const purgesTo = (counter: number): Outcome => ({ raised: [id, counter], sweeps: true })
const failed = { kind: 'failed', fault: fault('unavailable', 'refused') } as const
const tree = (change: Partial<TreeRoot>) => ({ trees: [{ ...root, ...change }] })

table('renewal', {
  'no owner has a floor → none is raised': [{ renews: true }, {}],
  'only another owner has a floor → all get it': [{ renews: true, inherit: { h3: { joined: [id, 12] } } }, purgesTo(12)],
  'an owner is silent → the round waits': [{ renews: true, inherit: { h3: 'silent' } }, { waitsIn: 'inherit' }]
})

table('guard', {
  'no obstacle → a floor over all that the owners have seen': [{}, purgesTo(9)],
  'each request gets a second reply → only the first counts': [{ repeats: true }, purgesTo(9)],
  'an owner has hints → no floor': [{ guard: { h2: { hints: true } } }, { stopsIn: 'guard' }],
  'another host has hints → no floor': [{ guard: { h4: { hints: true } } }, { stopsIn: 'guard' }],
  'a restore is open → no floor': [{ guard: { h2: { hints: true, restore: true } } }, { stopsIn: 'guard' }],
  'an owner has records → no obstacle': [{ guard: { h3: { records: true } } }, purgesTo(9)],
  'another host has records → no floor': [{ guard: { h4: { records: true } } }, { stopsIn: 'guard' }],
  'a host has strays of the class → no floor': [{ guard: { h3: { hasStrays: true } } }, { stopsIn: 'guard' }],
  'a host refuses → no floor': [{ guard: { h4: failed } }, { stopsIn: 'guard' }],
  'a host is silent → the round waits': [{ guard: { h4: 'silent' } }, { waitsIn: 'guard' }],
  'a context has a counter that is still to come → votes for it stay possible': [
    { guard: { h4: { ids: [id, 6] } }, showsBound: true },
    { ...purgesTo(6), bound: [id, 6] }
  ],
  'the id still mints → the floor ends at its counter': [{ guard: { h4: { ids: [id, 6] } } }, purgesTo(6)]
})

const differing = (change: Partial<TreeRoot>): Given => ({
  roots: { h3: tree(change) },
  compare: { h3: { root: { ...root, ...change } } }
})

/** Only h3 has this version of the key yet. */
function inFlight(vnode: number, counter: number): Given {
  const [record, added] = [recordOf(vnode, counter), new MerkleTree(1)]
  added.add(key, digestOf(record))
  const its = { ...root, keys: root.keys + 1, high: root.high ^ added.high(0), low: root.low ^ added.low(0) }
  return { roots: { h3: tree(its) }, compare: { h3: { root: its, records: [record] } } }
}

table('roots', {
  'an owner had seen less before the guard → the floor ends there': [{ before: { h2: tree({ seen: [id, 4] }) } }, purgesTo(4)],
  'an owner has seen less after it → the floor ends there': [{ roots: { h2: tree({ seen: [id, 3] }) } }, purgesTo(3)],
  'an owner has damaged records → no floor': [{ roots: { h2: { corrupt: 1 } } }, { stopsIn: 'roots' }],
  'a tree of other buckets → no floor': [{ roots: { h2: { classes: 1 } } }, { stopsIn: 'roots' }],
  'only a tree of another class → no floor': [{ roots: { h2: tree({ n: 2 }) } }, { stopsIn: 'roots' }],
  'the upper half of a hash differs → no floor': [differing({ high: 7 }), { stopsIn: 'compare' }],
  'the lower half differs → no floor': [differing({ low: 7 }), { stopsIn: 'compare' }],
  'the number of keys differs → no floor': [differing({ keys: 7 }), { stopsIn: 'compare' }],
  'only a write in flight differs → the floor ends below it': [inFlight(id, 8), purgesTo(7)]
})

const kept = { floor: [id, 9], classes: classesHash(classes) }
table('raise', {
  'an owner refuses → no sweep': [{ raise: { h3: failed } }, { raised: [id, 9], stopsIn: 'raise' }],
  'an owner is silent → no sweep': [{ raise: { h3: 'silent' } }, { raised: [id, 9], waitsIn: 'raise' }],
  'an owner has a higher floor → all get that': [{ prepare: { h2: { floor: [id, 12] } } }, purgesTo(12)],
  'all keep the floor → only a sweep': [{ prepare: { h1: kept, h2: kept, h3: kept } }, { sweeps: true }],
  'one owner lacks it → raised again': [{ prepare: { h1: kept, h2: kept } }, purgesTo(9)],
  'one keeps it for other buckets → raised again': [{ prepare: { h1: kept, h2: kept, h3: { ...kept, classes: 1 } } }, purgesTo(9)]
})

const checked = [id]
table('check', {
  'equal owners → proved, without a floor': [{ checked }, {}],
  'hints → not proved': [{ checked, guard: { h4: { hints: true } } }, { stopsIn: 'guard' }],
  'the id still mints → not proved': [{ checked, guard: { h2: { ids: [id, 9] } } }, { stopsIn: 'roots' }],
  'a version of the id is in flight → not proved': [{ checked, ...inFlight(id, 8) }, { stopsIn: 'compare' }],
  'a version of another id is in flight → proved': [{ checked, ...inFlight(ownId, 1) }, {}],
  'this host has not flushed → the check waits': [{ checked, flush: { h1: 'silent' } }, { waitsIn: 'flush' }],
  'this host has lost a write → not proved': [{ checked, hasGaps: true }, { stopsIn: 'flush' }]
})
