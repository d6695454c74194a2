import { digestOfValues } from './digest.ts'
import type { Question, Recorder, Result } from './recorder.ts'
import { isPlain } from './value-codec.ts'

/** The real object behind each double that an actor sees. */
const originals = new WeakMap<object, object>()

/** Registers `shown` as the double for `original`. If the actor passes the double to the host, the host gets the original. */
export function standsFor(shown: object, original: object): void {
  originals.set(shown, original)
}

interface Double {
  readonly shown: object
  readonly number: number
}

/**
 * The resources of one incarnation, as its actor sees them. Plain values are recorded when the actor reads them or gets them from
 * a method. Other objects stay at the host: the actor sees a double for each, and every use of it is recorded.
 */
export class RecordedResources {
  readonly #recorder: Recorder
  readonly #actor: string
  readonly #doubles = new WeakMap<object, Double>()
  readonly #callBacks = new WeakMap<object, Double>()
  #count = 0
  #hasEnded = false

  constructor(recorder: Recorder, actor: string) {
    this.#recorder = recorder
    this.#actor = actor
  }

  /** Notes that the incarnation has ended. Later callbacks from the host decide nothing, so they are not recorded. */
  end(): void {
    this.#hasEnded = true
  }

  /** @returns the value as the actor sees it */
  show(value: unknown): unknown {
    return isPlain(value) ? value : this.#doubleOf(value as object).shown
  }

  /** Like `show`, but also records what the actor gets. */
  tell(name: string, value: unknown): unknown {
    return this.#result({ name, digest: 0, callBacks: [] }, value)
  }

  #doubleOf(real: object): Double {
    let known = this.#doubles.get(real)
    if (known === undefined) {
      const number = this.#count++
      this.#doubles.set(real, (known = { shown: this.#proxy(real, number), number }))
      standsFor(known.shown, real)
    }
    return known
  }

  /** The proxy's target is an empty object, so that frozen objects can have doubles too. */
  #proxy(real: object, number: number): object {
    const methods = new Map<PropertyKey, unknown>()
    const questions = new Map<PropertyKey, Question>()
    return new Proxy(
      {},
      {
        get: (_, member) => {
          const value: unknown = Reflect.get(real, member, real)
          if (typeof value === 'function') {
            let method = methods.get(member)
            if (method === undefined) methods.set(member, (method = this.#method(real, value, `${number}.${String(member)}`)))
            return method
          }
          let question = questions.get(member)
          if (question === undefined)
            questions.set(member, (question = { name: `${number}.${String(member)}`, digest: 0, callBacks: [] }))
          return this.#result(question, value)
        },
        set: (_, member, value) => Reflect.set(real, member, this.#forHost(value, []), real),
        has: (_, member) => Reflect.has(real, member)
      }
    )
  }

  #method(real: object, method: Function, name: string): unknown {
    return (...args: unknown[]): unknown => {
      const callBacks: number[] = []
      const given = args.map(arg => this.#forHost(arg, callBacks))
      if (!this.#recorder.isRecording) return this.show(Reflect.apply(method, real, given))
      // Compute the digest before the call, because the host may keep and modify the arguments.
      const question = { name, digest: digestOfValues(args), callBacks }
      try {
        return this.#result(question, Reflect.apply(method, real, given))
      } catch (error) {
        this.#recorder.threw(question, error)
        throw error
      }
    }
  }

  #result(question: Question, value: unknown): unknown {
    const result: Result = isPlain(value) ? { value } : { object: this.#doubleOf(value as object).number }
    this.#recorder.input(question, result)
    return 'value' in result ? value : this.#doubleOf(value as object).shown
  }

  /**
   * Converts a value that the actor passes to the host.
   * @param callBacks collects the number of each object that the host may call back
   * @returns what the host gets
   */
  #forHost(value: unknown, callBacks: number[]): unknown {
    if ((typeof value !== 'object' && typeof value !== 'function') || value === null) return value
    const original = originals.get(value)
    if (original !== undefined) return original
    if (value instanceof Map || value instanceof Set || isPlain(value)) return value
    let known = this.#callBacks.get(value)
    if (known === undefined) {
      const number = this.#count++
      this.#callBacks.set(value, (known = { shown: this.#callBack(value, number), number }))
    }
    callBacks.push(known.number)
    return known.shown
  }

  /** Wraps a function, or an object with methods, for the host. Each call is recorded as a step of the actor. */
  #callBack(real: object, object: number): object {
    const called = (method: string, run: Function, args: unknown[]): unknown => {
      const shown = args.map(arg => this.show(arg))
      const call = (): unknown => Reflect.apply(run, real, shown)
      return this.#hasEnded ? call() : this.#recorder.step(this.#actor, { what: 'call-back', object, method }, shown, call)
    }
    if (typeof real === 'function') return (...args: unknown[]) => called('', real, args)
    const get = (_: object, member: PropertyKey): unknown => {
      const value: unknown = Reflect.get(real, member, real)
      return typeof value === 'function' ? (...args: unknown[]) => called(String(member), value, args) : value
    }
    return new Proxy({}, { get })
  }
}
