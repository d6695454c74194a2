import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { counted, grouped } from '../model/text.ts'

/** The class of a column. `wide` columns are hidden on narrow screens, and `extra` ones also in a narrow card. */
type Kind = 'number' | 'wide' | 'wide number' | 'wide extra number'
type Column = string | readonly [heading: string, kind: Kind]

interface TableProps {
  readonly columns: readonly Column[]
  /** The rows. */
  readonly children: ComponentChildren
  readonly below?: ComponentChildren
}

/** A table that scrolls sideways if it does not fit. */
export function Table({ columns, children, below }: TableProps) {
  return (
    <div class="scroll">
      <table>
        <thead>
          <tr>
            {columns.map((column, index) => {
              const [heading, kind] = typeof column === 'string' ? [column] : column
              return (
                <th key={index} scope="col" class={kind}>
                  {heading}
                </th>
              )
            })}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
      {below}
    </div>
  )
}

export interface SortedColumn<T> {
  readonly heading: string
  readonly kind?: Kind
  /** What the column is sorted by; if missing, it cannot be sorted. */
  readonly by?: (row: T) => number | string
  readonly cell: (row: T) => ComponentChildren
}

interface SortedTableProps<T> {
  /** The first column names each row. */
  readonly columns: readonly SortedColumn<T>[]
  /** In the order in which they are shown until the user chooses another. */
  readonly rows: readonly T[]
  readonly keyOf: (row: T) => string | number
  /** Name of one row, in the singular. */
  readonly noun: string
  /** Number of rows shown at first. */
  readonly first?: number
  /** Whether the other rows come in pages of that size, instead of all at once. */
  readonly isPaged?: boolean
}

const collator = new Intl.Collator('en', { numeric: true })

/** Compares numbers by size, and texts so that `host-2` comes before `host-10`. */
export function inOrder(one: number | string, other: number | string): number {
  return typeof one === 'number' && typeof other === 'number' ? one - other : collator.compare(String(one), String(other))
}

/** A table that a click on a heading sorts. Numbers begin with the largest. */
export function SortedTable<T>({ columns, rows, keyOf, noun, first = 12, isPaged = false }: SortedTableProps<T>) {
  const [order, setOrder] = useState({ heading: '', sign: 1 })
  const by = columns.find(({ heading }) => heading === order.heading)?.by
  const sorted = by === undefined ? rows : rows.toSorted((one, other) => order.sign * inOrder(by(one), by(other)))
  const [page, beginning] = [usePageOf(sorted, first, noun), useFirstOf(sorted, first, noun)]
  const [shown, more] = isPaged ? page : beginning
  const choose = ({ heading, kind }: SortedColumn<T>): void =>
    setOrder({ heading, sign: heading === order.heading ? -order.sign : kind?.endsWith('number') === true ? -1 : 1 })
  const direction = order.sign > 0 ? 'ascending' : 'descending'
  return (
    <div class="scroll">
      <table>
        <thead>
          <tr>
            {columns.map(column => (
              <th
                key={column.heading}
                scope="col"
                class={column.kind}
                aria-sort={column.heading === order.heading ? direction : undefined}
              >
                {column.by === undefined ? (
                  column.heading
                ) : (
                  <button type="button" class="link" onClick={() => choose(column)}>
                    {column.heading}
                  </button>
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {shown.map(row => (
            <tr key={keyOf(row)}>
              {columns.map(({ heading, kind, cell }, index) =>
                index === 0 ? (
                  <th key={heading} scope="row" class={kind}>
                    {cell(row)}
                  </th>
                ) : (
                  <td key={heading} class={kind}>
                    {cell(row)}
                  </td>
                )
              )}
            </tr>
          ))}
        </tbody>
      </table>
      {more}
    </div>
  )
}

/** One page of a long list, and the buttons that lead to the others. */
function usePageOf<T>(items: readonly T[], size: number, noun: string): readonly [shown: readonly T[], more: ComponentChildren] {
  const [wanted, setWanted] = useState(0)
  if (items.length <= size) return [items, null]
  // The list may have become shorter.
  const page = Math.min(wanted, Math.ceil(items.length / size) - 1)
  const [from, to] = [page * size, Math.min(items.length, (page + 1) * size)]
  const buttons = (
    <p class="actions pages">
      <button type="button" disabled={page === 0} onClick={() => setWanted(page - 1)}>
        Previous page
      </button>
      <button type="button" disabled={to === items.length} onClick={() => setWanted(page + 1)}>
        Next page
      </button>
      <span class="muted">
        {grouped(from + 1)} to {grouped(to)} of {counted(items.length, noun)}
      </span>
    </p>
  )
  return [items.slice(from, to), buttons]
}

/**
 * The first items of a long list, and a button that shows the rest. The button is null if nothing is hidden.
 * @param noun name of one item, in the singular
 */
export function useFirstOf<T>(
  items: readonly T[],
  initialCount: number,
  noun: string
): readonly [shown: readonly T[], more: ComponentChildren] {
  const [showsAll, setShowsAll] = useState(false)
  if (showsAll || items.length <= initialCount) return [items, null]
  const more = (
    <button type="button" class="link more" onClick={() => setShowsAll(true)}>
      Show {counted(items.length - initialCount, `more ${noun}`)}
    </button>
  )
  return [items.slice(0, initialCount), more]
}
