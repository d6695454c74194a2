import { type Fault, fault } from './fault.ts'
import { mutationType } from './mergeable/mutation.ts'
import type { Sibling } from './versions/siblings.ts'

/*
 * A count adds to a plain number. Clients call it `increment`, and it travels as the operation `{"count":n}`.
 * @see docs/decisions/0067-increment-and-take.md
 */

/** What one request adds. */
export interface Count {
  readonly by: number
  /** The expiry that the request asks for, in milliseconds since 1970; 0: none. */
  readonly expiresMs: number
  /** Set by `ttl=keep`: a value without an expiry gets none. */
  readonly keepsExpiry: boolean
}

/** A number in decimal digits, with its expiry. */
export type StoredNumber = Pick<Sibling, 'value' | 'expiresMs'>

const start = Buffer.from('{"count"', 'latin1')
const operation = /^\s*\{\s*"count"\s*:\s*(-?(?:0|[1-9]\d*))(?:\.0+)?\s*\}\s*$/
const wholeNumber = /^\s*(-?(?:0|[1-9]\d*))(?:\.0+)?\s*$/
/** Longer values are not parsed. A safe integer has at most 17 characters. */
const numberBytesMax = 64
const range = `from ${Number.MIN_SAFE_INTEGER} to ${Number.MAX_SAFE_INTEGER}`

const refused = (detail: string): Fault => fault('bad_request', detail, { outcome: 'refused' })
const hasId = refused(
  'a count cannot have an "id" or a Nats-Msg-Id, because increments of plain numbers are not deduplicated: remove it, or use a bucket of counters'
)
const hasOtherMembers = refused('a count cannot be combined with other operations: send only {"count": n}')
const badAmount = refused(`"count" is not valid: give it once, as a whole number ${range} without an exponent`)
const notANumber = refused(`the value of the key is not a whole number ${range}: set it to one, or delete it`)
const outOfRange = refused(`the result of the increment would not be in the range ${range}: set the key to another number`)

export function operationOf(by: number): Uint8Array {
  return Buffer.from(`{"count":${by}}`, 'latin1')
}

/** A cheap test for routing. It misses a count with whitespace before its name, which a coordinator then forwards. */
export function looksLikeCount({ contentType, value }: Pick<Sibling, 'contentType' | 'value'>): boolean {
  return contentType === mutationType && start.every((byte, at) => value[at] === byte)
}

/** @returns undefined if the operation is not meant as a count */
export function amountIn(body: Uint8Array): number | Fault | undefined {
  const text = textOf(body)
  const amount = Number(operation.exec(text)?.[1])
  if (Number.isSafeInteger(amount)) return amount
  const names = memberNamesOf(text)
  if (!names.includes('count')) return undefined
  return names.includes('id') ? hasId : names.length > 1 ? hasOtherMembers : badAmount
}

/** @param before the key's value; undefined if it has none, which counts as 0. Its content type does not matter */
export function afterCount(before: StoredNumber | undefined, { by, expiresMs, keepsExpiry }: Count): StoredNumber | Fault {
  const number = before === undefined ? 0 : numberIn(before.value)
  if (!Number.isSafeInteger(number)) return notANumber
  if (!Number.isSafeInteger(number + by)) return outOfRange
  const keeps = before !== undefined && (before.expiresMs !== 0 || keepsExpiry)
  return { value: Buffer.from(String(number + by), 'latin1'), expiresMs: keeps ? before.expiresMs : expiresMs }
}

/** @returns NaN unless the value is a whole number in decimal digits. A compressed value never is */
export function numberIn(value: Uint8Array): number {
  return value.length > numberBytesMax ? Number.NaN : Number(wholeNumber.exec(textOf(value))?.[1])
}

function memberNamesOf(text: string): readonly string[] {
  try {
    return Object.keys(JSON.parse(text) as object)
  } catch {
    return []
  }
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('utf8')
}
