import { MalformedBytes, readDots, writeDots, type Cursor } from './versions/dot-codec.ts'
import { fault, type Fault } from './fault.ts'
import { hash32 } from './hash.ts'
import { limits } from './limits.ts'
import * as vectors from './versions/version-vector.ts'
import type { Dot, VersionVector, VnodeId } from './versions/version-vector.ts'

/**
 * What a client or replica has seen of one key: a version vector, plus single dots beyond it.
 *
 * A vnode's counter rises with every write to any of its keys, so one key sees gaps. An entry of the vector covers every event of
 * this key that its vnode minted up to that counter. A dot of the cloud covers only itself. It is absorbed once the vector's
 * entry is at least as high, never by being next in sequence.
 * @see Preguiça, Baquero, Almeida, Fonte, Gonçalves: Dotted Version Vectors (2010); Almeida et al., Scalable and Accurate
 * Causality Tracking (DAIS 2014)
 */
export interface CausalContext {
  readonly vector: VersionVector
  /** Flat like a vector, ascending by vnode, then counter. Contains no dot that the vector covers. */
  readonly cloud: readonly number[]
}

const none: readonly number[] = Object.freeze([])

/** A context that has seen nothing. A write with it is blind: it replaces nothing. */
export const emptyContext: CausalContext = Object.freeze({ vector: vectors.emptyVector, cloud: none })

export function isEmpty(context: CausalContext): boolean {
  return context.vector.length === 0 && context.cloud.length === 0
}

export function covers(context: CausalContext, vnode: VnodeId, counter: number): boolean {
  return (
    vectors.counterOf(context.vector, vnode) >= counter || (context.cloud.length > 0 && holdsDot(context.cloud, vnode, counter))
  )
}

/**
 * The highest counter of `vnode` in the context; 0 if there is none. A client's counter must not exceed what the vnode has
 * minted.
 */
export function counterSeen(context: CausalContext, vnode: VnodeId): number {
  const { vector, cloud } = context
  const at = placeAfter(cloud, vnode, Number.POSITIVE_INFINITY)
  return Math.max(vectors.counterOf(vector, vnode), at > 0 && cloud[at - 2] === vnode ? cloud[at - 1]! : 0)
}

/** Whether `a` has seen everything that `b` has. */
export function descends(a: CausalContext, b: CausalContext): boolean {
  if (a === b) return true
  if (!vectors.descends(a.vector, b.vector)) return false
  const { cloud } = b
  for (let at = 0; at < cloud.length; at += 2) {
    if (!covers(a, cloud[at]!, cloud[at + 1]!)) return false
  }
  return true
}

export function equal(a: CausalContext, b: CausalContext): boolean {
  return a === b || (same(a.vector, b.vector) && same(a.cloud, b.cloud))
}

/** What the two contexts have seen together; one of the arguments itself if it has seen everything. */
export function join(a: CausalContext, b: CausalContext): CausalContext {
  if (a === b) return a
  const vector = vectors.join(a.vector, b.vector)
  if (a.cloud.length === 0 && b.cloud.length === 0) {
    return vector === a.vector ? a : vector === b.vector ? b : { vector, cloud: none }
  }
  if (vector === a.vector && descends(a, b)) return a
  if (vector === b.vector && descends(b, a)) return b
  return { vector, cloud: joinedClouds(vector, a.cloud, b.cloud) }
}

/** `context` with one more dot. */
export function withDot(context: CausalContext, vnode: VnodeId, counter: number): CausalContext {
  if (covers(context, vnode, counter)) return context
  return { vector: context.vector, cloud: joinedClouds(emptyContext.vector, context.cloud, [vnode, counter]) }
}

/** `context` with more dots, in one pass. @param dots ascending by vnode, then counter */
export function withDots(context: CausalContext, dots: readonly Dot[]): CausalContext {
  if (dots.length === 0) return context
  const added = dots.flatMap(({ vnode, counter }) => [vnode, counter])
  return { vector: context.vector, cloud: joinedClouds(context.vector, context.cloud, added) }
}

