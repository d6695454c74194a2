/**
 * The registry of operating errors. Each code has a heading in `docs/errors.md`; a test keeps the two equal.
 * A fault is a value: it travels in replies, through every door, with its figures.
 */
export interface FaultFigures {
  /** Replies that the request needed. */
  readonly needed?: number
  /** Replies received before the request gave up. */
  readonly answered?: number
  /** The limit that was exceeded, in the unit that `detail` names. */
  readonly limit?: number
  /** The value that exceeded `limit`. */
  readonly size?: number
  /** Milliseconds after which the client may retry; an earlier retry is refused again. */
  readonly retryAfterMs?: number
  /** For a failed precondition: the ETag of the current value; absent if there is none. */
  readonly etag?: string
  /** State of the write: `indeterminate` if some replica may hold it. */
  readonly outcome?: 'refused' | 'indeterminate'
  /** Names the request in logs and in `carillon slow`. */
  readonly requestId?: string
  /**
   * The key is in a consistent bucket, whose owners vote, so the request has to go to the first owner. Only hosts and clients see
   * this.
   */
  readonly takesVotes?: boolean
  /** Set if a write was refused only for its age, so that a sender with time left can retry at once. */
  readonly isLate?: boolean
}

export interface Fault extends FaultFigures {
  readonly code: FaultCode
  /** What happened, where, and what to do about it; meant for people. */
  readonly detail: string
}

export type FaultCode = keyof typeof faultStatus

/** HTTP status of each code; the NATS door sends the same number in `Nats-Service-Error-Code`. */
export const faultStatus = Object.freeze({
  bad_request: 400,
  unauthorized: 401,
  forbidden: 403,
  not_found: 404,
  not_allowed: 405,
  key_exists: 409,
  too_many_siblings: 409,
  already_running: 409,
  precondition_failed: 412,
  too_large: 413,
  unsupported_media_type: 415,
  rate_limited: 429,
  internal: 500,
  overloaded: 503,
  unavailable: 503,
  quorum_unavailable: 503,
  timeout: 504,
  storage_full: 507,
  storage_failed: 500,
  corrupt_record: 500,
  /** Only the TypeScript client gives it. */
  aborted: 499
} as const)

export function fault(code: FaultCode, detail: string, figures?: FaultFigures): Fault {
  return figures === undefined ? { code, detail } : { code, detail, ...figures }
}

const temporaryCodes: ReadonlySet<FaultCode> = new Set<FaultCode>([
  'rate_limited',
  'overloaded',
  'unavailable',
  'quorum_unavailable',
  'timeout'
])
const finalCodes: ReadonlySet<FaultCode> = new Set<FaultCode>(['bad_request', 'unauthorized', 'forbidden', 'too_large'])

/** Whether the failure usually ends by itself. Work that has an end, such as a listing or a backup, retries only these. */
export function isTemporary(code: FaultCode): boolean {
  return temporaryCodes.has(code)
}

/**
 * Whether every host would refuse the request, however often it is sent. Work that goes on, such as a feed, a lock or a worker,
 * retries all other failures: it outlasts a full disk, too.
 */
export function isFinal(code: FaultCode): boolean {
  return finalCodes.has(code)
}

/** Failures of the cluster, which an operator may have to look into. Refusals for overload are left out: there are too many. */
const troubles: ReadonlySet<FaultCode> = new Set<FaultCode>([
  'timeout',
  'unavailable',
  'quorum_unavailable',
  'storage_full',
  'storage_failed',
  'corrupt_record',
  'internal'
])

/** Whether hosts keep requests that failed with this code, so that they can be looked up by their id. */
export function isTrouble(code: FaultCode): boolean {
  return troubles.has(code)
}

/** HTTP status of a fault. A host of a later version may send a code that this one does not know. */
export function statusOf({ code }: Fault): number {
  return Object.hasOwn(faultStatus, code) ? faultStatus[code] : 500
}

export function isFault(value: unknown): value is Fault {
  return (
    typeof value === 'object' &&
    value !== null &&
    'code' in value &&
    typeof value.code === 'string' &&
    Object.hasOwn(faultStatus, value.code) &&
    'detail' in value
  )
}

/** The detail of the fault for a call that a close has ended, or that follows it. */
export const closedDetail = 'the client is closed'
