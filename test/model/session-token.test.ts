import t from 'tap'
import { isFault } from '../../model/fault.ts'
import { Session } from '../../model/session/session.ts'
import { sessionOf, tokenOf } from '../../model/session/session-token.ts'
import { seenStampId } from '../../model/versions/seen-stamp.ts'
import { vnodeIdOf } from '../../model/versions/version-vector.ts'
import { fits } from '../patterns.ts'

t.test('session token: the id of a vnode beyond 52 bits, with a valid checksum → refused as malformed', async t => {
  const read = sessionOf('seen.AQAEAwAAAAAAAAEAAAAAAAAAAAAAjQIA_________w8BAmArAAMCAAGAgICc6_uFBwOAgICACNAwFJQ')
  t.ok(isFault(read))
  fits(t, read, { code: 'bad_request', detail: /session token is malformed/ })
})

t.test('session token: a context names a stamp → no dot of the session, even if 0.8.0 has listed it', async t => {
  const dot = { vnode: vnodeIdOf(7, 0), counter: 3 }
  const session = new Session()
  session.wrote(1, undefined, { vector: [seenStampId, 5_000, dot.vnode, dot.counter], cloud: [] }, { host: 7, isAway: false }, 1)
  const seen = session.keys.get(1)!
  t.strictSame(seen.dots, [dot])
  session.keys.set(1, { ...seen, dots: [{ vnode: seenStampId, counter: 5_000 }, dot] })
  t.strictSame((sessionOf(tokenOf(session, 1)) as Session).keys.get(1)?.dots, [dot])
})
