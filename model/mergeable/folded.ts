import { hasBallot } from '../consistent/ballot.ts'
import { heldIn, withoutOutranked } from '../consistent/held.ts'
import { shownRecord } from '../consistent/shown-value.ts'
import { groupedBy } from '../grouping.ts'
import { isCounted, withoutLostCounts } from '../versions/counted-versions.ts'
import { live, type Sibling, type Siblings } from '../versions/siblings.ts'
import { isPlainVersion } from '../versions/version-family.ts'
import { countedTwice } from './applied-ids.ts'
import { canonicalText } from './canonical-text.ts'
import { isEntry, isValue, kindOf, logIfRepeated, type Part, partsOf, totalOf } from './entry.ts'
import { ofLatestType } from './part-types.ts'
import { withoutRepeats } from './repeats.ts'

/** The expiry time of a version that never expires. It sorts after all others. */
const never = Number.POSITIVE_INFINITY

/**
 * The versions that a reader sees. The parts of a mergeable value are combined into a single JSON value; plain values stay as
 * they are, except for counts that have lost. If a bucket's former type has left a value beside the present one, the later of them
 * is shown.
 * @param siblings as stored, in the order of their dots
 * @param nowMs milliseconds since 1970; values that have expired by then are hidden
 * @throws {MalformedValue} if a part cannot be read
 */
export function shownVersions(siblings: Siblings, nowMs: number): readonly Sibling[] {
  const { versions } = siblings
  if (versions.every(isPlainVersion)) return withoutLostCounts(live(siblings, nowMs), versions)
  const decided = shownRecord(heldIn({ ...siblings, versions: versions.filter(hasBallot) }).value)
  // A mutation may follow another version within its millisecond, so it wins a tie.
  const families = [mergedValue(siblings, nowMs), live(decided, nowMs), live(siblings, nowMs).filter(isPlainVersion)]
  return families.reduce((a, b) => (lastWriteOf(b) > lastWriteOf(a) ? b : a))
}

function lastWriteOf(versions: readonly Sibling[]): number {
  return Math.floor(versions.reduce((lastMs, { modifiedMs }) => Math.max(lastMs, modifiedMs), -never))
}

/** The mergeable value of a record as one version; none if it has expired or was deleted. @throws {MalformedValue} */
export function mergedValue({ versions }: Siblings, nowMs: number): readonly Sibling[] {
  const parts = versions.filter(isEntry)
  const expiresMs = expiryOf(parts)
  if (expiresMs <= nowMs) return []
  const whole = folded(versions)
  if (whole === undefined) return []
  const newest = parts.reduce((a, b) => (b.modifiedMs >= a.modifiedMs ? b : a))
  const value = Buffer.from(JSON.stringify(whole), 'utf8')
  const modifiedMs = Math.floor(newest.modifiedMs)
  return [{ ...newest, value, contentType: 'application/json', modifiedMs, expiresMs: expiresMs === never ? 0 : expiresMs }]
}

/** Whether a reader sees a value at this time. Cheaper than `shownVersions`, because it rarely reads any content. */
export function hasValue(siblings: Siblings, nowMs: number): boolean {
  const { versions } = withoutOutranked(siblings)
  if (versions.length > 1 && versions.some(isCounted)) return shownVersions(siblings, nowMs).length > 0
  const hasOnlyNotes = versions.some(isEntry) && versions.some(({ tombstone }) => tombstone) && folded(versions) === undefined
  const values = hasOnlyNotes ? versions.filter(version => !isEntry(version)) : versions
  return expiryTimes(values).some((expiresMs, at) => expiresMs > nowMs && !values[at]!.tombstone)
}

/**
 * The versions of a record that have expired. The parts of a mergeable value expire together, so a part's own `expiresMs` says
 * nothing about it. A replica that has missed a later mutation may report parts that are still in use.
 */
export function expiredVersions({ versions }: Siblings, nowMs: number): readonly Sibling[] {
  const times = expiryTimes(versions)
  return versions.filter((_, at) => times[at]! <= nowMs)
}

/** When each version expires, in milliseconds since 1970. Infinity for a tombstone, and for a version that never expires. */
export function expiryTimes(versions: readonly Sibling[]): readonly number[] {
  const partsMs = expiryOf(versions.filter(isEntry))
  return versions.map(version => (version.tombstone ? never : isEntry(version) ? partsMs : version.expiresMs || never))
}

