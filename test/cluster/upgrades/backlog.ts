import { randomUUID } from 'node:crypto'
import type { Bucket } from '../../../api/client/bucket.ts'

/** What a consumer got after a pause. */
export interface Backlog {
  /** The reason of each gap. */
  readonly gaps: readonly string[]
  /** The last change of each key: its value, `delete` or `expire`. */
  readonly changed: Readonly<Record<string, unknown>>
}

const timeoutMs = 30_000
const lastPrefix = 'last-'

/** Begins a group and a single feed, and ends both. @returns the position of the single one */
export async function pausedPosition(bucket: Bucket, group: string): Promise<string> {
  await using member = bucket.changes({ group })
  await using single = bucket.changes()
  await Promise.all([member.ready(), single.ready()])
  return single.position
}

/**
 * Reads until the expected keys have come, and then up to a new write, so that surplus changes show as well. If a key does not come
 * in time, the result lacks it.
 */
export async function backlogOf(
  bucket: Bucket,
  from: { readonly since: string } | { readonly group: string },
  expected: readonly string[]
): Promise<Backlog> {
  const gaps: string[] = []
  const changed: Record<string, unknown> = {}
  const missing = new Set(expected)
  const last = `${lastPrefix}${randomUUID()}`
  const signal = AbortSignal.timeout(timeoutMs)
  const feed = bucket.changes({ signal, onGap: ({ why }) => gaps.push(why), ...from })
  try {
    for await (const { key, op, value } of feed) {
      feed.confirm()
      if (key === last) break
      if (!String(key).startsWith(lastPrefix)) changed[String(key)] = op === 'put' ? value : op
      if (missing.delete(String(key)) && missing.size === 0) await bucket.set(last, 1, { timeoutMs })
    }
  } catch (error) {
    if (!signal.aborted) throw error
  }
  return { gaps, changed }
}
