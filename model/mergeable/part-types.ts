import { type MergeableType, mergeableTypes } from './bucket-type.ts'
import { type Entry, isValue, type Part } from './entry.ts'

/** Whether a value of this type can have the entry. */
export function fitsInto(type: MergeableType, entry: Entry): boolean {
  const { kind, field, content } = entry
  if (kind === 'empty') return content === type
  if (!isValue(entry)) return true
  if (type === 'map' || field !== undefined) return type === 'map' && field !== undefined
  if (kind === 'value') return type === 'register' || (type === 'counter' && Number.isSafeInteger(content))
  return kind === 'flag' ? type === 'flag' || type === 'register' : type === (kind === 'total' ? 'counter' : 'set')
}

/**
 * The parts of the type that was written last. A record has others only if hosts disagreed on its bucket's type.
 * @param parts in the order of their dots, which breaks ties of time
 * @see docs/decisions/0047-outdated-properties.md
 */
export function ofLatestType(parts: readonly Part[]): readonly Part[] {
  if (mergeableTypes.some(type => parts.every(({ entry }) => fitsInto(type, entry)))) return parts
  const latest = parts
    .filter(({ entry }) => isValue(entry) || entry.kind === 'empty')
    .reduce((a, b) => (b.version.modifiedMs >= a.version.modifiedMs ? b : a))
  const type = mergeableTypes.find(each => fitsInto(each, latest.entry))
  return type === undefined ? parts : parts.filter(({ entry }) => fitsInto(type, entry))
}
