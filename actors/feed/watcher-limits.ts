import type { Fault } from '../../model/fault.ts'
import { excessFault } from '../../model/use-limits.ts'
import type { Context } from '../../runtime/actor.ts'
import { LimitNotes } from '../ring/limit-notes.ts'
import type { PullChanges } from './feed-protocol.ts'

/** How long a refused consumer should wait before it retries. Short, since another feed may close at any time. */
const retryAfterMs = 1_000

export interface OpenFeed {
  /** Starts with the feed's bucket, followed by NUL. */
  readonly prefix: string
  readonly client: string | undefined
}

/** Limits the number of feeds that a bucket or a client may have open. 0 means no limit. */
export class WatcherLimits {
  readonly #ofBuckets: LimitNotes
  readonly #ofClients: LimitNotes

  constructor({ metrics, log }: Pick<Context, 'metrics' | 'log'>) {
    this.#ofBuckets = new LimitNotes('bucket', metrics, log)
    this.#ofClients = new LimitNotes('client', metrics, log)
  }

  /** @returns why a client may not open another feed of a bucket; undefined if it may */
  excess(
    { bucket, client }: Pick<PullChanges, 'bucket' | 'client'>,
    max: { readonly ofBucket: number; readonly ofClient: number },
    open: readonly OpenFeed[],
    nowMs: number
  ): Fault | undefined {
    if (max.ofBucket > 0 && open.filter(({ prefix }) => prefix.startsWith(`${bucket}\0`)).length >= max.ofBucket) {
      this.#ofBuckets.refused('watchers', bucket, nowMs)
      return excessFault({ kind: 'watchers', limit: max.ofBucket, retryAfterMs }, `bucket ${bucket}`, 'its property watchers')
    }
    if (max.ofClient === 0 || client === undefined) return undefined
    if (open.filter(each => each.client === client).length < max.ofClient) return undefined
    this.#ofClients.refused('watchers', client, nowMs)
    const subject = client.startsWith('user ') ? `the ${client}` : 'one connection'
    return excessFault({ kind: 'watchers', limit: max.ofClient, retryAfterMs }, subject, 'limits.watchers')
  }
}
