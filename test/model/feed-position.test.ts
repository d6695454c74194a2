import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import fc from '../properties.ts'
import { decodePosition, encodePosition, fingerprintOf, isOfOtherCluster, withFingerprint } from '../../model/feed-position.ts'
import { isFault } from '../../model/fault.ts'
import { type Key, keyOfText } from '../../model/key.ts'
import { fits } from '../patterns.ts'

const place = 'abc users'
const position = { marks: [5 * 2 ** 20 + 1, 17, 20, 7 * 2 ** 20, 0, 3], snapshot: undefined }

t.test('feed position: any marks and snapshot → the token gives them back', async t => {
  const whole = fc.nat({ max: 2 ** 31 })
  const mark = fc.tuple(fc.nat(), whole, whole).map(([uid, from, more]) => [uid * 2 ** 20, from, from + more])
  const marks = fc.uniqueArray(mark, { selector: ([vnode]) => vnode, maxLength: 50 }).map(all => all.flat())
  const key = fc
    .uint8Array({ minLength: 1, maxLength: 60 })
    .map(bytes => `users\0${Buffer.from(bytes).toString('latin1')}` as Key)
  const snapshot = fc.option(
    fc.record({ partition: fc.nat({ max: 255 }), after: fc.option(key, { nil: undefined }) }, { noNullPrototype: true }),
    {
      nil: undefined
    }
  )
  fc.assert(
    fc.property(marks, snapshot, fc.option(fc.array(fc.maxSafeNat(), { maxLength: 8 })), (marks, snapshot, recent) => {
      const given = { marks, snapshot, ...(recent !== null && { recent }) }
      return isDeepStrictEqual(decodePosition(encodePosition(given, place), place), given)
    }),
    { numRuns: 500 }
  )
  t.pass()
})

t.test('feed position: of another bucket, truncated, altered or no token → bad_request with the reason', async t => {
  const token = encodePosition(position, place)
  fits(t, decodePosition(token, 'abc orders'), { code: 'bad_request', detail: /another bucket:/ })
  for (const wrong of ['', 'x', '!', token.slice(0, -1), `${token}A`, 'A'.repeat(70_000)])
    fits(t, decodePosition(wrong, place), { code: 'bad_request' }, wrong.slice(0, 20))
  for (let at = 0; at < token.length; at++) {
    const altered = token.slice(0, at) + (token[at] === 'A' ? 'B' : 'A') + token.slice(at + 1)
    t.ok(isFault(decodePosition(altered, place)), `character ${at}`)
  }
})

t.test('feed position: of another cluster → told from one of another bucket, unless it does not name its bucket', async t => {
  const inSnapshot = encodePosition({ ...position, snapshot: { partition: 1, after: keyOfText('users', 'a') } }, place)
  const of070 = 'Ab397NkCgYDAAhEDgIDAAwADAIR28a8'
  const verdicts = (token: string) => [place, 'new users', 'abc orders'].map(at => isOfOtherCluster(token, at))
  t.strictSame(decodePosition(of070, place), position)
  t.strictSame(verdicts(encodePosition(position, place)), [false, true, false])
  for (const token of [inSnapshot, of070]) t.strictSame(verdicts(token), [false, true, true])
})

t.test('feed position: many changes → it keeps the fingerprints of the last eight keys, each with its latest state', async t => {
  const of = (name: number, state: number): number => fingerprintOf(keyOfText('b', `k${name}`), state)
  const changes = [...Array.from({ length: 10 }, (_, name) => of(name, 1)), of(5, 2)]
  t.same(changes.reduce(withFingerprint, []), [...[2, 3, 4, 6, 7, 8, 9].map(name => of(name, 1)), of(5, 2)])
})
