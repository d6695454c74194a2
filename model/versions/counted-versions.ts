import { newestFirst, type Sibling } from './siblings.ts'

/*
 * A count is based on the value that it has read. If it turns out to be concurrent with another version, it must not undo that.
 * Replicas keep both, as any siblings. Readers and later counts apply the rule below.
 * @see docs/decisions/0067-increment-and-take.md
 */

/** The content type of a number that a count has written in a plain bucket. Earlier releases read it as JSON. */
export const countedType = 'application/json; counted=1'

/** The type under which a client's value is stored. A client may have copied the mark from the value that it replaces. */
export function unmarkedType(contentType: string): string {
  return contentType === countedType ? 'application/json' : contentType
}

/**
 * Leaves out the counts that have lost. A written value or a delete wins against all counts beside it, and otherwise the newest
 * count wins. The tombstone of an expired value is not a delete.
 * @param values the live values among `versions`
 * @param versions of a record with plain versions only
 */
export function withoutLostCounts(values: readonly Sibling[], versions: readonly Sibling[]): readonly Sibling[] {
  if (versions.length < 2 || !values.some(isCounted)) return values
  const written = values.filter(version => !isCounted(version))
  const isDeleted = versions.some(({ tombstone, expiresMs }) => tombstone && expiresMs === 0)
  return written.length > 0 || isDeleted ? written : values.toSorted(newestFirst).slice(0, 1)
}

export function isCounted({ contentType }: Sibling): boolean {
  return contentType === countedType
}
