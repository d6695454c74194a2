import type { Change, ChangesPulled } from '../../actors/feed/feed-protocol.ts'
import { type Key, keyText } from '../../model/key.ts'
import { relation } from '../../model/versions/siblings.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { valuesOf } from './final-reader.ts'
import { siblingsText } from './store-check.ts'

/** What one consumer of changes has received, kept outside the store. */
export class FeedLedger {
  /** Called for each change that arrives out of order, or arrives again without being marked as repeated. */
  readonly #report: (key: Key, text: string) => void
  #latest = new Map<Key, Change>()
  changes = 0
  gaps = 0

  constructor(report: (key: Key, text: string) => void) {
    this.#report = report
  }

  /** @param count number of changes that the consumer takes before it fails */
  take({ gap, changes }: Pick<ChangesPulled, 'gap' | 'changes'>, count: number): void {
    if (gap !== undefined) {
      this.gaps++
      this.#latest = new Map()
    }
    for (const change of changes.slice(0, count)) {
      this.changes++
      const last = this.#latest.get(change.key)
      if (last !== undefined && !change.isRepeated) this.#compare(last, change)
      this.#latest.set(change.key, change)
    }
  }

  /**
   * @param values live values of the key, once the store has settled
   * @param isStranded see `StrandedWrites`
   * @returns a description of what the consumer missed, if anything
   */
  faultOf(key: Key, values: readonly string[], isStranded?: (record: Uint8Array) => boolean): string | undefined {
    const last = this.#latest.get(key)
    const known = last === undefined || last.op !== 'put' ? [] : valuesOf(last.siblings)
    if (known.toSorted().join('\n') === values.toSorted().join('\n')) return undefined
    if (last !== undefined && isStranded?.(last.siblings) === true) return undefined
    return `the store has ${listed(values)} under ${keyText(key)}, but the last change was ${last === undefined ? 'none' : `a ${last.op} of ${listed(known)}`}`
  }

  #compare(last: Change, change: Change): void {
    if (last.siblings.length === 0 || change.siblings.length === 0) return
    const before = decodeSiblings(last.siblings)
    const after = decodeSiblings(change.siblings)
    const how = relation(before, after)
    if (how === 'before' || how === 'concurrent' || (how === 'equal' && change.op !== last.op)) return
    const text = `a consumer got ${siblingsText(after)} of ${keyText(change.key)} after ${siblingsText(before)}, without marking it as repeated`
    this.#report(change.key, text)
  }
}

/**
 * What the consumers of a group have handled. It checks only that some consumer has handled each key's final state, at any time.
 * After a gap, a delete may be missing. The order of changes is checked by the runs in `simulation/consumers`.
 */
export class GroupLedger {
  readonly #handled = new Map<Key, Set<string>>()
  readonly #records = new Map<Key, Uint8Array[]>()
  #hadGap = false

  /** @param count number of changes that the consumer handles before it ends */
  take({ gap, changes }: Pick<ChangesPulled, 'gap' | 'changes'>, count: number): void {
    this.#hadGap ||= gap !== undefined
    for (const { key, op, siblings } of changes.slice(0, count)) {
      this.#records.set(key, [...(this.#records.get(key) ?? []), siblings])
      const states = this.#handled.get(key) ?? new Set()
      this.#handled.set(key, states.add(op === 'put' ? valuesOf(siblings).toSorted().join('\n') : ''))
    }
  }

  /** As `FeedLedger.faultOf`. */
  faultOf(key: Key, values: readonly string[], isStranded?: (record: Uint8Array) => boolean): string | undefined {
    const states = this.#handled.get(key)
    if (values.length === 0 && (states === undefined || this.#hadGap)) return undefined
    if (states?.has(values.toSorted().join('\n')) === true) return undefined
    if (isStranded !== undefined && this.#records.get(key)?.some(isStranded) === true) return undefined
    return `the store has ${listed(values)} under ${keyText(key)}, but no consumer of the group has handled that`
  }
}

function listed(values: readonly string[]): string {
  return values.length === 0 ? 'nothing' : values.map(value => value.slice(0, 40)).join(', ')
}
