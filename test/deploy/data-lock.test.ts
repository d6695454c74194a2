import { utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { lockData } from '../../deploy/disk/data-lock.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'

/** Starts beside a holder that cannot be looked up, and whose clock is a year ahead. @returns the outcome and its time */
async function outcomeOf(t: Test, touchSecond?: number): Promise<string> {
  const directory = t.testdir()
  const [path, aheadSeconds] = [join(directory, 'lock'), Date.now() / 1_000 + 365 * 86_400]
  writeFileSync(path, JSON.stringify({ pid: 7, started: '1', boot: 'other', namespace: 'other' }))
  utimesSync(path, aheadSeconds, aheadSeconds)
  const clock = new VirtualClock()
  const ended = lockData(directory, clock)
    .then(lock => lock.release())
    .then(
      () => 'taken',
      ({ code }: { readonly code: string }) => code
    )
  for (let second = 1; second <= 30; second++) {
    if (second === touchSecond) utimesSync(path, aheadSeconds, aheadSeconds + second)
    clock.advance(1_000)
    const outcome = await Promise.race([ended, nextTurn(undefined)])
    if (outcome !== undefined) return `${outcome} after ${second} s`
  }
  return 'waiting'
}

t.test('data lock: the clock is behind, and the holder is silent → taken after 20 s', async t => {
  t.equal(await outcomeOf(t), 'taken after 20 s')
})

for (const second of [5, 20])
  t.test(`data lock: the clock is behind, and the holder touches it after ${second} s → refused then`, async t => {
    t.equal(await outcomeOf(t, second), `data_in_use after ${second} s`)
  })
