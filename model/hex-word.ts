/** A 32-bit number as 8 hex digits: the form in which uids and hashes are shown. */
export function hexWord(word: number): string {
  return (word >>> 0).toString(16).padStart(8, '0')
}
