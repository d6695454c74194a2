import type { Sibling } from '../siblings.ts'
import type { AppliedIds } from './applied-ids.ts'
import { MalformedValue, plainType, plainVersion } from '../value-coding.ts'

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
 * | `empty` | nothing: the set or map has no elements | while there is no other part |
 * | `expiry` | nothing: the expiry times of older parts no longer count | one, after a mutation that needed it |
 *
 * In a map, each part belongs to a field.
 */
export interface Entry {
  readonly kind: EntryKind
  /** Field of a map; undefined in any other type. */
  readonly field: string | undefined
  readonly content: unknown
}

export type EntryKind = 'total' | 'element' | 'value' | 'flag' | 'ids' | 'empty' | 'expiry'

/** Content of a `total`. */
export interface Total {
  readonly sum: number
  readonly ids: AppliedIds
}

const noIds: AppliedIds = Object.freeze({})

export function totalOf({ content }: Entry): Total {
  const [sum, ids] = Array.isArray(content) ? (content as [number, AppliedIds]) : [content as number, noIds]
  return { sum, ids }
}

export function totalEntry(field: string | undefined, { sum, ids }: Total): Entry {
  return { kind: 'total', field, content: Object.keys(ids).length === 0 ? sum : [sum, ids] }
}

/**
 * Prefix of the content type of an entry; a letter for its kind follows. Clients' content types are printable, so none starts
 * with it.
 */
const mark = '\x02'
const letters: Readonly<Record<EntryKind, string>> = Object.freeze({
  total: 't',
  element: 'e',
  value: 'v',
  flag: 'f',
  ids: 'i',
  empty: 'z',
  expiry: 'x'
})
const kinds = new Map(Object.entries(letters).map(([kind, letter]) => [mark + letter, kind as EntryKind]))

/** The kind of a part, without reading its content; undefined for any other version. */
export function kindOf({ contentType }: Pick<Sibling, 'contentType'>): EntryKind | undefined {
  return kinds.get(plainType(contentType))
}

/** Whether an entry holds some of the value, and not just a note about it. */
export function isValue({ kind }: Entry): boolean {
  return kind !== 'ids' && kind !== 'empty' && kind !== 'expiry'
}

/** Encodes an entry as the value and content type of a version. */
export function storedEntry({ kind, field, content }: Entry): { readonly value: Uint8Array; readonly contentType: string } {
  const parts = field === undefined ? [content] : [content, field]
  return { value: Buffer.from(JSON.stringify(parts), 'utf8'), contentType: mark + letters[kind] }
}

/**
 * @returns undefined if the version is a plain value or a delete
 * @throws {MalformedValue} if the version is marked as an entry but holds something else
 */
export function entryOf(version: Sibling): Entry | undefined {
  if (version.tombstone || !isEntry(version)) return undefined
  const { value, contentType } = plainVersion(version)
  const kind = kinds.get(contentType)
  if (kind === undefined) return undefined
  const parts = partsIn(value)
  if (parts === undefined || !isContent(kind, parts[0]))
    throw new MalformedValue(version, 'it is not a valid entry of a mergeable value')
  const [content, field] = parts
  return { kind, field, content }
}

function partsIn(value: Uint8Array): readonly [content: unknown, field?: string] | undefined {
  try {
    const parts: unknown = JSON.parse(Buffer.from(value.buffer, value.byteOffset, value.length).toString('utf8'))
    if (!Array.isArray(parts) || (parts[1] !== undefined && typeof parts[1] !== 'string')) return undefined
    return parts as [unknown, string?]
  } catch {
    return undefined
  }
}

function isContent(kind: EntryKind, content: unknown): boolean {
  if (kind === 'ids') return areIds(content)
  if (kind !== 'total') return true
  return typeof content === 'number' || (Array.isArray(content) && typeof content[0] === 'number' && areIds(content[1]))
}

function areIds(value: unknown): value is AppliedIds {
  return typeof value === 'object' && value !== null && Object.values(value).every(each => Array.isArray(each))
}

/** Whether the version is part of a mergeable value. A long one may be compressed. */
export function isEntry({ contentType }: Pick<Sibling, 'contentType'>): boolean {
  return contentType.charCodeAt(0) === 2 || (contentType.charCodeAt(0) === 1 && contentType.charCodeAt(1) === 2)
}
