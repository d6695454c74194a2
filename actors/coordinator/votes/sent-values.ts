import { covers, counterSeen } from '../../../model/causal-context.ts'
import { heldIn, roundOf } from '../../../model/consistent/held.ts'
import type { Sibling, Siblings } from '../../../model/versions/siblings.ts'
import { type Dot, isSameDot } from '../../../model/versions/version-vector.ts'
import { reached } from '../../../model/rare-branches.ts'
import type { DecidedRequest, Effect } from './decided-request.ts'

interface SentValue extends Dot {
  /** The results of the requests if this value wins a majority after all. */
  readonly effects: readonly Effect[]
}

/**
 * Values that a decision has sent to the owners of its key, but that have not won a majority yet. Each may still win one, until a
 * value that is not based on it wins a higher round.
 */
export class SentValues {
  #values: readonly SentValue[] = []
  /** The latest version written by this host that was known before the first of these values was sent. */
  #before: Dot = { vnode: 0, counter: 0 }

  get isAny(): boolean {
    return this.#values.length > 0
  }

  /** @param known the record on which the value is based */
  add({ vnode, counter }: Dot, effects: readonly Effect[], known: Siblings): void {
    if (!this.isAny) this.#before = { vnode, counter: counterSeen(known.context, vnode) }
    this.#values = [...this.#values, { vnode, counter, effects }]
  }

  forget(): void {
    this.#values = []
  }

  /** Whether any of the sent values includes a change made by this request. */
  hasChanged(request: DecidedRequest): boolean {
    return this.#values.some(({ effects }) => effects.some(({ decided, isChange }) => decided === request && isChange))
  }

  /** @returns the effects that came with the value, if it is one of the sent values */
  effectsWith(value: Sibling | undefined): readonly Effect[] | undefined {
    return this.#values.find(sent => value !== undefined && isSameDot(sent, value))?.effects
  }

  /**
   * Whether the current value is certainly not based on any of the sent values. A host that bases its value on an earlier one has
   * seen that value, and says so in the context of the record. A context that does not cover `#before` proves nothing: the record
   * may have been purged since, and then written again.
   * @param present the value with the highest ballot that a majority of the owners holds; undefined if they hold only intents
   * @param records the record of each owner, not merged
   */
  wereIgnored(present: Sibling | undefined, records: readonly Siblings[]): boolean {
    if (this.#before.counter === 0) {
      reached('a first write has no proof')
      return false
    }
    return records.some(record => {
      const { context } = record
      const { value } = heldIn(record)
      const isCurrent = value === undefined || present === undefined ? value === present : isSameDot(value, present)
      if (!isCurrent || roundOf(context) === 0) return false
      if (this.#values.some(({ vnode, counter }) => covers(context, vnode, counter))) return false
      const isProof = covers(context, this.#before.vnode, this.#before.counter)
      reached(isProof ? 'an outvoted write is run again' : 'a purged record proves nothing')
      return isProof
    })
  }
}
