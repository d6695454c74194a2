/** A 32-bit number as 8 hex digits: the form in which uids and hashes are shown. */
export function hexWord(word: number): string {
  return (word >>> 0).toString(16).padStart(8, '0')
}

const hexPairs: readonly string[] = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'))
const twoTo32 = 2 ** 32

/** Faster than `number.toString(16)`, which takes a microsecond. @param number 0 ≤ number < 2^53 */
export function hexOf(number: number): string {
  const high = Math.floor(number / twoTo32)
  const low = number >>> 0
  if (high === 0) return low.toString(16)
  return (
    high.toString(16) +
    hexPairs[low >>> 24]! +
    hexPairs[(low >>> 16) & 0xff]! +
    hexPairs[(low >>> 8) & 0xff]! +
    hexPairs[low & 0xff]!
  )
}
