import { MalformedBytes, readVarint, varintLength, writeVarint, type Cursor } from '../versions/dot-codec.ts'
import { seenStampId } from '../versions/seen-stamp.ts'
import { type Fault, fault, isFault } from '../fault.ts'
import { hash32 } from '../hash.ts'
import type { Dot } from '../versions/version-vector.ts'
import { anyOwner, Session } from './session.ts'

/** Maximum number of characters in a token, or in any text that a client sends in its place. */
export const sessionCharactersMax = 128
/** Distinguishes tokens from session names that clients choose themselves. */
const prefix = 'seen.'
const version = 1
const checksumSeed = 0x5e55_10c5
const checksumBytes = 4
const bytesMax = Math.floor(((sessionCharactersMax - prefix.length) * 3) / 4)
const markBytes = 5
const vnodeBytes = 7
const keyBytes = markBytes + 2
/** Ids of vnodes have 52 bits. */
const vnodeIdLimit = 2 ** 52
const hostBits = 0x3f
/** Maximum number of keys that can fit in a token. */
const keysMax = Math.floor(bytesMax / (keyBytes + 2))

const flagQuorum = 1
const flagAnywhere = 2
const flagAway = 4
const flagHosts = 8
const flagForgot = 16
/** The first in the list of vnodes is the datacenter of all keys. No dot refers to it, so earlier releases skip it. */
const flagDatacenter = 32
const flagAllDots = 0x80
const flagKeyAway = 0x40

export function isSessionToken(text: string): boolean {
  return text.startsWith(prefix)
}

/**
 * Parses what a client sent as its session: one or more tokens, separated by commas. Any other text counts as a new session,
 * unless it looks like a damaged token.
 */
export function sessionOf(text: string): Session | Fault {
  const session = new Session()
  if (!text.includes(prefix)) return session
  for (const part of text.split(',')) {
    const token = part.trim()
    if (!token.startsWith(prefix)) continue
    const one = decode(token.slice(prefix.length))
    if (isFault(one)) return one
    session.join(one)
  }
  return session
}

/** Encodes a session. It first forgets the keys that are on a quorum, then the oldest keys until the token is short enough. */
export function tokenOf(session: Session, datacenter: number): string {
  session.forgetHeld(datacenter)
  while (session.keys.size > keysMax || lengthOf(session) > bytesMax) session.forgetOne(datacenter)
  const { keys, forgotten } = session
  const { isOnQuorum, isAnywhere, isAway, hosts } = forgotten
  const bytes = Buffer.alloc(lengthOf(session))
  bytes[0] = version
  bytes[1] =
    (isOnQuorum ? flagQuorum : 0) |
    (isAnywhere ? flagAnywhere : 0) |
    (isAway ? flagAway : 0) |
    (hosts === 0 ? 0 : flagHosts) |
    (session.isComplete ? 0 : flagForgot) |
    (datacenterOfKeys(session) === undefined ? 0 : flagDatacenter)
  let at = 2
  if (!session.isComplete) at = bytes.writeUInt16LE(forgotten.datacenter, at)
  if (hosts !== 0) at = bytes.writeUInt32LE(hosts, at)
  const vnodes = vnodesOf(session)
  bytes[at++] = vnodes.length
  for (const vnode of vnodes) {
    bytes.writeUIntLE(vnode % 2 ** 24, at, 3)
    at = bytes.writeUInt32LE(Math.floor(vnode / 2 ** 24), at + 3)
  }
  for (const [mark, { dots, host, hasAllDots, isAway: isKeyAway }] of keys) {
    at = bytes.writeUIntLE(mark, at, markBytes)
    bytes[at++] = (hasAllDots ? flagAllDots : 0) | (isKeyAway ? flagKeyAway : 0) | host
    bytes[at++] = dots.length
    for (const { vnode, counter } of dots) {
      bytes[at++] = vnodes.indexOf(vnode)
      at = writeVarint(bytes, at, counter)
    }
  }
  bytes.writeUInt32LE(hash32(bytes.subarray(0, at), checksumSeed), at)
  return prefix + bytes.toString('base64url')
}

