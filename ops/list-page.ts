import { badRequest } from '../api/requests/errors.ts'
import { schema } from './schema.ts'

/** Bytes of JSON in the rows of one page, which has to fit into one message over NATS. */
const pageBytesMax = 768 * 1024

export const nextCursor = schema.orNull(
  schema.text('The cursor of the next page, or null at the end; only present if the request has a cursor')
)

/** The member that a reply has if its request has a cursor. */
export interface Paged {
  readonly cursor?: string | null
}

/**
 * The rows after a cursor, in the order of their names. A cursor holds a name, so any host can continue, and rows that come or go
 * do not shift the others.
 * @param cursor undefined: all rows, as they are
 * @throws {BadRequest} the cursor is not valid
 */
export function pageOf<R>(
  all: readonly R[],
  cursor: string | undefined,
  nameOf: (row: R) => string
): Paged & { readonly rows: readonly R[] } {
  if (cursor === undefined) return { rows: all }
  const after = nameInCursor(cursor)
  const rest = all.filter(row => nameOf(row) > after).sort((one, other) => (nameOf(one) < nameOf(other) ? -1 : 1))
  const rows = fittingRows(rest)
  return { rows, cursor: rows.length < rest.length ? cursorAfter(nameOf(rows.at(-1)!)) : null }
}

/** As many of the first rows as fit into a page, and at least one. @param takenBytes what else the page holds */
export function fittingRows<R>(rows: readonly R[], takenBytes = 0): readonly R[] {
  let bytes = takenBytes
  const end = rows.findIndex(row => (bytes += Buffer.byteLength(JSON.stringify(row)) + 1) > pageBytesMax)
  return end < 0 ? rows : rows.slice(0, Math.max(1, end))
}

export function cursorAfter(name: string): string {
  return Buffer.from(`>${name}`).toString('base64url')
}

/** @returns '' for the first page @throws {BadRequest} */
export function nameInCursor(cursor: string): string {
  const name = Buffer.from(cursor, 'base64url').toString().slice(1)
  if (cursor === '' || cursorAfter(name) === cursor) return name
  throw badRequest('the cursor is not valid: pass the cursor of the last reply, or an empty one for the first page')
}
