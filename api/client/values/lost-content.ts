import { badRequest } from '../../requests/errors.ts'

/*
 * JSON writes `{}` for an object that keeps its content elsewhere than in its members, such as a Promise, a Set or a Blob.
 */

/** Most warnings of one process. Each text is given once. */
const warningsMax = 64
/** Most objects of one value that are searched. */
const searchedMax = 10_000
const invalidDate = 'invalid Date'
const warned = new Set<string>()

type Members = Readonly<Record<string, unknown>>

/** @param what names the value in the error @throws {BadRequest} JSON would hold nothing of the value */
export function checkContent(what: string, value: unknown): void {
  const type = lostTypeOf(value)
  if (type === undefined) return
  const advice = type === 'Promise' ? 'await it first' : 'convert it to plain data first'
  throw badRequest(`${what} (${type}) cannot be serialized as JSON: ${advice}`)
}

/** Warns of members that are stored as `{}`. They are not refused, since a program may not need them. */
export function warnOfLostMembers(value: unknown, json: string): void {
  if (json.includes('{}')) warnOfMembers(value, lostTypeOf)
}

/** Warns of what becomes null in an operation, such as NaN. Its elements and fields are values, but they have always been taken. */
export function warnOfNulls(operation: unknown, json: string): void {
  if (json.includes('null')) warnOfMembers(operation, nullTypeOf)
}

/** @param typeOf names a member whose content is lost */
function warnOfMembers(value: unknown, typeOf: (member: unknown, isElement: boolean) => string | undefined): void {
  if (warned.size >= warningsMax || typeof value !== 'object' || value === null) return
  const objects = [value as Members]
  for (const object of objects) {
    if (typeof object.toJSON === 'function') continue
    const isArray = Array.isArray(object)
    for (const [name, member] of Object.entries(object)) {
      const type = typeOf(member, isArray)
      if (type !== undefined) warn(isArray ? 'an element' : `the member ${JSON.stringify(name.slice(0, 64))}`, type)
      else if (typeof member === 'object' && member !== null && objects.length < searchedMax) objects.push(member as Members)
    }
  }
}

function warn(what: string, type: string): void {
  const text = `${what} (${type}) of a value cannot be serialized as JSON, so its content is not stored: convert it to plain data first`
  if (warned.has(text) || warned.size >= warningsMax) return
  warned.add(text)
  process.emitWarning(text, { code: 'CARILLON_LOST_CONTENT' })
}

/** JSON leaves a member of an object out if it has no JSON form, but writes null for such an element. */
function nullTypeOf(member: unknown, isElement: boolean): string | undefined {
  if (typeof member === 'number') return Number.isFinite(member) ? undefined : String(member)
  if (typeof member === 'object') return lostTypeOf(member) === invalidDate ? invalidDate : undefined
  return isElement && (member === undefined || typeof member === 'function' || typeof member === 'symbol')
    ? typeof member
    : undefined
}

/** Goes by the tag, since `instanceof` fails for objects of another realm, as under Jest. @returns undefined if JSON holds it */
function lostTypeOf(value: unknown): string | undefined {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return undefined
  const { then, toJSON } = value as Members
  const tag = Object.prototype.toString.call(value)
  if (tag === '[object Date]') return Number.isNaN(Number(value)) ? invalidDate : undefined
  if (typeof toJSON === 'function') return undefined
  if (typeof then === 'function') return 'Promise'
  return tag !== '[object Object]' && Object.keys(value).length === 0 && JSON.stringify(value) === '{}'
    ? tag.slice(8, -1)
    : undefined
}
