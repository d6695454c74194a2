import type { Test } from 'tap'

/*
 * Compares a value with a pattern. tap's own patterns accept too much: to them `[]` fits every list, and 'unavailable' fits
 * 'quorum_unavailable'. Here:
 * - an object names some members, and ignores the others. `{}` fits only an object without members.
 * - a list names all items, in order.
 * - a regular expression fits the strings that it matches. A class, such as `Number`, fits its values.
 * - anything else has to be strictly equal.
 */

/** Asserts that a value fits a pattern. */
export function fits(t: Test, value: unknown, pattern: unknown, message = 'should fit the pattern'): boolean {
  t.currentAssert = fits
  return t.strictSame(comparedPart(value, pattern), pattern, message)
}

/** Asserts that a function throws an error that fits a pattern. */
export function throwsWith(t: Test, act: () => unknown, pattern: object, message = 'should throw such an error'): void {
  t.currentAssert = throwsWith
  try {
    act()
  } catch (error) {
    fits(t, error, pattern, message)
    return
  }
  t.fail(`${message}: nothing was thrown`)
}

/** Asserts that a promise is rejected with an error that fits a pattern. */
export async function rejectsWith(
  t: Test,
  promise: Promise<unknown> | (() => Promise<unknown>),
  pattern: object,
  message = 'should be rejected with such an error'
): Promise<void> {
  const [result] = await Promise.allSettled([typeof promise === 'function' ? promise() : promise])
  t.currentAssert = rejectsWith
  if (result.status === 'rejected') fits(t, result.reason, pattern, message)
  else t.fail(`${message}: it was fulfilled`)
}

/** A pattern for strings that contain a text. */
export function including(text: string): RegExp {
  if (text === '') throw new RangeError('every string includes the empty one: give a text')
  return new RegExp(text.replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&'))
}

/** The part of a value that a pattern speaks of. It equals the pattern if the value fits, so a failure shows only what differs. */
function comparedPart(value: unknown, pattern: unknown): unknown {
  if (pattern instanceof RegExp) return typeof value === 'string' && pattern.test(value) ? pattern : value
  if (value === undefined || value === null) return value
  if (value instanceof Promise && pattern !== Promise) return value === pattern ? value : 'a promise that was not awaited'
  if (pattern === Object && typeof value !== 'object') return value
  if (typeof pattern === 'function') return Object(value) instanceof pattern && !Number.isNaN(value) ? pattern : value
  if (Array.isArray(pattern)) return Array.isArray(value) ? value.map((item, at) => comparedPart(item, pattern[at])) : value
  if (typeof value !== 'object' || !namesMembers(pattern)) return value
  return Object.fromEntries(Object.entries(pattern).map(([name, part]) => [name, comparedPart(Reflect.get(value, name), part)]))
}

function namesMembers(pattern: unknown): pattern is object {
  if (typeof pattern !== 'object' || pattern === null) return false
  return Object.getPrototypeOf(pattern) === Object.prototype && Object.keys(pattern).length > 0
}
