import { mergedMetrics } from './merged-metrics.ts'
import type { MetricSnapshot, SeriesSnapshot } from './metrics.ts'

type Labels = Readonly<Record<string, string>>

/** @see https://prometheus.io/docs/instrumenting/exposition_formats/ */
export const prometheusContentType = 'text/plain; version=0.0.4; charset=utf-8'

const notInMetricName = /[^\w:]/g
const notInLabelName = /\W/g
/** Most warnings of one thread. Each text is given once. */
const warningsMax = 64
const warned = new Set<string>()

/**
 * The metrics of all threads as one page. Names get the prefix, and series with equal labels are merged.
 * One invalid line would make Prometheus refuse the whole page. So invalid names are corrected, and what cannot be corrected is
 * left out, each with a process warning.
 * @param labels added to every series, for example the host
 */
export async function prometheusText(
  threads: readonly (readonly MetricSnapshot[])[],
  labels: Labels = {},
  prefix = 'carillon_'
): Promise<string> {
  const merged = mergedMetrics(threads.map(thread => thread.flatMap(withValidSeries)))
  const families = merged.toSorted((a, b) => Number(a.type === 'histogram') - Number(b.type === 'histogram'))
  const common = validLabels(labels)
  const named = validlyNamed(
    families.map(family => [`${prefix}${family.name}`, family]),
    'metric',
    notInMetricName
  )
  const texts = named.map(([name, family]) => {
    const lines = (family.type === 'histogram' ? histogramLines : valueLines)(name, family, common)
    return [`# HELP ${name} ${escaped(family.help)}`, `# TYPE ${name} ${family.type}`, ...lines].join('\n')
  })
  return `${texts.join('\n\n')}\n`
}

/** It comes before the merge, so that one thread's bad value does not spoil the sum. @returns nothing if no series is left */
function withValidSeries(family: MetricSnapshot): MetricSnapshot[] {
  const series = family.series.flatMap((each): SeriesSnapshot[] => {
    const value = numberIn(each.value)
    if (value !== undefined) return [{ ...each, labels: validLabels(each.labels), value }]
    warn(`a value of the metric ${JSON.stringify(family.name)} is not a number, so it is left out: set it to a number`)
    return []
  })
  return series.length === 0 && family.series.length > 0 ? [] : [{ ...family, series }]
}

/** Programs without types also give numbers as text or BigInt. */
function numberIn(value: unknown): number | undefined {
  if (typeof value === 'number') return value
  const isConvertible = typeof value === 'bigint' || (typeof value === 'string' && value.trim() !== '')
  return isConvertible && !Number.isNaN(Number(value)) ? Number(value) : undefined
}

function validLabels(labels: Labels): Labels {
  return Object.fromEntries(validlyNamed(Object.entries(labels), 'label', notInLabelName))
}

/** Corrects the names. If a corrected name is taken, its item is left out. */
function validlyNamed<T>(items: readonly (readonly [string, T])[], what: string, invalid: RegExp): (readonly [string, T])[] {
  const taken = new Set(items.map(([name]) => name))
  return items.flatMap(([given, item]) => {
    const name = given.replace(invalid, '_').replace(/^(?=\d|$)/, '_')
    if (name === given) return [[name, item] as const]
    const isTaken = taken.has(name)
    taken.add(name)
    const result = isTaken ? 'left out' : `shown as ${name}`
    warn(
      `Prometheus does not accept the ${what} ${JSON.stringify(given)}, so it is ${result}: use letters, digits and _, and begin with a letter`
    )
    return isTaken ? [] : [[name, item] as const]
  })
}

function warn(text: string): void {
  if (warned.has(text) || warned.size >= warningsMax) return
  warned.add(text)
  process.emitWarning(text, { code: 'CARILLON_INVALID_METRIC' })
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
    lines.push(`${name}_sum${labelText(base)} ${numberText(series.value)}`, `${name}_count${labelText(base)} ${below}`)
  }
  return lines
}

function numberText(value: number): string {
  return Math.abs(value) === Number.POSITIVE_INFINITY ? `${value > 0 ? '+' : '-'}Inf` : String(value)
}

function labelText(labels: Labels): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}="${escaped(value).replaceAll('"', '\\"')}"`)
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`
}

/** @param text programs without types also pass numbers */
function escaped(text: string | number): string {
  return String(text).replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
}
