import type { Address, Message } from '../../bus/bus.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import type { RingView } from '../ring/ring-view.ts'

/** What a feed needs from its host. */
export interface FeedPorts {
  /** `now` is monotonic and `wallMs` counts from 1970, both in milliseconds. */
  now(): number
  wallMs(): number
  view(): RingView
  /** The cluster and bucket that positions belong to: see `encodePosition`. */
  placeOf(bucket: string): string
  propertiesOf(bucket: string): BucketProperties
  /** The values of n that the bucket uses, highest first: more than one while its n changes. */
  replicaCountsOf(bucket: string): readonly number[]
  /**
   * Sends a request to an actor. `replyTo` is added.
   * @param answered called once with the reply, or with undefined if none arrived in time
   */
  ask<R extends Message>(to: Address, request: Message, timeoutMs: number, answered: (reply: R | undefined) => void): void
  after(delayMs: number, run: () => void): void
  /** Bytes that one feed may use to remember what it has delivered. */
  memoryBytes(): number
  readonly figures: FeedFigures
}

export interface FeedFigures {
  readonly delivered: { add(by?: number): void }
  /** Counts the records that the feed had to read, because no replica sent them in time. */
  readonly read: { add(by?: number): void }
  readonly gaps: { add(by?: number): void }
}
