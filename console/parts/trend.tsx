/** Width of one bar with its gap, and height of the highest bar, in SVG units. */
const step = 2
const height = 24

/** Bars for equal periods, oldest first. The surrounding table has the figures. */
export function Trend({ values, title }: { readonly values: readonly number[]; readonly title: string }) {
  const highest = Math.max(...values, 1)
  return (
    <svg class="trend" viewBox={`0 0 ${values.length * step} ${height}`} preserveAspectRatio="none" role="img" aria-label={title}>
      {values.map((value, at) => {
        const size = value === 0 ? 0 : Math.max(1, (value / highest) * height)
        return size === 0 ? null : <rect key={at} x={at * step} y={height - size} width={step - 0.5} height={size} />
      })}
    </svg>
  )
}
