/**
 * What a version is: a `plain` value or delete, an `entry` of a mergeable value, or a `ballot` of a consistent bucket. A record can
 * hold several families if its bucket had another type before, or if a host has missed a change of the type.
 */
export type VersionFamily = 'plain' | 'entry' | 'ballot'

/** First characters of stored content types. Clients' content types are printable, so none starts with one of them. */
export const familyMarks = Object.freeze({ entry: '\x02', ballot: '\x03' })

/** Precedes the other marks: see `deflatedMark`. */
const deflatedCode = 1
const entryCode = familyMarks.entry.charCodeAt(0)
const ballotCode = familyMarks.ballot.charCodeAt(0)

export function familyOf({ contentType }: { readonly contentType: string }): VersionFamily {
  if (contentType === '') return 'plain'
  const code = contentType.charCodeAt(contentType.charCodeAt(0) === deflatedCode ? 1 : 0)
  return code === entryCode ? 'entry' : code === ballotCode ? 'ballot' : 'plain'
}

export function isPlainVersion(version: { readonly contentType: string }): boolean {
  return familyOf(version) === 'plain'
}
