import {
  expiryMsOf,
  type Got,
  type Receipt,
  type Strength,
  type Written
} from '../../../actors/coordinator/coordinator-protocol.ts'
import { encodeContext, type CausalContext } from '../../../model/causal-context.ts'
import { hexOf } from '../../../model/hex-word.ts'
import { shownVersions } from '../../../model/mergeable/folded.ts'
import { contextForClient, newestFirst, type Sibling } from '../../../model/versions/siblings.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { asWritten, etagOf } from '../../reading.ts'
import { JsonCodec, type ValueCodec } from './value-codec.ts'

/** One of the concurrent values of a key. */
export interface Version<T> {
  readonly value: T
  readonly contentType: string
  /** Milliseconds since 1970 by the clock of the coordinator that wrote it. For display only. */
  readonly modifiedMs: number
  /** Expiry in milliseconds since 1970; missing if it does not expire. */
  readonly expiresMs?: number
}

/** Result of a read. */
export interface Found<T> {
  /** The newest of the concurrent values. */
  readonly value: T
  /** All concurrent values, newest first. There are several if writes did not know of each other. */
  readonly siblings: readonly Version<T>[]
  /** Pass it to the next write, which then replaces what was read. */
  readonly context: string
  /** Value for `ifMatch`; it changes with every write. */
  readonly etag: string
  /** Consistency that the reply guarantees. */
  readonly consistency: Strength
  /** Present if the read asked for a receipt. */
  readonly receipt: Receipt | undefined
}

/** Result of an accepted write. */
export interface Stored {
  /** Pass it to the next write, which then replaces this one. */
  readonly context: string
  /** Value for `ifMatch`, as a read would return it. Undefined if the key has no value left, as after a delete. */
  readonly etag: string | undefined
  readonly consistency: Strength
  /** Replicas that had acknowledged when the reply was sent. */
  readonly answered: number
  /** Present if the write asked for a receipt. */
  readonly receipt: Receipt | undefined
}

/** A coordinator's knowledge of a key, decoded as far as needed. */
export interface Reading {
  /** Newest first; empty if there is no visible value. */
  readonly versions: readonly Sibling[]
  /** A deleted key has a context, too. Undefined if no replica knows the key. */
  readonly context: CausalContext | undefined
}

const nothing: Reading = Object.freeze({ versions: Object.freeze([]), context: undefined })

/**
 * @param nowMs milliseconds since 1970; versions that have expired by then are hidden
 * @throws {CorruptRecord} a value that was stored compressed cannot be read
 */
export function readingOf(got: Got, nowMs: number): Reading {
  if (got.siblings.length === 0) return nothing
  const siblings = decodeSiblings(got.siblings)
  const shown = asWritten(shownVersions(siblings, expiryMsOf(got, nowMs)))
  return { versions: shown.length > 1 ? shown.slice().sort(newestFirst) : shown, context: contextForClient(siblings) }
}

/** Whether the reading could be another one at a later time. */
export function mayExpire({ versions }: Reading): boolean {
  return versions.some(({ expiresMs }) => expiresMs !== 0)
}

/**
 * @param doubtful collects the JSON of each value in which a number may have been rounded
 * @returns undefined if there is no visible value
 */
export function foundOf<T>(got: Got, reading: Reading, codec: ValueCodec<T>, doubtful?: string[]): Found<T> | undefined {
  if (reading.versions.length === 0 || reading.context === undefined) return undefined
  const siblings = reading.versions.map(version => versionOf(version, codec, doubtful))
  return {
    value: siblings[0]!.value,
    siblings,
    context: encodeContext(reading.context),
    etag: etagOf(got.siblings),
    consistency: got.strength,
    receipt: got.receipt
  }
}

/** @param doubtful see `foundOf` */
export function versionOf<T>(version: Sibling, codec: ValueCodec<T>, doubtful: string[] | undefined): Version<T> {
  const { contentType, modifiedMs, expiresMs } = version
  const value = valueOf(version, codec, doubtful)
  return expiresMs === 0 ? { value, contentType, modifiedMs } : { value, contentType, modifiedMs, expiresMs }
}

/** @param doubtful see `foundOf` */
export function valueOf<T>({ value, contentType }: Sibling, codec: ValueCodec<T>, doubtful: string[] | undefined): T {
  // A codec provided by the application handles its own numbers.
  return codec instanceof JsonCodec ? (codec.decode(value, contentType, doubtful) as T) : codec.decode(value, contentType)
}

export function storedOf(written: Written): Stored {
  return {
    context: encodeContext(written.context),
    etag: written.digest === undefined ? undefined : hexOf(written.digest),
    consistency: written.strength,
    answered: written.answered,
    receipt: written.receipt
  }
}
