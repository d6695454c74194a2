/** Higher: a clear delays the writes at `each_quorum`, with which its keys wait. Lower: it takes longer behind a backlog. */
const keysMax = 16
/** A confirmation that takes this much longer than the quickest one has waited in a queue. */
const queuedMs = 400

/** How many keys one job of a clear expedites at once. All threads share the link, so each backs off when a queue builds up. */
export class ExpediteWindow {
  keys = 1
  #quickestMs = Number.POSITIVE_INFINITY

  /** @param tookMs Infinity if the key was not confirmed */
  answered(tookMs: number): void {
    this.#quickestMs = Math.min(this.#quickestMs, tookMs)
    this.keys = tookMs < this.#quickestMs + queuedMs ? Math.min(keysMax, this.keys + 1) : Math.ceil(this.keys / 2)
  }
}
