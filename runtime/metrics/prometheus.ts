import { mergedMetrics } from './merged-metrics.ts'
import type { MetricSnapshot } from './metrics.ts'
import { lazily } from '../descriptors.ts'

const loadClient = lazily(() => import('prom-client'), 'fewModules')

/** @see https://prometheus.io/docs/instrumenting/exposition_formats/ */
export const prometheusContentType = 'text/plain; version=0.0.4; charset=utf-8'

/**
 * The metrics of all threads as one page. Names get the prefix, and series with equal labels are merged.
 * @param labels added to every series, for example the host
 */
export async function prometheusText(
  threads: readonly (readonly MetricSnapshot[])[],
  labels: Readonly<Record<string, string>> = {},
  prefix = 'carillon_'
): Promise<string> {
  // Loaded on the first request instead of at the start, because it takes half as long to load as a thread.
  const { Counter, Gauge, Registry } = await loadClient()
  const registry = new Registry()
  registry.setDefaultLabels({ ...labels })
  const texts: string[] = []
  for (const family of mergedMetrics(threads)) {
    const labelNames = [...new Set(family.series.flatMap(series => Object.keys(series.labels)))]
    const name = `${prefix}${family.name}`
    if (family.type === 'histogram') {
      texts.push(histogramText(name, family, labels))
      continue
    }
    const options = { name, help: family.help, labelNames, registers: [registry] }
    if (family.type === 'counter') {
      const counter = new Counter(options)
      for (const series of family.series) counter.inc({ ...series.labels }, series.value)
    } else {
      const gauge = new Gauge(options)
      for (const series of family.series) gauge.set({ ...series.labels }, series.value)
    }
  }
  return `${await registry.metrics()}${texts.join('')}`
}

/** prom-client fills histograms value by value, but these are already counted. */
function histogramText(name: string, family: MetricSnapshot, labels: Readonly<Record<string, string>>): string {
  const lines = [`# HELP ${name} ${escaped(family.help)}`, `# TYPE ${name} histogram`]
  for (const series of family.series) {
    const base = { ...labels, ...series.labels }
    let below = 0
    for (const [i, count] of (series.buckets ?? []).entries()) {
      below += count
      const le = i < (family.bounds?.length ?? 0) ? String(family.bounds![i]) : '+Inf'
      lines.push(`${name}_bucket${labelText({ ...base, le })} ${below}`)
    }
    lines.push(`${name}_sum${labelText(base)} ${series.value}`, `${name}_count${labelText(base)} ${below}`)
  }
  return `\n${lines.join('\n')}\n`
}

function labelText(labels: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}="${escaped(value).replaceAll('"', '\\"')}"`)
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`
}

function escaped(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
}