/** `context` with every event of `vnode` up to `counter`. Only `vnode` itself can know that it has seen them all. */
export function withCounter(context: CausalContext, vnode: VnodeId, counter: number): CausalContext {
  const vector = vectors.raised(context.vector, vnode, counter)
  if (vector === context.vector) return context
  return { vector, cloud: context.cloud.length === 0 ? none : joinedClouds(vector, context.cloud, none) }
}

/** `context` without the vector's entry for an id that names no events. */
export function withoutEntry(context: CausalContext, id: VnodeId): CausalContext {
  const { vector, cloud } = context
  return vectors.counterOf(vector, id) === 0 ? context : { vector: vector.filter((_, at) => vector[at - (at % 2)] !== id), cloud }
}

/**
 * The causal history of one written value: what its writer had seen, plus its own dot. The reply to a put returns it. A later
 * write with it replaces what that writer had seen and its own value, but no sibling that only the coordinator knew.
 *
 * If the write left no sibling, the coordinator's whole context is the same history in fewer entries: see `contextAfterWrite`.
 * Above `limits.contextEntriesMax` the oldest single dots are dropped, the vnode's own first. A context that has seen less never
 * loses a value. At worst it leaves a sibling that the replicas' merge removes.
 */
export function contextOfWrite(context: CausalContext, dot: Dot): CausalContext {
  const grown = withDot(context, dot.vnode, dot.counter)
  const excess = entriesOf(grown) - limits.contextEntriesMax
  return excess > 0 ? withoutOldest(grown, dot, excess) : grown
}

/** Number of entries in the vector and the cloud. */
export function entriesOf(context: CausalContext): number {
  return (context.vector.length + context.cloud.length) / 2
}

const tokenVersion = 1
const tokenPattern = /^[A-Za-z0-9_-]+$/
const checksumSeed = 0x0c0_47e87
const checksumBytes = 4
const tokenCharactersMax = Math.ceil((tokenBytesMax(limits.contextEntriesMax) * 4) / 3)

/** An entry takes at most 5 + 3 + 8 bytes. */
function tokenBytesMax(entries: number): number {
  return 1 + 3 + 3 + entries * 16 + checksumBytes
}

/** Holds the bytes of a token while it is written, unless they might not fit. */
const scratch = Buffer.alloc(1024)

/** An opaque token for clients: base64url of version, vector, cloud, XXH32. Equal contexts have equal tokens. */
export function encodeContext(context: CausalContext): string {
  const bytesMax = tokenBytesMax(entriesOf(context))
  const bytes = bytesMax <= scratch.length ? scratch : Buffer.allocUnsafe(bytesMax)
  bytes[0] = tokenVersion
  const bodyBytes = writeDots(bytes, writeDots(bytes, 1, context.vector), context.cloud)
  return bytes.toString('base64url', 0, bytes.writeUInt32LE(hash32(bytes, checksumSeed, 0, bodyBytes), bodyBytes))
}

/** Decodes a client's token. @returns a fault for anything that `encodeContext` did not produce */
export function decodeContext(token: string): CausalContext | Fault {
  if (token.length === 0) return refused('is empty')
  if (token.length > tokenCharactersMax) return refused(`has ${token.length} characters, over the limit of ${tokenCharactersMax}`)
  if (!tokenPattern.test(token)) return refused('is not base64url')
  const bytes = Buffer.from(token, 'base64url')
  if (bytes.toString('base64url') !== token) return refused('is truncated or was altered')
  const bodyBytes = bytes.length - checksumBytes
  if (bodyBytes < 3) return refused('is truncated')
  const body = bytes.subarray(0, bodyBytes)
  if (hash32(body, checksumSeed) !== bytes.readUInt32LE(bodyBytes)) return refused('was altered (its checksum does not match)')
  if (body[0] !== tokenVersion) return refused(`has version ${body[0]}, but this host supports version ${tokenVersion}`)
  try {
    const cursor: Cursor = { bytes: body, at: 1 }
    const context = readContext(cursor)
    if (cursor.at !== bodyBytes) return refused('has extra bytes after its end')
    const entries = entriesOf(context)
    return entries > limits.contextEntriesMax
      ? fault(
          'bad_request',
          `context has ${entries} entries, over the limit of ${limits.contextEntriesMax}: read the key again and send the context of that read`,
          {
            limit: limits.contextEntriesMax,
            size: entries
          }
        )
      : context
  } catch (error) {
    if (error instanceof MalformedBytes) return refused(`is malformed (${error.message})`)
    throw error
  }
}

