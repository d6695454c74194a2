import { CorruptRecord } from '../../storage/record-store.ts'
import { digestOfValues } from './digest.ts'
import { type ReplayedAnswers, Unanswered } from './replayed-answers.ts'
import type { RecordedResult, RecordedStep } from './step-reader.ts'
import { isPlain } from './value-codec.ts'

/** Every double for an object of the host. */
const doubles = new WeakSet<object>()

export function isDouble(value: object): boolean {
  return doubles.has(value)
}

export function registerDouble(value: object): void {
  doubles.add(value)
}

/** The resources of one incarnation in a replay. Each use returns the recorded result. */
export class ReplayedResources {
  readonly #answers: () => ReplayedAnswers
  readonly #run: (step: RecordedStep) => void
  readonly #called: (label: string, given: readonly unknown[], result: unknown) => void
  readonly #objects = new Map<number, object>()
  /** The path by which the actor reached each object, for display. */
  readonly #labels = new Map<number, string>()
  readonly #callBacks = new Map<number, object>()
  /** The latest answer to each question, in case the actor asks more often than it did in the recording. */
  readonly #known = new Map<string, RecordedResult>()

  /**
   * @param run runs a step of this actor that the host began during a question
   * @param called observes the methods that the actor calls
   */
  constructor(
    answers: () => ReplayedAnswers,
    run: (step: RecordedStep) => void,
    called: (label: string, given: readonly unknown[], result: unknown) => void
  ) {
    this.#answers = answers
    this.#run = run
    this.#called = called
  }

  /** The object or function that the actor passed to the host under this number. */
  callBack(number: number): object | undefined {
    return this.#callBacks.get(number)
  }

  /** @param digest 0 for a question without arguments */
  ask(name: string, digest: number, label: string, given: readonly unknown[]): unknown {
    const input = this.#answers().take(name, digest, label)
    const question = `${name} ${digest}`
    const result = input?.result ?? this.#known.get(question)
    if (result === undefined) throw new Unanswered(`it asks for '${label}', which the recording does not have`)
    if (input !== undefined) {
      this.#known.set(question, input.result)
      const callable = given.filter(mayBeCalled)
      for (const [at, number] of input.callBacks.entries())
        if (callable[at] !== undefined) this.#callBacks.set(number, callable[at])
      for (const step of input.during) this.#run(step)
    }
    if ('thrown' in result) throw errorOf(result.thrown)
    if ('object' in result) return this.#object(result.object, label)
    if (given.length > 0) this.#called(label, given, result.value)
    return result.value
  }

  #object(number: number, label: string): object {
    let object = this.#objects.get(number)
    if (object === undefined) {
      this.#labels.set(number, label.replace(/^resources\./, ''))
      object = new Proxy({}, { get: (_, member) => this.#member(number, String(member)), set: () => true })
      this.#objects.set(number, object)
      registerDouble(object)
    }
    return object
  }

  #member(number: number, member: string): unknown {
    const name = `${number}.${member}`
    const label = `${this.#labels.get(number)}.${member}`
    const next = this.#answers().next(name)
    // A digest of 0 means that the member is a property, not a method.
    if (next?.digest === 0 || (next === undefined && this.#known.has(`${name} 0`))) return this.ask(name, 0, label, [])
    return (...args: unknown[]) => this.ask(name, digestOfValues(args), label, args)
  }
}

/** Whether the host may call this value back. Uses the same rule as `RecordedResources`. */
function mayBeCalled(value: unknown): value is object {
  if ((typeof value !== 'object' && typeof value !== 'function') || value === null) return false
  return !(isDouble(value) || value instanceof Map || value instanceof Set || isPlain(value))
}

function errorOf({ name, message, ...more }: { readonly name: string; readonly message: string }): Error {
  const error = name === 'CorruptRecord' ? new CorruptRecord((more as CorruptRecord).key, '') : new Error(message)
  return Object.assign(error, more, { name, message })
}
