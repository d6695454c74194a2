import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { Store } from '../../../api/client/store.ts'
import { wireOfAll, wireOfGroupsAndRanges, wireOfOrderedKeys } from '../../../model/wire-version.ts'

const timeoutMs = 30_000
const keys = Array.from({ length: 30 }, (_, at) => `k${10 + at}`)

/** Both clients list in short pages, each of which any host may answer. @param wire the version that the cluster uses */
export async function checkListings(t: Test, stores: readonly [present: Store, earlier: Store], wire: number): Promise<void> {
  await until('the client knows the releases', () => wireOfAll(stores[0].ring!.hosts) === wire, 60_000)
  const name = `listed-${wire}`
  const bucket = stores[0].bucket<string>(name)
  await Promise.all(['j', ...keys, 'l'].map(key => bucket.put(key, key, { w: 3, timeoutMs })))
  const options = { prefix: 'k', pageSize: 4, timeoutMs }
  const valuesOf = async (entries: AsyncIterable<{ readonly value: string }>): Promise<string[]> => {
    const values: string[] = []
    for await (const { value } of entries) values.push(value)
    return wire < wireOfOrderedKeys ? values.sort() : values
  }
  for (const store of stores) t.same(await valuesOf(store.bucket<string>(name).entries(options)), keys)
  t.same(await valuesOf(bucket.entries({ consistency: 'quorum', ...options })), keys)
  const reversed = valuesOf(bucket.entries({ reverse: true, ...options }))
  if (wire < wireOfGroupsAndRanges) await t.rejects(reversed, /upgrade all hosts first/)
  else t.same(await reversed, keys.toReversed())
  const paired: string[] = []
  for (let cursor: string | null = ''; cursor !== null; ) {
    const request: Record<string, unknown> = { bucket: name, prefix: 'k', values: true, limit: 4, cursor }
    const page = (await stores[1].admin('keys', request, timeoutMs)) as { pairs?: readonly object[]; cursor: string | null }
    paired.push(...page.pairs!.map(pair => (pair as { value: string }).value))
    cursor = page.cursor
  }
  t.same(wire < wireOfGroupsAndRanges ? paired.sort() : paired, keys)
}
