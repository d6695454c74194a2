import type { Sibling } from '../versions/siblings.ts'
import { shownSerialOf } from './shown-value.ts'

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

/**
 * The content type of a lock's value. Each renewal replaces the serial that gave the holder its fence, so it names that fence for
 * the list of locks. No decision depends on it.
 * @param fence undefined until the lock is held
 */
export function holderType(fence: number | undefined): string {
  return fence === undefined ? 'application/json' : `application/json; fence=${fence}`
}

/** The content type of a lock's value, without the fence that `holderType` adds. */
export function withoutFence(contentType: string): string {
  return contentType.replace(/(?<=^application\/json); fence=\d+$/, '')
}

/** The fence that a renewal names, or else that of the latest write. A holder cannot have a higher one than that. */
export function fenceOf(lock: Pick<Sibling, 'contentType' | 'modifiedMs'>): number {
  const [, named] = /;\s*fence=([1-9]\d*)\s*(?:;|$)/.exec(lock.contentType) ?? []
  return named === undefined ? shownSerialOf(lock) : Math.min(Number(named), shownSerialOf(lock))
}
