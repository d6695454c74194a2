import { hasBallot } from '../consistent/ballot.ts'
import { heldIn } from '../consistent/held.ts'
import { shownRecord } from '../consistent/shown-value.ts'
import { live, type Sibling, type Siblings } from '../siblings.ts'
import { countedTwice } from './applied-ids.ts'
import type { FieldUse } from './mutation.ts'
import { type Entry, entryOf, isEntry, totalOf } from './entry.ts'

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
  // Every mutation renews the expiry of the whole value.
  if (expiryOf(parts) <= nowMs) return []
  const newest = byTime(parts).at(-1)!
  const expiresMs = expiryOf(parts)
  const value = Buffer.from(JSON.stringify(folded(parts)), 'utf8')
  return [{ ...newest, value, contentType: 'application/json', expiresMs: expiresMs === never ? 0 : expiresMs }]
}

export function expiryOf(parts: readonly Sibling[]): number {
  return Math.max(...parts.map(({ expiresMs }) => (expiresMs === 0 ? never : expiresMs)))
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
    if (entry === undefined || entry.kind === 'ids' || entry.kind === 'empty') continue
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
