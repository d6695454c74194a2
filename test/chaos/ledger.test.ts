import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Ledger } from '../../chaos/ledger.ts'
import { fits } from '../patterns.ts'

function ledgerOf(t: Test): Ledger {
  const directory = mkdtempSync(join(tmpdir(), 'carillon-ledger-'))
  const ledger = new Ledger(join(directory, 'ledger.ndjson'))
  t.teardown(() => {
    ledger.close()
    rmSync(directory, { recursive: true })
  })
  return ledger
}

function acknowledged(ledger: Ledger, id: string, seen: readonly string[] | 'whatever' = [], isDelete = false): void {
  ledger.begin(id, 'b/k', seen, isDelete)
  ledger.end(id, 'acknowledged')
}

const finals = (...ids: string[]): Map<string, string[]> => new Map([['b/k', ids]])

t.test(
  'chaos ledger: each value is present, or replaced by one that had seen it, directly or through others → no violation',
  async t => {
    const ledger = ledgerOf(t)
    acknowledged(ledger, 'a')
    acknowledged(ledger, 'b', ['a'])
    ledger.begin('c', 'b/k', ['b'])
    ledger.end('c', 'indeterminate')
    acknowledged(ledger, 'd')
    t.same(ledger.check(finals('c', 'd')), [])
    t.same(ledger.check(finals('b', 'd')), [], 'an indeterminate write may be missing')
  }
)

t.test('I5: chaos ledger: an acknowledged value is neither present nor replaced → reported', async t => {
  const ledger = ledgerOf(t)
  acknowledged(ledger, 'a')
  acknowledged(ledger, 'b', ['a'])
  acknowledged(ledger, 'c')
  fits(t, ledger.check(finals('b')), [/^I5: the last read does not see c of b\/k/])
  fits(t, ledger.check(finals('c')), [/^I5: .* see a of/, /^I5: .* see b of/])
})

t.test('I7: chaos ledger: a value is still present beside one that had seen it → reported', async t => {
  const ledger = ledgerOf(t)
  acknowledged(ledger, 'a')
  acknowledged(ledger, 'b', ['a'])
  fits(t, ledger.check(finals('a', 'b')), [/^I7: .* sees a of b\/k beside b/, /^I8: .* sees a of/])
  fits(t, ledger.check(finals('a')), [/^I5: .* see b of/, /^I8: .* sees a of/], 'or in its place')
})

t.test('I12: chaos ledger: a value that an acknowledged delete had seen is back → reported; a later value → allowed', async t => {
  const ledger = ledgerOf(t)
  acknowledged(ledger, 'a')
  acknowledged(ledger, 'gone', ['a'], true)
  t.same(ledger.check(finals()), [])
  fits(t, ledger.check(finals('a')), [/^I12: .* sees a of b\/k in the end, though delete gone/])
  acknowledged(ledger, 'b')
  t.same(ledger.check(finals('b')), [])
  fits(t, ledger.check(finals()), [/^I5: .* see b of/])
})

t.test('I12: chaos ledger: a delete without a context → earlier values may be missing, later ones may not', async t => {
  const ledger = ledgerOf(t)
  acknowledged(ledger, 'a')
  acknowledged(ledger, 'gone', 'whatever', true)
  acknowledged(ledger, 'b')
  t.same(ledger.check(finals('b')), [])
  fits(t, ledger.check(finals()), [/^I5: .* see b of/])
  ledger.begin('perhaps', 'b/k', 'whatever', true)
  ledger.end('perhaps', 'indeterminate')
  t.same(ledger.check(finals()), [], 'an indeterminate delete may take effect at any time')
})

t.test('I8: I6: chaos ledger: a refused write appears, or a value under a key that it was not written to → reported', async t => {
  const ledger = ledgerOf(t)
  ledger.begin('a', 'b/k', [])
  ledger.end('a', 'refused')
  fits(t, ledger.check(finals('a')), [/^I8: .* sees a of b\/k, which was refused/])
  ledger.begin('z', 'b/other', [])
  ledger.end('z', 'acknowledged')
  fits(t, ledger.check(finals('z')), [/^I6: .* sees "z" under b\/k/])
})

t.test('I1: chaos ledger: a value on too few disks → reported; a disk with a successor that had seen it counts', async t => {
  const ledger = ledgerOf(t)
  acknowledged(ledger, 'a')
  acknowledged(ledger, 'b', ['a'])
  t.same(ledger.underReplicated([finals('b'), finals('b'), finals()], 2), [])
  fits(t, ledger.underReplicated([finals('b'), finals('a'), finals()], 2), [/^I1: b of .* is on 1 disks/])
})
