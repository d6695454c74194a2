import { type Key, keyBytesOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { isWholeNumber } from '../../model/value-checks.ts'
import { badRequest } from '../requests/errors.ts'
import { type ListingQuery, rangeOf } from './listing-query.ts'

/** How far a listing has come. Any host can continue from it. */
export interface Position {
  /** The last key that was read; undefined at the start. */
  readonly last: Key | undefined
  /** Number of partitions that did not answer. */
  readonly unanswered: number
  /** Set in a listing that goes partition by partition, for hosts of earlier releases. */
  readonly partition?: number | undefined
}

/** The first field of a cursor. */
const [unorderedForm, orderedForm] = [1, 2]

const invalid = 'the cursor is not valid: start again without one'

/** Opaque to clients. It includes the query, so that it cannot be used for another listing by mistake. */
export function cursorOf({ last, unanswered, partition }: Position, query: ListingQuery): string {
  const key = last === undefined ? null : Buffer.from(last, 'latin1').toString('base64')
  const head =
    partition === undefined ? [orderedForm, nameOf(query)] : [unorderedForm, query.bucket, base64Of(query.prefix), partition]
  return Buffer.from(JSON.stringify([...head, unanswered, key])).toString('base64url')
}

/** @throws {BadRequest} */
export function positionIn(query: ListingQuery, partitions: number): Position {
  const { bucket, prefix, from, to, reverse, cursor } = query
  if (cursor === '') return { last: undefined, unanswered: 0 }
  const fields = fieldsOf(cursor)
  const isOrdered = fields[0] === orderedForm && fields.length === 4
  if (!isOrdered && (fields[0] !== unorderedForm || fields.length !== 6)) throw badRequest(invalid)
  const isOwn = isOrdered
    ? fields[1] === nameOf(query)
    : fields[1] === bucket && fields[2] === base64Of(prefix) && (from ?? to) === undefined && reverse !== true
  if (!isOwn)
    throw badRequest(
      'the cursor belongs to a listing of another bucket, prefix, range or direction: start again without a cursor'
    )
  const [partition, unanswered, key] = fields.slice(-3)
  if (!isWholeNumber(unanswered, 0, partitions)) throw badRequest(invalid)
  if (isOrdered) return { last: lastKeyOf(key, query), unanswered }
  if (!isWholeNumber(partition, 0, partitions - 1)) throw badRequest(invalid)
  return { last: key === null ? undefined : lastKeyOf(key, query), unanswered, partition }
}

/** The `from` of a listing in ascending order that goes on where this cursor would, but may have another end. */
export function boundAfter(cursor: string): Uint8Array {
  const last = keyBytesOf(Buffer.from(String(fieldsOf(cursor).at(-1)), 'base64').toString('latin1') as Key)
  // No bound can be longer than the longest key, so that one is listed again.
  return last.length < limits.keyBytesMax ? Buffer.concat([last, Buffer.of(0)]) : last
}

/** A forged cursor must not lead to keys outside the prefix, which the client may not be allowed to read. */
function lastKeyOf(field: unknown, query: ListingQuery): Key {
  const key = Buffer.from(typeof field === 'string' ? field : '', 'base64').toString('latin1') as Key
  const { after, end } = rangeOf(query)
  if (key < after || key > end || key.length > query.bucket.length + 1 + 2 * limits.keyBytesMax) throw badRequest(invalid)
  return key
}

/** @returns the fields of a cursor; empty if the text is not a cursor */
export function fieldsOf(cursor: string): readonly unknown[] {
  try {
    const fields: unknown = JSON.parse(Buffer.from(cursor, 'base64url').toString('utf8'))
    return Array.isArray(fields) ? fields : []
  } catch {
    return []
  }
}

function nameOf({ bucket, prefix, from, to, reverse }: ListingQuery): string {
  return JSON.stringify([bucket, ...[prefix, from, to].map(base64Of), ...(reverse === true ? ['reverse'] : [])])
}

function base64Of(bytes: Uint8Array | undefined): string {
  return bytes === undefined ? '' : Buffer.from(bytes).toString('base64')
}
