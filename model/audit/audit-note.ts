/** `act`: a request that changes the cluster or a host, or tries to. `refusal`: credentials were missing, wrong or not enough. */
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
  /** Without secrets, and with long values cut. */
  readonly arguments: Readonly<Record<string, unknown>>
  /** `done`, or the code of the error. */
  readonly outcome: string
  /** Address of the client, without its port; null if it is unknown. */
  readonly address: string | null
  /** Where the client awaits replies, if the door does not know its address. The host replaces it by the address. */
  readonly inbox?: string | undefined
  /** What proved that the client may ask: `token`, `certificate`, or `none` if the cluster has no token. */
  readonly identity: 'token' | 'certificate' | 'none'
  /** Name of the user; null for the cluster's token, which belongs to no one in particular. */
  readonly user: string | null
  /** Equal entries since `firstMs` that this one stands for; missing if it is a single one. */
  readonly repeated?: number
  readonly firstMs?: number
}

/** Latest time that dates can have. */
const timeMsMax = 8.64e15

/** @returns undefined if an entry that was read from a file lacks members: the file may have been altered */
export function auditNoteOf(entry: Readonly<Record<string, unknown>>): AuditNote | undefined {
  const { atMs, firstMs = atMs, door, act, outcome, arguments: given } = entry
  const areTimes = [atMs, firstMs].every(time => typeof time === 'number' && Math.abs(time) <= timeMsMax)
  const areTexts = [door, act, outcome].every(text => typeof text === 'string')
  const isWhole = areTimes && areTexts && typeof given === 'object' && given !== null
  return isWhole ? (entry as unknown as AuditNote) : undefined
}

/** Which entries are wanted. */
export interface AuditQuery {
  /** Age of the oldest and newest entry, in milliseconds. */
  readonly oldestMs: number
  readonly newestMs: number
  /** '' for both. */
  readonly kind: AuditKind | ''
  /** Text that the entry contains, in any case; '' for all. */
  readonly text: string
  /** Most entries. The newest ones count. */
  readonly entriesMax: number
}

export interface AuditFound {
  /** Oldest first. */
  readonly entries: readonly AuditNote[]
  /** Whether older entries match as well. */
  readonly hasMore: boolean
}

/** Whether the files of an audit are unchanged. */
export interface AuditCheck {
  readonly entries: number
  /** What is wrong, in a sentence for each fault; empty if nothing is. */
  readonly faults: readonly string[]
}
