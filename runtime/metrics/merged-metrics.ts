import type { MetricSnapshot, SeriesSnapshot } from './metrics.ts'

/** Merges the metrics of several threads: one family for each name, one series for each set of labels. */
export function mergedMetrics(threads: readonly (readonly MetricSnapshot[])[]): readonly MetricSnapshot[] {
  const families = new Map<string, { first: MetricSnapshot; series: Map<string, SeriesSnapshot> }>()
  for (const thread of threads) {
    for (const family of thread) {
      let merged = families.get(family.name)
      if (merged === undefined) families.set(family.name, (merged = { first: family, series: new Map() }))
      for (const series of family.series) {
        const key = JSON.stringify(Object.entries(series.labels).sort(([a], [b]) => (a < b ? -1 : 1)))
        const before = merged.series.get(key)
        merged.series.set(key, before === undefined ? series : merge(merged.first, before, series))
      }
    }
  }
  return [...families.values()].map(({ first, series }) => ({ ...first, series: [...series.values()] }))
}

function merge({ over = 'sum' }: MetricSnapshot, a: SeriesSnapshot, b: SeriesSnapshot): SeriesSnapshot {
  const value = over === 'sum' ? a.value + b.value : Math[over](a.value, b.value)
  if (a.buckets === undefined || b.buckets === undefined) return { labels: a.labels, value }
  const { buckets: more } = b
  return { labels: a.labels, value, buckets: a.buckets.map((count, i) => count + (more[i] ?? 0)) }
}
