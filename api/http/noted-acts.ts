import type { FastifyInstance, FastifyReply, FastifyRequest, RouteOptions } from 'fastify'
import type { Access } from '../../model/access/access.ts'
import type { Audit } from '../../model/audit/audit.ts'
import { isObject } from '../../model/value-checks.ts'
import { tokenIn } from './caller.ts'
import { pathOf } from './failures.ts'

const mutatingMethods: ReadonlySet<string> = new Set(['POST', 'PUT', 'PATCH', 'DELETE'])
/** Routes that read and write keys. Any other request that changes something is an operator action. */
const dataRoute = /^\/api\/v1\/(?:store|buckets\/:bucket\/(?:keys|batch|jobs))(?:\/|$)/
const pathMax = 120
const bodyBytesMax = 16 * 1024

type Send = NonNullable<Exclude<RouteOptions['onSend'], readonly unknown[]>>

/**
 * Audits requests to routes that change anything other than data. Applies to routes added after this call. Other routes have no
 * overhead.
 * @param identity `token` if clients have to authenticate, `none` if the cluster is open
 */
export function noteActs(app: FastifyInstance, audit: Audit, identity: 'token' | 'none'): void {
  app.addHook('onRoute', route => {
    const isAct = [route.method].flat().some(method => mutatingMethods.has(method)) && !dataRoute.test(route.url)
    if (!isAct) return
    const note: Send = (request, reply, payload, done) => {
      // Refusals are audited separately. Preflight requests and unsupported methods on a known path are not operator actions.
      if (mutatingMethods.has(request.method) && ![401, 403, 405].includes(reply.statusCode)) {
        const user = request.caller.access.user ?? null
        const shown = identity === 'token' && tokenIn(request.raw) === undefined ? 'certificate' : identity
        audit.act({ ...actOf(request, reply, payload), identity: shown, user })
      }
      done(null, payload)
    }
    route.onSend = [...[route.onSend ?? []].flat(), note]
  })
}

/** Audits a request whose credentials are missing or wrong, or whose user may not send it. */
export function noteRefusal(
  audit: Audit,
  { method, url, ip }: Pick<FastifyRequest, 'method' | 'url' | 'ip'>,
  access: Access | undefined
): void {
  const user = access?.user === undefined ? {} : { user: access.user }
  audit.refused({ door: 'http', act: `${method} ${pathOf(url).slice(0, pathMax)}`, address: ip, ...user })
}

function actOf({ method, routeOptions, params, query, body, ip }: FastifyRequest, reply: FastifyReply, payload: unknown) {
  const given = { ...(params as object), ...(query as object), ...bodyOf(body) }
  const outcome = reply.statusCode < 400 ? 'done' : codeOf(payload)
  return { door: 'http', act: `${method} ${routeOptions.url ?? ''}`, arguments: given, outcome, address: ip }
}

function bodyOf(body: unknown): object {
  if (!Buffer.isBuffer(body) || body.length === 0) return {}
  return body.length > bodyBytesMax ? { body: `${body.length} bytes` } : (objectOf(body.toString()) ?? { body: 'no JSON object' })
}

/** The code of a problem document. */
function codeOf(payload: unknown): string {
  const { code } = (typeof payload === 'string' ? objectOf(payload) : undefined) ?? {}
  return typeof code === 'string' ? code : 'failed'
}

function objectOf(text: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(text)
    return isObject(value) ? value : undefined
  } catch {
    return undefined
  }
}
