import { newestFirst, type Sibling } from './siblings.ts'

/*
 * A count is based on the value that it has read. If it turns out to be concurrent with a write or a delete, it must not undo that.
 * Replicas keep both, as any siblings. Readers and later counts apply the rules below.
 * @see docs/decisions/0067-increment-and-take.md
 */

/** The content type that clients see for the result of a count. */
export const numberType = 'application/json'

/** In a plain bucket, the stored type continues with the count's `Origin`, as `RESET-BEGUN`. Earlier releases read it as JSON. */
const mark = `${numberType}; counted=`
const originPattern = /=(\d+)-(\d+)$/

/** Where a series of counts comes from. Each count passes it on to the next. Both times are in milliseconds since 1970. */
interface Origin {
  /** The stamp of the last write or delete that the first count had seen; 0 if there was none. */
  readonly resetMs: number
  /** Equal to `resetMs` if the series continues a written value. Otherwise it is later: when the series began at 0. */
  readonly begunMs: number
}

export function isCounted({ contentType }: Pick<Sibling, 'contentType'>): boolean {
  return contentType.length > mark.length && contentType.startsWith(mark)
}

/** The type under which a client's value is stored. A client of an earlier release copies the mark from the value that it updates. */
export function unmarkedType(contentType: string): string {
  return isCounted({ contentType }) ? numberType : contentType
}

/**
 * The stored type of the next count.
 * @param shown the value that it adds to; undefined if it begins at 0
 * @param versions all that it replaces
 */
export function countedTypeAfter(shown: Sibling | undefined, versions: readonly Sibling[], wallMs: number): string {
  const continued = versions.find(({ vnode, counter }) => vnode === shown?.vnode && counter === shown.counter)
  if (continued !== undefined && isCounted(continued)) return continued.contentType
  const resetMs = versions.reduce((lastMs, version) => Math.max(lastMs, resetMsOf(version)), 0)
  return `${mark}${resetMs}-${shown === undefined ? Math.max(Math.floor(wallMs), resetMs + 1) : resetMs}`
}

/**
 * What readers see of plain values, if some are counts. A written value or a delete wins against all counts beside it, and so does
 * a count that has followed it. Otherwise the newest count wins, and is shown without its mark.
 * @param values the live values among `versions`
 */
export function withoutLostCounts(values: readonly Sibling[], versions: readonly Sibling[]): readonly Sibling[] {
  if (!values.some(isCounted)) return values
  const written = values.filter(version => !isCounted(version))
  if (written.length > 0 || versions.some(isDelete)) return written
  const current = values.filter(count => !values.some(other => other !== count && hasMissedReset(count, other)))
  return current
    .sort(newestFirst)
    .slice(0, 1)
    .map(count => ({ ...count, contentType: numberType }))
}

/** A series that began at 0 after a delete does not undo that, whether it has seen the tombstone or that was purged by then. */
function hasMissedReset(count: Sibling, other: Sibling): boolean {
  const [own, { resetMs, begunMs }] = [originOf(count), originOf(other)]
  return resetMs > (begunMs === resetMs ? own.resetMs : own.begunMs)
}

function originOf({ contentType }: Sibling): Origin {
  const [, reset = 0, begun = 0] = originPattern.exec(contentType) ?? []
  return { resetMs: Number(reset), begunMs: Number(begun) }
}

function resetMsOf(version: Sibling): number {
  if (isCounted(version)) return originOf(version).resetMs
  return version.tombstone && !isDelete(version) ? 0 : Math.floor(version.modifiedMs)
}

/** The tombstone of an expired value keeps the time of expiry, and is not a delete. */
function isDelete({ tombstone, expiresMs }: Sibling): boolean {
  return tombstone && expiresMs === 0
}
