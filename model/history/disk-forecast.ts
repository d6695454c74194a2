/** Minimum length of the history. In a shorter one, a file that is written once would look like steady growth. */
const secondsMin = 600

/**
 * Estimates by linear regression how long the disk will take to fill up. Infinity if usage is not growing.
 * @param times in seconds, ascending
 * @param used bytes in use at these times
 */
export function secondsUntilFull(times: readonly number[], used: readonly number[], bytes: number): number {
  const last = times.length - 1
  if (last < 1 || times[last]! - times[0]! < secondsMin) return Number.POSITIVE_INFINITY
  const meanOf = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length
  const [meanTime, meanUsed] = [meanOf(times), meanOf(used)]
  let covariance = 0
  let variance = 0
  for (const [at, time] of times.entries()) {
    covariance += (time - meanTime) * (used[at]! - meanUsed)
    variance += (time - meanTime) ** 2
  }
  const bytesPerSecond = covariance / variance
  return bytesPerSecond > 0 ? Math.max(0, bytes - used[last]!) / bytesPerSecond : Number.POSITIVE_INFINITY
}
