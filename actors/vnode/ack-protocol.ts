import type { Ref } from '../../bus/bus.ts'
import type { CausalContext } from '../../model/causal-context.ts'
import type { strength } from '../../model/quorum.ts'

/** Handled by a client that counts the acknowledgements of its put: this owner has stored the write, as durably as requested. */
export interface Acked {
  readonly kind: 'acked'
  /** Index of the owner in the coordinator's list. */
  readonly slot: number
}

/** Handled by the same client: sent for the owner that minted the write. It says how many acknowledgements to expect. */
export interface Coordinated {
  readonly kind: 'coordinated'
  readonly slot: number
  /** Number of owners that must store the write. */
  readonly needed: number
  /** Number of owners that were sent the write, all of them primaries. */
  readonly asked: number
  readonly strength: ReturnType<typeof strength>
  readonly epoch: string
  /** Covers what the writer had seen and its own write. */
  readonly context: CausalContext
  /** As in `Written`. */
  readonly digest?: number | undefined
}

/** Part of a `replicate`: the client to acknowledge to, besides the coordinator. */
export interface DirectAck {
  readonly client: Ref<Acked>
  readonly slot: number
  /** Epoch of the ring that determined the owners. If the ring has changed, acknowledgements cannot be counted together. */
  readonly epoch: string
}

/** Handled by the coordinator: replicas that have already acknowledged to clients. Sent in batches. */
export interface StoredList {
  readonly kind: 'stored-list'
  /** Flat pairs: correlation id, and the age of the acknowledgement in microseconds. */
  readonly acks: readonly number[]
}
