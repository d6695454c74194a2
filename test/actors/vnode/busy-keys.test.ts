import t from 'tap'
import type { VnodeContext } from '../../../actors/vnode/shared/store-resources.ts'
import type { Write } from '../../../actors/vnode/vnode-protocol.ts'
import { BusyKeys, followedKeysMax } from '../../../actors/vnode/writes/busy-keys.ts'
import { mintedStampOf, rivalStampOf } from '../../../actors/vnode/writes/minting.ts'
import { type CausalContext, withCounter } from '../../../model/causal-context.ts'
import { keyOfText } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { withSeenStamp } from '../../../model/versions/seen-stamp.ts'
import { fineStepMs, isStampOfTouch, stampOfTouch } from '../../../model/versions/siblings.ts'
import { encodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { wireOfFineSteps } from '../../../model/wire-version.ts'
import { siblings, version } from '../../model/records.ts'
import fc from '../../properties.ts'

const key = keyOfText('b', 'k')
const startMs = 1_800_000_000_000
const set = (pastMs: number, wallMs = startMs) => ({ pastMs, wallMs, isDelete: false })

t.test('stamps: any pauses, touches and skew → each is a step later, and gains little on the time that has passed', async () => {
  const write = fc.tuple(fc.constantFrom(0.02, 0.02, 0.02, 0.1, 0.9, 3), fc.boolean())
  fc.assert(
    fc.property(fc.array(write, { minLength: 400, maxLength: 900 }), fc.constantFrom(0, 70, 3_600_000), (writes, skewMs) => {
      const keys = new BusyKeys()
      let [nowMs, heldMs] = [0, startMs + skewMs]
      return writes.every(([pauseMs, isTouched]) => {
        nowMs += pauseMs
        const pastMs = isTouched ? stampOfTouch({ modifiedMs: heldMs }) : heldMs
        heldMs = keys.takeStamp(key, set(pastMs, startMs + Math.floor(nowMs)), nowMs)
        return heldMs >= pastMs + fineStepMs && !isStampOfTouch(heldMs) && heldMs < startMs + skewMs + nowMs + 120
      })
    })
  )
})

for (const [name, pauseMs, jumpMs] of [
  ['1,000 writes a second', 1, 0],
  ['100 writes a second, each after a jump of another host’s clock', 10, 60_000]
] as const)
  t.test(`stamps: an hour ahead of the clock, ${name} → every step is a whole millisecond`, async t => {
    const keys = new BusyKeys()
    let heldMs = startMs + 3_600_000
    const steps = new Set<number>()
    for (let nowMs = 0; nowMs < 5_000; nowMs += pauseMs) {
      const pastMs = heldMs + jumpMs
      heldMs = keys.takeStamp(key, set(pastMs, startMs + nowMs), nowMs)
      steps.add(heldMs - pastMs)
    }
    t.strictSame([...steps], [1])
  })

t.test('stamps: 2,000 sets a second → each step leaves room for 100 touches, and a delete takes a whole millisecond', async t => {
  const keys = new BusyKeys()
  let [heldMs, leastMs] = [startMs, 1]
  for (let nowMs = 0; nowMs < 3_000; nowMs += 0.5) {
    const stampMs = keys.takeStamp(key, set(heldMs, startMs + Math.floor(nowMs)), nowMs)
    if (nowMs > 1_000) leastMs = Math.min(leastMs, stampMs - heldMs)
    heldMs = stampMs
  }
  t.ok(leastMs >= 0.25 && leastMs < 1, `${leastMs} ms`)
  t.ok(keys.takeStamp(key, { pastMs: heldMs, wallMs: startMs + 3_000, isDelete: true }, 3_000) - heldMs > 0.9)
})

t.test('stamps: 5,000 deletes a second → they stay near the clock, too', async t => {
  const keys = new BusyKeys()
  let heldMs = startMs
  for (let nowMs = 0; nowMs < 3_000; nowMs += 0.2)
    heldMs = keys.takeStamp(key, { pastMs: heldMs, wallMs: startMs + Math.floor(nowMs), isDelete: true }, nowMs)
  t.ok(heldMs - startMs - 3_000 < 60)
})

t.test('stamps: a set follows a touch → it gains one millisecond, not two', async t => {
  t.equal(new BusyKeys().takeStamp(key, set(stampOfTouch({ modifiedMs: startMs })), 0), startMs + 1)
})

t.test('stamps: more keys than a vnode follows → a busy one keeps its fine steps, and a new one is followed later', async t => {
  const keys = new BusyKeys()
  function lastStep(name: string, count: number, nowMs: number): number {
    const stamps = [startMs + 1_000]
    for (let left = count; left > 0; left--) stamps.unshift(keys.takeStamp(keyOfText('b', name), set(stamps[0]!), nowMs))
    return stamps[0]! - stamps[1]!
  }
  t.equal(lastStep('busy', 100, 0), fineStepMs)
  for (let at = 1; at < followedKeysMax; at++) lastStep(`quiet ${at}`, 1, 0)
  t.strictSame([lastStep('new', 100, 0), lastStep('new', 100, 1)], [1, fineStepMs])
})

t.test(
  'stamps: a burst of another owner ends → the next write here takes a fine step, and after a pause a whole one',
  async t => {
    const keys = new BusyKeys()
    const aheadMs = startMs + 1_000
    const stepAfter = (stepMs: number, beginMs: number, pauseMs: number): number => {
      for (let count = 0; count < 100; count++) keys.countMerged(key, stepMs, false, beginMs)
      return keys.takeStamp(key, set(aheadMs), beginMs + pauseMs) - aheadMs
    }
    t.strictSame([stepAfter(1, 0, 0), stepAfter(1, 1_000, 20), stepAfter(1, 2_000, 100)], [fineStepMs, 1, 1])
    t.equal(stepAfter(stampOfTouch({ modifiedMs: 0 }), 3_000, 0), 1, 'touches do not count')
  }
)

t.test('stamps: any owners repeat any bursts of sets and deletes → they stay within 120 ms of the clock', async () => {
  const run = fc.record({
    owner: fc.nat(limits.replicasMax),
    count: fc.constantFrom(1, 2, 12, 49, 50, 60, 140),
    deletesEvery: fc.constantFrom(1, 2, 13, Number.POSITIVE_INFINITY),
    pauseMs: fc.constantFrom(0, 0, 1, 1.5, 12, 30, 55, 60, 80, 1_100)
  })
  fc.assert(
    fc.property(fc.integer({ min: 1, max: limits.replicasMax }), fc.array(run, { minLength: 1, maxLength: 6 }), (n, runs) => {
      const owners = Array.from({ length: n }, () => new BusyKeys())
      let [nowMs, heldMs] = [0, startMs]
      for (let round = 0; round < 40; round++)
        for (const { owner, count, deletesEvery, pauseMs } of runs) {
          const minter = owners[owner % n]!
          for (let at = 1; at <= count; at++) {
            nowMs += 0.02
            const [pastMs, isDelete] = [heldMs, at % deletesEvery === 0]
            heldMs = minter.takeStamp(key, { pastMs, wallMs: startMs + Math.floor(nowMs), isDelete }, nowMs)
            for (const other of owners) if (other !== minter) other.countMerged(key, heldMs - pastMs, isDelete, nowMs)
          }
          if (heldMs - startMs - nowMs > 120) return false
          nowMs += pauseMs
        }
      return true
    })
  )
})

t.test(
  'an owner meets a write: only a stamp with a fraction may be less than a millisecond later, once all hosts agree',
  async t => {
    const record = (vnode: number, modifiedMs: number) => encodeSiblings(siblings([version(vnode, 1, { modifiedMs })]))
    function rivalOf(heldMs: number, writtenMs: number, mayBeFine = true): number | undefined {
      const incoming = record(5, writtenMs)
      return rivalStampOf(record(3, heldMs), incoming, incoming, 'last-write-wins', mayBeFine)
    }
    const fineMs = 100 + fineStepMs
    const touchedMs = stampOfTouch({ modifiedMs: 100 })
    t.strictSame([rivalOf(100, 101), rivalOf(100, fineMs)], [undefined, undefined])
    t.equal(rivalOf(100, fineMs, false), 101)
    t.equal(rivalOf(100, 100), 101)
    t.equal(rivalOf(fineMs, fineMs), fineMs + fineStepMs)
    t.equal(rivalOf(touchedMs, fineMs), touchedMs + fineStepMs)
  }
)

t.test(
  'stamps: a busy key is written with a context → its rounded stamp counts only if the replica lacks its version',
  async t => {
    const keys = new BusyKeys()
    let heldMs = startMs + 1_000
    for (let count = 0; count < 100; count++) heldMs = keys.takeStamp(key, set(heldMs), 0)
    const { context, versions } = siblings([version(3, 1, { modifiedMs: heldMs })])
    const held = { context: withSeenStamp(context, heldMs), versions }
    const thread = { now: () => 0, resources: { shared: { ring: { wire: wireOfFineSteps } } } } as unknown as VnodeContext
    const stampWith = (seen: CausalContext): number =>
      mintedStampOf({ key, resolver: 'last-write-wins', modifiedMs: startMs, context: seen } as Write, held, keys, thread)
    t.ok(heldMs < Math.ceil(heldMs))
    t.equal(stampWith(held.context), heldMs + fineStepMs)
    t.equal(stampWith(withCounter(held.context, 5, 1)), Math.ceil(heldMs) + fineStepMs)
  }
)

t.test('an owner meets a write that a repair has brought first → it is stamped again if it has missed a version', async t => {
  const written = siblings([version(4, 1, { modifiedMs: 100 })])
  const incoming = encodeSiblings(written)
  const rivalIn = (context: CausalContext): number | undefined => {
    const held = encodeSiblings({ ...written, context })
    return rivalStampOf(held, held, incoming, 'last-write-wins', true)
  }
  t.strictSame([rivalIn(written.context), rivalIn(withCounter(written.context, 3, 1))], [undefined, 100])
})