/**
 * When a mergeable value expires: with the last of its parts, not counting those older than the newest `expiry` part. A mutation
 * adds such a part if its time to live would not hold otherwise, so the latest mutation decides.
 */
export function expiryOf(parts: readonly Sibling[]): number {
  let sinceMs = -never
  for (const part of parts) if (part.modifiedMs > sinceMs && kindOf(part) === 'expiry') sinceMs = part.modifiedMs
  let lastMs = -never
  for (const { modifiedMs, expiresMs } of parts) if (modifiedMs >= sinceMs) lastMs = Math.max(lastMs, expiresMs || never)
  return lastMs
}

/**
 * The value that the parts make up. It depends only on the versions, so identical replicas show the same value.
 * @returns undefined if the value was deleted, and only notes and repeated mutations are left
 */
function folded(versions: readonly Sibling[]): unknown {
  const stored = partsOf(versions)
  const parts = ofLatestType(withoutRepeats(stored, logIfRepeated(versions)))
  const values = parts.filter(({ entry }) => isValue(entry))
  const whole = values.filter(({ entry }) => entry.field === undefined)
  if (whole.length > 0) return contentOf(whole)
  const fields = groupedBy(values, ({ entry }) => entry.field)
  if (fields.size === 0) {
    const empty = parts.find(({ entry }) => entry.kind === 'empty')
    if (empty === undefined && versions.some(({ tombstone }) => tombstone)) return undefined
    return (empty === undefined ? stored : [empty]).some(({ entry }) => !isValue(entry) && entry.content === 'map') ? {} : []
  }
  const sorted = ([...fields] as [string, Part[]][]).sort(([a], [b]) => (a < b ? -1 : 1))
  return Object.fromEntries(sorted.map(([field, own]) => [field, contentOf(own)]))
}

/**
 * The value of one field. If it was used in several ways at once, a counter wins over a set, and a set over a register.
 * @param parts in the order of their dots, which breaks ties of time
 */
export function contentOf(parts: readonly Part[]): unknown {
  const ofKind = (kind: string): Part[] => parts.filter(({ entry }) => entry.kind === kind)
  const values = ofKind('value').sort((a, b) => a.version.modifiedMs - b.version.modifiedMs)
  const latest = values.pop()?.entry
  const totals = ofKind('total').map(({ entry }) => totalOf(entry))
  if (totals.length > 0) {
    const start = typeof latest?.content === 'number' ? latest.content : 0
    return totals.reduce((sum, total) => sum + total.sum, 0) - countedTwice(totals.map(({ ids }) => ids)) + start
  }
  // An array that has lost to a concurrent value takes its items with it.
  const lost = values.filter(({ entry }) => entry.order !== undefined).map(({ version }) => version)
  const elements = ofKind('element').filter(
    ({ version }) => !lost.some(({ vnode, modifiedMs }) => vnode === version.vnode && modifiedMs === version.modifiedMs)
  )
  if (elements.length > 0) return arrayOf(elements, latest?.order ?? [])
  const flags = ofKind('flag')
  return flags.length > 0 ? flags.some(({ entry }) => entry.content === true) : latest?.content
}

/**
 * The elements as `order` lists them, then the others, sorted by their JSON. An order that a set would have, too, makes no
 * difference. Elements that differ only in the order of their members count as one.
 */
function arrayOf(elements: readonly Part[], order: readonly unknown[]): unknown[] {
  const byText = new Map(elements.map(({ entry }) => [canonicalText(entry.content), entry.content]))
  const listed = isLikeSet(order) ? [] : order.filter(item => byText.has(canonicalText(item)))
  for (const item of listed) byText.delete(canonicalText(item))
  const others = Array.from(byText, ([text, content]) => (typeof content === 'object' ? JSON.stringify(content) : text))
  return [...listed, ...others.sort().map(text => JSON.parse(text) as unknown)]
}

/** Whether the items are sorted, and have no duplicates. */
function isLikeSet(items: readonly unknown[]): boolean {
  const texts = items.map(item => JSON.stringify(item))
  return texts.every((text, at) => at === 0 || texts[at - 1]! < text) && new Set(items.map(canonicalText)).size === items.length
}
