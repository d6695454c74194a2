import type { Sibling } from '../versions/siblings.ts'
import { MalformedBytes } from '../versions/dot-codec.ts'
import type { AppliedIds } from './applied-ids.ts'
import { decodeLog, encodeLog, joinedLog, type MutationLog } from './mutation-log.ts'
import { MalformedValue, plainType, plainVersion } from '../versions/value-coding.ts'
import { familyMarks, familyOf } from '../versions/version-family.ts'

/**
 * One part of a mergeable value. Each part is a version of the key with a dot of its own. Replicas merge the parts like any
 * siblings, and readers put them together (`folded`).
 *
 * | kind | holds | how many |
 * |---|---|---|
 * | `total` | what one vnode has added to a counter, with the ids of the last mutations | one for each vnode |
 * | `element` | an element of a set | one for each element |
 * | `value` | the value of a register | one, or several that were set concurrently |
 * | `flag` | true or false | as `value` |
 * | `ids` | ids of the last mutations of a vnode that changed anything else | one for each vnode |
 * | `empty` | only the type | one, while a set or map has no elements, or while there are parts of another type |
 * | `expiry` | nothing: the expiry times of older parts no longer count | one, after a mutation that needed it |
 * | `log` | the last mutations with ids; a tombstone holds those of a deleted value | one, or several after concurrent mutations |
 *
 * In a map, each part belongs to a field. An array that is set there is stored as an empty `value` with an `order`, and an
 * `element` for each item, so that items can be added and removed later.
 */
export interface Entry {
  readonly kind: EntryKind
  /** Field of a map; undefined in any other type. */
  readonly field: string | undefined
  readonly content: unknown
  readonly order?: readonly unknown[] | undefined
}

export interface Part {
  readonly version: Sibling
  readonly entry: Entry
}

export type EntryKind = 'total' | 'element' | 'value' | 'flag' | 'ids' | 'empty' | 'expiry' | 'log'

/** Content of a `total`. */
export interface Total {
  readonly sum: number
  readonly ids: AppliedIds
  /**
   * The sum has all increments of its vnode from this counter on, so it continues the total with that dot. 0 if it has no logged
   * increment and continues no total, or if an earlier release wrote it without one.
   */
  readonly since: number
  /** Logged increments that were taken out again because another total has them, by the counter of their first dot. */
  readonly undone: readonly number[]
}

export const noTotal: Total = Object.freeze({ sum: 0, ids: Object.freeze({}), since: 0, undone: Object.freeze([]) })

export function totalOf({ content }: Entry): Total {
  if (!Array.isArray(content)) return { sum: content as number, ids: noTotal.ids, since: 0, undone: noTotal.undone }
  const [sum, ids, since = 0, ...undone] = content as [number, AppliedIds, ...number[]]
  return { sum, ids, since, undone }
}

export function totalEntry(field: string | undefined, { sum, ids, since, undone }: Total): Entry {
  return { kind: 'total', field, content: since === 0 && Object.keys(ids).length === 0 ? sum : [sum, ids, since, ...undone] }
}

/** Prefix of the content type of an entry; a letter for its kind follows. */
const mark = familyMarks.entry
const letters: Readonly<Record<EntryKind, string>> = Object.freeze({
  total: 't',
  element: 'e',
  value: 'v',
  flag: 'f',
  ids: 'i',
  empty: 'z',
  expiry: 'x',
  log: 'l'
})
const kinds = new Map(Object.entries(letters).map(([kind, letter]) => [mark + letter, kind as EntryKind]))

/** The kind of a part, without reading its content; undefined for any other version. */
export function kindOf({ contentType }: Pick<Sibling, 'contentType'>): EntryKind | undefined {
  return kinds.get(plainType(contentType))
}

/** Whether an entry holds some of the value, and not just a note about it. */
export function isValue({ kind }: Entry): boolean {
  return kind === 'total' || kind === 'element' || kind === 'value' || kind === 'flag'
}

/** Encodes an entry as the value and content type of a version. */
export function storedEntry({ kind, field, content, order }: Entry): {
  readonly value: Uint8Array
  readonly contentType: string
} {
  const contentType = mark + letters[kind]
  if (kind === 'log') return { value: encodeLog(content as MutationLog), contentType }
  const parts = field === undefined ? [content] : order === undefined ? [content, field] : [content, field, order]
  return { value: Buffer.from(JSON.stringify(parts), 'utf8'), contentType }
}

/**
 * @returns undefined if the version is a plain value or a delete. A log has no content here: see `logOf`
 * @throws {MalformedValue} if the version is marked as an entry but holds something else
 */
export function entryOf(version: Sibling): Entry | undefined {
  const kind = version.tombstone ? undefined : kindOf(version)
  if (kind === undefined) return undefined
  if (kind === 'log') return { kind, field: undefined, content: undefined }
  const parts = partsIn(plainVersion(version).value)
  if (parts === undefined || !isContent(kind, parts[0]))
    throw new MalformedValue(version, 'it is not a valid part of a counter, set, map, register or flag')
  const [content, field, order] = parts
  return { kind, field, content, order: Array.isArray(order) ? order : undefined }
}

/** @throws {MalformedValue} */
export function partsOf(versions: readonly Sibling[]): Part[] {
  const parts: Part[] = []
  for (const version of versions) {
    const entry = entryOf(version)
    if (entry !== undefined) parts.push({ version, entry })
  }
  return parts
}

export function holdsLog(version: Sibling): boolean {
  return version.tombstone ? version.value.length > 0 && plainType(version.contentType) === '' : kindOf(version) === 'log'
}

/** What all logs among these versions hold. @throws {MalformedValue} */
export function logOf(versions: readonly Sibling[]): MutationLog {
  const logs = versions.filter(holdsLog).map(version => {
    try {
      return decodeLog(plainVersion(version).value)
    } catch (error) {
      throw error instanceof MalformedBytes ? new MalformedValue(version, 'its log of applied operations is malformed') : error
    }
  })
  return joinedLog(logs)
}

/** As `logOf`, but empty if it is certain that no mutation is repeated. */
export function logIfRepeated(versions: readonly Sibling[]): MutationLog {
  const logs = versions.filter(holdsLog)
  return logs.length === 1 && plainVersion(logs[0]!).value[0] === 0 ? [] : logOf(logs)
}

function partsIn(value: Uint8Array): readonly [content: unknown, field?: string, order?: unknown] | undefined {
  try {
    const parts: unknown = JSON.parse(Buffer.from(value.buffer, value.byteOffset, value.length).toString('utf8'))
    if (!Array.isArray(parts) || (parts[1] !== undefined && typeof parts[1] !== 'string')) return undefined
    return parts as [unknown, string?, unknown?]
  } catch {
    return undefined
  }
}

function isContent(kind: EntryKind, content: unknown): boolean {
  if (kind === 'ids') return areIds(content)
  if (kind !== 'total') return true
  if (!Array.isArray(content)) return typeof content === 'number'
  return areIds(content[1]) && content.every((each, at) => at === 1 || typeof each === 'number')
}

function areIds(value: unknown): value is AppliedIds {
  return typeof value === 'object' && value !== null && Object.values(value).every(each => Array.isArray(each))
}

/** Whether the version is part of a mergeable value. A long one may be compressed. */
export function isEntry(version: Pick<Sibling, 'contentType'>): boolean {
  return familyOf(version) === 'entry'
}
