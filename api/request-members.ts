import { type Fault, isFault } from '../model/fault.ts'
import { limits } from '../model/limits.ts'
import { badRequest, errorOf } from './requests/errors.ts'

/** The JSON object of an admin request. */
export type Members = Readonly<Record<string, unknown>>

/** A reply that is already JSON text, with a value of this type. */
export type JsonText<Value> = string & { readonly value?: Value }

/** @throws {StoreError} the argument is a fault */
export function valid<T>(value: T | Fault): T {
  if (isFault(value)) throw errorOf(value)
  return value
}

/** @throws {BadRequest} the request has a member that would have no effect */
export function checkMembers(request: object, known: readonly string[]): void {
  const [unknown] = Object.entries(request).find(([name, value]) => value !== null && !known.includes(name)) ?? []
  if (unknown === undefined) return
  const remedy = known.length === 0 ? 'this request takes none' : `expected one of ${known.join(', ')}`
  throw badRequest(`the member ${JSON.stringify(unknown.slice(0, 64))} is unknown: ${remedy}`)
}

/** @throws {BadRequest} the member is not a string */
export function textOf(request: Members, name: string): string | undefined {
  const value = request[name]
  if (value === undefined || value === null) return undefined
  if (typeof value !== 'string') throw badRequest(`"${name}" is ${JSON.stringify(value).slice(0, 64)}: expected a string`)
  return value
}

/** @throws {BadRequest} the member is missing, or not a string */
export function requiredTextOf(request: Members, name: string): string {
  const text = textOf(request, name)
  if (text === undefined) throw badRequest(`the request has no "${name}": add it`)
  return text
}

/**
 * Reads a number as text, the form that it has in a query parameter.
 * @throws {BadRequest}
 */
export function numberTextOf(request: Members, name: string): string | undefined {
  const value = request[name]
  return typeof value === 'number' ? String(value) : textOf(request, name)
}

/** @throws {BadRequest} the member is not a boolean */
export function flagOf(request: Members, name: string): boolean {
  const value = request[name] ?? false
  if (typeof value !== 'boolean') throw badRequest(`"${name}" is ${JSON.stringify(value).slice(0, 64)}: expected true or false`)
  return value
}

/** @param name of the member, for the error @throws {BadRequest} */
export function base64BytesOf(encoded: string, name: string): Buffer {
  const bytes = Buffer.from(encoded, 'base64')
  if (bytes.toString('base64') !== encoded && bytes.toString('base64url') !== encoded) throw badRequest(`${name} is not base64`)
  return bytes
}

/** A key or a prefix, as text or, under NAME_base64, as bytes. @throws {BadRequest} */
export function keyPartOf(request: Members, name: 'prefix' | 'from' | 'to'): Buffer | undefined {
  const [text, encoded] = [textOf(request, name), textOf(request, `${name}_base64`)]
  if (text === undefined && encoded === undefined) return undefined
  if (text !== undefined && encoded !== undefined)
    throw badRequest(`the request has both "${name}" and "${name}_base64": send one of them`)
  const bytes = encoded === undefined ? Buffer.from(text!, 'utf8') : base64BytesOf(encoded, `${name}_base64`)
  if (bytes.length > limits.keyBytesMax)
    throw badRequest(`${name} has ${bytes.length} bytes, over the limit of ${limits.keyBytesMax} for a key: shorten it`)
  return bytes
}
