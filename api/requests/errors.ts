import { fault, type Fault, type FaultCode, isTemporary } from '../../model/fault.ts'
import { shortageFault } from '../../model/descriptor-shortage.ts'

/**
 * An operation that failed. It carries the same code and figures as the problem details of the HTTP door.
 * Each code has its own class, so `instanceof` and `code` are equivalent. See docs/errors.md.
 */
export class StoreError extends Error {
  readonly fault: Fault

  constructor(fault: Fault) {
    super(fault.detail)
    this.name = new.target.name
    this.fault = fault
  }

  get code(): FaultCode {
    return this.fault.code
  }
  /** Replies that the request needed. */
  get needed(): number | undefined {
    return this.fault.needed
  }
  /** Replies that the request had received when it failed. */
  get answered(): number | undefined {
    return this.fault.answered
  }
  /** The limit that was exceeded, in the unit that the message names. */
  get limit(): number | undefined {
    return this.fault.limit
  }
  /** The value that exceeded `limit`. */
  get size(): number | undefined {
    return this.fault.size
  }
  /** Milliseconds to wait before a retry; an earlier one will be refused again. */
  get retryAfterMs(): number | undefined {
    return this.fault.retryAfterMs
  }
  /** ETag of the present value, after a condition that did not hold; undefined if there is no value. */
  get etag(): string | undefined {
    return this.fault.etag
  }
  /** For writes: `indeterminate` if a replica may hold the write, `refused` if certainly none does. Undefined for reads. */
  get outcome(): 'refused' | 'indeterminate' | undefined {
    return this.fault.outcome
  }
  /**
   * Id of the request in `carillon slow`, and in logs if it is traced. Set for failures that hosts keep, and for traced requests.
   */
  get requestId(): string | undefined {
    return this.fault.requestId
  }
}

export class BadRequest extends StoreError {}
export class Unauthorized extends StoreError {}
export class Forbidden extends StoreError {}
export class NotFound extends StoreError {}
export class NotAllowed extends StoreError {}
export class KeyExists extends StoreError {}
export class TooManySiblings extends StoreError {}
export class AlreadyRunning extends StoreError {}
export class PreconditionFailed extends StoreError {}
export class TooLarge extends StoreError {}
export class UnsupportedMediaType extends StoreError {}
export class RateLimited extends StoreError {}
export class InternalError extends StoreError {}
export class Overloaded extends StoreError {}
export class Unavailable extends StoreError {}
/** @internal The connection ended before the reply to an admin request, which a host may still carry out. */
export class ConnectionLost extends Unavailable {
  override name = 'Unavailable'
}
export class QuorumUnavailable extends StoreError {}
export class Timeout extends StoreError {}
export class StorageFull extends StoreError {}
export class StorageFailed extends StoreError {}
export class CorruptRecord extends StoreError {}
/** The caller's signal aborted. `cause` is its reason. */
export class AbortError extends StoreError {
  // Programs test this name, so it has to survive their minifiers.
  override name = 'AbortError'
}

const classes: Readonly<Record<FaultCode, new (fault: Fault) => StoreError>> = Object.freeze({
  bad_request: BadRequest,
  unauthorized: Unauthorized,
  forbidden: Forbidden,
  not_found: NotFound,
  not_allowed: NotAllowed,
  key_exists: KeyExists,
  too_many_siblings: TooManySiblings,
  already_running: AlreadyRunning,
  precondition_failed: PreconditionFailed,
  too_large: TooLarge,
  unsupported_media_type: UnsupportedMediaType,
  rate_limited: RateLimited,
  internal: InternalError,
  overloaded: Overloaded,
  unavailable: Unavailable,
  quorum_unavailable: QuorumUnavailable,
  timeout: Timeout,
  storage_full: StorageFull,
  storage_failed: StorageFailed,
  corrupt_record: CorruptRecord,
  aborted: AbortError
})

/** An error of the fault's own class, or a plain `StoreError` if a later version sent an unknown code. */
export function errorOf(fault: Fault): StoreError {
  const Known = Object.hasOwn(classes, fault.code) ? classes[fault.code] : StoreError
  return fault.code === 'overloaded' ? withoutStack(fault) : new Known(fault)
}

/** In an overload most calls may end like this, and a stack trace would be half of their cost. It rarely shows the caller anyway. */
function withoutStack(fault: Fault): Overloaded {
  const { stackTraceLimit } = Error
  // This does not throw if the program has frozen `Error`.
  Reflect.set(Error, 'stackTraceLimit', 0)
  const error = new Overloaded(fault)
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  return error
}

export function shortageError(): StoreError {
  return errorOf(shortageFault)
}

/** Adds the id of the request to the error. */
export function identify(error: StoreError, requestId: string): void {
  const changed: { -readonly [P in 'fault']: Fault } = error
  changed.fault = { ...error.fault, requestId }
}

/** @param detail what is wrong with the argument, and what was expected */
export function badRequest(detail: string): BadRequest {
  return new BadRequest(fault('bad_request', detail))
}

export function isTemporaryError(error: unknown): error is StoreError {
  return error instanceof StoreError && isTemporary(error.code)
}

/** Throws the failure of a step that only prepares a write, so the call has changed nothing. */
export function asRefusal(error: unknown): never {
  if (!(error instanceof StoreError) || error.outcome === 'refused') throw error
  const detail =
    error.outcome === undefined ? error.message : `nothing was changed, since a preparatory write failed (${error.message})`
  throw errorOf({ ...error.fault, detail, outcome: 'refused' })
}
