import { type CausalContext, emptyContext } from '../causal-context.ts'
import { emptySiblings, type Sibling, type Siblings } from '../versions/siblings.ts'
import { digestOf, encodeSiblings } from '../versions/siblings-codec.ts'
import { counterOf, type VnodeId } from '../versions/version-vector.ts'
import { withoutBallot } from './ballot.ts'

/**
 * Clients see the values of a consistent bucket under this id. The counter is the value's serial: a number that is derived from
 * its stamp, and increases with every write of the key. A value therefore keeps its ETag when a host rewrites it in a higher
 * round, and later contexts cover earlier ones.
 */
export const serialsId: VnodeId = 2

/** Serials per millisecond. A double can hold the milliseconds since 1970 exactly at this resolution. */
const serialsPerMs = 1024

/** Time of the next write, in milliseconds since 1970. It follows the clock, but is always later than the previous value's. */
export function nextModifiedMs(before: Sibling | undefined, wallMs: number): number {
  return Math.max(Math.floor(wallMs), ((before?.modifiedMs ?? 0) * serialsPerMs + 1) / serialsPerMs)
}

/** The tombstone that is written when the owners must agree that a key has no value. */
export function neverWritten(wallMs: number): Sibling {
  const modifiedMs = nextModifiedMs(undefined, wallMs)
  return { vnode: 0, counter: 0, value: noBytes, contentType: '', modifiedMs, expiresMs: 0, tombstone: true }
}

/** The record that clients get for a value or a delete. */
export function shownRecord(value: Sibling | undefined): Siblings {
  if (value === undefined) return emptySiblings
  const version = { ...value, vnode: serialsId, counter: shownSerialOf(value), contentType: withoutBallot(value.contentType) }
  return { context: shownContext(value), versions: [version] }
}

/** The context of `shownRecord`. */
export function shownContext(value: Sibling | undefined): CausalContext {
  return value === undefined ? emptyContext : { vector: [serialsId, shownSerialOf(value)], cloud: none }
}

/** The digest of `shownRecord`, which is the value's ETag. */
export function shownDigest(value: Sibling): number {
  // The digest does not depend on the bytes, so they need not be copied.
  return digestOf(encodeSiblings(shownRecord({ ...value, value: noBytes })))
}

/** The serial of the value that a client's context is about; 0 unless the context comes from a consistent bucket. */
export function serialIn({ vector }: CausalContext): number {
  return counterOf(vector, serialsId)
}

const noBytes = new Uint8Array(0)
const none: readonly number[] = Object.freeze([])

export function shownSerialOf({ modifiedMs }: Pick<Sibling, 'modifiedMs'>): number {
  return Math.max(1, modifiedMs * serialsPerMs)
}

/** When the write with this serial was made, in milliseconds since 1970. */
export function timeOfSerial(serial: number): number {
  return Math.floor(serial / serialsPerMs)
}
