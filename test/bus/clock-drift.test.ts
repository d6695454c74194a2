import t from 'tap'
import { PeerClock } from '../../bus/delivery/peer-clock.ts'

t.test("a peer's clock: a frame is dated before or after the last one heard → the lead that it reports is lower", async t => {
  const clock = new PeerClock()
  clock.heard(5_100, Number.NEGATIVE_INFINITY, false, 5_000)
  t.strictSame([clock.leadAt(3_000), clock.leadAt(5_000), clock.leadAt(7_000)], [99, 100, 99])
})
