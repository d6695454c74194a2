import { mergedMetrics } from './merged-metrics.ts'
import type { MetricSnapshot } from './metrics.ts'

type Labels = Readonly<Record<string, string>>

/** @see https://prometheus.io/docs/instrumenting/exposition_formats/ */
export const prometheusContentType = 'text/plain; version=0.0.4; charset=utf-8'

const metricName = /^[a-z_:][\w:]*$/i
const labelName = /^[a-z_]\w*$/i

/**
 * The metrics of all threads as one page. Names get the prefix, and series with equal labels are merged.
 * @param labels added to every series, for example the host
 * @throws {TypeError} if Prometheus would refuse the name of a metric or label, and with it the whole page
 */
export async function prometheusText(
  threads: readonly (readonly MetricSnapshot[])[],
  labels: Labels = {},
  prefix = 'carillon_'
): Promise<string> {
  const families = mergedMetrics(threads).toSorted((a, b) => Number(a.type === 'histogram') - Number(b.type === 'histogram'))
  const texts = families.map(family => {
    const name = checked(`${prefix}${family.name}`, metricName)
    const lines = (family.type === 'histogram' ? histogramLines : valueLines)(name, family, labels)
    return [`# HELP ${name} ${escaped(family.help)}`, `# TYPE ${name} ${family.type}`, ...lines].join('\n')
  })
  return `${texts.join('\n\n')}\n`
}

/** A series' own labels come first, and win over the common ones. */
function valueLines(name: string, { series }: MetricSnapshot, common: Labels): string[] {
  return (series.length > 0 ? series : [{ labels: {}, value: 0 }]).map(
    ({ labels, value }) => `${name}${labelText({ ...labels, ...common, ...labels })} ${numberText(value)}`
  )
}

function histogramLines(name: string, family: MetricSnapshot, labels: Labels): string[] {
  const lines: string[] = []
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
  return lines
}

function numberText(value: number): string {
  return Math.abs(value) === Number.POSITIVE_INFINITY ? `${value > 0 ? '+' : '-'}Inf` : String(value)
}

function labelText(labels: Labels): string {
  const pairs = Object.entries(labels).map(
    ([name, value]) => `${checked(name, labelName)}="${escaped(value).replaceAll('"', '\\"')}"`
  )
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`
}

function checked(name: string, pattern: RegExp): string {
  if (pattern.test(name)) return name
  throw new TypeError(`${JSON.stringify(name)} is no name for Prometheus: use letters, digits and _, and begin with a letter`)
}

/** @param text programs without types also pass numbers */
function escaped(text: string | number): string {
  return String(text).replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
}
