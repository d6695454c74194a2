import type { doorNames } from './peer-names.ts'

export type Door = (typeof doorNames)[number]

/** Operation that a row of the report measures. `request` is a NATS request and its reply, the yardstick for latencies. */
export type RowOperation = 'put' | 'get' | 'mixed' | 'request'

/** Guarantees of this store's operations that the performance targets depend on. */
export interface Guarantees {
  readonly replicas: number
  /** Replicas that a get waits for. */
  readonly r: number
  /** Replicas that a put waits for. */
  readonly w: number
  readonly durability: 'flushed' | 'committed'
}

/** One way to use a system, such as a kind of connection or a setting of its operations. */
export interface TargetMode {
  /** Name in the report, next to that of the system; '' for the usual mode. */
  readonly name: string
  /** For this store, the door. For a peer, `http` if the mode uses HTTP, to be compared with that door; otherwise absent. */
  readonly door?: Door | undefined
  /** Guarantees of its operations, as text for the report: 'W=2, flushed'. */
  readonly promise: string
  /** The guarantees in structured form. Only for this store; undefined if unknown. */
  readonly promised?: Guarantees | undefined
  /** Store a value. The report counts errors by their `code`. */
  readonly put?: (key: string, value: Uint8Array) => Promise<unknown>
  /** Read a value. Resolves to undefined if the key has none. */
  readonly get?: (key: string) => Promise<unknown>
  /** Send a request and wait for the reply. Measured only with one operation in flight. */
  readonly request?: (value: Uint8Array) => Promise<unknown>
}

/** A system that is measured: this store or a peer. */
export interface Target {
  /** Name in the report. */
  readonly name: string
  /** '' if unknown. */
  readonly version: string
  /** How its guarantees differ from this store's, as a sentence without its subject; '' if they do not. */
  readonly less: string
  /** All modes, the usual one first. */
  readonly modes: readonly TargetMode[]
  /** Store the initial value of a key, and replace any that an earlier run left. Absent if the system stores nothing. */
  readonly prepare?: (key: string, value: Uint8Array) => Promise<unknown>
  /** Processes on this machine whose CPU time counts, in addition to the benchmark's own. */
  processes(): Promise<readonly TargetProcess[]>
  close(): Promise<void>
}

export interface TargetProcess {
  readonly pid: number
  /** `hosts` and `nats` are the processes of this store, `peer` any process of another system. */
  readonly role: 'hosts' | 'nats' | 'peer'
}

/** What a system has to prepare for when it is opened. */
export interface TargetSetting {
  /** Number of keys that will be stored. */
  readonly keys: number
  readonly valueBytes: number
  /** The doors at which this store is measured; a peer offers the comparable modes. Default: the client. */
  readonly doors?: readonly Door[] | undefined
  /** Interrupts the start of the system, which then rejects. */
  readonly signal?: AbortSignal | undefined
}

/** Starts a system and connects to it. @throws {PeerMissing} a program is not installed */
export type OpenTarget = (setting: TargetSetting) => Promise<Target>

/** A peer that could not be measured. */
export interface SkippedPeer {
  readonly peer: string
  readonly reason: string
  /** True if the peer is installed but failed, false if it is not installed. */
  readonly is_failure: boolean
}

/** A program of a peer is not installed. The message says how to install it. */
export class PeerMissing extends Error {
  constructor(text: string) {
    super(text)
    this.name = 'PeerMissing'
  }
}

/** A failed operation. The report counts failures by `code`. */
export class OperationFailure extends Error {
  readonly code: string

  constructor(code: string, text: string) {
    super(text)
    this.name = 'OperationFailure'
    this.code = code
  }
}

/** How long the benchmark's own NATS and HTTP clients wait for a reply. */
export const replyMsMax = 5_000

/** A reply over NATS or HTTP. */
export interface Reply {
  /** The status line and the headers; '' if there are none. */
  readonly head: string
  readonly data: Buffer
}

/** The bytes as text, with one character for each. */
export function textOf(bytes: Uint8Array): string {
  return bytes.length === 0 ? '' : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')
}

const doorTexts: Readonly<Record<Door, string>> = { client: '', nats: ' over NATS', thread: ' at a thread', http: ' over HTTP' }

/** Name of a system at one of its doors, for people. */
export function atDoor(system: string, door: Door = 'client'): string {
  return system + doorTexts[door]
}
