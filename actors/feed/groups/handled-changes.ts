import type { Key } from '../../../model/key.ts'
import { digestOfText } from '../../../model/text-digest.ts'
import { decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import { plainLength } from '../../../model/versions/value-coding.ts'
import type { Change } from '../feed-protocol.ts'

/** More than one reply of a feed holds, so a group always gets past the first. Further changes are delivered again. */
const handledMax = 2_048
/** Most fingerprints are never needed, so they are computed late. Of a larger change, only the fingerprint is kept. */
const keptBytesMax = 1_024
/** A fingerprint is a digest of the key, followed by one of the whole change. This is a stored format. */
const keyDigits = 8
const changeDigits = 16

/**
 * The confirmed changes after a group's position, which moves only by whole replies of the feed. Without them, a job that handles
 * a few changes each time it runs would get the same ones for ever.
 */
export class HandledChanges {
  readonly #latest = new Map<Key, { readonly change: Change | string; readonly part: number }>()
  /** Fingerprints from the group's record whose keys have not come again yet, by the digest of the key. */
  readonly #stored: Map<string, string>

  constructor(fingerprints: readonly string[]) {
    this.#stored = new Map(fingerprints.map(each => [each.slice(0, keyDigits), each]))
  }

  /** Whether the record has this change. Only a key's first change counts: after any other, consumers need this one again. */
  recognize(change: Change): boolean {
    if (this.#stored.size === 0) return false
    const key = digestOfKey(change.key)
    const stored = this.#stored.get(key)
    return this.#stored.delete(key) && (stored === fingerprintOf(change) || stored === fingerprintOfBytes(change))
  }

  /** After a gap, consumers need every key. */
  forgetStored(): void {
    this.#stored.clear()
  }

  /** @param part number of the feed's reply that had the change */
  add(change: Change, part: number): void {
    if (this.#latest.size >= handledMax && !this.#latest.has(change.key)) return
    this.#latest.set(change.key, { change: change.siblings.length > keptBytesMax ? fingerprintOf(change) : change, part })
  }

  /** Forgets the changes of the replies up to this one, which the position has passed. */
  passed(part: number): void {
    for (const [key, latest] of this.#latest) if (latest.part <= part) this.#latest.delete(key)
  }

  /** @param unconfirmed keys with a later change, which a consumer may have begun to handle */
  fingerprints(unconfirmed: { has(key: Key): boolean }): string[] {
    const latest = [...this.#latest].flatMap(([key, { change }]) =>
      unconfirmed.has(key) ? [] : typeof change === 'string' ? change : fingerprintOf(change)
    )
    return [...latest, ...this.#stored.values()].slice(0, handledMax)
  }
}

function digestOfKey(key: Key): string {
  return digestOfText(key).slice(0, keyDigits)
}

/** Equal for the same change, whichever replica it came from: their contexts and their compression may differ. */
export function fingerprintOf({ key, op, siblings }: Change): string {
  const versions = decodeSiblingsOrEmpty(siblings).versions.map(
    version => `${version.vnode} ${version.counter} ${version.modifiedMs} ${version.expiresMs} ${plainLength(version)}`
  )
  return digestOfKey(key) + digestOfText(`${op} ${versions.join()} ${key}`).slice(0, changeDigits)
}

/** The fingerprint of a change that fails or is skipped. A removal keeps it when its record is erased or purged. */
export function lastingFingerprintOf(change: Change): string {
  return fingerprintOf(change.op === 'put' ? change : { ...change, op: 'delete', siblings: new Uint8Array(0) })
}

/** The fingerprint that releases before `wireOfStoredLists` have stored. */
function fingerprintOfBytes({ key, op, siblings }: Change): string {
  return digestOfKey(key) + digestOfText(`${op} ${Buffer.from(siblings).toString('base64')} ${key}`).slice(0, changeDigits)
}
