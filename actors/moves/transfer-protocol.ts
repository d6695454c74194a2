import type { Ref } from '../../bus/bus.ts'

/** Handled by the transfer agent of a host: `HOST.system.transfer-agent`. */
export type TransferQuestion =
  /** Asks for the progress of the transfers to this host. The reply is `transfer`. */
  { readonly kind: 'describe-transfer'; readonly replyTo: Ref<TransferStatus> }

/** Reply to `describe-transfer`. */
export interface TransferStatus {
  readonly kind: 'transfer'
  /** The future ring of the current or last transfer, see `arrivalOf`; '' if there was none since the start. */
  readonly arrival: string
  /** Number of transfers left, counted by partition and source. */
  readonly runs: number
  /** Records fetched for this ring. */
  readonly pairs: number
  readonly bytes: number
  /** Speed of the last transfer, without the time in which it was held up; 0 if none was measured. */
  readonly bytesPerSecond: number
  /** Partitions that were fetched from at least one source. Hosts of an earlier release do not report them. */
  readonly copied?: readonly number[]
}
