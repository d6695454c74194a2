/** Maximum number of receivers whose names are cached. */
const receiversMax = 4_096

/** Caches the strings `VERB KIND RECEIVER`, since busy actors send the same kinds of message to the same receivers. */
export class MessageNames {
  readonly #verb: string
  readonly #receivers = new Map<string, Map<string, string>>()

  constructor(verb: string) {
    this.#verb = verb
  }

  of(kind: string, receiver: string): string {
    let kinds = this.#receivers.get(receiver)
    if (kinds === undefined) {
      if (this.#receivers.size >= receiversMax) this.#receivers.clear()
      this.#receivers.set(receiver, (kinds = new Map()))
    }
    let name = kinds.get(kind)
    if (name === undefined) kinds.set(kind, (name = `${this.#verb} ${kind} ${receiver}`))
    return name
  }
}
