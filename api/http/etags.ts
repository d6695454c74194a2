/** How two ETags are compared. In a strong comparison a weak ETag (`W/"…"`) never matches. @see RFC 9110, section 8.8.3.2 */
export type Comparison = 'strong' | 'weak'

/** `Cache-Control` for data: a cache may keep it, but has to revalidate it with its ETag before each use. */
export const revalidated = 'no-cache'

/** Elements of a list of ETags. A comma between quotes belongs to the ETag. */
const elements = /(?:"[^"]*"|[^,"])+/g
/** ETags in the format of `etagOf`. */
const ours = /^"([0-9a-f]{1,14})"$/

/** Whether the condition matches this ETag: by itself, in a list, or by `*`. */
export function namesEtag(condition: string, present: string, comparison: Comparison): boolean {
  return condition.trim() === '*' || etagsIn(condition).some(one => (comparison === 'weak' ? strongOf(one) : one) === present)
}

/**
 * Digests named in the condition of a write. ETags in another format match no value, and neither do weak ones in a strong
 * comparison.
 */
export function digestsIn(condition: string, comparison: Comparison): readonly string[] {
  return etagsIn(condition)
    .map(one => ours.exec(comparison === 'weak' ? strongOf(one) : one)?.[1])
    .filter(digest => digest !== undefined)
}

/** Whether the text is a non-empty list of ETags. @see RFC 9110, section 8.8.3 */
export function isEtagList(condition: string): boolean {
  const found = etagsIn(condition).filter(one => one !== '')
  return found.length > 0 && found.every(one => /^(?:W\/)?"[^"]*"$/.test(one))
}

function etagsIn(condition: string): readonly string[] {
  return (condition.match(elements) ?? []).map(one => one.trim())
}

function strongOf(etag: string): string {
  return etag.startsWith('W/') ? etag.slice(2) : etag
}
