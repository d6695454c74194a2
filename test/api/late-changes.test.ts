import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { ConnectionLost, errorOf } from '../../api/requests/errors.ts'
import { fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { type Administered, CutRequests } from '../../ops/backup/cut-requests.ts'
import { keyRequestMs } from '../../ops/backup/restore-step.ts'
import { LateChanges } from '../../ops/late-changes.ts'
import { keyOfText } from '../../model/key.ts'
import { pause } from '../../runtime/time/clock.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'

const terms = { isDry: false, asNew: false, isMirror: false, isForeign: false, held: [], endedMs: 0, buckets: [], forms: [] }
const timeout = errorOf(fault('timeout', 'no answer'))
const unansweredMs = 30_000 + limits.adminStepMsMax + limits.lateMarginMs

/** @returns when a restore of one record may end */
async function endMs(admin: Administered['admin'], { isDry = false, clock = new VirtualClock() } = {}): Promise<number> {
  const late = new LateChanges(clock)
  const pairs = [{ key: keyOfText('b', 'k'), record: new Uint8Array(1) }]
  await Promise.allSettled([new CutRequests({ admin }, late).restore(pairs, { ...terms, isDry })])
  const ended = late.outlast(new AbortController().signal).then(() => clock.now())
  do await turn()
  while (clock.step())
  return ended
}

t.test('restore: a request fails → its end waits only if a host may still carry that out', async t => {
  t.equal(await endMs(() => Promise.reject(timeout)), unansweredMs)
  t.equal(await endMs(() => Promise.reject(new ConnectionLost(fault('unavailable', 'closed')))), unansweredMs)
  t.equal(await endMs(() => Promise.reject(errorOf(fault('unavailable', 'the ring is changing')))), 0)
  t.equal(await endMs(() => Promise.reject(timeout), { isDry: true }), 0)
})

t.test('restore: a host reports a write with an unknown outcome → its end waits for that write', async t => {
  const outcomes = [['failed', 'no answer', true, { code: 'unavailable', outcome: 'indeterminate' }]]
  t.equal(await endMs(async () => ({ outcomes })), keyRequestMs + limits.lateMarginMs)
})

t.test('restore: a second host answers before the first → its end waits for the first', async t => {
  for (const answers of [true, false]) {
    const clock = new VirtualClock()
    const admin: Administered['admin'] = async (_name, _request, timeoutMs, onSent) => {
      onSent?.(answers ? pause(clock, 700) : pause(clock, timeoutMs).then(() => Promise.reject(timeout)))
      return { outcomes: ['new'] }
    }
    t.equal(await endMs(admin, { clock }), answers ? 700 : unansweredMs)
  }
})
