import { hasBallot } from '../consistent/ballot.ts'
import { heldIn } from '../consistent/held.ts'
import { shownRecord } from '../consistent/shown-value.ts'
import { live, type Sibling, type Siblings } from '../siblings.ts'
import { countedTwice } from './applied-ids.ts'
import type { FieldUse } from './mutation.ts'
import { type Entry, entryOf, isEntry, isValue, kindOf, totalOf } from './entry.ts'

/** The expiry time of a version that never expires. It sorts after all others. */
const never = Number.POSITIVE_INFINITY

/**
 * The versions that a reader sees. The parts of a mergeable value are combined into a single JSON value; plain values stay as
 * they are.
 * @param siblings as stored, in the order of their dots
 * @param nowMs milliseconds since 1970; values that have expired by then are hidden
 * @throws {MalformedValue} if a part cannot be read
 */
export function shownVersions(siblings: Siblings, nowMs: number): readonly Sibling[] {
  const { versions } = siblings
  if (!versions.some(isEntry)) return live(versions.some(hasBallot) ? shownRecord(heldIn(siblings).value) : siblings, nowMs)
  const parts = versions.filter(isEntry)
  const expiresMs = expiryOf(parts)
  // The bucket may have got another type since the value expired.
  if (expiresMs <= nowMs) return shownVersions({ ...siblings, versions: versions.filter(version => !isEntry(version)) }, nowMs)
  const newest = byTime(parts).at(-1)!
  const value = Buffer.from(JSON.stringify(folded(parts)), 'utf8')
  const modifiedMs = Math.floor(newest.modifiedMs)
  return [{ ...newest, value, contentType: 'application/json', modifiedMs, expiresMs: expiresMs === never ? 0 : expiresMs }]
}

/** Whether a reader sees a value at this time. Cheaper than `shownVersions`, because it reads no content. */
export function hasValue({ versions }: Siblings, nowMs: number): boolean {
  return expiryTimes(versions).some((expiresMs, at) => expiresMs > nowMs && !versions[at]!.tombstone)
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

/** The value that the parts make up. It depends only on the parts, so identical replicas show the same value. */
export function folded(parts: readonly Sibling[]): unknown {
  const fields = fieldsOf(parts)
  const whole = fields.get(undefined)
  if (whole !== undefined) return contentOf(whole)
  if (fields.size === 0) return parts.some(part => entryOf(part)?.content === 'map') ? {} : []
  const sorted = ([...fields] as [string, Entry[]][]).sort(([a], [b]) => (a < b ? -1 : 1))
  return Object.fromEntries(sorted.map(([field, entries]) => [field, contentOf(entries)]))
}

/** The entries that make up each field, oldest first. If the value is not a map, its only field is `undefined`. */
export function fieldsOf(parts: readonly Sibling[]): ReadonlyMap<string | undefined, readonly Entry[]> {
  const fields = new Map<string | undefined, Entry[]>()
  for (const part of byTime(parts)) {
    const entry = entryOf(part)
    if (entry === undefined || !isValue(entry)) continue
    const entries = fields.get(entry.field)
    if (entries === undefined) fields.set(entry.field, [entry])
    else entries.push(entry)
  }
  return fields
}

/** What a field is used as. */
export function useOf(entries: readonly Entry[]): FieldUse {
  const value = contentOf(entries)
  return typeof value === 'number' ? 'counter' : Array.isArray(value) ? 'set' : 'value'
}

/** If a field was used in several ways at once, a counter wins over a set, and a set over a register. */
function contentOf(entries: readonly Entry[]): unknown {
  const latest = entries.findLast(({ kind }) => kind === 'value')?.content
  const totals = entries.filter(({ kind }) => kind === 'total').map(totalOf)
  if (totals.length > 0) {
    const start = typeof latest === 'number' ? latest : 0
    return totals.reduce((sum, total) => sum + total.sum, start) - countedTwice(totals.map(({ ids }) => ids))
  }
  const elements = entries.filter(({ kind }) => kind === 'element')
  if (elements.length > 0) {
    const texts = [...new Set(elements.map(({ content }) => JSON.stringify(content)))].sort()
    return texts.map(text => JSON.parse(text) as unknown)
  }
  const flags = entries.filter(({ kind }) => kind === 'flag')
  return flags.length > 0 ? flags.some(({ content }) => content === true) : latest
}

/** Sorts oldest first. The parts are already sorted by dot, which breaks ties. */
function byTime(parts: readonly Sibling[]): readonly Sibling[] {
  return parts.toSorted((a, b) => a.modifiedMs - b.modifiedMs)
}
