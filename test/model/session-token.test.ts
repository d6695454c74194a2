import t from 'tap'
import { isFault } from '../../model/fault.ts'
import { sessionOf } from '../../model/session/session-token.ts'
import { fits } from '../patterns.ts'

t.test('session token: the id of a vnode beyond 52 bits, with a valid checksum → refused as malformed', async t => {
  const read = sessionOf('seen.AQAEAwAAAAAAAAEAAAAAAAAAAAAAjQIA_________w8BAmArAAMCAAGAgICc6_uFBwOAgICACNAwFJQ')
  t.ok(isFault(read))
  fits(t, read, { code: 'bad_request', detail: /session token is malformed/ })
})
