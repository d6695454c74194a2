import t from 'tap'
import { Greetings } from '../../../api/client/connection/greetings.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { ringOfHosts, withHostChanges } from '../../actors/host-views.ts'

const ring = withHostChanges(ringOfHosts(['a', 'b']), { b: { threads: 2 } })
const all = ['a.data-0', 'b.data-0', 'b.data-1']

/** @param answersAtMs when the threads answer */
function client(timeoutMs: number, answersAtMs = 0) {
  const clock = new VirtualClock()
  const greeted: string[] = []
  const greetings = new Greetings(clock, timeoutMs, thread => (greeted.push(thread), () => clock.now() >= answersAtMs))
  /** @returns the threads that are greeted when the ring arrives after this time */
  const heardAfter = (ms: number, view = ring): string[] => {
    greeted.length = 0
    clock.advance(ms)
    greetings.heard(view, 300)
    return [...greeted]
  }
  return { clock, greeted, greetings, heardAfter }
}

t.test('greetings: a client that has not begun, since it may not write → greets no host', async t => {
  t.strictSame(client(2_000).heardAfter(600_000), [])
})

t.test('greetings: an idle client → greets again before drift would hold up a write, sooner with a short timeout', async t => {
  const [patient, hasty] = [client(2_000), client(400)]
  for (const { greetings, greeted } of [patient, hasty]) {
    await greetings.begin(ring)
    t.strictSame(greeted, all)
  }
  t.strictSame([patient.heardAfter(15_000), patient.heardAfter(50_000), patient.heardAfter(15_000)], [[], all, []])
  t.strictSame(hasty.heardAfter(15_000), all)
})

t.test('greetings: a host is down, or has restarted between two rings → it alone is greeted, once it is back', async t => {
  const { greetings, heardAfter } = client(2_000)
  await greetings.begin(ring)
  t.strictSame(heardAfter(1_000, withHostChanges(ring, { a: { state: 'down' } })), [])
  t.strictSame(heardAfter(1_000), ['a.data-0'])
  t.strictSame(heardAfter(1_000, withHostChanges(ring, { b: { incarnation: 2 } })), ['b.data-0', 'b.data-1'])
})

t.test('greetings: the ring took 300 ms → connecting waits as long for answers, but not for a frozen thread', async t => {
  const waitedMs = async (answersAtMs: number): Promise<number> => {
    const { clock, greetings, heardAfter } = client(500, answersAtMs)
    heardAfter(0)
    const outcome: { endMs?: number } = {}
    void greetings.begin(ring).then(() => (outcome.endMs = clock.now()))
    while (outcome.endMs === undefined) await new Promise(resolve => (clock.advance(2), setImmediate(resolve)))
    return outcome.endMs
  }
  t.strictSame([await waitedMs(300), await waitedMs(Number.POSITIVE_INFINITY)], [300, 400])
})
