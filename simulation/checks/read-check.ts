import { type Key, keyText } from '../../model/key.ts'
import { type Violation, violationsMax } from './violation.ts'
import { bitOf, indicesOf, type KeyHistory, type WriteEvent, type WriteHistory } from './write-history.ts'

/** Expectations of a read, beyond those that apply to all. */
export interface ReadDemands {
  /**
   * Set of indices: writes that were acknowledged before the read began and have to be visible. Absent if there is no such
   * expectation.
   */
  readonly acknowledged?: bigint
  /** The invariant behind this expectation. */
  readonly invariant?: string
  /** Whether no write is in flight any more, so that versions seen by an acknowledged write must be gone. */
  readonly isFinal?: boolean
}

/** Maximum number of characters of a value that a violation shows. */
const shownMax = 80

/** Compares the results of reads with the history of writes. */
export class ReadCheck {
  readonly violations: Violation[] = []
  readonly #history: WriteHistory
  readonly #now: () => number
  readonly #writeOf: (value: string) => WriteEvent | undefined

  /** @param writeOf finds the write of a value; by default a value begins with the id of its write */
  constructor(history: WriteHistory, now: () => number, writeOf = (value: string) => history.event(Number.parseInt(value, 10))) {
    this.#writeOf = writeOf
    this.#history = history
    this.#now = now
  }

  report(invariant: string, key: Key | undefined, text: string, atMs = this.#now()): void {
    if (this.violations.length < violationsMax) this.violations.push({ invariant, atMs, key, text })
  }

  /** @param values live values that a read of `key` returned */
  read(key: Key, values: readonly string[], demands: ReadDemands, reader: string): void {
    const history = this.#history.of(key)
    const shown = this.#shown(key, values, reader)
    let present = 0n
    let replaced = 0n
    for (const event of shown) {
      if ((present & bitOf(event)) !== 0n) this.report('I8', key, `${reader} sees ${nameOf(event)} of ${keyText(key)} twice`)
      present |= bitOf(event)
      replaced |= event.ancestors
    }
    for (const index of shown.length < 2 ? [] : indicesOf(present & replaced)) {
      const successor = shown.find(event => (event.ancestors & (1n << BigInt(index))) !== 0n)
      const text = `${reader} sees ${nameOfIndex(history, index)} of ${keyText(key)} beside ${successor === undefined ? '?' : nameOf(successor)}, whose writer had seen it`
      this.report('I7', key, text)
    }
    const { acknowledged = 0n, invariant = 'I5' } = demands
    const unseen = acknowledged & ~(present | replaced)
    for (const index of unseen === 0n ? [] : indicesOf(unseen & ~deletedOf(history))) {
      const text = `${reader} does not see ${nameOfIndex(history, index)} of ${keyText(key)}, which was acknowledged, nor what replaced it`
      this.report(invariant, key, text)
    }
    if (demands.isFinal === true) this.#final(history, present, reader)
  }

  #shown(key: Key, values: readonly string[], reader: string): WriteEvent[] {
    return values.flatMap(value => {
      const event = this.#writeOf(value)
      if (event === undefined || event.key !== key) {
        this.report(
          'I6',
          key,
          `${reader} sees ${JSON.stringify(value.slice(0, shownMax))} under ${keyText(key)}, where no client wrote it`
        )
        return []
      }
      if (event.fate === 'refused')
        this.report('I8', key, `${reader} sees ${nameOf(event)} of ${keyText(key)}, which was refused`)
      return [event]
    })
  }

  #final(history: KeyHistory, present: bigint, reader: string): void {
    for (const index of indicesOf(present)) {
      const bit = 1n << BigInt(index)
      const successor = history.events.find(event => event.fate === 'acknowledged' && (event.ancestors & bit) !== 0n)
      if (successor === undefined) continue
      const invariant = successor.kind === 'delete' ? 'I12' : 'I8'
      const text = `${reader} sees ${nameOfIndex(history, index)} of ${keyText(history.key)} in the end, though ${nameOf(successor)}, which was acknowledged, had seen it`
      this.report(invariant, history.key, text)
    }
  }
}

/** Writes that a delete may have removed. A delete itself leaves nothing visible. */
function deletedOf(history: KeyHistory): bigint {
  let deleted = 0n
  for (const event of history.deletes) {
    if (event.fate !== 'refused')
      deleted |= event.ancestors | bitOf(event) | (event.isBlindDelete ? mayHaveSeen(event, history) : 0n)
  }
  return deleted
}

/** A blind delete that is in flight or has an unknown outcome may have seen any write from before its deadline. */
function mayHaveSeen(event: WriteEvent, history: KeyHistory): bigint {
  if (event.fate === 'acknowledged') return event.mayHaveSeen
  return (1n << BigInt(history.events.findLastIndex(({ begunMs }) => begunMs <= event.deadlineMs) + 1)) - 1n
}

function nameOf(event: WriteEvent): string {
  return `${event.kind === 'delete' ? 'delete ' : ''}${event.name}`
}

function nameOfIndex(history: KeyHistory, index: number): string {
  const event = history.events[index]
  return event === undefined ? `#${index}` : nameOf(event)
}
