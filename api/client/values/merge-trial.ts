import type { AbortOptions } from '../../requests/abort.ts'
import type { MergeCalls, MergeSource } from './merge-function.ts'
import type { StoreKey } from './store-key.ts'

/** The result of trying a merge function on the concurrent values of one key. */
export interface MergeTrial<T> {
  readonly key: StoreKey
  /** Newest first. */
  readonly values: readonly T[]
  /** Missing if the function failed. */
  readonly merged?: T
  /** Why the function is not ready for use. */
  readonly problem?: string
}

export interface TrialOptions extends AbortOptions {
  /** Only keys that begin with this text. */
  readonly prefix?: string | undefined
  /** Time limit for one call, in milliseconds; default 1,000. */
  readonly timeoutMs?: number | undefined
}

/** Number of keys that a trial reads at once. */
export const trialPageKeys = 128

export async function* pagesOf<I>(items: AsyncIterable<I>, pageMax: number): AsyncGenerator<readonly I[]> {
  let page: I[] = []
  for await (const item of items) {
    page.push(item)
    if (page.length < pageMax) continue
    yield page
    page = []
  }
  if (page.length > 0) yield page
}

/**
 * Calls a merge function several times for one key, and writes nothing.
 * @param bytesOf encodes a value as it would be stored; throws if it cannot be encoded
 */
export async function trialOf<T>(
  calls: MergeCalls,
  source: MergeSource<never>,
  key: StoreKey,
  values: readonly T[],
  timeoutMs: number,
  bytesOf: (value: T) => Uint8Array
): Promise<MergeTrial<T>> {
  const run = async (given: readonly T[]) => (await calls.call(source, given, timeoutMs)) as T
  try {
    const merged = await run(values)
    const bytes = Buffer.from(bytesOf(merged))
    const givesSameResult = async (given: readonly T[]) => bytes.equals(bytesOf(await run(given)))
    // If the result varied, clients would keep overwriting each other's results.
    if (!(await givesSameResult(values))) return { key, values, merged, problem: 'it returns a different value each time' }
    if (!(await givesSameResult(values.toReversed())))
      return { key, values, merged, problem: 'its result depends on the order of the values' }
    return { key, values, merged }
  } catch (error) {
    return { key, values, problem: error instanceof Error ? error.message : String(error) }
  }
}
