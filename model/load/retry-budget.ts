/**
 * Limits repeated work, such as hedges and retries, to a share of the requests that succeed. A few late requests get their second
 * chance. If all are late, the budget runs out, so the repeats do not add to the load that caused them.
 * @see gRPC's retry throttling (gRFC A6); Finagle's RetryBudget
 */
export class RetryBudget {
  readonly #share: number
  readonly #most: number
  #left: number

  /** @param share repeats that one success earns @param most repeats that can be saved up; the budget starts with them */
  constructor(share: number, most: number) {
    this.#share = share
    this.#most = most
    this.#left = most
  }

  succeeded(): void {
    this.earn(this.#share)
  }

  earn(repeats: number): void {
    this.#left = Math.min(this.#most, this.#left + repeats)
  }

  /** @returns false, and takes nothing, if fewer are left */
  take(repeats = 1): boolean {
    if (this.#left < repeats) return false
    this.#left -= repeats
    return true
  }
}
