import type { IncomingMessage } from 'node:http'
import type { FastifyInstance } from 'fastify'
import { LimitNotes } from '../../actors/ring/limit-notes.ts'
import type { Fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { excessFault, UseLimits } from '../../model/load/use-limits.ts'
import { soleShare } from '../../model/load/use-table.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { ClientLimits, clientNameOf } from '../client-limits.ts'
import type { HttpReply, HttpRequest, Step } from './exchange.ts'
import { pathOf } from './failures.ts'
import { sendFault } from './problem.ts'
import type { HttpSettings } from './settings.ts'

/** Probes and monitoring have to work under overload, too. */
const unlimited = new Set(['/healthz', '/readyz', '/metrics'])
/** Routes that stay open until the client disconnects. */
const streams: ReadonlySet<string | undefined> = new Set(['/api/v1/events', '/api/v1/buckets/:bucket/changes'])
const place = 'one address'
/** A stream may end at any time. */
const streamRetryMs = 1_000

/**
 * Limits each user's use of this door. Clients without a user are limited by address. Does nothing if no limits are set.
 * @returns the same check for a plain request. If it returns false, Fastify has to refuse the request
 */
export function limitClients(app: FastifyInstance, settings: HttpSettings, metrics: Metrics, log: Log): Step<boolean> {
  const { rateLimitPerSecond: requestsPerSecond, bytesPerSecond, requestsInFlight, watchers } = settings
  const clients = new ClientLimits({
    allowance: { requestsPerSecond, bytesPerSecond, requestsInFlight },
    share: settings.use,
    place,
    metrics,
    log
  })
  if (!clients.isAny && watchers === 0) return () => true
  const open = new UseLimits(soleShare(limits.ratedClientsMax))
  const notes = new LimitNotes('client', metrics, log)

  /** Refusals of plain requests on their way to Fastify, so that they count once. */
  const refusals = new WeakMap<IncomingMessage, Fault>()

  app.addHook('onRequest', (request, reply, done) => {
    if (unlimited.has(pathOf(request.raw.url ?? ''))) return done()
    const refusal = refusals.get(request.raw) ?? begin(request, reply)
    return refusal === undefined ? done() : sendFault(reply, refusal)
  })
  return (request, reply) => {
    const refusal = begin(request, reply)
    if (refusal !== undefined) refusals.set(request.raw, refusal)
    return refusal === undefined
  }

  function begin(request: HttpRequest, reply: HttpReply): Fault | undefined {
    const { id, ip, caller } = request
    const nowMs = performance.now()
    const { user } = caller.access
    const isStream = streams.has(request.routeOptions.url)
    const about = { id, bytes: lengthOf(request.headers['content-length']), deadlineMs: Number.POSITIVE_INFINITY }
    const refusal = clients.charge(user, ip, about, nowMs) ?? (isStream ? streamFault(request, nowMs) : undefined)
    if (refusal !== undefined) {
      clients.end(id, 0)
      return refusal
    }
    // A stream counts as a watcher instead.
    if (isStream) clients.end(id, 0)
    reply.raw.once('close', () => {
      open.end(id, 0)
      clients.end(id, lengthOf(reply.getHeader('content-length')))
    })
    return undefined
  }

  function streamFault({ id, ip, caller }: HttpRequest, nowMs: number): Fault | undefined {
    if (watchers === 0) return undefined
    const { user } = caller.access
    const name = clientNameOf(user, ip)
    const stream = { id, bytes: 0, deadlineMs: Number.POSITIVE_INFINITY }
    if (open.begin(name, { requestsInFlight: watchers }, stream, nowMs) === undefined) return undefined
    notes.refused('watchers', name, nowMs)
    const whose = user === undefined ? place : `the user ${user}`
    return excessFault({ kind: 'watchers', limit: watchers, retryAfterMs: streamRetryMs }, whose, 'limits.watchers')
  }
}

function lengthOf(header: unknown): number {
  return Number(header ?? 0) || 0
}
