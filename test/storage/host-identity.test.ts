import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { emptyContext, entriesOf } from '../../model/causal-context.ts'
import { fallbackIdOf } from '../../model/repair/hint.ts'
import { lacksRun, type RunHistory, runsKeptMax, withRun, withTick } from '../../model/membership/host-run.ts'
import { emptySiblings, merge, type Siblings, write } from '../../model/versions/siblings.ts'
import { epochOf, fallbackEpochs, uidOf } from '../../model/versions/version-vector.ts'
import { SeededRandom } from '../../runtime/random.ts'
import { CountingDotClock, type DotClockOptions, reservedCounters } from '../../storage/dot-clock.ts'
import type { GapCause } from '../../storage/record-store.ts'
import { HostIdentity, type IdentityFile, type IdentityTerms, openIdentity } from '../../storage/directory/host-identity.ts'
import fc from '../properties.ts'
import { fits, throwsWith } from '../patterns.ts'

function newDirectory(t: Test): string {
  const directory = mkdtempSync(join(tmpdir(), 'carillon-identity-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}

const dice = new SeededRandom(1)
function terms(more: Partial<IdentityTerms> = {}): IdentityTerms {
  return { cluster: 'c', name: 'h', randomUint32: () => dice.below(2 ** 32), wallMs: () => 1_000, ...more }
}

void t.test('host identity: a clean stop → its epoch is continued once the run is confirmed; a crash → a new one', async t => {
  const directory = newDirectory(t)
  const one = openIdentity(directory, terms())
  t.ok(one.isNew && one.wasClean)
  const first = new CountingDotClock(one.takeEpoch(0))
  t.equal(uidOf(first.vnode), one.uid)
  t.same([first.next(), first.next()], [1, 2])
  t.not(one.takeEpoch(1).vnode, first.vnode, 'each thread has its own')
  one.close(new Map([[0, first.last!]]))

  const two = openIdentity(directory, terms({ wallMs: () => 61_000 }))
  fits(t, two, { uid: one.uid, generation: 2, wasClean: true, isNew: false })
  const second = new CountingDotClock(two.takeEpoch(0))
  t.not(second.vnode, first.vnode, 'not before the run is confirmed')
  t.notOk(second.isFresh)
  second.resume()
  t.equal(second.vnode, first.vnode)
  t.ok(second.next() > 60_000_000, 'above what a forgotten run could have minted in that minute')
  t.equal(two.takeEpoch(1).resumable, undefined, 'a thread that was not closed starts a new epoch')
  t.equal(two.takeEpoch(0).resumable, undefined, 'so does the replacement of a thread that died')

  const three = openIdentity(directory, terms())
  t.notOk(three.wasClean)
  t.equal(three.takeEpoch(0).resumable, undefined)
})

void t.test(
  'host identity: the store is empty, is a copy or has lost a write, or the uid is renewed → no epoch goes on',
  async t => {
    let file: IdentityFile | undefined
    const one = new HostIdentity(undefined, saved => (file = saved), terms({ origin: () => 'first' }))
    const epoch = one.takeEpoch(0)
    one.close(new Map([[0, epoch]]))
    const open = (more: Partial<IdentityTerms>) => new HostIdentity(file, () => {}, terms({ origin: () => 'first', ...more }))
    t.equal(open({}).takeEpoch(0).resumable?.vnode, epoch.vnode)
    t.equal(open({ origin: () => 'copy' }).takeEpoch(0).resumable, undefined)
    const renewed = open({})
    renewed.renew()
    for (const identity of [open({ storeIsEmpty: true }), renewed]) {
      t.not(identity.uid, one.uid)
      t.equal(identity.takeEpoch(0).resumable, undefined)
    }
    const damaged = new CountingDotClock(open({}).takeEpoch(0))
    damaged.abandon('lost')
    damaged.resume()
    t.not(damaged.vnode, epoch.vnode)
  }
)

void t.test(
  'host identity: an epoch is discarded, and the host crashes → it is not continued, although another would be',
  async t => {
    for (const isDiscarded of [false, true]) {
      let file: IdentityFile | undefined
      const open = () => new HostIdentity(file, saved => (file = saved), terms({ peers: 'none' }))
      const one = open()
      const options: DotClockOptions = { failures: () => 0, now: () => 0, renew() {}, reserve: reached => one.reserve(reached) }
      const dots = new CountingDotClock(one.takeEpoch(0), options)
      if (isDiscarded) dots.discard()
      // Enough writes for a periodic save, while the new epoch has not arrived yet.
      for (let minted = 0; minted < reservedCounters / 16; minted++) dots.next()
      t.equal(open().takeEpoch(0).resumable?.vnode, isDiscarded ? undefined : dots.vnode)
    }
  }
)

void t.test('host identity: a file of an earlier release → its uid and epochs are kept', async t => {
  const directory = newDirectory(t)
  const file = { version: 1, uid: 7, cluster: 'c', name: 'h', generation: 3, clean: true, nextEpoch: 2 }
  writeFileSync(join(directory, 'identity.json'), JSON.stringify({ ...file, epochs: { 0: { epoch: 1, counter: 50 } } }))
  const { vnode, resumable } = openIdentity(directory, terms({ origin: () => 'any' })).takeEpoch(0)
  t.same([uidOf(vnode), epochOf(resumable!.vnode)], [7, 1])
  t.ok(epochOf(vnode) >= 2 && resumable!.counter >= 50)
})

void t.test('I6: runs that end in any way, from any earlier copy of the directory, with any clock → no dot twice', async t => {
  const run = fc.record({
    threads: fc.array(fc.record({ thread: fc.nat(1), mints: fc.nat(3), isConfirmed: fc.boolean() }), { maxLength: 4 }),
    isClean: fc.boolean(),
    peers: fc.constantFrom('none' as const, 'members' as const),
    storeIsEmpty: fc.nat(7).map(number => number === 0),
    copy: fc.option(fc.nat(), { freq: 2 }),
    wallMs: fc.constantFrom(0, 1_000, 5_000)
  })
  fc.assert(
    fc.property(fc.array(run, { maxLength: 8 }), runs => {
      const copies: IdentityFile[] = []
      const minted: string[] = []
      for (const { threads, isClean, storeIsEmpty, copy, wallMs, peers } of runs) {
        const found = copy === null ? copies.at(-1) : copies[copy % copies.length]
        const identity = new HostIdentity(found, file => copies.push(file), terms({ storeIsEmpty, peers, wallMs: () => wallMs }))
        identity.settle()
        const clocks = new Map<number, CountingDotClock>()
        for (const { thread, mints, isConfirmed } of threads) {
          const clock = new CountingDotClock(identity.takeEpoch(thread))
          clocks.set(thread, clock)
          for (let mint = 0; mint < mints; mint++) {
            minted.push(`${clock.vnode}.${clock.next()}`, `${fallbackIdOf(clock.vnode)}.${clock.next()}`)
            if (isConfirmed) clock.resume()
          }
        }
        if (isClean) identity.close(new Map([...clocks].map(([thread, clock]) => [thread, clock.last!])))
      }
      return new Set(minted).size === minted.length
    })
  )
  t.pass()
})

void t.test('runs: a directory lacks none of its own runs and ticks, but all that came after it was copied', async t => {
  fc.assert(
    fc.property(
      fc.array(fc.boolean(), { maxLength: 3 * runsKeptMax }),
      fc.nat(),
      fc.nat(runsKeptMax - 2),
      (steps, at, starts) => {
        const states: RunHistory[] = [withRun([], 'first')]
        for (const [step, isStart] of steps.entries())
          states.push(isStart ? withRun(states.at(-1)!, `run ${step}`) : withTick(states.at(-1)!))
        const copied = at % states.length
        let history = states[copied]!
        for (let start = 0; start <= starts; start++) history = withTick(withRun(history, `again ${start}`))
        return states.every((state, index) => lacksRun(history, state.at(-1)!) === index > copied)
      }
    )
  )
  t.pass()
})

void t.test('host identity: the directory of another host or cluster, or an unreadable identity → refused', async t => {
  const directory = newDirectory(t)
  openIdentity(directory, terms())
  t.throws(() => openIdentity(directory, terms({ cluster: 'other' })), /holds the data of host h of cluster c/)
  t.throws(() => openIdentity(directory, terms({ name: 'other' })), /give each host a directory/)
  for (const content of [
    '',
    '{',
    'null',
    '{"version":2}',
    '{"version":1,"uid":1,"cluster":"c","name":"h","generation":1,"clean":true,"nextEpoch":1,"epochs":{"0":{}}}'
  ]) {
    writeFileSync(join(directory, 'identity.json'), content)
    t.throws(() => openIdentity(directory, terms()), /identity.json (cannot be read|is not an identity file)/, content)
  }
})

void t.test('I6: the epochs of a uid are used up → refused, so that none is that of a fallback', async t => {
  const directory = newDirectory(t)
  openIdentity(directory, terms()).takeEpoch(0)
  const file = join(directory, 'identity.json')
  const written = JSON.parse(readFileSync(file, 'utf8')) as object
  writeFileSync(file, JSON.stringify({ ...written, nextEpoch: fallbackEpochs - 1 }))
  throwsWith(t, () => openIdentity(directory, terms()).takeEpoch(0), {
    name: 'RangeError',
    message: /has used all of its \d+ epochs/
  })
})

void t.test('age: a host without peers ends in any way, 3,000 times → one id, rising counters, and a small file', async t => {
  let file: IdentityFile | undefined
  const ids = new Set<number>()
  let last = 0
  for (let run = 0; run < 3_000; run++) {
    const wallMs = dice.below(10_000_000)
    const identity = new HostIdentity(file, saved => (file = saved), terms({ peers: 'none', wallMs: () => wallMs }))
    const clock = new CountingDotClock(identity.takeEpoch(0))
    const first = clock.next()
    clock.resume()
    if (first <= last || clock.next() <= first) throw new Error(`the counter went back in run ${run}`)
    last = clock.counter
    ids.add(clock.vnode)
    if (dice.below(4) === 0) identity.close(new Map([[0, clock.last!]]))
  }
  t.equal(ids.size, 1)
  t.ok(JSON.stringify(file).length < 500)
})

void t.test(
  'I6: a run uses more counters than it reserved at first, and crashes; the clock stands → none is used again',
  async t => {
    let file: IdentityFile | undefined
    const start = () => new HostIdentity(file, saved => (file = saved), terms({ peers: 'none', randomUint32: () => 0 }))
    const one = start()
    const clock = new CountingDotClock(one.takeEpoch(0), {
      failures: () => 0,
      now: () => 0,
      renew() {},
      reserve: at => one.reserve(at)
    })
    while (clock.counter <= reservedCounters) clock.next()
    const next = start().takeEpoch(0)
    t.ok(next.vnode === clock.vnode && next.counter >= clock.counter)
  }
)

void t.test('I5: a volume is reverted in place, and the clock goes on → new counters are above all forgotten ones', async t => {
  fc.assert(
    fc.property(fc.array(fc.record({ isClean: fc.boolean(), copy: fc.option(fc.nat(), { freq: 2 }) })), runs => {
      const copies: IdentityFile[] = []
      const lasts = new Map<number, number>()
      return runs.every(({ isClean, copy }, run) => {
        const found = copy === null ? copies.at(-1) : copies[copy % copies.length]
        const identity = new HostIdentity(found, file => copies.push(file), terms({ peers: 'none', wallMs: () => run * 4_000 }))
        const { vnode, counter } = identity.takeEpoch(0)
        const isAbove = counter >= (lasts.get(vnode) ?? 0)
        lasts.set(vnode, counter + 100_000)
        if (isClean) identity.close(new Map([[0, { vnode, counter: counter + 100_000 }]]))
        return isAbove
      })
    })
  )
  t.pass()
})

void t.test('I5: a member loses writes in crashes, and its peer keeps them → all survive, under few ids', async t => {
  const run = fc.record({ lost: fc.nat(2), isChecked: fc.boolean() })
  fc.assert(
    fc.property(fc.array(run, { minLength: 40, maxLength: 60 }), runs => {
      let file: IdentityFile | undefined
      let [own, peer, written] = [emptySiblings, emptySiblings, 0]
      for (const [at, { lost, isChecked }] of runs.entries()) {
        const identity = new HostIdentity(file, saved => (file = saved), terms())
        const clock = new CountingDotClock(identity.takeEpoch(0))
        clock.resume()
        const put = (record: Siblings): Siblings => {
          written++
          const version = { value: new Uint8Array(), contentType: '', modifiedMs: 0, expiresMs: 0, tombstone: false }
          return write(record, emptyContext, { vnode: clock.vnode, counter: clock.next(), ...version })
        }
        own = put(own)
        if (isChecked || at % 8 === 0) {
          own = merge(own, peer)
          identity.settle()
        }
        let sent = own
        for (let count = 0; count < lost; count++) sent = put(sent)
        peer = merge(peer, sent)
      }
      return peer.versions.length === written && entriesOf(peer.context) <= 12
    })
  )
  t.pass()
})

t.test('identity: another number of threads, an empty store or a run of an earlier release → lists begin a new era', async t => {
  let file: IdentityFile | undefined
  const eraWith = (more: Partial<IdentityTerms>): number => {
    const identity = new HostIdentity(file, saved => (file = saved), terms(more))
    identity.takeEpoch(0)
    return identity.listEra
  }
  t.same([{}, {}, { threads: 2 }, { threads: 2 }, {}, { storeIsEmpty: true }].map(eraWith), [1, 1, 3, 3, 5, 6])
  const { lists, ...ofEarlierRelease } = file!
  file = ofEarlierRelease
  t.same([lists?.era, eraWith({})], [6, 7])
  const formers = [3, 4, 1].map(threads => new HostIdentity(file, saved => (file = saved), terms({ threads })).formerLists?.era)
  t.same(formers, [7, 7, undefined], 'a start that fails before its threads run ends no list')
})

void t.test('an epoch is abandoned → its end counts as a loss, unless its writes have only moved', async t => {
  let failures = 0
  let take: Parameters<DotClockOptions['renew']>[0]
  const clock = new CountingDotClock(
    { vnode: 1, counter: 0 },
    { failures: () => failures, now: () => 0, renew: given => (take = given) }
  )
  const endAfter = (...events: readonly (GapCause | 'refused')[]): GapCause => {
    for (const event of events) {
      if (event === 'refused') failures++
      else clock.abandon(event)
    }
    t.notOk(clock.hasNoGaps)
    return take({ vnode: clock.vnode + 1, counter: 0 })
  }
  t.same(
    [endAfter('lost', 'moved'), endAfter('moved', 'lost'), endAfter('moved', 'refused'), endAfter('moved', 'moved')],
    ['lost', 'lost', 'lost', 'moved']
  )
})
