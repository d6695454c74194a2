import { HotKeys } from '../../../model/load/hot-keys.ts'
import { type Key, keyText } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'

/** Number of keys in the summary. */
const shownMax = 8
const shownCharactersMax = 80

interface HotKey {
  readonly position: number
  /** Reads since the sketch was last aged. */
  reads: number
  perSecond: number
}

/** Finds the keys that a coordinator reads most often. Their gets share questions, and operators can see them. */
export class HotReads {
  readonly #sketch = new HotKeys()
  readonly #keys = new Map<Key, HotKey>()

  get keys(): number {
    return this.#keys.size
  }

  /** Counts a get. @param position hash of the key: its place on the ring @returns whether the key is hot */
  note(key: Key, position: number): boolean {
    if (this.#sketch.note(position) < limits.hotReadsPerSecondMin) return false
    const hot = this.#keys.get(key)
    if (hot !== undefined) hot.reads++
    else if (this.#keys.size < limits.hotKeysMax) this.#keys.set(key, { position, reads: 1, perSecond: 0 })
    return true
  }

  /** Drops keys that are no longer hot. */
  age(nowMs: number): void {
    const ms = this.#sketch.age(nowMs)
    if (ms === 0) return
    for (const [key, hot] of this.#keys) {
      hot.perSecond = Math.round((hot.reads * 1_000) / ms)
      hot.reads = 0
      if (this.#sketch.readsOf(hot.position) * 2 < limits.hotReadsPerSecondMin) this.#keys.delete(key)
    }
  }

  /** The hottest keys, as `bucket/key`, with their reads per second. */
  summary(): Readonly<Record<string, number>> {
    const hottest = [...this.#keys].sort(([, one], [, other]) => other.perSecond - one.perSecond).slice(0, shownMax)
    return Object.fromEntries(hottest.map(([key, { perSecond }]) => [shown(key), perSecond]))
  }
}

function shown(key: Key): string {
  const text = keyText(key)
  return text.length > shownCharactersMax ? `${text.slice(0, shownCharactersMax)}…` : text
}
