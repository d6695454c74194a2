/*
 * A pointer tells workers when to look at a record. Its key is `TIME/ID`, so that a listing finds what is due, or `parked/TIME/ID`,
 * which sorts after every time.
 */

/** The value of a pointer. */
export interface PointerTarget {
  readonly key: string
  readonly job: string
  /** The ETag on which the pointer's writer commits; '' if the record named the pointer already. */
  readonly etag: string
  /** Lets operators find failing jobs without reading the record of every timer. */
  readonly failing?: true
}

export const parkedPrefix = 'parked/'
const timeDigits = 14
export const dueMsMax = 10 ** timeDigits - 1
const pointerPattern = /^(?:parked\/)?\d{14}\/[0-9a-z]{1,40}$/

/** Sorts before the pointers that are due at this time, and after all earlier ones. */
export function pointersFrom(wallMs: number): string {
  return String(Math.max(0, Math.ceil(wallMs))).padStart(timeDigits, '0')
}

export function pointerAt(dueMs: number, id: string): string {
  return `${pointersFrom(dueMs)}/${id}`
}

export function isPointer(text: unknown): text is string {
  return typeof text === 'string' && pointerPattern.test(text)
}

export function isParked(pointer: string): boolean {
  return pointer.startsWith(parkedPrefix)
}

/** When its job is due, or was parked. */
export function timeOf(pointer: string): number {
  return Number.parseInt(isParked(pointer) ? pointer.slice(parkedPrefix.length) : pointer, 10)
}
