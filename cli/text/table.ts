import { printable } from '../../api/wording.ts'
import { type TextSink, painted } from '../terminal.ts'
import { joined, separated, widthOf, wrapped } from './wrapping.ts'

const borderless = Object.freeze({
  top: '',
  'top-mid': '',
  'top-left': '',
  'top-right': '',
  bottom: '',
  'bottom-mid': '',
  'bottom-left': '',
  'bottom-right': '',
  left: '',
  'left-mid': '',
  mid: '',
  'mid-mid': '',
  right: '',
  'right-mid': '',
  middle: '  '
})
const gap = borderless.middle.length
/** Least width of a column whose cells are wrapped. */
const wrappedColumnMin = 24
/** Number of leading columns that always stay in the table, because they identify the row. */
const keptColumns = 2
/** Rows that are laid out together. The library's time grows with the square of their number. */
const partRowsMax = 200

type Cells = readonly (readonly (string | number)[])[]
type Texts = readonly (readonly string[])[]
type Paint = (cell: string, column: number) => string

/**
 * Rows under headings, in columns, with a newline at the end. Cells are escaped for the screen; `paint` colours a cell
 * afterwards. A table that is wider than the screen is made to fit without losing anything. Columns with the same value in each
 * row become a line below it, and the widest text is wrapped. If necessary, the table is split into several, each with the first
 * column.
 */
export async function tableOf(
  sink: TextSink,
  headings: readonly string[],
  rows: Cells,
  paint: Paint = cell => cell
): Promise<string> {
  const cells = rows.map(row => row.map(cell => printable(String(cell)).replaceAll('\n', ' ')))
  const width = widthOf(sink)
  const widths = headings.map((heading, column) =>
    cells.reduce((most, row) => Math.max(most, row[column]!.length), heading.length)
  )
  const same = sameColumns(widths, cells, width)
  const shown = headings.map((_, column) => column).filter(column => !same.includes(column))
  const text = textColumnIn(widths, shown, cells)
  const least = widths.map((each, column) => (column === text ? Math.min(each, wrappedColumnMin) : each))
  const tables = await Promise.all(
    blocksOf(least, shown, width).map(columns => {
      const room = width - widthIn(least, columns) + (text === undefined ? 0 : least[text]!)
      const linesOf = (cell: string, column: number): string[] =>
        column === text && cell.length > room ? wrapped(cell, room) : [separated(cell)]
      return tableText(
        columns.map(column => painted(sink, 'bold', headings[column]!)),
        columns.map(column => rows.length > 0 && rows.every(row => typeof row[column] === 'number')),
        cells.map(row =>
          columns.map(column =>
            linesOf(row[column]!, column)
              .map(line => paint(line, column))
              .join('\n')
          )
        )
      )
    })
  )
  return `${tables.join('\n')}${sameText(headings, same, cells, width)}`
}

/** Picks columns with the same value in all rows to leave out, until the rest fit: empty ones first, then the widest. */
function sameColumns(widths: readonly number[], cells: Texts, width: number): number[] {
  let left = widthIn(widths, [...widths.keys()])
  const [first, ...others] = cells
  if (first === undefined || others.length === 0) return []
  const isSame = (column: number): boolean => others.every(row => row[column] === first[column])
  const sizeOf = (column: number): number => (first[column] === '' ? Number.POSITIVE_INFINITY : widths[column]!)
  const found = [...widths.keys()].slice(keptColumns).filter(isSame)
  return found
    .toSorted((one, other) => sizeOf(other) - sizeOf(one))
    .filter(column => {
      if (left <= width) return false
      left -= widths[column]! + gap
      return true
    })
    .toSorted((one, other) => one - other)
}

/** The widest column with texts of several words. */
function textColumnIn(widths: readonly number[], columns: readonly number[], cells: Texts): number | undefined {
  const texts = columns.filter(column => cells.some(row => row[column]!.includes(' ')))
  return texts.toSorted((one, other) => widths[other]! - widths[one]!)[0]
}

function widthIn(widths: readonly number[], columns: readonly number[]): number {
  return columns.reduce((sum, column) => sum + widths[column]! + gap, -gap)
}

/** Distributes columns over as many tables as necessary, each with the first column. */
function blocksOf(widths: readonly number[], columns: readonly number[], width: number): readonly (readonly number[])[] {
  const [first = 0, ...others] = columns
  const blocks: number[][] = []
  let block = [first]
  for (const column of others) {
    if (block.length > 1 && widthIn(widths, [...block, column]) > width) {
      blocks.push(block)
      block = [first]
    }
    block.push(column)
  }
  return [...blocks, block]
}

/** Columns with the same value in all rows, as a line below the table. Empty ones are left out. */
function sameText(headings: readonly string[], same: readonly number[], cells: Texts, width: number): string {
  const parts = same
    .filter(column => cells[0]![column] !== '')
    .map(column => {
      const text = `${headings[column]} ${cells[0]![column]}`
      return text.length > width / 2 ? text : joined(text)
    })
  return parts.length === 0 ? '' : `\n${wrapped(`the same in all rows: ${parts.join(', ')}`, width).join('\n')}\n`
}

async function tableText(
  head: readonly string[],
  isNumeric: readonly boolean[],
  rows: readonly (readonly string[])[]
): Promise<string> {
  const { default: Table } = await import('cli-table3')
  const layOut = (part: number, colWidths: readonly number[] = []) => {
    const table = new Table({
      head: part === 0 ? [...head] : [],
      chars: borderless,
      style: { 'padding-left': 0, 'padding-right': 0, head: [], border: [] },
      colAligns: isNumeric.map(each => (each ? 'right' : 'left')),
      colWidths: [...colWidths]
    })
    for (const row of rows.slice(part * partRowsMax, (part + 1) * partRowsMax)) table.push([...row])
    return { text: table.toString(), widths: table.options.colWidths }
  }
  const parts = Array.from({ length: Math.max(1, Math.ceil(rows.length / partRowsMax)) }, (_, part) => layOut(part))
  const widest = head.map((_, column) => Math.max(...parts.map(({ widths }) => widths[column] ?? 0)))
  const lines = parts.flatMap((each, part) =>
    (String(each.widths) === String(widest) ? each : layOut(part, widest)).text.split('\n')
  )
  return `${lines.map(line => line.trimEnd()).join('\n')}\n`
}
