import type { Message } from '../../bus/bus.ts'
import { type BucketProperties, bucketSchema } from '../../model/bucket-properties.ts'
import type { Context } from '../../runtime/actor.ts'
import { propertiesOf } from '../ring/bucket-table.ts'
import type { ChangeList } from '../vnode/changes/change-list.ts'
import { noteKeyOf } from '../vnode/changes/list-keys.ts'
import type { ListerResources } from '../vnode/shared/store-resources.ts'
import type { LendRequest } from './list-protocol.ts'

/** The steps that the change lister sends to itself. */
export type ListerStep =
  /** Changes have been collected for long enough. */
  | { readonly kind: 'gathered' }
  /** A request has waited long enough. */
  | { readonly kind: 'due'; readonly id: number }
  /** Look for values that have expired. */
  | { readonly kind: 'expiries' }
  /** Compact, trim and drop lists. */
  | { readonly kind: 'upkeep' }
  /** Count further changes. */
  | { readonly kind: 'count' }
  /** Ask for the next notes of another list. */
  | { readonly kind: 'adopt'; readonly correlation: number }

export type ListerContext = Context<ListerStep | LendRequest, ListerResources>

/** If a step `waits` for the disk or the budget, its message comes again. */
export type Progress = 'done' | 'more' | 'waits'

/** @returns undefined until the thread knows the buckets */
export function servedProperties(bucket: string, { resources }: ListerContext): BucketProperties | undefined {
  const { news } = resources.shared.ring
  return news && propertiesOf(news.table, bucket, resources.settings.defaults)
}

export function retentionMsOf({ retention = bucketSchema.retention.default }: BucketProperties): number {
  return retention * 1_000
}

/** @returns true if the message comes again, once the notes after this number are prefetched */
export function waitsForNotes(
  list: ChangeList,
  after: number,
  notesMax: number,
  message: Message,
  context: ListerContext
): boolean {
  const { store, shared } = context.resources
  if (list.isRecent(after) || !shared.cold.wantsPrefetch(message)) return false
  store.prefetcher.fetchScan(shared.changes.partition, noteKeyOf(list.id, after), notesMax, context.hold(message))
  return true
}
