import t from 'tap'
import { harmOf, planRounds, planTrials } from '../../chaos/late-trials.ts'
import { readOptions } from '../../chaos/options.ts'
import { SeededRandom } from '../../runtime/random.ts'

const roundsOf = (...words: string[]) => planRounds(readOptions(['--scenario', 'late-writes', ...words]), new SeededRandom(1))

t.test('late writes: three rounds → each kind of freeze once, and then each kind of cut', async t => {
  t.strictSame(
    roundsOf('--rounds', '3').map(({ kind, what }) => `${kind} ${what}`),
    ['freeze host', 'freeze nats', 'freeze both', 'cut callers', 'cut all']
  )
})

t.test('late writes: 30 rounds → freezes of 3 to 20 s, and no key is used twice', async t => {
  const rounds = roundsOf('--rounds', '30', '--cuts', '0')
  t.ok(rounds.every(({ durationMs }) => durationMs >= 3_000 && durationMs <= 20_000))
  const keys = rounds.flatMap((round, at) => planTrials(at, round)).map(({ key }) => key)
  t.equal(new Set(keys).size, keys.length)
})

t.test('late writes: a value that was stored in time → no harm; a late set, delete or touch → harm', async t => {
  const newer = { value: 'newer', modifiedMs: 510 }
  const inTime = { value: 'older', modifiedMs: 100 }
  const late = { value: 'older', modifiedMs: 900 }
  t.equal(harmOf('set', 500, [newer, inTime]), undefined)
  t.equal(harmOf('delete', 500, []), undefined)
  t.equal(harmOf('set', 500, [late]), 'the newer value is gone')
  t.equal(harmOf('set', 500, []), 'the newer value is gone')
  t.equal(harmOf('set', 500, [{ ...newer, expiresMs: 9_000 }]), 'the newer value now expires')
  t.equal(harmOf('delete', 500, [late]), 'an older value was stored 400 ms after the newer write began')
})

t.test('chaos options: a folder without a build for the hosts → an error that names the flag', async t => {
  t.throws(() => readOptions(['--host-build', 'docs']), /--host-build has no .*carillon\.js/)
})
