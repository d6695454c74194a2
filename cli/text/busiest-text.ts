import { printable, bytesText, truncated } from '../../api/wording.ts'
import type { BusiestOfHosts, BusyBucket, BusyClient, BusyKey } from '../../ops/busiest/busiest.ts'
import type { TextSink } from '../terminal.ts'
import { tableOf } from './table.ts'

/** Width of the numeric columns, including the gaps between them. */
const figuresWidth = 46
const nameWidthMin = 16

/** A table before it is drawn. */
interface Section {
  readonly title: string
  /** Headings of the columns between the share and the last hour. */
  readonly headings: readonly string[]
  readonly rows: readonly (readonly string[])[]
}

/** The busiest clients, buckets and keys, in tables that share `rows` lines. */
export async function busiestLines(
  sink: TextSink,
  { clients, buckets, keys, silent }: BusiestOfHosts,
  { columns, rows }: { readonly columns: number; readonly rows: number }
): Promise<readonly string[]> {
  const width = Math.max(nameWidthMin, columns - figuresWidth)
  const sections: readonly Section[] = [
    { title: 'CLIENT', headings: ['  DATA/s', 'ERR/s'], rows: clients.map(client => clientRow(client, width)) },
    { title: 'BUCKET', headings: [], rows: buckets.map(each => requestsRow(each, each.bucket, width)) },
    { title: 'KEY', headings: [], rows: keys.map(each => requestsRow(each, `${each.bucket}/${nameOf(each)}`, width)) }
  ]
  const busy = sections.filter(section => section.rows.length > 0)
  if (busy.length === 0) return ['No client was seen in the last hour.']
  const notes = silent.length === 0 ? [] : [truncated(printable(`not included: ${silent.join(', ')}`), columns)]
  // Each table has headings, and an empty line before the next one.
  const room = rows - notes.length - 2 * busy.length + 1
  const lines: string[] = []
  const most = Math.max(1, Math.floor(room / busy.length))
  for (const section of busy) lines.push(...(lines.length === 0 ? [] : ['']), ...(await sectionLines(sink, section, most)))
  return [...lines, ...notes]
}

async function sectionLines(sink: TextSink, { title, headings, rows }: Section, most: number): Promise<readonly string[]> {
  const shown = rows.slice(0, most)
  const name = shown.length < rows.length ? `${title} (${shown.length} of ${rows.length})` : title
  const table = await tableOf(sink, [name, 'REQ/s', 'SHARE', ...headings, 'LAST HOUR'], shown)
  return table.trimEnd().split('\n')
}

function clientRow({ client, addresses, minute, hour }: BusyClient, width: number): readonly string[] {
  const name = addresses.length === 0 ? client : `${client} (${addresses.join(', ')})`
  return [
    ...leadingCells(name, minute, width),
    bytesText(Math.round(minute.bytes / 60)).padStart(10),
    rateText(minute.errors / 60).padStart(5),
    rateText(hour.requests).padStart(9)
  ]
}

function requestsRow({ minute, hour }: BusyBucket, name: string, width: number): readonly string[] {
  return [...leadingCells(name, minute, width), rateText(hour.requests).padStart(9)]
}

function leadingCells(name: string, { requests, share }: BusyBucket['minute'], width: number): readonly string[] {
  // The tables are stacked, so their first columns have the same widths.
  return [
    truncated(printable(name), width).padEnd(width),
    rateText(requests / 60).padStart(5),
    `${Math.round(share * 100)} %`.padStart(5)
  ]
}

function nameOf({ key, key_base64: encoded = '' }: BusyKey): string {
  return key ?? `${encoded} (base64)`
}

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
