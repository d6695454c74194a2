import type { Ref } from '../../../bus/bus.ts'
import type { FaultCode } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'

/** One step of a request, as its coordinator saw it. */
export interface RequestSpan {
  /**
   * Where the time was spent:
   * - `door`: at the client and the door, and in earlier attempts
   * - `queue`: in the coordinator's mailbox
   * - `turn`: waiting for a read that is shared with other requests
   * - `read`: reading a replica
   * - `write`: until the version is created or, on other hosts, stored
   * - `flush`: until this host has stored the version
   * - `datacenter`: waiting for a quorum of another datacenter
   */
  readonly step: 'door' | 'queue' | 'turn' | 'read' | 'write' | 'flush' | 'datacenter'
  /** Name of the host, or of the other datacenter; `client` for the door of a TypeScript client. */
  readonly host: string
  /** `joining`: the host will own the key once the ring has changed. null if the step belongs to no replica. */
  readonly role: 'primary' | 'fallback' | 'joining' | null
  /** When the step started, in milliseconds after the client sent the request. */
  readonly startMs: number
  /** Duration of the step; null if it had not ended when the request was last inspected. */
  readonly ms: number | null
  /** Whether the replica was asked because others were slow. */
  readonly isHedge: boolean
  /** Why the step failed; '' if it did not. */
  readonly trouble: string
}

/** A request that was slow or failed. */
export interface SlowRequest {
  readonly id: string
  readonly operation: 'get' | 'put' | 'delete'
  readonly key: Key
  /** Address of the door, or `client`. */
  readonly from: string
  /** When the client sent the request, in milliseconds since 1970. */
  readonly atMs: number
  /** Time until the reply, in milliseconds. */
  readonly ms: number
  /** Why the request failed; undefined if it did not. */
  readonly code: FaultCode | undefined
  readonly detail: string
  /** The steps of the request, ordered by start time. */
  readonly spans: readonly RequestSpan[]
}

export type SlowOrder = 'latest' | 'slowest'

/** Handled by the coordinator: lists slow and failed requests. The reply is `slow-listed`. Earlier releases do not answer. */
export interface ListSlow {
  readonly kind: 'list-slow'
  readonly order: SlowOrder
  readonly requestsMax: number
  /** Lists only the request with this id; '' lists all. */
  readonly id: string
  readonly replyTo: Ref<SlowListed>
}

export interface SlowListed {
  readonly kind: 'slow-listed'
  /** Requests that take at least this many milliseconds are kept; 0 if none are kept. */
  readonly fromMs: number
  readonly requests: readonly SlowRequest[]
}
