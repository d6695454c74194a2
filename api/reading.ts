import { expiryMsOf, type Got, type Written } from '../actors/coordinator/coordinator-protocol.ts'
import { emptyContext, encodeContext } from '../model/causal-context.ts'
import { serialIn } from '../model/consistent/shown-value.ts'
import { fault } from '../model/fault.ts'
import { hexOf } from '../model/hex-word.ts'
import { lockBucket } from '../model/key.ts'
import { shownVersions } from '../model/mergeable/folded.ts'
import { contextForClient, newest, newestFirst, type Sibling } from '../model/versions/siblings.ts'
import { decodeSiblings, digestOf } from '../model/versions/siblings-codec.ts'
import { MalformedValue, plainVersion, plainVersions } from '../model/versions/value-coding.ts'
import { CorruptRecord } from './requests/errors.ts'
import { bufferOf, valueMembers } from './json-value.ts'

/** Result of a get, as the doors show it. */
export interface Reading {
  /** Newest first; empty if there is no value, or it was deleted or has expired. */
  readonly versions: readonly Sibling[]
  /**
   * Context token of the versions seen; undefined if no replica knows the key. A deleted key has one, too, so that a put can
   * follow the delete.
   */
  readonly context: string | undefined
  /** The ETag with its quotes; undefined if no replica knows the key. */
  readonly etag: string | undefined
}

const nothing: Reading = Object.freeze({ versions: Object.freeze([]), context: undefined, etag: undefined })

/**
 * @param nowMs milliseconds since 1970; versions that have expired by then are hidden
 * @throws {CorruptRecord} a value that was stored compressed cannot be read
 */
export function readingOf(got: Got, nowMs: number): Reading {
  if (got.siblings.length === 0) return nothing
  const siblings = decodeSiblings(got.siblings)
  const shown = asWritten(shownVersions(siblings, expiryMsOf(got, nowMs)))
  return {
    versions: shown.length > 1 ? shown.slice().sort(newestFirst) : shown,
    context: encodeContext(contextForClient(siblings)),
    etag: `"${etagOf(got.siblings)}"`
  }
}

/** The values as they were originally written. @throws {CorruptRecord} */
export function asWritten(versions: readonly Sibling[]): readonly Sibling[] {
  try {
    return plainVersions(versions)
  } catch (error) {
    throw corruptRecord(error)
  }
}

/** The newest value of a key, in a listing of previews. */
export interface Preview {
  readonly beginning_base64: string
  readonly content_type: string
  readonly bytes: number
  /** Seconds until it expires; null if it never does. */
  readonly ttl: number | null
  /** Number of concurrent values, this one included. */
  readonly siblings: number
}

const previewBytesMax = 120

/**
 * The newest value of a record as members of a JSON object, for a listing of pairs. If it cannot be read, it is `null` with the
 * code of the fault, so that the listing can continue.
 * @param isPreview gives only the value's beginning, with its size, its expiry and the number of siblings
 * @returns undefined if there is no value to show
 */
export function listedMembers(record: Uint8Array, nowMs: number, isPreview = false): string | undefined {
  const versions = shownVersions(decodeSiblings(record), nowMs)
  const version = newest({ context: emptyContext, versions })
  if (version === undefined) return undefined
  try {
    const { value, contentType } = plainVersion(version)
    if (!isPreview) return valueMembers(value, contentType)
    const preview: Preview = {
      beginning_base64: bufferOf(value).toString('base64', 0, previewBytesMax),
      content_type: contentType,
      bytes: value.length,
      ttl: ttlSecondsOf(version, nowMs) ?? null,
      siblings: versions.length
    }
    return JSON.stringify(preview).slice(1, -1)
  } catch (error) {
    const { code, detail } = corruptRecord(error).fault
    return `"value":null,"code":"${code}","detail":${JSON.stringify(detail)}`
  }
}

/** @throws errors of any other kind */
function corruptRecord(error: unknown): CorruptRecord {
  if (!(error instanceof MalformedValue)) throw error
  return new CorruptRecord(fault('corrupt_record', error.message))
}

/** Seconds until a value expires, rounded up; undefined if it never does. */
export function ttlSecondsOf({ expiresMs }: Pick<Sibling, 'expiresMs'>, nowMs: number): number | undefined {
  return expiresMs > 0 ? Math.max(1, Math.ceil((expiresMs - nowMs) / 1_000)) : undefined
}

/** Seconds until the number that a count has written expires; undefined if it never does, and after any other write. */
export function writtenTtlSeconds({ expiresMs = 0 }: Written, nowMs: number): number | undefined {
  return ttlSecondsOf({ expiresMs }, nowMs)
}

/** The ETag that `If-Match` compares: the digest of context and dots in hex, which changes with every write. */
export function etagOf(siblings: Uint8Array): string {
  return hexOf(digestOf(siblings))
}

/** The ETag after a write, with its quotes; undefined if the key has no value left. */
export function writtenEtag({ digest }: Written): string | undefined {
  return digest === undefined ? undefined : `"${hexOf(digest)}"`
}

/** What the doors answer to a touch whose reply has no ETag. */
export const nothingTouched = Object.freeze(fault('not_found', 'there is no value under this key'))

/** The fence of a lock that was taken or renewed; undefined after any other write. */
export function writtenFence({ digest, context }: Written, bucket: string): number | undefined {
  return bucket === lockBucket && digest !== undefined ? serialIn(context) : undefined
}
