import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { standInIdOf } from '../../model/hint.ts'
import { lacksRun, type RunHistory, runsKeptMax, withRun, withTick } from '../../model/host-run.ts'
import { epochOf, standInEpochs, uidOf } from '../../model/version-vector.ts'
import { SeededRandom } from '../../runtime/random.ts'
import { DirectoryLock } from '../../storage/directory-lock.ts'
import { CountingDotClock } from '../../storage/dot-clock.ts'
import { HostIdentity, type IdentityFile, type IdentityTerms, openIdentity } from '../../storage/host-identity.ts'
import fc from '../properties.ts'

function newDirectory(t: Test): string {
  const directory = mkdtempSync(join(tmpdir(), 'carillon-identity-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}

const dice = new SeededRandom(1)
function terms(more: Partial<IdentityTerms> = {}): IdentityTerms {
  return { cluster: 'c', name: 'h', randomUint32: () => dice.below(2 ** 32), wallMs: () => 1_000, ...more }
}

void t.test('host identity: a clean stop → its epoch is continued once the run is confirmed; any other end → never', async t => {
  const directory = newDirectory(t)
  const one = openIdentity(directory, terms())
  t.ok(one.isNew && one.wasClean)
  const first = new CountingDotClock(one.takeEpoch(0))
  t.equal(uidOf(first.vnode), one.uid)
  t.same([first.next(), first.next()], [1, 2])
  t.not(one.takeEpoch(1).vnode, first.vnode, 'each thread has its own')
  one.close(new Map([[0, first.last!]]))

  const two = openIdentity(directory, terms({ wallMs: () => 61_000 }))
  t.match(two, { uid: one.uid, generation: 2, wasClean: true, isNew: false })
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
    damaged.abandon()
    damaged.resume()
    t.not(damaged.vnode, epoch.vnode)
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
    storeIsEmpty: fc.nat(7).map(number => number === 0),
    copy: fc.option(fc.nat(), { freq: 2 }),
    wallMs: fc.constantFrom(0, 1_000, 5_000)
  })
  fc.assert(
    fc.property(fc.array(run, { maxLength: 8 }), runs => {
      const copies: IdentityFile[] = []
      const minted: string[] = []
      for (const { threads, isClean, storeIsEmpty, copy, wallMs } of runs) {
        const found = copy === null ? copies.at(-1) : copies[copy % copies.length]
        const identity = new HostIdentity(found, file => copies.push(file), terms({ storeIsEmpty, wallMs: () => wallMs }))
        const clocks = new Map<number, CountingDotClock>()
        for (const { thread, mints, isConfirmed } of threads) {
          const clock = new CountingDotClock(identity.takeEpoch(thread))
          clocks.set(thread, clock)
          for (let mint = 0; mint < mints; mint++) {
            minted.push(`${clock.vnode}.${clock.next()}`, `${standInIdOf(clock.vnode)}.${clock.next()}`)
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

void t.test('I6: the epochs of a uid are used up → refused, so that none is that of a stand-in', async t => {
  const directory = newDirectory(t)
  openIdentity(directory, terms()).takeEpoch(0)
  const file = join(directory, 'identity.json')
  const written = JSON.parse(readFileSync(file, 'utf8')) as object
  writeFileSync(file, JSON.stringify({ ...written, nextEpoch: standInEpochs - 1 }))
  t.throws(() => openIdentity(directory, terms()).takeEpoch(0), { name: 'RangeError', message: /used up/ })
})

void t.test('directory lock: its holder is alive → refused; it is dead → taken over', async t => {
  const directory = newDirectory(t)
  const lock = DirectoryLock.take(directory)
  t.throws(() => DirectoryLock.take(directory), /is in use by this very process/)
  const path = join(directory, 'lock')
  const own = JSON.parse(readFileSync(path, 'utf8')) as { pid: number; started: string }
  lock.release()
  const parent = {
    ...own,
    pid: process.ppid,
    started: readFileSync(`/proc/${process.ppid}/stat`, 'utf8').split(') ')[1]!.split(' ')[19]!
  }
  writeFileSync(path, JSON.stringify(parent))
  t.throws(() => DirectoryLock.take(directory), new RegExp(`in use by process ${process.ppid}`))
  for (const dead of [
    JSON.stringify({ ...own, pid: 4_000_000 }),
    JSON.stringify({ ...own, started: '1' }),
    JSON.stringify({ ...parent, started: '1' }),
    'nonsense',
    ''
  ]) {
    writeFileSync(path, dead)
    DirectoryLock.take(directory).release()
  }
  t.pass('locks of dead processes are taken over')
})
