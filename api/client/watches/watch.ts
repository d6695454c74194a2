import { queueMicrotask } from '../../../bus/real-time.ts'
import { textOfBytes } from '../../json-value.ts'
import type { AbortOptions } from '../../requests/abort.ts'
import type { StoreKey } from '../values/store-key.ts'

/** An accepted write, as its event describes it. */
export interface StoreEvent<K extends StoreKey = StoreKey> {
  readonly bucket: string
  /** Text if the key's bytes are UTF-8, otherwise the bytes. */
  readonly key: K
  readonly op: 'put' | 'delete'
  /** Content type of a put. */
  readonly contentType: string | undefined
  /** Context that covers the write and everything its writer had seen. */
  readonly context: string
  /** All other members of the event, under the names that they are sent with. */
  readonly fields: Readonly<Record<string, unknown>>
}

/**
 * Why events may be missing:
 * - `connection-lost`: the client's connection was closed.
 * - `server-silent`: the connection was open, but its server did not answer.
 * - `events-lost`: events of `hosts` did not arrive.
 * - `host-interrupted`: `hosts` had lost their own connection. A write that ended as indeterminate meanwhile may be stored
 * without an event.
 * - `host-silent`: `hosts`, which publish events, do not answer. Reported once, when the silence begins.
 */
export type GapReason = 'connection-lost' | 'server-silent' | 'events-lost' | 'host-interrupted' | 'host-silent'

/** An interruption. Afterwards, a program has to read the keys that it follows again. */
export interface WatchGap {
  readonly bucket: string
  /** Events of writes between these times may be missing. The times are from this client's clock. */
  readonly from: Date
  readonly to: Date
  readonly why: GapReason
  /** Hosts whose events may be missing; empty for all hosts. */
  readonly hosts: readonly string[]
}

/** The events of a bucket, for one loop. Created by `Bucket.watch`. */
export interface StoreWatch<K extends StoreKey = StoreKey> extends AsyncIterable<StoreEvent<K>>, AsyncDisposable {}

export interface WatchOptions extends AbortOptions {
  /** Most events that wait for the reader; default 10,000. */
  readonly eventsMax?: number | undefined
  /** Called once events are being received. Earlier writes are not reported. */
  readonly onReady?: (() => void) | undefined
  /** Called after each interruption, once events are being received again. */
  readonly onGap?: ((gap: WatchGap) => void) | undefined
}

/** As the client itself can watch. */
export interface WatchTerms extends WatchOptions {
  /**
   * In the bucket of locks: the name of the only lock whose releases are wanted. Hosts count events by bucket, so such a watch may
   * get one twice, and may miss one without a gap.
   */
  readonly lock?: string | undefined
}

export const watchEventsDefault = 10_000
export const watchEventsMax = 1_000_000

/** An event with its number from its publisher. */
export interface NumberedEvent {
  readonly event: StoreEvent
  /** '' if the event has no number because an earlier version published it. */
  readonly publisher: string
  readonly number: number
}

/**
 * Parses an event as hosts publish it: `{"bucket","key" or "key_base64","op","content_type","context","publisher","number"}`.
 * @returns undefined if it is not an event, or of a kind that only a later version knows
 */
export function eventOf(data: Uint8Array): NumberedEvent | undefined {
  let parsed: Readonly<Record<string, unknown>>
  try {
    parsed = JSON.parse(textOfBytes(data)) as Readonly<Record<string, unknown>>
  } catch {
    return undefined
  }
  const { bucket, key, key_base64: encoded, publisher, number, ...fields } = parsed ?? {}
  const { op, content_type: contentType, context } = fields
  if (typeof bucket !== 'string' || (op !== 'put' && op !== 'delete')) return undefined
  const shownKey =
    typeof key === 'string' ? key : typeof encoded === 'string' ? Uint8Array.from(Buffer.from(encoded, 'base64')) : undefined
  if (shownKey === undefined) return undefined
  const event: StoreEvent = {
    bucket,
    key: shownKey,
    op,
    contentType: typeof contentType === 'string' ? contentType : undefined,
    context: typeof context === 'string' ? context : '',
    fields
  }
  return typeof publisher === 'string' && Number.isSafeInteger(number) && (number as number) > 0
    ? { event, publisher, number: number as number }
    : { event, publisher: '', number: 0 }
}

/** An exception in a program's callback must not affect the client. */
export function callBack(callback: () => void): void {
  try {
    callback()
  } catch (thrown) {
    queueMicrotask(() => {
      throw thrown
    })
  }
}