function lengthOf(session: Session): number {
  const { keys, forgotten } = session
  let length = 3 + checksumBytes
  if (forgotten.datacenter !== 0) length += 2
  if (forgotten.hosts !== 0) length += 4
  for (const { dots } of keys.values()) {
    length += keyBytes
    for (const { counter } of dots) length += 1 + varintLength(counter)
    if (length > bytesMax) return length
  }
  return length + vnodesOf(session).length * vnodeBytes
}

/** The datacenter in which all listed keys were seen, if there is one. */
function datacenterOfKeys({ keys }: Session): number | undefined {
  const [first] = keys.values()
  for (const { datacenter } of keys.values()) if (datacenter !== first?.datacenter) return undefined
  return first?.datacenter
}

function vnodesOf(session: Session): readonly number[] {
  const datacenter = datacenterOfKeys(session)
  const vnodes = datacenter === undefined ? [] : [datacenter]
  for (const { dots } of session.keys.values()) for (const { vnode } of dots) if (!vnodes.includes(vnode)) vnodes.push(vnode)
  return vnodes
}

function decode(text: string): Session | Fault {
  const bytes = Buffer.from(text, 'base64url')
  const end = bytes.length - checksumBytes
  if (bytes.toString('base64url') !== text || end < 3 || bytes.length > bytesMax) return refused('is truncated or was altered')
  if (hash32(bytes.subarray(0, end), checksumSeed) !== bytes.readUInt32LE(end)) return refused('is truncated or was altered')
  if (bytes[0] !== version) return refused(`has version ${bytes[0]}, but this host supports version ${version}`)
  try {
    return readSession(bytes, end)
  } catch (error) {
    if (error instanceof RangeError || error instanceof MalformedBytes) return refused('is malformed')
    throw error
  }
}

/** @throws {RangeError | MalformedBytes} */
function readSession(bytes: Buffer, end: number): Session {
  const session = new Session()
  const { keys, forgotten } = session
  const flags = bytes[1]!
  const cursor: Cursor = { bytes: bytes.subarray(0, end), at: 2 }
  forgotten.isOnQuorum = (flags & flagQuorum) !== 0
  forgotten.isAnywhere = (flags & flagAnywhere) !== 0
  forgotten.isAway = (flags & flagAway) !== 0
  if ((flags & flagForgot) !== 0) {
    forgotten.datacenter = bytes.readUInt16LE(cursor.at)
    cursor.at += 2
  }
  if ((flags & flagHosts) !== 0) {
    forgotten.hosts = bytes.readUInt32LE(cursor.at)
    cursor.at += 4
  }
  const vnodes: number[] = []
  for (let left = bytes[cursor.at++]!; left > 0; left--) {
    const vnode = bytes.readUInt32LE(cursor.at + 3) * 2 ** 24 + bytes.readUIntLE(cursor.at, 3)
    // Larger numbers would be rounded, and could not be written to the next token.
    if (vnode >= vnodeIdLimit) throw new RangeError('there is no such vnode')
    vnodes.push(vnode)
    cursor.at += vnodeBytes
  }
  const datacenter = (flags & flagDatacenter) === 0 ? undefined : vnodes[0]
  while (cursor.at < end) {
    const mark = bytes.readUIntLE(cursor.at, markBytes)
    const hostAndFlags = bytes[cursor.at + markBytes]!
    const dots: Dot[] = []
    const count = bytes[cursor.at + markBytes + 1]!
    cursor.at += keyBytes
    for (let left = count; left > 0; left--) {
      const vnode = vnodes[bytes[cursor.at++]!]
      if (vnode === undefined) throw new RangeError('there is no such vnode')
      const counter = readVarint(cursor)
      // Releases before 0.9.0 take a context's stamp for a dot.
      if (vnode !== seenStampId) dots.push({ vnode, counter })
    }
    const host = hostAndFlags & hostBits
    if (host > anyOwner) throw new RangeError('there is no such host')
    keys.set(mark, {
      dots,
      host,
      datacenter,
      hasAllDots: (hostAndFlags & flagAllDots) !== 0,
      isAway: (hostAndFlags & flagKeyAway) !== 0
    })
  }
  return session
}

function refused(why: string): Fault {
  return fault('bad_request', `the session token ${why}: send the token from the latest reply, or omit it to start a new session`)
}
