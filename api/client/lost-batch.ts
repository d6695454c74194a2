import type { ThreadAddress } from '../../bus/bus.ts'
import type { Request } from './request.ts'
import type { Coordinator } from './routes.ts'

/** Requests in flight to a thread that one of the client's batches did not reach. */
export interface LostBatch {
  /** Requests to an actor of that thread. */
  readonly asks: readonly Request[]
  /** Gets that ask owners directly, one of which is on that thread. */
  readonly direct: readonly Request[]
  /** Requests to its coordinator that certainly had no effect: gets, and writes that were in the batch. */
  readonly lost: readonly Request[]
  /** Writes to its coordinator that left in another batch, which may have arrived. */
  readonly doubtful: readonly Request[]
}

/** @param flush number of the flush that carried the batch; undefined if unknown */
export function lostBatchOf(
  inFlight: Iterable<Request>,
  thread: ThreadAddress,
  coordinator: Coordinator | undefined,
  flush: number | undefined
): LostBatch {
  const asks: Request[] = []
  const direct: Request[] = []
  const lost: Request[] = []
  const doubtful: Request[] = []
  for (const request of inFlight) {
    if (request.to !== undefined) {
      if (request.to.address.startsWith(`${thread}.`)) asks.push(request)
    } else if (coordinator === undefined) {
      continue
    } else if (request.direct !== undefined) {
      if (request.direct.owners.includes(coordinator)) direct.push(request)
    } else if (request.coordinator === coordinator) {
      const isLost = !request.isWrite || request.flush === flush
      if (isLost) lost.push(request)
      else doubtful.push(request)
    }
  }
  return { asks, direct, lost, doubtful }
}
