import type { Store } from '../../api/client/store.ts'

/**
 * Follows a bucket with each store alone, and with all of them as one group, until they close.
 * @returns a test whether the group and each single consumer have received these values
 */
export async function followTogether(
  stores: readonly Store[],
  bucket: string,
  failed: (text: string) => void
): Promise<(values: readonly unknown[]) => boolean> {
  const ofGroup = new Set<unknown>()
  const consumers = stores.flatMap(store => [
    { feed: store.bucket(bucket).changes(), received: new Set<unknown>() },
    { feed: store.bucket(bucket).changes({ group: 'together' }), received: ofGroup }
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
