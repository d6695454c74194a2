import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { counted } from '../model/text.ts'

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
