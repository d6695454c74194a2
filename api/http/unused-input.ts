import type { FastifyInstance, FastifyRequest, FastifySchema } from 'fastify'
import { type Fault, fault } from '../../model/fault.ts'
import { errorOf } from '../requests/errors.ts'
import { isEmptyPayload } from '../../model/json-text.ts'
import { sessionHeader } from './schema-parts.ts'
import { deadlineHeader } from '../late/caller-deadline.ts'

/** The parameters of a route, after `refuseUnusedInput` has checked them. */
export type Query = Readonly<Record<string, string | undefined>>

/** Clients send these with every request. */
const standingHeaders: readonly string[] = ['carillon-client', 'carillon-session', deadlineHeader]
const conditionHeaders: readonly string[] = ['if-match', 'if-none-match', 'if-unmodified-since']

/**
 * Refuses parameters, headers and bodies that a route of the API would ignore. The route's description says what it takes. Call
 * it before the routes are added.
 */
export function refuseUnusedInput(app: FastifyInstance): void {
  app.addHook('onRoute', route => {
    const { schema, url } = route
    // Operations on keys, which take a session, check their input while they parse it: see `operationOf`.
    if (!url.startsWith('/api/') || schema === undefined || schema.hide === true || schema.headers === sessionHeader) return
    const names = Object.keys((schema.querystring as { readonly properties: object } | undefined)?.properties ?? {})
    route.preValidation = (request, _reply, done) => {
      const why = parameterFault(request, names) ?? headerFault(request) ?? bodyFault(request, schema, names)
      done(why === undefined ? undefined : errorOf(why))
    }
  })
}

function parameterFault({ query }: FastifyRequest, names: readonly string[]): Fault | undefined {
  for (const [name, value] of Object.entries(query as Readonly<Record<string, string | string[]>>)) {
    if (!names.includes(name)) return unknownParameter(name, names)
    if (typeof value !== 'string') return repeatedParameter(name, value)
  }
  return undefined
}

export function unknownParameter(name: string, names: readonly string[]): Fault {
  const remedy = names.length === 0 ? 'this request takes none' : `expected one of ${names.join(', ')}`
  return fault('bad_request', `the parameter ${JSON.stringify(name.slice(0, 64))} is unknown: ${remedy}`)
}

export function repeatedParameter(name: string, values: readonly string[]): Fault {
  return fault('bad_request', `the ${name.slice(0, 64)} parameter is given ${values.length} times: give it once`)
}

function headerFault({ headers, method }: FastifyRequest): Fault | undefined {
  const isRead = method === 'GET' || method === 'HEAD'
  const unused = Object.keys(headers).find(name =>
    name.startsWith('carillon-') ? !standingHeaders.includes(name) : !isRead && conditionHeaders.includes(name)
  )
  if (unused === undefined) return undefined
  return fault('bad_request', `the header ${unused.slice(0, 64)} has no effect on this request: remove it`)
}

function bodyFault({ body }: FastifyRequest, schema: FastifySchema, names: readonly string[]): Fault | undefined {
  if (schema.body !== undefined || !Buffer.isBuffer(body) || isEmptyPayload(body)) return undefined
  const remedy = names.length === 0 ? 'remove it' : `send ${names.join(', ')} as parameters in the URL`
  return fault('bad_request', `this request takes no body: ${remedy}`)
}
