import { isLoneMark, loneIdOf, type Mark } from '../../model/feed-position.ts'
import { type Key, positionOf } from '../../model/key.ts'
import { isUndone, type OpenNote } from './feed-source.ts'

interface LoneChange {
  readonly keyHash: number
  /** How many more lists have to show the change. Above 0. */
  missing: number
  /** The lists that have shown it, by `loneIdOf`. */
  readonly shownBy: number[]
}

/**
 * A change is delivered with its first note, and is *lone* until the feed has passed its notes at most owners. If the store loses
 * it meanwhile, only the mark of the first list shows that. So positions name the last change from each list while it is lone.
 * @see docs/decisions/0032-change-feeds.md
 */
export class LoneChanges {
  /** By `loneIdOf` the list that showed it first. */
  readonly #changes = new Map<number, LoneChange>()
  readonly #onMark: (mark: Mark) => void
  /** The key of the last delivery, until the next note is done. */
  #delivered: Key | undefined = undefined
  #owners = 0

  /** @param marks of the position at which the feed resumes */
  constructor(marks: Iterable<Mark>, onMark: (mark: Mark) => void) {
    this.#onMark = onMark
    for (const [id, missing, to] of [...marks].filter(isLoneMark))
      this.#changes.set(id, { keyHash: to - missing, missing, shownBy: [id] })
  }

  has(list: number): boolean {
    return this.#changes.has(loneIdOf(list))
  }

  delivered(key: Key, owners: number): void {
    this.#delivered = key
    this.#owners = owners
  }

  /** Any note of the key counts, since a later one may have replaced that of the change. The consumer then has the later state. */
  done({ list, source, noted: { key } }: OpenNote): void {
    // A list that has lost notes keeps its lone change until that is judged.
    const isFirst = key === this.#delivered && this.#owners > 1 && !isUndone(source)
    this.#delivered = undefined
    if (!isFirst && this.#changes.size === 0) return
    const [own, keyHash] = [loneIdOf(list), positionOf(key) >>> 0]
    for (const [id, change] of this.#changes) {
      if (change.keyHash !== keyHash || change.shownBy.includes(own)) continue
      change.shownBy.push(own)
      change.missing--
      this.#set(id, change)
    }
    if (isFirst) this.#set(own, { keyHash, missing: Math.floor(this.#owners / 2), shownBy: [own] })
  }

  /** Forgets the changes whose marks have other ids. */
  retain(ids: ReadonlySet<number>): void {
    for (const id of this.#changes.keys()) if (!ids.has(id)) this.#changes.delete(id)
  }

  #set(id: number, change: LoneChange): void {
    if (change.missing === 0) this.#changes.delete(id)
    else this.#changes.set(id, change)
    this.#onMark([id, change.missing, change.missing === 0 ? 0 : change.missing + change.keyHash])
  }
}
