import { inspect } from 'node:util'

/** Most errors that the text of a failure names. A chain of causes may be a circle. */
const errorsMax = 5

/** A handler throws this if no retry can succeed. Its job is parked at once. */
export class PermanentFailure extends Error {
  override readonly name: string = 'PermanentFailure'
}

/** The name covers a program that has loaded the package twice, as a module and as CommonJS. */
export function isPermanent(error: unknown): boolean {
  return error instanceof PermanentFailure || (error as Partial<Error> | undefined)?.name === 'PermanentFailure'
}

/** The message of an error, followed by those of its causes. A program may throw anything. */
export function textOf(thrown: unknown): string {
  const texts: string[] = []
  let error = thrown
  for (let left = errorsMax; left > 0; left--) {
    const { message, cause, errors } = Object(error) as Partial<AggregateError>
    // If all addresses of a name refuse a connection, Node throws an AggregateError without a message.
    const next: unknown = cause ?? (Array.isArray(errors) ? errors[0] : undefined)
    const own = typeof error === 'string' ? error : typeof message === 'string' ? message : ''
    const shown = error === thrown ? error : codesOf(error)
    const text = own === '' && next === undefined ? inspect(shown, { depth: 1, breakLength: Number.POSITIVE_INFINITY }) : own
    if (text !== '' && !texts.some(earlier => earlier.includes(text))) texts.push(text)
    if (next === undefined) break
    error = next
  }
  return texts.join(': ') || 'an error without a message'
}

/** A cause is often a request or a response, whose other members hold credentials. */
function codesOf(cause: unknown): unknown {
  if (typeof cause !== 'object' || cause === null) return cause
  const { name, code, status, statusCode } = cause as Record<string, unknown>
  const members = Object.entries({ name, code, status, statusCode })
  return Object.fromEntries(members.filter(([, value]) => typeof value === 'string' || typeof value === 'number'))
}
