import type { Got, QuorumOptions, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import type { Session } from '../../model/session/session.ts'
import { tokenOf } from '../../model/session/session-token.ts'
import { datacenterOf, noteWrite, SessionRead, withReceipt } from '../session/session-read.ts'
import { header } from './kv-reply.ts'
import type { KvRequest } from './kv-request.ts'
import type { Pending, State } from './nats-door-state.ts'

/*
 * What a session adds to a request at a NATS door.
 */

/** Returns undefined unless the request is a get within a session. */
export function sessionReadOf({ action, options, session }: KvRequest, view: RingView): SessionRead | undefined {
  return session === undefined || action.kind !== 'get' ? undefined : new SessionRead(session, action.key, options, view, true)
}

/** Options for the next attempt. */
export function optionsOf({ read, request: { action, options, session } }: Pending): QuorumOptions {
  if (read !== undefined) return read.options
  return session === undefined || action.kind === 'get' ? options : withReceipt(options)
}

/** @returns the reply for the client; undefined if it does not cover what the session has seen */
export function noteInSession({ routes }: State, { read, request }: Pending, reply: Got | Written): Got | Written | undefined {
  const { session, action, options } = request
  if (session === undefined || routes === undefined) return reply
  if (reply.kind === 'got') return read === undefined ? reply : read.take(reply)
  return action.kind === 'get' ? reply : noteWrite(session, action, reply, options, routes.view)
}

/** Gives the client its new token. */
export function sessionHeader({ routes }: State, session: Session | undefined): string {
  return session === undefined || routes === undefined
    ? ''
    : header('Carillon-Session', tokenOf(session, datacenterOf(routes.view)))
}
