// test: own process, seconds 300
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { VotedExpiries } from '../../actors/coordinator/votes/decision-queue.ts'
import { type RareBranch, rareBranches } from '../../model/rare-branches.ts'
import { runDenseSeed } from '../../simulation/dense/dense-run.ts'
import { denseSeedsOf } from '../../simulation/dense/dense-scenario.ts'
import { run, TestTerminal } from '../cli/test-terminal.ts'

const sample = [
  ...denseSeedsOf(['consistent', 'plain', 'last-write-wins', 'mergeable'], 1, 80),
  ...denseSeedsOf(['consistent-counts', 'plain-counts'], 1, 20)
]
/** Only some seeds in a thousand reach these, so they are left to the search before a release. */
const rarest: readonly RareBranch[] = [
  'a floor refuses a part of a record',
  'a floor hides a value from a read',
  'a lost write stops a floor',
  'a takeover drops a purged version',
  'a takeover changes a floor',
  'a purged record proves nothing',
  'a vote outlasts its deadline unflushed',
  'the eraser finds a renewal'
]

t.test('dense runs: a fixed sample → no violations, and all but the rarest branches are reached', async t => {
  const outcomes = sample.map(runDenseSeed)
  t.strictSame(
    outcomes.filter(({ violations }) => violations.length > 0),
    []
  )
  t.strictSame(
    rareBranches.filter(branch => !rarest.includes(branch) && outcomes.every(({ branches }) => branches[branch] === undefined)),
    []
  )
})

t.test('I12: all keys that a rolled-back disk has wrong are repaired during a round → its purged value stays away', async t => {
  t.strictSame(runDenseSeed({ seed: 30_271_394, kind: 'last-write-wins' }).violations, [])
})

t.test('I8: a put has read a hint from a fast clock, which is then touched → the touch does not undo the put', async t => {
  t.strictSame(runDenseSeed({ seed: 50_271_102, kind: 'last-write-wins' }).violations, [])
})

t.test('I1: a write waits behind a slow flush, and misses the snapshot of a disk → its copy counts as rolled back', async t => {
  t.strictSame(runDenseSeed({ seed: 602_693_478, kind: 'last-write-wins' }).violations, [])
})

t.test('I12: an unanswered set is read from its hint, deleted, and written again in time → allowed, as at an owner', async t => {
  t.strictSame(runDenseSeed({ seed: 626_279_333, kind: 'plain' }).violations, [])
})

t.test('I40: a clock is set back, and a value is erased before its list knows → the feed gets the expiry', async t => {
  t.strictSame(runDenseSeed({ seed: 9_300_121, kind: 'plain' }).violations, [])
})

t.test('I34: a clear finds a delete that is not flushed, and the power fails → the value stays away', async t => {
  t.strictSame(runDenseSeed({ seed: 9_301_375, kind: 'mergeable' }).violations, [])
})

t.test('I56: repair replaces an intent by a lower delete of the same round → the owner keeps its promise', async t => {
  t.strictSame(runDenseSeed({ seed: 33_472_648, kind: 'consistent-counts' }).violations, [])
})

t.test('dense: one of six hosts gets an old disk after the load → the final reads wait until it has rejoined', async t => {
  t.strictSame(runDenseSeed({ seed: 833, kind: 'plain-counts' }).violations, [])
})

t.test('dense: a system thread restarts while a host is suspected → the final reads wait for the new ring', async t => {
  t.strictSame(runDenseSeed({ seed: 606_467_785, kind: 'plain' }).violations, [])
})

t.test(
  'I8: a read repair overtakes a write that replaces a value → the write gets a later timestamp than that value',
  async t => {
    t.strictSame(runDenseSeed({ seed: 842_747_144, kind: 'last-write-wins' }).violations, [])
  }
)

t.test('dense: many touches of unknown outcome on a key with counts → the check of its history ends', async t => {
  t.strictSame(runDenseSeed({ seed: 4_101_490, kind: 'consistent-counts' }).violations, [])
})

t.test('I32: the owner that erases has missed a touch → it finds the renewal at another, and keeps the value', async t => {
  const { violations, branches } = runDenseSeed({ seed: 177, kind: 'plain' })
  t.strictSame([violations, 'the eraser finds a renewal' in branches], [[], true])
})

t.test('I40: a touch reaches only one owner, whose disk then goes back → the consumer still gets the expiry', async t => {
  t.strictSame(runDenseSeed({ seed: 849_122_333, kind: 'plain-counts' }).violations, [])
})

t.test('I40: a clock jumps past an expiry, and is set back before the feed reads the key → the expiry arrives', async t => {
  t.strictSame(runDenseSeed({ seed: 778_837_412, kind: 'last-write-wins' }).violations, [])
})

t.test('I61: the only owner cannot store two counts, and a fallback keeps both → no acknowledged count is lost', async t => {
  t.strictSame(runDenseSeed({ seed: 836_282_297, kind: 'plain-counts' }).violations, [])
})

t.test('I12: a removal finds a delete that only one owner has → the element stays removed', async t => {
  t.strictSame(runDenseSeed({ seed: 244_493_883, kind: 'mergeable' }).violations, [])
})

t.test('I40: a resumed feed reads an older record, while the notes of the latest arrive → it delivers that again', async t => {
  t.strictSame(runDenseSeed({ seed: 244_493_583, kind: 'mergeable' }).violations, [])
})

t.test('I34: the only owner cannot store the deletes of a clear → the clear does not succeed by hints alone', async t => {
  t.strictSame(runDenseSeed({ seed: 95_937_039, kind: 'mergeable' }).violations, [])
})

t.test('I29: carillon simulate --dense → a seed repeats its history, on a thread or with a trace', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'carillon-dense-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  const [pooled, traced] = [new TestTerminal(), new TestTerminal()]
  const words = ['simulate', '--dense', 'consistent', '--seed', '5', '--json']
  t.strictSame([await run(pooled, ...words), await run(traced, ...words, '--trace', join(folder, 'run.txt'))], [0, 0])
  t.equal(pooled.out, traced.out)
  t.equal(JSON.parse(pooled.out).events, runDenseSeed({ seed: 5, kind: 'consistent' }).events)
  t.match(readFileSync(join(folder, 'run.txt'), 'utf8'), /disk h1 dense\/k\S+ \{r\d+\/\S+=intent/)
})

t.test('carillon simulate --dense: an unknown kind, or an option that the seed draws → refused', async t => {
  for (const [words, why] of [
    [['--dense', 'locks'], /Expected all, or any of consistent/],
    [['--dense', '--hosts', '5'], /--hosts.*--dense/],
    [['--dense', '--runs', '2', '--trace', 'run.txt'], /--trace works with a single run/]
  ] as const) {
    const terminal = new TestTerminal()
    t.equal(await run(terminal, 'simulate', ...words), 2)
    t.ok(why.test(terminal.err), terminal.err)
  }
})

t.test('I56: dense runs: no answer votes on an expiry → reported', async t => {
  t.capture(VotedExpiries.prototype, 'has', () => true)
  const isFound = [...denseSeedsOf(['consistent'], 1, 100)].some(seed =>
    runDenseSeed(seed).violations.some(({ invariant }) => invariant === 'I56')
  )
  t.ok(isFound)
})
