/** Formats a number of up to 999 million in at most five characters. Null becomes a dash. */
export function rateText(value: number | null): string {
  if (value === null) return '–'
  if (value > 0 && value < 9.95) return value.toFixed(1)
  for (const [unit, size] of [
    ['M', 1e6],
    ['k', 1e3]
  ] as const)
    if (value >= 10 * size) return `${value < 99.95 * size ? (value / size).toFixed(1) : Math.round(value / size)}${unit}`
  return `${Math.round(value)}`
}
