import t from 'tap'
import { type Departure, firstWindowBytes, LinkWindow } from '../../model/repair/link-window.ts'
import { SeededRandom } from '../../runtime/random.ts'

interface Setting {
  readonly senders: number
  readonly mbit: number
  readonly bytes: number
  /** The round trip after the first ten seconds, in which it is 80 ms. */
  readonly tripMs?: number
  /** How far each sender's clock is ahead of the previous one's. */
  readonly skewMs?: number
  /** Mean length of the pauses in which a busy machine passes no reply on. */
  readonly pauseMs?: number
}

/** Senders with endless work start one after another on one link. @returns figures of the second minute */
function share({ senders, mbit, bytes, tripMs = 80, skewMs = 0, pauseMs = 0 }: Setting) {
  const dice = new SeededRandom(1)
  const all = Array.from({ length: senders }, () => ({
    window: new LinkWindow(),
    flights: [] as { departure: Departure; dueMs: number }[],
    readsMs: 0,
    sent: 0
  }))
  let freeMs = 0
  let queueMs = 0
  for (let nowMs = 0; nowMs < 120_000; nowMs += 2) {
    for (const [at, sender] of all.entries()) {
      const { window, flights } = sender
      const wallMs = nowMs + at * skewMs
      const reads = nowMs >= sender.readsMs
      if (reads && pauseMs > 0) sender.readsMs = nowMs - pauseMs * Math.log(1 - dice.next())
      const readToMs = reads ? nowMs : 0
      while (flights.length > 0 && flights[0]!.dueMs <= readToMs) {
        const { departure } = flights.shift()!
        window.acknowledged(departure, nowMs - departure.sentMs, wallMs)
      }
      while (nowMs >= Math.max(at * 300, window.restsUntilMs) && flights.length * bytes < window.allowedAt(wallMs)) {
        freeMs = Math.max(freeMs, nowMs) + bytes / (mbit * 125)
        const departure = window.sent(bytes, (flights.length + 1) * bytes, nowMs, wallMs)
        flights.push({ departure, dueMs: freeMs + (nowMs < 10_000 ? 80 : tripMs) })
        if (nowMs < 60_000) continue
        sender.sent += bytes
        queueMs = Math.max(queueMs, freeMs - nowMs)
      }
    }
  }
  const shares = all.map(({ sent }) => sent / (mbit * 125 * 60_000))
  return { used: shares.reduce((a, b) => a + b), least: Math.min(...shares) * senders, queueMs }
}

const settings: [Setting, queueMsMax: number][] = [
  [{ senders: 1, mbit: 2, bytes: 10_000 }, 300],
  [{ senders: 3, mbit: 2, bytes: 10_000 }, 300],
  [{ senders: 24, mbit: 2, bytes: 10_000 }, 1_000],
  [{ senders: 3, mbit: 20, bytes: 100_000 }, 300],
  [{ senders: 24, mbit: 20, bytes: 8_000 }, 300],
  [{ senders: 3, mbit: 1_000, bytes: 64_000 }, 300],
  [{ senders: 3, mbit: 20, bytes: 8_000, tripMs: 300 }, 300],
  [{ senders: 3, mbit: 20, bytes: 16_000, pauseMs: 60 }, 300],
  [{ senders: 6, mbit: 20, bytes: 8_000, skewMs: 700 }, 1_000]
]
for (const [setting, queueMsMax] of settings) {
  t.test(`link window: ${JSON.stringify(setting)} → the link is full, its queue is short, and no sender starves`, async t => {
    const figures = share(setting)
    t.ok(figures.used > 0.7 && figures.queueMs < queueMsMax && figures.least > 0.1, JSON.stringify(figures))
  })
}

t.test('link window: messages that were sent together time out → it is halved once', async t => {
  const window = new LinkWindow()
  for (const departure of [window.sent(100, 100, 0, 0), window.sent(100, 200, 0, 0)]) window.missed(departure)
  t.equal(window.bytes, firstWindowBytes / 2)
})

t.test(
  'link window: the only reply in a second is 200 ms late → the window shrinks, unless busy threads explain that',
  async t => {
    const shrinks = [0, 200].map(busyMs => {
      const window = new LinkWindow()
      for (const [at, tripMs] of [80, 280].entries()) window.acknowledged(window.sent(100, 100, 0, 0), tripMs, 1_000 * at, busyMs)
      return window.bytes < firstWindowBytes
    })
    t.same(shrinks, [true, false])
  }
)
