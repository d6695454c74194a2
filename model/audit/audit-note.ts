/**
 * `act`: a request that changes the cluster or a host, or tries to.
 * `refusal`: credentials were missing, wrong or insufficient.
 */
export type AuditKind = 'act' | 'refusal'

/** One entry of a host's audit. Plain values, so that it can be sent and written as JSON. */
export interface AuditNote {
  readonly kind: AuditKind
  /** Milliseconds since 1970. */
  readonly atMs: number
  /** Where the request arrived: `http`, `nats`, `monitor`, `link` (direct links) or `route` (other hosts). */
  readonly door: string
  /** What was asked for: `POST /api/v1/plan/commit`, or the name of a request over NATS. */
  readonly act: string
  /** The request's arguments, with secrets removed and long values truncated. */
  readonly arguments: Readonly<Record<string, unknown>>
  /** `done`, or the code of the error. */
  readonly outcome: string
  /** Address of the client, without its port; null if it is unknown. */
  readonly address: string | null
  /** Where the client awaits replies. Set if the door does not know the address; the host replaces it with the address. */
  readonly inbox?: string | undefined
  /** How the client authenticated: `token`, `certificate`, or `none` if the cluster has no token. */
  readonly identity: 'token' | 'certificate' | 'none'
  /** Name of the user; null for the cluster's token, which belongs to no one in particular. */
  readonly user: string | null
  /** Number of identical entries since `firstMs` that this entry stands for; missing for a single entry. */
  readonly repeated?: number
  readonly firstMs?: number
}

/** The latest time that a `Date` can represent. */
const timeMsMax = 8.64e15

/** @returns undefined if an entry read from a file lacks required members, which can happen if the file was altered */
export function auditNoteOf(entry: Readonly<Record<string, unknown>>): AuditNote | undefined {
  const { atMs, firstMs = atMs, door, act, outcome, arguments: given } = entry
  const areTimes = [atMs, firstMs].every(time => typeof time === 'number' && Math.abs(time) <= timeMsMax)
  const areTexts = [door, act, outcome].every(text => typeof text === 'string')
  const isValid = areTimes && areTexts && typeof given === 'object' && given !== null
  return isValid ? (entry as unknown as AuditNote) : undefined
}

/** Which entries are wanted. */
export interface AuditQuery {
  /** Maximum and minimum age of an entry, in milliseconds. */
  readonly oldestMs: number
  readonly newestMs: number
  /** '' matches both kinds. */
  readonly kind: AuditKind | ''
  /** Text that the entry must contain, ignoring case; '' matches all entries. */
  readonly text: string
  /** Maximum number of entries. The newest are returned. */
  readonly entriesMax: number
}

export interface AuditFound {
  /** Oldest first. */
  readonly entries: readonly AuditNote[]
  /** Whether older entries match as well. */
  readonly hasMore: boolean
}

/** The result of checking that the audit files have not been altered. */
export interface AuditCheck {
  readonly entries: number
  /** One sentence for each problem found; empty if there are none. */
  readonly faults: readonly string[]
}
