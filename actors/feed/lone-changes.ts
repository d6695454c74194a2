import { loneIdOf, type Mark } from '../../model/feed-marks.ts'
import { type Key, positionOf } from '../../model/key.ts'
import { isUndone, type OpenNote } from './feed-source.ts'

interface LoneChange {
  readonly keyHash: number
  /** How many more lists have to show the change. Above 0. */
  missing: number
  /** The lists that have shown it. */
  readonly shownBy: number[]
}

/**
 * A change is delivered with its first note, and is *lone* until the feed has passed its notes at most owners. If the store loses
 * it meanwhile, only the mark of the first list shows that. So positions name the last change from each list while it is lone.
 * @see docs/decisions/0032-change-feeds.md
 */
export class LoneChanges {
  /** By the list that showed it first. */
  readonly #changes = new Map<number, LoneChange>()
  readonly #onMark: (mark: Mark) => void
  /** The key of the last delivery, until the next note is done. */
  #delivered: Key | undefined = undefined
  #owners = 0

  /** @param marks of the position at which the feed resumes */
  constructor(marks: Iterable<Mark>, onMark: (mark: Mark) => void) {
    this.#onMark = onMark
    for (const mark of marks)
      if (mark.kind === 'lone')
        this.#changes.set(mark.list, { keyHash: mark.keyHash, missing: mark.missing, shownBy: [mark.list] })
  }

  has(list: number): boolean {
    return this.#changes.has(list)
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
    const keyHash = positionOf(key) >>> 0
    for (const [first, change] of this.#changes) {
      if (change.keyHash !== keyHash || change.shownBy.includes(list)) continue
      change.shownBy.push(list)
      change.missing--
      this.#set(first, change)
    }
    if (isFirst) this.#set(list, { keyHash, missing: Math.floor(this.#owners / 2), shownBy: [list] })
  }

  /** Forgets the changes whose marks have other ids. */
  retain(ids: ReadonlySet<number>): void {
    for (const list of this.#changes.keys()) if (!ids.has(loneIdOf(list))) this.#changes.delete(list)
  }

  #set(list: number, change: LoneChange): void {
    if (change.missing === 0) this.#changes.delete(list)
    else this.#changes.set(list, change)
    this.#onMark({ kind: 'lone', list, missing: change.missing, keyHash: change.keyHash })
  }
}
