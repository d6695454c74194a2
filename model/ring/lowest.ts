/** Up to this many numbers are sorted directly instead of being partitioned further. */
const sortedAtOnce = 64

/**
 * Moves the lowest `count` numbers to the front, in ascending order; the others follow in any order. If `count` is small, this
 * costs little more than reading each number twice.
 * @param numbers none of them NaN
 * @param count 0 ≤ count ≤ numbers.length
 * @see Hoare: Algorithm 65, Find (1961)
 */
export function sortLowest(numbers: Float64Array, count: number): void {
  // Numbers before `first` are among the lowest. Those after `last` are not needed to find the lowest.
  let first = 0
  let last = numbers.length - 1
  while (last - first > sortedAtOnce && last >= count) {
    const pivot = medianOf(numbers[first]!, numbers[(first + last) >>> 1]!, numbers[last]!)
    let low = first
    let high = last
    while (low <= high) {
      while (numbers[low]! < pivot) low++
      while (numbers[high]! > pivot) high--
      if (low > high) break
      const other = numbers[low]!
      numbers[low++] = numbers[high]!
      numbers[high--] = other
    }
    if (count < low) last = low - 1
    else first = low
  }
  numbers.subarray(0, first).sort()
  numbers.subarray(first, last + 1).sort()
}

function medianOf(a: number, b: number, c: number): number {
  return Math.max(Math.min(a, b), Math.min(Math.max(a, b), c))
}
