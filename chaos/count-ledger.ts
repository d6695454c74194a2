/** How a call ended for its caller. An indeterminate call may or may not have taken effect. */
export type Outcome = 'acknowledged' | 'refused' | 'indeterminate'

type Outcomes = Record<Outcome, number>

interface Counter {
  /** Increments that have begun. */
  begun: number
  readonly outcomes: Outcomes
  readonly given: Set<number>
  /** The highest of `given`, or 0. */
  highest: number
}

interface TokenKey {
  /** The outcome of each token's create. A create in flight is indeterminate. */
  readonly offered: Map<string, Outcome>
  /** The client that took each token. */
  readonly takers: Map<string, string>
  /** A take that finds no value is acknowledged too. */
  readonly takes: Outcomes
}

const noOutcomes = (): Outcomes => ({ acknowledged: 0, refused: 0, indeterminate: 0 })

/**
 * I31 for `increment` and `take`: what clients were told about keys of a consistent bucket. A counter is only incremented by 1. A
 * token is a unique value, which is stored by a create and removed only by a take.
 */
export class CountLedger {
  readonly #counters = new Map<string, Counter>()
  readonly #tokenKeys = new Map<string, TokenKey>()
  readonly #violations: string[] = []

  get keys(): string[] {
    return [...this.#counters.keys(), ...this.#tokenKeys.keys()]
  }

  /** Call this before the increment is sent. @returns a function that records its number, or how it failed */
  beginIncrement(key: string): (result: number | Exclude<Outcome, 'acknowledged'>) => void {
    const counter = this.#counters.get(key) ?? { begun: 0, outcomes: noOutcomes(), given: new Set<number>(), highest: 0 }
    this.#counters.set(key, counter)
    counter.begun++
    const highestBefore = counter.highest
    return result => {
      counter.outcomes[typeof result === 'number' ? 'acknowledged' : result]++
      if (typeof result !== 'number') return
      const possible = counter.begun - counter.outcomes.refused
      if (counter.given.has(result)) this.#violations.push(`${key} gave the number ${result} twice`)
      else if (result <= highestBefore)
        this.#violations.push(`${key} gave ${result} to an increment that began after ${highestBefore} was acknowledged`)
      else if (!(result <= possible)) this.#violations.push(`${key} gave ${result} after at most ${possible} increments`)
      counter.given.add(result)
      counter.highest = Math.max(counter.highest, result)
    }
  }

  /** Call this with `indeterminate` before the create is sent, and again with its outcome. */
  offered(key: string, token: string, outcome: Outcome): void {
    this.#tokenKey(key).offered.set(token, outcome)
  }

  /** @param token undefined if the key had no value */
  taken(key: string, token: string | undefined, taker: string): void {
    const { takers, takes } = this.#tokenKey(key)
    takes.acknowledged++
    if (token === undefined) return
    const earlier = takers.get(token)
    if (earlier !== undefined) this.#violations.push(`the token ${token} of ${key} was taken by both ${earlier} and ${taker}`)
    takers.set(token, taker)
  }

  takeFailed(key: string, outcome: Exclude<Outcome, 'acknowledged'>): void {
    this.#tokenKey(key).takes[outcome]++
  }

  /** @param finals the value of each key after the last call has ended. Keys without a value are missing */
  check(finals: ReadonlyMap<string, unknown>): string[] {
    return [
      ...this.#violations,
      ...[...this.#counters].flatMap(([key, counter]) => checkCounter(key, counter, finals.get(key) ?? 0)),
      ...[...this.#tokenKeys].flatMap(([key, tokens]) => checkTokens(key, tokens, finals.get(key) as string | undefined))
    ].map(violation => `I31: ${violation}`)
  }

  figures() {
    const tokenKeys = [...this.#tokenKeys.values()]
    return {
      increments: sumOf([...this.#counters.values()].map(({ outcomes }) => outcomes)),
      takes: sumOf(tokenKeys.map(({ takes }) => takes)),
      tokens_taken: tokenKeys.reduce((sum, { takers }) => sum + takers.size, 0)
    }
  }

  #tokenKey(key: string): TokenKey {
    const known = this.#tokenKeys.get(key) ?? { offered: new Map(), takers: new Map(), takes: noOutcomes() }
    this.#tokenKeys.set(key, known)
    return known
  }
}

function checkCounter(key: string, { outcomes: { acknowledged, indeterminate }, highest }: Counter, final: unknown): string[] {
  const [least, most] = [Math.max(highest, acknowledged), acknowledged + indeterminate]
  const ending = `${key} ends at ${JSON.stringify(final)}`
  if (typeof final !== 'number' || final < least) return [`${ending}, but ${least} was acknowledged`]
  return final > most ? [`${ending} after ${acknowledged} acknowledged and ${indeterminate} indeterminate increments`] : []
}

function checkTokens(key: string, { offered, takers, takes }: TokenKey, final: string | undefined): string[] {
  const seen = new Set(final === undefined ? takers.keys() : [...takers.keys(), final])
  const violations = [...seen]
    .filter(token => (offered.get(token) ?? 'refused') === 'refused')
    .map(token => `${key} held the token ${token}, whose create was refused or never sent`)
  if (final !== undefined && takers.has(final)) violations.push(`${key} still holds ${final}, which ${takers.get(final)} took`)
  // Each indeterminate take may have removed one token without returning it.
  const lost = [...offered].filter(([token, outcome]) => outcome === 'acknowledged' && !seen.has(token)).length
  if (lost > takes.indeterminate)
    violations.push(`${key} lost ${lost} of its tokens, but only ${takes.indeterminate} takes were indeterminate`)
  return violations
}

function sumOf(all: readonly Outcomes[]): Outcomes {
  const sum = noOutcomes()
  for (const each of all) for (const outcome of Object.keys(sum) as Outcome[]) sum[outcome] += each[outcome]
  return sum
}
