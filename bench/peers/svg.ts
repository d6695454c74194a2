/** Colours that are distinct on white and on black, also for colour-blind people (after Okabe and Ito). */
export const colours = Object.freeze({
  blue: '#0072b2',
  sky: '#56b4e9',
  orange: '#e69f00',
  vermilion: '#d55e00',
  green: '#009e73',
  pink: '#cc79a7',
  grey: '#8c8c8c',
  yellow: '#b5a800',
  violet: '#7a5ccf',
  brown: '#a0522d'
})

/** A plot as an SVG file, legible on light and dark pages. Classes: `small`, `head`, `value`, `grid`, `axis`, `line`. */
export function svgFile(width: number, height: number, title: string, content: readonly string[]): string {
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img" aria-label="${escaped(title)}">
<style>
text { font: 12px system-ui, sans-serif; fill: #24292f }
.small { font-size: 10.5px; fill: #57606a }
.value { font-size: 9px }
.head { font-weight: 600 }
.grid { stroke: #d0d7de; stroke-width: 1 }
.axis { stroke: #57606a; stroke-width: 1 }
.line { fill: none; stroke-width: 1.8 }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 }
  .small { fill: #9198a1 }
  .grid { stroke: #3d444d }
  .axis { stroke: #9198a1 }
}
</style>
<text class="small" x="8" y="18">${escaped(title)}</text>
${content.join('\n')}
</svg>
`
}

/** A horizontal line with its value at the left. */
export function gridLine(value: number, y: number, left: number, right: number): string {
  return `<line class="grid" x1="${left}" x2="${right}" y1="${y}" y2="${y}"/>
<text class="small" x="${left - 6}" y="${y + 4}" text-anchor="end">${shortText(value)}</text>`
}

/** A coloured square with a name. */
export function legendEntry(name: string, colour: string, x: number, y: number): string {
  return `<rect x="${x}" y="${y}" width="10" height="10" fill="${colour}"/>
<text class="small" x="${x + 14}" y="${y + 9}">${escaped(name)}</text>`
}

/** Distance between ticks: 1, 2 or 5 times a power of ten, so that about `wanted` of them reach `max`. */
export function tickStep(max: number, wanted = 5): number {
  if (!(max > 0)) return 1
  const power = 10 ** Math.floor(Math.log10(max / wanted))
  const factor = [1, 2, 5].find(each => each * power * wanted >= max) ?? 10
  return factor * power
}

/** Ticks from 0 to the first one that is not below `max`. */
export function ticksTo(max: number, wanted?: number): number[] {
  const step = tickStep(max, wanted)
  return Array.from({ length: Math.max(1, Math.ceil(max / step)) + 1 }, (_, index) => index * step)
}

export function shortText(value: number, digits = 4): string {
  const text = (scaled: number): string => String(Number(scaled.toPrecision(digits)))
  if (value >= 1e6) return `${text(value / 1e6)}M`
  return value >= 1e3 ? `${text(value / 1e3)}k` : text(value)
}

/** A coordinate with one decimal. */
export function rounded(value: number): number {
  return Math.round(value * 10) / 10
}

export function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;').replaceAll('"', '&quot;')
}
