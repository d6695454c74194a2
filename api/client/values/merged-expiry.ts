import { limits } from '../../../model/limits.ts'
import type { Sibling } from '../../../model/versions/siblings.ts'
import type { Version } from './found.ts'
import type { Ttl } from '../operation-options.ts'

/**
 * How many values with different expiries a read leaves apart. Higher: a burst of puts reaches the key's limit sooner. Lower: more
 * values outlive their expiry in a merged one.
 */
export const apartMax = limits.siblingsMax / 8

const never = Number.POSITIVE_INFINITY

function expiryOf({ expiresMs }: Version<unknown>): number {
  return expiresMs ?? never
}

/** A merged value that was not written back, as its reader sees it. It lasts as long as the key. */
export function mergedVersion<T>(value: T, shown: readonly Version<T>[]): Version<T> {
  const { contentType, modifiedMs } = shown[0]!
  const expiresMs = Math.max(...shown.map(expiryOf))
  return { value, contentType, modifiedMs, ...(expiresMs === never ? {} : { expiresMs }) }
}

/**
 * The time to live with which a read writes a merged value back. One value has one expiry, so values that expire at different
 * times stay apart until there are too many. The merged value then expires with the last of them.
 * @param shown the merged values, newest first
 * @param stored all values of the record, also those that this program takes for expired
 * @returns undefined if the read must not write
 */
export function mergedTtl(shown: readonly Version<unknown>[], stored: readonly Sibling[], wallMs: number): Ttl | undefined {
  const firstMs = Math.min(...shown.map(expiryOf))
  const lastMs = Math.max(...shown.map(expiryOf))
  if (firstMs !== lastMs && shown.length <= apartMax) return undefined
  // The write also replaces hidden values. This program's clock may be ahead, so a host's stamp has to show that they have expired.
  const stampedMs = Math.max(...stored.map(({ modifiedMs }) => modifiedMs))
  if (stored.some(({ expiresMs }) => expiresMs > stampedMs && expiresMs < firstMs)) return undefined
  if (lastMs === never) return 0
  if (lastMs === expiryOf(shown[0]!)) return 'keep'
  return lastMs > wallMs ? Math.min((lastMs - wallMs) / 1_000, limits.ttlSecondsMax) : undefined
}