/**
 * Reads a vector and a cloud from `cursor`, as written by two calls of `writeDots`.
 * @throws {MalformedBytes} also if the cloud holds a dot that the vector covers
 */
export function readContext(cursor: Cursor): CausalContext {
  const vector = readDots(cursor, true)
  const start = cursor.at
  const cloud = readDots(cursor, false)
  if (cloud.length === 0) return vector.length === 0 ? emptyContext : { vector, cloud: none }
  for (let at = 0; at < cloud.length; at += 2) {
    if (vectors.covers(vector, cloud[at]!, cloud[at + 1]!))
      throw new MalformedBytes('it lists a version that is already covered by its version vector', start)
  }
  return { vector, cloud }
}

function refused(why: string): Fault {
  return fault('bad_request', `context ${why}: send back the context of a read or write unchanged, or omit it for a blind write`)
}

/** @param cloud dots in the form of a context's cloud */
export function holdsDot(cloud: readonly number[], vnode: VnodeId, counter: number): boolean {
  const at = placeAfter(cloud, vnode, counter)
  return at > 0 && cloud[at - 2] === vnode && cloud[at - 1] === counter
}

/** The index of the first dot above the given one. A cloud may have a dot for each element of a set, so this is a binary search. */
function placeAfter(cloud: readonly number[], vnode: VnodeId, counter: number): number {
  let low = 0
  let high = cloud.length / 2
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((cloud[2 * middle]! - vnode || cloud[2 * middle + 1]! - counter) > 0) high = middle
    else low = middle + 1
  }
  return 2 * low
}

function same(a: readonly number[], b: readonly number[]): boolean {
  if (a.length !== b.length) return false
  for (let at = 0; at < a.length; at++) {
    if (a[at] !== b[at]) return false
  }
  return true
}

/** Both clouds in order, without duplicates and without dots that `vector` covers. */
function joinedClouds(vector: VersionVector, a: readonly number[], b: readonly number[]): readonly number[] {
  const joined: number[] = []
  let i = 0
  let j = 0
  while (i < a.length || j < b.length) {
    const order = i >= a.length ? 1 : j >= b.length ? -1 : a[i]! - b[j]! || a[i + 1]! - b[j + 1]!
    const vnode = order <= 0 ? a[i]! : b[j]!
    const counter = order <= 0 ? a[i + 1]! : b[j + 1]!
    if (order <= 0) i += 2
    if (order >= 0) j += 2
    if (!vectors.covers(vector, vnode, counter)) joined.push(vnode, counter)
  }
  return joined.length === 0 ? none : joined
}

function withoutOldest(context: CausalContext, { vnode, counter }: Dot, excess: number): CausalContext {
  let left = excess
  const cloud = context.cloud.slice()
  for (const own of [true, false]) {
    for (let at = 0; at < cloud.length && left > 0; ) {
      // In ascending order, a vnode's oldest dots come first. The write's own dot must stay: the reply is about it.
      const dropped = own ? cloud[at] === vnode && cloud[at + 1] !== counter : cloud[at] !== vnode
      if (dropped) {
        cloud.splice(at, 2)
        left--
      } else {
        at += 2
      }
    }
  }
  return { vector: context.vector, cloud }
}
