import { printable } from '../../api/wording.ts'
import type { Refusal } from './import-pairs.ts'

const keyCharactersShown = 200
/**
 * How many refusals with the same cause are listed, if their keys are readable. Without a readable key the file itself is at
 * fault, and one line is enough.
 */
const listedWithKeyMax = 20
const numbersShownMax = 10

interface Cause {
  readonly firstLine: number
  listed: number
  unlisted: number
  readonly numbers: number[]
}

/** Reports refusals to people: each pair that the cluster refuses, but a problem of the whole file only once. */
export class RefusalReport {
  readonly #say: (line: string) => void
  readonly #causes = new Map<string, Cause>()

  constructor(say: (line: string) => void) {
    this.#say = say
  }

  add({ line, key, why, code }: Refusal): void {
    const name = key === undefined ? '' : ` key ${printable(key.slice(0, keyCharactersShown))}:`
    const text = `refused:${line === undefined ? '' : ` line ${line}:`}${name} ${printable(why)}`
    if (code !== 'bad_line' || line === undefined) return this.#say(text)
    // The text after the colon differs from line to line.
    const kind = why.split(':', 1)[0]!
    const cause = this.#causes.get(kind) ?? { firstLine: line, listed: 0, unlisted: 0, numbers: [] }
    this.#causes.set(kind, cause)
    if (cause.listed < (key === undefined ? 1 : listedWithKeyMax)) {
      cause.listed += 1
      return this.#say(text)
    }
    cause.unlisted += 1
    if (cause.numbers.length < numbersShownMax) cause.numbers.push(line)
  }

  /** Prints the number of refusals that were not listed. */
  end(): void {
    for (const { firstLine, unlisted, numbers } of this.#causes.values()) {
      if (unlisted === 0) continue
      const others = unlisted - numbers.length
      const which = `${unlisted === 1 ? 'line' : 'lines'} ${numbers.join(', ')}${others === 0 ? '' : ` and ${others} more`}`
      this.#say(`refused for the same reason as line ${firstLine}: ${which}`)
    }
  }
}
