import { randomInt, randomUUID } from 'node:crypto'
import type { Key } from '../../model/key.ts'
import { framedRecord, payloadView, plainFormat } from '../records/record.ts'
import type { TableFigures } from './table-map.ts'
import { summariesStart, type TableChange } from './table-summaries.ts'
import { type Table, type TableKey, tablePrefix, tablePrefixCharacters } from './table.ts'

/*
 * A table is one file, or is divided into a root and parts. A part has the records, spacers and summaries of its partitions. The
 * root has the log's position, the dictionaries, and the layout. Each part has a label, which the layout repeats.
 * @see docs/decisions/0064-parts.md
 */

/** LMDB holds this many for each part. */
export const partDescriptors = 3

export interface Layout {
  /** Drawn when the table is divided. */
  readonly id: string
  /** The cluster's number. */
  readonly partitions: number
  /** Number of steps that are completely in the parts. A step is a segment, or a round of repacking. */
  readonly step: number
  /** By part: the last of those steps that changed it. */
  readonly steps: readonly number[]
  /** The next step may be in some parts already. */
  readonly isBegun?: boolean
  /** Drawn at each start. Copies of a directory count the same steps, and differ only in this. */
  readonly run?: number
  /** By part: the run of its step in `steps`. */
  readonly runs?: readonly (number | null)[]
}

interface PartLabel {
  readonly id: string
  readonly part: number
  readonly step: number
  /** The first divided tables lack it. */
  readonly run?: number | undefined
}

/** Follows a partition's prefix in entries that no scan reaches. */
const beyondScans = '\xff\xff\xff\xff\xff'
/** Two copies, each on a page of its own. */
const layoutKeys: readonly TableKey[] = [0, 0xffff].map(partition => `${tablePrefix(partition)}${beyondScans}l`)
/** It lies on the page of the summaries, which each commit writes anyway. */
const labelKey: TableKey = `${tablePrefix(0xffff)}${beyondScans}p`

export function newLayout(partitions: number, parts: number): Layout {
  const [steps, run] = [Array.from({ length: parts }, () => 0), newRun()]
  return { id: randomUUID(), partitions, step: 0, steps, run, runs: steps.map(() => run) }
}

/** Short, since each segment saves one for each part. */
function newRun(): number {
  return randomInt(10_000_000)
}

/** The layout once a further step is in these parts. */
export function layoutAfter(layout: Layout, parts: ReadonlySet<number>): Layout {
  const step = layout.step + 1
  const steps = layout.steps.map((each, part) => (parts.has(part) ? step : each))
  const runs = layout.runs!.map((each, part) => (parts.has(part) ? layout.run! : each))
  return { ...layout, step, isBegun: false, steps, runs }
}

/** @returns undefined if the table is one file @throws {Error} if both copies are damaged */
export function layoutIn(root: Table): Layout | undefined {
  const layout = layoutKeys.reduce<Layout | undefined>((found, key) => found ?? entryIn<Layout>(root, key), undefined)
  if (layout !== undefined || !layoutKeys.some(key => root.doesExist(key))) return layout
  throw new Error('the list of the table’s parts is damaged')
}

export function layoutEntries(root: Table, layout: Layout): TableChange[] {
  const { pageSize } = root.getStats() as unknown as TableFigures
  return layoutKeys.map(key => entryOf(key, JSON.stringify(layout).padEnd(pageSize / 2)))
}

/** Commit it with the last of a step's changes to the part. */
export function labelEntry({ id, run }: Layout, part: number, step: number): TableChange {
  return entryOf(labelKey, JSON.stringify({ id, part, step, run } satisfies PartLabel))
}

/** A part with this fault is intact, but the root may lack the dictionaries of its records. */
export const newerFault = 'is newer than the rest of the table'

/** The layout of a new run. It lists the labels that these parts have, also those of a step that was interrupted. */
export function layoutOver(layout: Layout, parts: ReadonlyMap<number, Table>): Layout {
  const labels = new Map([...parts].map(([part, table]) => [part, entryIn<PartLabel>(table, labelKey)!]))
  const steps = layout.steps.map((step, part) => labels.get(part)?.step ?? step)
  const runs = layout.steps.map((_, part) => labels.get(part)?.run ?? layout.runs?.[part] ?? null)
  return { ...layout, steps, runs, run: newRun() }
}

/** A part may be ahead by the step that was interrupted. @returns why the file is not this part; undefined if it is */
export function labelFault(table: Table, layout: Layout, part: number): string | undefined {
  const label = entryIn<PartLabel>(table, labelKey)
  if (label === undefined) return 'has no intact label'
  if (label.id !== layout.id) return 'belongs to another table'
  if (label.part !== part) return `is part ${label.part}`
  if (label.step < layout.steps[part]!) return 'is older than the rest of the table'
  if (label.step > layout.step + (layout.isBegun === true ? 1 : 0)) return newerFault
  const isListed = label.step === layout.steps[part] && label.run === layout.runs?.[part]
  return isListed || label.run === layout.run || label.run === undefined ? undefined : 'belongs to a copy of this table'
}

/** The partition whose part holds an entry. @returns undefined for an entry of the root */
export function partitionOfEntry(key: TableKey): number | undefined {
  if (key.length <= tablePrefixCharacters) return undefined
  if (!key.startsWith('\xff\xff', tablePrefixCharacters)) return partitionAt(key, 0)
  const afterHead = summariesStart.length + tablePrefixCharacters
  if (!key.startsWith(summariesStart) || key.length < afterHead) return undefined
  if (key[afterHead] !== '\xff') return partitionAt(key, summariesStart.length)
  // See `savingsEntry`.
  return key[afterHead + 1] === 's' ? partitionAt(key, afterHead + 2) : undefined
}

function partitionAt(key: TableKey, at: number): number {
  return (key.charCodeAt(at) << 8) | key.charCodeAt(at + 1)
}

function entryOf(key: TableKey, json: string): TableChange {
  return [key, framedRecord(plainFormat, 0, key as Key, Buffer.from(json))]
}

/** @returns undefined if the entry is missing or damaged */
function entryIn<T>(table: Table, key: TableKey): T | undefined {
  const framed = table.getBinary(key)
  const payload = framed && payloadView(framed, 0, key as Key)
  return payload && (JSON.parse(Buffer.from(payload).toString()) as T)
}
