import t from 'tap'
import type { Got, PeekRequest } from '../../actors/coordinator/coordinator-protocol.ts'
import type { Message } from '../../bus/bus.ts'
import { fault } from '../../model/fault.ts'
import { type Key, keyOfText, positionOf } from '../../model/key.ts'
import { decodeSiblings } from '../../model/siblings-codec.ts'
import { recordOf } from '../actors/records.ts'
import { Coordinators, rejection, ringOf } from './client-coordinators.ts'

const key = keyOfText('b', 'hot')
const hosts = ['h1', 'h2', 'h3']

const counterOf = (got: Got): number => decodeSiblings(got.siblings).context.vector[1]!

/** Owners that hold the counter in `state`, or are silent; coordinators that refuse every get. */
function rigFor() {
  const state = { counter: 1, isSilent: false, peeks: 0, gets: 0 }
  const rig = new Coordinators(hosts, request => {
    const peek = request as unknown as PeekRequest
    if ((peek.kind as string) === 'get') {
      state.gets++
      return { kind: 'refused', fault: fault('quorum_unavailable', 'too few'), epoch: '00000001' }
    }
    state.peeks++
    if (state.isSilent) return undefined
    const { slot } = peek
    return { kind: 'peeked', slot, needed: 2, strength: 'strong', digest: 0, siblings: recordOf(7, state.counter) } as Message
  })
  const core = rig.core({ view: ringOf(hosts), asksOwners: true })
  return { rig, core, state }
}

t.test('shared reads: 60 gets of one key at the same moment → three read alone, and the others share a fourth read', async t => {
  const { rig, core, state } = rigFor()
  const answers = await rig.settle(Promise.all(Array.from({ length: 60 }, () => core.get(key, {}, 2_000))))
  t.equal(state.peeks, 8, 'four reads, two owners each')
  t.equal(new Set(answers.map(counterOf)).size, 1)
  t.equal(new Set(answers.map(({ siblings }) => siblings)).size, 60)
  t.match(core.figures(), { direct: 4, shared: 56, waiting: 0 })
  await rig.settle(core.get(key, {}, 2_000))
  t.match(core.figures(), { direct: 5, shared: 56, waiting: 0 }, 'a single get does not wait')
})

t.test('I10: a get starts after a write, while earlier reads are in flight → it returns the written value', async t => {
  const { rig, core, state } = rigFor()
  const before = Array.from({ length: 3 }, () => core.get(key, {}, 2_000))
  rig.clock.run(rig.clock.now() + 1)
  t.equal(state.peeks, 6, 'owners have answered the earlier reads')
  state.counter = 2
  const after = Array.from({ length: 5 }, () => core.get(key, {}, 2_000))
  t.same((await rig.settle(Promise.all(before))).map(counterOf), [1, 1, 1])
  t.same((await rig.settle(Promise.all(after))).map(counterOf), [2, 2, 2, 2, 2])
})

t.test('shared reads: gets with options, or of different keys → they share nothing', async t => {
  const { rig, core, state } = rigFor()
  const optionsOfGets = [{ replicas: 2 }, { sloppy: false }] as const
  await rig.settle(Promise.all(optionsOfGets.flatMap(options => Array.from({ length: 5 }, () => core.get(key, options, 2_000)))))
  t.equal(core.figures().shared, 0)
  t.equal(state.peeks, 20)
  await rig.settle(Promise.all(Array.from({ length: 20 }, (_, at) => core.get(keyOfText('b', `k${at}`), {}, 2_000))))
  t.equal(core.figures().shared, 0)
})

t.test(
  'shared reads: the reads in flight hang → waiting gets read alone after a moment, and time out at their own deadline',
  async t => {
    const { rig, core, state } = rigFor()
    state.isSilent = true
    const hangingReads = Array.from({ length: 3 }, () => rejection(core.get(key, {}, 2_000)))
    rig.clock.run(rig.clock.now() + 2)
    state.isSilent = false
    const startedMs = rig.clock.now()
    await rig.settle(Promise.all(Array.from({ length: 5 }, () => core.get(key, {}, 2_000))))
    t.ok(rig.clock.now() - startedMs < 60, `${rig.clock.now() - startedMs} ms`)
    state.isSilent = true
    for (let more = 0; more < 3; more++) core.get(key, {}, 2_000).catch(() => {})
    const shortReads = Array.from({ length: 3 }, () => rejection(core.get(key, {}, 15)))
    const atMs = rig.clock.now()
    for (const why of await rig.settle(Promise.all(shortReads))) t.match(why, { code: 'timeout' })
    t.ok(rig.clock.now() - atMs <= 40)
    await rig.settle(Promise.all(hangingReads))
    rig.clock.run(rig.clock.now() + 3_000)
    await new Promise(resolve => setImmediate(resolve))
    t.match(core.figures(), { waiting: 0 })
  }
)

t.test('shared reads: the shared read fails → each get reads alone', async t => {
  const { rig, core, state } = rigFor()
  state.isSilent = true
  const reads = Array.from({ length: 10 }, () => rejection(core.get(key, {}, 2_000)))
  for (const why of await rig.settle(Promise.all(reads))) t.match(why, { code: 'quorum_unavailable' })
  t.equal(state.gets, 10)
  t.match(core.figures(), { waiting: 0, shared: 0 })
})

t.test('shared reads: two keys at nearly the same position in the ring → neither gets the other’s answer', async t => {
  const seen = new Map<number, Key>()
  let twin = key
  for (let at = 0; !seen.has(positionOf(twin) >>> 2); twin = keyOfText('b', `k${at++}`)) seen.set(positionOf(twin) >>> 2, twin)
  const first = seen.get(positionOf(twin) >>> 2)!
  const { rig, core } = rigFor()
  await rig.settle(Promise.all([first, first, first, first, twin, twin].map(each => core.get(each, {}, 2_000))))
  t.match(core.figures(), { direct: 6, shared: 0 })
})
