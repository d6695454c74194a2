import { type Key, keyText, systemKeysEnd } from '../../model/key.ts'
import { relation, type Siblings } from '../../model/versions/siblings.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { siblingsText } from '../checks/store-check.ts'

/**
 * Checks the writes of a replayed vnode: a record may only be replaced by one that has seen all of it. Each write is compared
 * with what the vnode read in the same step.
 */
export class WriteCheck {
  readonly #read = new Map<string, Uint8Array>()

  /** Call it at the start of each step. */
  begin(): void {
    if (this.#read.size > 0) this.#read.clear()
  }

  /**
   * @param label what the actor called, such as `store.read`
   * @returns what is wrong with the write, if anything
   */
  called(label: string, given: readonly unknown[], result: unknown): string | undefined {
    if (label !== 'store.read' && label !== 'store.write') return undefined
    const [partition, key, record] = given as [number, Key, Uint8Array]
    const place = `${partition} ${key}`
    if (label === 'store.read') {
      if (result instanceof Uint8Array) this.#read.set(place, result)
      return undefined
    }
    const before = this.#read.get(place)
    if (before === undefined || before === record || key <= systemKeysEnd) return undefined
    const [old, written] = [decodeSiblings(before), decodeSiblings(record)]
    if (['equal', 'before'].includes(relation(old, written)) || losesOnlyDeletes(old, written)) return undefined
    return `I5: it replaces ${siblingsText(old)} of ${keyText(key)} by ${siblingsText(written)}, which has not seen it all`
  }
}

/** Whether the write drops only tombstones, as when deletes known to all owners are purged. */
function losesOnlyDeletes(old: Siblings, written: Siblings): boolean {
  return old.versions.every(
    ({ tombstone, vnode, counter }) =>
      tombstone || written.versions.some(version => version.vnode === vnode && version.counter === counter)
  )
}
