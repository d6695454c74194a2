import type { Floor } from '../../../model/deletes/floor.ts'
import type { Key } from '../../../model/key.ts'
import { descends, join } from '../../../model/versions/version-vector.ts'
import type { RecordStore } from '../../../storage/record-store.ts'
import type { KeptFloor } from '../../ring/floor-codec.ts'
import { ClassLookup, classesHash } from '../../ring/key-classes.ts'

/** A floor with a lookup that tells whether it covers a key's class. */
export interface LookedUpFloor extends KeptFloor {
  readonly lookup: ClassLookup
}

export function withLookup(floor: KeptFloor): LookedUpFloor {
  return { ...floor, lookup: new ClassLookup(floor.classes) }
}

/** The joined floors for a key's class; undefined if there is none. */
export function vectorIn(floors: readonly LookedUpFloor[], key: Key): Floor | undefined {
  let floor: Floor | undefined
  // There is more than one only if the bucket's n has changed. Both are valid then.
  for (const { lookup, n, vector } of floors)
    if (lookup.nOf(key) === n) floor = floor === undefined ? vector : join(floor, vector)
  return floor
}

/**
 * Floors of the owner from which this vnode takes the partition over. Each holds here for the keys that have been compared with
 * that owner, as long as the store loses no write.
 */
export class FloorTakeover {
  readonly floors: readonly LookedUpFloor[]
  readonly #id: string
  readonly #store: RecordStore
  readonly #failures: number
  /** Keys up to this one have been compared; undefined: all of them. */
  #upTo: Key | undefined

  /** @param after comparison starts after this key */
  constructor(id: string, floors: readonly KeptFloor[], after: Key, store: RecordStore) {
    this.#id = id
    this.floors = floors.map(withLookup)
    this.#store = store
    this.#failures = store.failures
    this.#upTo = after
  }

  /**
   * Whether this is the takeover `id`, it has compared all keys up to `after`, and the store has lost no write since it began.
   */
  isAt(id: string, after: Key): boolean {
    return this.#id === id && this.#hasLostNoWrite && this.#covers(after)
  }

  /**
   * Whether the owner still keeps all floors that it had when its first page was read. If not, it has handed the partition over
   * and is evicting its records, so a missing record no longer proves a deletion.
   * @param floors the floors that came with a later page
   */
  areKept(floors: readonly KeptFloor[]): boolean {
    return this.floors.every(({ n, vector, classes }) =>
      floors.some(kept => kept.n === n && descends(kept.vector, vector) && classesHash(kept.classes) === classesHash(classes))
    )
  }

  /** @param upTo last key that was compared; undefined: all of them */
  cameTo(upTo: Key | undefined): void {
    this.#upTo = upTo
  }

  /** The owner's floor for the key, whether or not it holds here yet. */
  theirsFor(key: Key): Floor | undefined {
    return vectorIn(this.floors, key)
  }

  /** The floor for the key, if it already holds here. */
  vectorFor(key: Key): Floor | undefined {
    return this.#covers(key) && this.#hasLostNoWrite ? vectorIn(this.floors, key) : undefined
  }

  get #hasLostNoWrite(): boolean {
    return this.#failures === this.#store.failures
  }

  #covers(key: Key): boolean {
    return this.#upTo === undefined || key <= this.#upTo
  }
}
