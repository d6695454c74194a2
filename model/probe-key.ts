import { isGroupKey, type Key, keyInPartition } from './key.ts'

/**
 * Keys that hosts read and write to check that requests are answered: `NUL t`, `g` or `p`, then a number. They are system keys
 * (`systemKeysEnd`), so listings, Merkle trees, exports, backups and counts skip them. No application can use them, because a
 * bucket name has at least one character. A reserved bucket would need an exception in each of those places, and could already
 * hold data from an older release.
 *
 * At most one key per partition is written, and each write replaces the record instead of merging with it, so probes do not
 * accumulate data. Keys that are read are never written, so that no read triggers read repair.
 */
const probesBegin = '\0t'

export function isProbeKey(key: Key): boolean {
  return key.charCodeAt(0) === 0 && key.startsWith(probesBegin)
}

/** Whether hosts use the key for themselves. Such requests are exempt from users' limits, and cause no events. */
export function isInternalKey(key: Key): boolean {
  return isProbeKey(key) || isGroupKey(key)
}

/** The probe key that lies in `partition`. */
export function probeKeyOf(operation: 'get' | 'put', partition: number, partitions: number): Key {
  return keyInPartition(`${probesBegin}${operation.charAt(0)}`, partition, partitions)
}
