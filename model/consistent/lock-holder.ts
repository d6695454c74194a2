/*
 * The value of a lock names its claim. In an embedded store it also names the opening of the store, with which its holder ends.
 * @see docs/decisions/0039-locks.md
 */

const openingMark = '"opening:'

/** The value of a lock, as JSON. @param opening see `StoreSettings.opening` */
export function holderOf(claim: string, opening: string | undefined): Uint8Array {
  return Buffer.from(opening === undefined ? `"${claim}"` : `${openingMark}${opening}:${claim}"`)
}

/** The claim in the value of a lock, for people. Clients in other languages may store any value. */
export function claimIn(holder: Uint8Array): string {
  const text = Buffer.from(holder).toString('utf8')
  if (text.startsWith(openingMark)) return text.slice(text.indexOf(':', openingMark.length) + 1, -1)
  return text.replace(/^"(.*)"$/, '$1')
}

/** Whether the holder had this embedded store open before the present program, so that it cannot still hold the lock. */
export function hasEnded(holder: Uint8Array, opening: string | undefined): boolean {
  if (opening === undefined) return false
  const text = Buffer.from(holder).toString('latin1')
  return text.startsWith(openingMark) && !text.startsWith(`${openingMark}${opening}:`)
}
