import assert from 'node:assert/strict'
import { decodeContext, encodeContext } from '../../../model/causal-context.ts'
import { isFault } from '../../../model/fault.ts'
import { decodePosition, encodePosition } from '../../../model/feed-position.ts'
import { hash32 } from '../../../model/hash.ts'
import { keyOfText } from '../../../model/key.ts'
import { sessionOf, tokenOf } from '../../../model/session/session-token.ts'
import { Session } from '../../../model/session/session.ts'
import { parseTraceparent } from '../../../runtime/tracing/trace-context.ts'
import type { Draw } from '../draw.ts'
import { fuzzed, type FuzzedParser } from '../fuzzed-parser.ts'
import { drawnContext } from './siblings-drawn.ts'

/** Tokens that clients keep and send back. Each ends with a checksum, which is no secret. */
export const tokenParsers: readonly FuzzedParser[] = [
  fuzzed<string>({
    name: 'context',
    covers: ['model/causal-context.ts', 'model/versions/dot-codec.ts'],
    make: draw => encodeContext(drawnContext(draw, draw.chance(0.0005) ? 1_100 : 6)),
    seal: token => sealed(token, '', 0x0c0_47e87),
    call(token) {
      const context = decodeContext(token)
      if (!isFault(context)) assert.equal(encodeContext(context), token)
      return context
    }
  }),
  fuzzed<string>({
    name: 'feed position',
    covers: ['model/feed-position.ts'],
    make: position,
    seal: token => sealed(token, '', 0x0fee_d001),
    call: token => decodePosition(token, 'carillon/users')
  }),
  fuzzed<string>({
    name: 'session token',
    covers: ['model/session/session-token.ts'],
    make: session,
    seal: token => sealed(token, 'seen.', 0x5e55_10c5),
    call(token) {
      const read = sessionOf(token)
      if (!isFault(read)) tokenOf(read, 1)
      return read
    }
  }),
  fuzzed<string>({
    name: 'traceparent',
    covers: ['runtime/tracing/trace-context.ts'],
    make: draw => `00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-0${draw.below(4)}`,
    call: parseTraceparent
  })
]

function sealed(token: string, prefix: string, seed: number): string {
  const bytes = Buffer.from(token.startsWith(prefix) ? token.slice(prefix.length) : token, 'base64url')
  if (bytes.length < 4) return token
  bytes.writeUInt32LE(hash32(bytes.subarray(0, -4), seed), bytes.length - 4)
  return prefix + bytes.toString('base64url')
}

function position(draw: Draw): string {
  const marks: number[] = []
  for (let left = draw.below(5); left > 0; left--) {
    const from = draw.whole(2 ** 50)
    marks.push(draw.whole(2 ** 52), from, from + draw.whole(2 ** 50))
  }
  const after = draw.chance(0.5) ? undefined : keyOfText('users', draw.text())
  return encodePosition(
    { marks, snapshot: draw.chance(0.5) ? undefined : { partition: draw.whole(65_535), after } },
    'carillon/users'
  )
}

function session(draw: Draw): string {
  const made = new Session(draw.chance(0.5))
  for (let left = draw.below(8); left > 0; left--) {
    const dots = draw.list(3, () => ({ vnode: draw.whole(2 ** 52), counter: draw.whole() }))
    const [host, hasAllDots, isAway] = [draw.below(33), draw.chance(0.5), draw.chance(0.5)]
    made.keys.set(draw.whole(2 ** 38), { dots, host, hasAllDots, isAway })
  }
  return tokenOf(made, 1)
}
