import type { FastifyInstance } from 'fastify'
import { type Fault, isFault } from '../../model/fault.ts'
import { errorOf } from '../requests/errors.ts'
import { deadlineHeader, deadlineOf, msUntil } from '../late/caller-deadline.ts'
import type { Silences } from '../late/silences.ts'
import type { KeyDoor } from './door.ts'
import type { HttpRequest } from './exchange.ts'
import type { Query } from './unused-input.ts'

declare module 'fastify' {
  interface FastifyRequest {
    /** Milliseconds from the start of the handler to `Carillon-Deadline`; undefined without that header. */
    leftMs: number | undefined
  }
}

/** Node accepts one connection in each turn, so those that waited out a silence may take this long to be read. */
const backlogMsMax = 5_000

/** Runs when the body has been read. @param done gets an error if the request must not begin */
export type TimeCheck = (request: HttpRequest, done: (error?: Error) => void) => void

/**
 * Refuses requests whose deadline has passed, and writes whose caller has hung up during a silence of the thread. A caller that
 * still waits is served. @returns the same check for plain requests
 */
export function refuseLateRequests(app: FastifyInstance, door: KeyDoor, silences: Silences | undefined): TimeCheck {
  const check: TimeCheck = (request, done) => {
    const { method, headers, raw } = request
    const heldMs = silences === undefined || method === 'GET' || method === 'HEAD' ? 0 : heldMsOf(silences)
    if (silences === undefined || heldMs === 0) return end(takeDeadline(request, door), done)
    const timeoutMs = Number((request.query as Query)['timeout'] ?? headers['carillon-timeout']) || door.settings.requestTimeoutMs
    const { socket } = raw
    const decide = (): void => {
      const hasHungUp = socket.destroyed || socket.readableEnded
      end((hasHungUp ? silences.refusal(heldMs, timeoutMs) : undefined) ?? takeDeadline(request, door), done)
    }
    // The end of a connection is read one turn after its last bytes.
    silences.clock.defer(() => silences.clock.defer(decide))
  }
  app.decorateRequest('leftMs', undefined)
  app.addHook('preHandler', (request, _reply, done) =>
    request.routeOptions.url?.startsWith('/api/') ? check(request, done) : done()
  )
  return check
}

function end(why: Fault | undefined, done: (error?: Error) => void): void {
  done(why && errorOf(why))
}

function heldMsOf({ clock, thread }: Silences): number {
  const nowMs = clock.now()
  return Math.max(thread.passed(nowMs), thread.longestSince(nowMs - backlogMsMax))
}

function takeDeadline(request: HttpRequest, door: KeyDoor): Fault | undefined {
  const text = request.headers[deadlineHeader]
  if (text === undefined) return undefined
  const deadline = deadlineOf(String(text))
  const leftMs = isFault(deadline) ? deadline : msUntil(deadline, door.wallMs())
  if (isFault(leftMs)) return leftMs
  request.leftMs = leftMs
  return undefined
}
