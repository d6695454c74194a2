import type { Test } from 'tap'
import type { Store } from '../../../api/client/store.ts'
import { backlogOf, pausedPosition } from './backlog.ts'

/**
 * Follows a bucket with each store alone, and with all of them as one group, until they close. A gap counts as a failure.
 * @returns a test whether the group and each single consumer have received these values
 */
export async function followTogether(
  stores: readonly Store[],
  bucket: string,
  failed: (text: string) => void
): Promise<(values: readonly unknown[]) => boolean> {
  const ofGroup = new Set<unknown>()
  const onGap = ({ why }: { readonly why: string }): void => failed(`feed: a gap: ${why}`)
  const consumers = stores.flatMap(store => [
    { feed: store.bucket(bucket).changes({ onGap }), received: new Set<unknown>() },
    { feed: store.bucket(bucket).changes({ group: 'together', onGap }), received: ofGroup }
  ])
  for (const { feed, received } of consumers) {
    await feed.ready()
    const follow = async (): Promise<void> => {
      for await (const { value } of feed) received.add(value)
    }
    follow().catch(error => failed(`feed: ${String(error)}`))
  }
  return values => consumers.every(({ received }) => values.every(value => value === undefined || received.has(value)))
}

/**
 * Saves a position and begins a group, both of which then pause. A key that exists already is deleted afterwards.
 * @returns a check that both go on without a gap, and get exactly the keys that were written since, with their last values
 */
export async function pauseConsumers(earlier: Store, bucket: string) {
  for (const key of ['unchanged', 'deleted']) await earlier.bucket(bucket).set(key, 1, { w: 3, timeoutMs: 30_000 })
  const since = await pausedPosition(earlier.bucket(bucket), 'paused')
  await earlier.bucket(bucket).delete('deleted', { timeoutMs: 30_000 })
  return async (t: Test, store: Store, written: ReadonlyMap<string, unknown>): Promise<void> => {
    const changed = { deleted: 'delete', ...Object.fromEntries(written) }
    for (const from of [{ since }, { group: 'paused' }]) {
      const backlog = await backlogOf(store.bucket(bucket), from, Object.keys(changed))
      t.strictSame(backlog, { gaps: [], changed }, `a paused ${'group' in from ? 'group' : 'position'}`)
    }
  }
}
