import { epochOfAll, isStable } from '../../ring/floor-owners.ts'
import { classesHash, classesIn, type KeyClasses } from '../../ring/key-classes.ts'
import { hostsOfAll, type RingView } from '../../ring/ring-view.ts'
import type { EpochsPort } from '../../ring/system-resources.ts'
import { reached } from '../../../model/rare-branches.ts'

/** One class of keys in one partition. */
export interface CheckedPart {
  readonly partition: number
  readonly n: number
}

/** After these, failed parts wait for the agent's usual rhythm. */
const earlyRetriesMax = 3

/**
 * Settles the epochs that this host's crashes have left. Each part of the ring has to pass one round, all under the same members
 * and classes, so that no key moves between parts unchecked. The floor agent runs the rounds.
 * @see docs/decisions/0046-epochs-are-used-again.md
 */
export class EpochCheck {
  /** undefined once nothing is left to settle. */
  #port: EpochsPort | undefined
  #layout = ''
  #earlyRetries = 0
  readonly #left = new Set<CheckedPart>()
  #waiting: CheckedPart[] = []
  /** By the number of their round. */
  readonly #running = new Map<number, CheckedPart>()

  constructor(port: EpochsPort | undefined) {
    if (port !== undefined && port.unsettled.length > 0) this.#port = port
  }

  get partsLeft(): number {
    return this.#left.size
  }

  /** Gives each part that has not passed another turn. */
  retry(view: RingView, classes: KeyClasses): void {
    this.#waiting = []
    // A host without members has no one to ask, although its directory may be older than their join.
    if (this.#port === undefined || !isStable(view) || hostsOfAll(view).length < 2) return
    const layout = `${epochOfAll(view)} ${classesHash(classes)}`
    if (layout !== this.#layout) {
      this.#layout = layout
      this.#left.clear()
      for (const n of classesIn(classes))
        for (let partition = 0; partition < view.partitions; partition++) this.#left.add({ partition, n })
    }
    const running = new Set(this.#running.values())
    this.#waiting = [...this.#left].filter(part => !running.has(part))
  }

  /**
   * Whether all parts have had their turn, and those that failed should get another soon. The first rounds of a run may reach hosts
   * that have not heard of its start, and a host in a crash loop does not live long.
   */
  takeEarlyRetry(): boolean {
    return this.#left.size > 0 && this.#waiting.length + this.#running.size === 0 && this.#earlyRetries++ < earlyRetriesMax
  }

  /** @returns the part that this round is to check; undefined if none waits */
  begin(round: number): CheckedPart | undefined {
    const part = this.#waiting.pop()
    if (part !== undefined) this.#running.set(round, part)
    return part
  }

  end(round: number, hasPassed: boolean): void {
    const part = this.#running.get(round)!
    this.#running.delete(round)
    if (!hasPassed || !this.#left.delete(part) || this.#left.size > 0) return
    reached('a check settles earlier epochs')
    this.#port?.settle()
    this.#port = undefined
  }
}
