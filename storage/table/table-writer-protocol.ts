import type { Fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import type { SealedSegment } from '../log/commit-log-owner.ts'
import type { Recount } from '../record-store.ts'

/** Requests to the table writer. The sender chooses the `id`, which is returned in each reply. */
export type TableWriterRequest =
  /** Moves a sealed segment to the table, then keeps its file as a spare or deletes it. */
  | { readonly kind: 'seal'; readonly id: number; readonly path: string; readonly bytes: number; readonly recycle: boolean }
  /** The answer to `damaged`: see `SealedSegment.copy`. */
  | { readonly kind: 'copy'; readonly id: number; readonly segment: Uint8Array }
  /** See `TableWriterPort.putBack`. There is no reply. */
  | {
      readonly kind: 'put-back'
      readonly path: string
      readonly bytes: number
      readonly segment: Uint8Array
      readonly isHandedOver: boolean
    }
  /** Moves the segments of a dead thread to the table, and deletes them. */
  | { readonly kind: 'recover'; readonly id: number; readonly thread: number }
  /** See `RecordStore.recount`. */
  | { readonly kind: 'recount'; readonly id: number; readonly partition: number }
  /** See `PartSweeper.sweep`. */
  | { readonly kind: 'sweep'; readonly id: number; readonly part: number }

export type TableWriterReply =
  /** The segment is durably in the table. `spare`: the file that may be reused. */
  | { readonly kind: 'applied'; readonly id: number; readonly spare: string | undefined }
  /** The segment's file is damaged. The table writer waits for a `copy`. */
  | { readonly kind: 'damaged'; readonly id: number }
  /** The attempt failed. It is retried until it succeeds. */
  | { readonly kind: 'stalled'; readonly id: number; readonly fault: Fault }
  | { readonly kind: 'recovered'; readonly id: number; readonly report: RecoveryReport }
  /** `after`: where the next step continues. */
  | { readonly kind: 'recounted'; readonly id: number; readonly outcome: Recount; readonly after: Key | undefined }
  | { readonly kind: 'swept'; readonly id: number; readonly isCached: boolean }

/**
 * What a compaction asks of each data thread, which sends the same message back when it is done.
 * - `empty-log`: move the writes so far to the table
 * - `renew`: end all snapshots of the table
 * - `reopen`: the table's root or only file was replaced; open the new one before any later reply is handled, and close the old one
 * - `reopen PART`: the same for a part
 */
export type StoreOrder = 'empty-log' | 'renew' | 'reopen' | `reopen ${number}`

/** Tells a data thread to refuse all writes with this fault, since the host's files are not in place. Without one, writes resume. */
export interface Halt {
  readonly kind: 'halt'
  readonly fault: Fault | undefined
}

/** What recovery found in the remaining segments. */
export interface RecoveryReport {
  readonly segments: number
  readonly batches: number
  readonly entries: number
  /** Segments whose end was left out, since it is incomplete and not known to have been flushed. */
  readonly tornTails: number
  /** Where flushed writes are lost: the file and the position. */
  readonly damage: readonly string[]
}

/** A data thread's connection to the table writer. */
export interface TableWriterPort {
  /** @param onResult called with a fault after each failed attempt, and without one once the segment is in the table */
  seal(segment: SealedSegment, recycle: boolean, onResult: (fault: Fault | undefined, spare: string | undefined) => void): void
  /**
   * Leaves a copy of a segment, in case its file is gone or damaged. For a thread that ends while the table is stalled.
   * @param isHandedOver whether `seal` was called for it
   */
  putBack?(segment: SealedSegment, isHandedOver: boolean): void
  /** @param obey returns undefined if it cannot obey yet. It is then called again, and all later replies wait for it */
  onOrder?(obey: (order: StoreOrder) => Promise<void> | undefined): void
  onHalt?(halt: (why: Fault | undefined) => void): void
  recount(partition: number, done: (outcome: Recount, after: Key | undefined) => void): void
  sweep?(part: number): Promise<boolean>
}

/** Connection to the table writer for the supervisor of the data threads. */
export interface TableWriterClient extends TableWriterPort {
  /**
   * Moves the segments of a dead thread to the table. Call it after the thread's exit, and before its replacement opens its
   * store.
   * @param stalled called after each failed attempt; attempts continue until one succeeds
   */
  recover(thread: number, stalled?: (fault: Fault) => void): Promise<RecoveryReport>
}

/** The required methods of a MessagePort (of node:worker_threads). */
export interface MessageTransport {
  postMessage(message: unknown): void
  on(event: 'message', listener: (message: any) => void): unknown
}

/** Pause before a store is again given an order that it could not obey. */
const orderRetryMs = 100

/** @param take returns false if the item, and all after it, must wait */
function retriedInOrder<T>(take: (item: T) => boolean): (item: T) => void {
  const queue: T[] = []
  const drain = (): void => {
    while (queue.length > 0 && take(queue[0]!)) queue.shift()
    if (queue.length > 0) setTimeout(drain, orderRetryMs).unref()
  }
  return item => {
    if (queue.push(item) === 1) drain()
  }
}

/** Connects through `port`, whose other end belongs to the table writer. */
export function connectTableWriter(port: MessageTransport): TableWriterClient {
  const waiting = new Map<number, (reply: TableWriterReply) => void>()
  let ids = 0
  let obey: (order: StoreOrder) => Promise<void> | undefined = () => Promise.resolve()
  let halt: ((why: Fault | undefined) => void) | undefined
  const take = (reply: TableWriterReply | StoreOrder): boolean => {
    if (typeof reply === 'string') return obey(reply)?.then(() => port.postMessage(reply)) !== undefined
    const onResult = waiting.get(reply.id)
    if (reply.kind !== 'stalled' && reply.kind !== 'damaged') waiting.delete(reply.id)
    onResult?.(reply)
    return true
  }
  const takeInOrder = retriedInOrder(take)
  port.on('message', (reply: TableWriterReply | StoreOrder | Halt) => {
    if (typeof reply === 'string') takeInOrder(reply)
    else if (reply.kind === 'halt') halt?.(reply.fault)
    // These repeat without limit, and do not depend on which table is open.
    else if (reply.kind === 'stalled') take(reply)
    else takeInOrder(reply)
  })
  return {
    seal(segment, recycle, onResult) {
      const id = ++ids
      waiting.set(id, reply => {
        if (reply.kind === 'stalled') onResult(reply.fault, undefined)
        else if (reply.kind === 'applied') onResult(undefined, reply.spare)
        else if (reply.kind === 'damaged')
          port.postMessage({ kind: 'copy', id, segment: segment.copy() } satisfies TableWriterRequest)
      })
      const request: TableWriterRequest = { kind: 'seal', id, path: segment.path, bytes: segment.bytes, recycle }
      port.postMessage(request)
    },
    putBack({ path, bytes, copy }, isHandedOver) {
      port.postMessage({ kind: 'put-back', path, bytes, segment: copy(), isHandedOver } satisfies TableWriterRequest)
    },
    onOrder(given) {
      obey = given
    },
    onHalt(given) {
      halt = given
    },
    recount(partition, done) {
      const id = ++ids
      waiting.set(id, reply => reply.kind === 'recounted' && done(reply.outcome, reply.after))
      port.postMessage({ kind: 'recount', id, partition } satisfies TableWriterRequest)
    },
    sweep(part) {
      const id = ++ids
      return new Promise(resolve => {
        waiting.set(id, reply => resolve(reply.kind === 'swept' && reply.isCached))
        port.postMessage({ kind: 'sweep', id, part } satisfies TableWriterRequest)
      })
    },
    recover(thread, stalled) {
      const id = ++ids
      return new Promise(resolve => {
        waiting.set(id, reply => {
          if (reply.kind === 'stalled') stalled?.(reply.fault)
          else if (reply.kind === 'recovered') resolve(reply.report)
        })
        const request: TableWriterRequest = { kind: 'recover', id, thread }
        port.postMessage(request)
      })
    }
  }
}
