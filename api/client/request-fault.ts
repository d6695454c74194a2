import type { PutRequest, StoreRequest } from '../../actors/coordinator/coordinator-protocol.ts'
import { requestIdOf } from '../../actors/coordinator/request-id.ts'
import { fault, type Fault, isTrouble } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { errorOf, identify, StoreError } from './errors.ts'
import type { Request } from './request.ts'

type Code = 'timeout' | 'unavailable' | 'overloaded' | 'unauthorized'

/** The request ends without a reply. A write that was sent may have been stored. */
export function unanswered(request: Request, code: Code, why: string): StoreError {
  if (!request.isWrite || request.coordinator === undefined) return withoutEffect(request, code, why)
  return errorOf(faultOf(request, code, `${why}: a replica may hold the write`, 'indeterminate'))
}

/** The request ends, and certainly nothing was stored. */
export function withoutEffect(request: Request, code: Code, why: string): StoreError {
  return errorOf(faultOf(request, code, why, 'refused'))
}

function faultOf(request: Request, code: Code, why: string, outcome: 'refused' | 'indeterminate'): Fault {
  const detail = `${request.message.kind}: ${why}`
  return request.isWrite ? fault(code, detail, { outcome }) : fault(code, detail)
}

/**
 * Marks the fault as indeterminate if a resent conditional write found the key changed. The first attempt was only presumed lost,
 * so it may have caused the change.
 */
export function ownDoubt(request: Request, why: Fault): Fault {
  const isCondition = why.code === 'precondition_failed' || why.code === 'key_exists'
  if (!request.isResent || !isCondition) return why
  return { ...why, detail: `${why.detail}; this may be the write itself, which was sent twice`, outcome: 'indeterminate' }
}

/** Adds the request's id to its error if hosts can look it up: they keep failures of this kind, or the request is traced. */
export function identifyFailure({ message, to, traceparent }: Request, error: Error): void {
  if (!(error instanceof StoreError) || to !== undefined || error.requestId !== undefined) return
  if (isTrouble(error.code) || traceparent !== undefined)
    identify(error, requestIdOf((message as StoreRequest).replyTo, traceparent))
}

/** The bus did not accept the request. */
export function notTaken(request: Request): StoreError {
  const size = request.message.kind === 'put' ? (request.message as PutRequest).value.length : 0
  const limit = limits.pairBytesCeiling
  return errorOf(
    size > limit
      ? fault('too_large', `the value is ${size} bytes, over the limit of ${limit}: store it in parts`, {
          limit,
          size,
          outcome: 'refused'
        })
      : fault('overloaded', 'too many bytes are waiting for the server: send less at once', { outcome: 'refused' })
  )
}

/** Where the request was last sent, as text for people. */
export function whereOf(request: Request): string {
  const at = request.coordinator?.thread ?? request.to?.address
  return at === undefined ? '' : ` from ${at}`
}
