import type { ComponentChildren } from 'preact'
import { useId } from 'preact/hooks'

interface CardProps {
  readonly title: ComponentChildren
  /** Controls beside the title. */
  readonly actions?: ComponentChildren
  readonly children: ComponentChildren
}

/** A region of a page, named by its title. */
export function Card({ title, actions, children }: CardProps) {
  const heading = useId()
  return (
    <section class="card" aria-labelledby={heading}>
      <div class="heading">
        <h2 id={heading}>{title}</h2>
        {actions}
      </div>
      {children}
    </section>
  )
}

/** One figure in large type. Tiles stand in an element of the class `tiles`. @param children a remark or a trend */
export function Tile({
  title,
  value,
  children
}: {
  readonly title: string
  readonly value: string
  readonly children?: ComponentChildren
}) {
  return (
    <div class="tile" role="group" aria-label={title}>
      <small>{title}</small>
      <strong>{value}</strong>
      {children}
    </div>
  )
}

interface EmptyProps {
  readonly title: string
  /** The read that found no items. While it fails, there may be some, so nothing is shown. */
  readonly source?: { readonly failure: string | undefined }
  /** What to do about it. */
  readonly children?: ComponentChildren
}

/** Stands in for a list without items. */
export function Empty({ title, source, children }: EmptyProps) {
  if (source?.failure !== undefined) return null
  return (
    <div class="empty">
      <strong>{title}</strong>
      {children}
    </div>
  )
}
