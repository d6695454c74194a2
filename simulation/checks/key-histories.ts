import { type Key, keyText } from '../../model/key.ts'
import { type KeyOperation, linearizability, type Verdict } from './linearizability.ts'

export interface KeyVerdict extends Pick<Verdict, 'result'> {
  /** Explains why the operations on the key are not linearizable, or why the check could not decide. */
  readonly text: string
}

/** What clients have seen of the keys of consistent buckets. */
export class KeyHistories {
  readonly #now: () => number
  readonly #operations = new Map<Key, KeyOperation[]>()

  /** @param now the same clock for all clients */
  constructor(now: () => number) {
    this.#now = now
  }

  get nowMs(): number {
    return this.#now()
  }

  get keys(): readonly Key[] {
    return [...this.#operations.keys()]
  }

  /** Number of operations whose outcome is known. */
  get answered(): number {
    return [...this.#operations.values()].flat().filter(({ returnedMs }) => Number.isFinite(returnedMs)).length
  }

  add(key: Key, operation: KeyOperation): void {
    const operations = this.#operations.get(key)
    if (operations === undefined) this.#operations.set(key, [operation])
    else operations.push(operation)
  }

  /** Checks whether the operations on the key are linearizable. */
  judge(key: Key): KeyVerdict {
    const operations = this.#operations.get(key) ?? []
    const { result, stuckAt } = linearizability(operations)
    const next = stuckAt.map(operationText).join('; ')
    const texts: Readonly<Record<Verdict['result'], string>> = {
      linearizable: '',
      violated: `the operations on ${keyText(key)} are not linearizable: none of these can follow all earlier ones: ${next}`,
      undecided: `the ${operations.length} operations on ${keyText(key)} allow too many orders to check them all`
    }
    return { result, text: texts[result] }
  }
}

function operationText({ kind, expected, value, by, calledMs, returnedMs }: KeyOperation): string {
  const what = expected === undefined ? `${by ?? value}` : `${expected} to ${value}`
  return `${kind} ${what} from ${(calledMs / 1000).toFixed(3)} to ${(returnedMs / 1000).toFixed(3)} s`
}
