import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { counted } from '../model/text.ts'

/** A heading, alone or with the class of its column. `wide` columns are hidden on narrow screens. */
type Column = string | readonly [heading: string, kind: 'number' | 'wide' | 'wide number']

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
