import type { RecordedInput, RecordedStep } from './step-reader.ts'

/** Matches the actions that others can observe: messages, timers, children and writes. Extra or missing reads do not matter. */
const observable = /^(?:(?:send|signal|after|start|stop) |exit$|\d+\.(?:write|erase)$)/

/** The actor asks for something that the recording does not have. */
export class Unanswered extends Error {
  override readonly name = 'Unanswered'
}

/** The answers of one recorded step. They are handed out in order, but a question may come earlier or later than recorded. */
export class ReplayedAnswers {
  readonly step: RecordedStep
  /** What the actor does differently, as sentences. */
  readonly differences: string[] = []
  readonly #isUsed: boolean[]
  #first = 0

  constructor(step: RecordedStep) {
    this.step = step
    this.#isUsed = new Array<boolean>(step.inputs.length).fill(false)
  }

  /** Returns the next answer to the named question without consuming it. */
  next(name: string): RecordedInput | undefined {
    return this.step.inputs[this.#find(name)]
  }

  /** Consumes the next answer to the named question. @param digest digest of the actor's arguments; 0 if there are none */
  take(name: string, digest: number, label = name): RecordedInput | undefined {
    const at = this.#find(name)
    const input = this.step.inputs[at]
    if (input === undefined) {
      if (observable.test(name)) this.differences.push(`now does '${label}'`)
      return undefined
    }
    this.#isUsed[at] = true
    while (this.#isUsed[this.#first] === true) this.#first += 1
    if (input.digest !== digest && observable.test(name)) this.differences.push(`does '${label}' with other contents`)
    return input
  }

  /** Reports the recorded actions that did not happen. Call it when the step has ended. */
  end(): void {
    for (const [at, { name }] of this.step.inputs.entries())
      if (this.#isUsed[at] !== true && observable.test(name)) this.differences.push(`no longer does '${name}'`)
  }

  #find(name: string): number {
    const { inputs } = this.step
    for (let at = this.#first; at < inputs.length; at++) if (this.#isUsed[at] !== true && inputs[at]!.name === name) return at
    return -1
  }
}
