import type { StoreError } from '../../api/requests/errors.ts'
import { isTemporary, type Fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { LateChanges } from '../../ops/late-changes.ts'
import { keyRetries, RatePace, withRetries } from '../../ops/retries.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import type { Cluster, NewPair, RequestOptions } from '../connection/cluster.ts'
import { until } from '../interruption.ts'
import { base64Of, keyText } from '../text/pair-text.ts'
import { faultOf, faultSentence } from '../text/sentence.ts'
import type { ImportItem } from './import-item.ts'
import { InFlight } from './in-flight.ts'
import type { PairLine } from './pair-line.ts'

/**
 * What happens to a key that has a value. `replace` writes with the context of a read, so that the new value replaces the old
 * one. `blind` writes without a context, so that both are concurrent. `create` keeps the old value and refuses the pair.
 */
export type ImportMode = 'replace' | 'blind' | 'create'

export interface ImportOptions {
  readonly mode: ImportMode
  readonly inFlightMax: number
  /** Seconds to live for pairs without their own, 0 for ever; undefined: the bucket's. */
  readonly ttl: number | undefined
  readonly request: RequestOptions
}

export interface ImportCounts {
  stored: number
  refused: number
  /** Items that were read, including those that are not valid pairs. */
  read: number
}

/** A pair or line that was not stored. */
export interface Refusal {
  /** Undefined if the file has no lines. */
  readonly line: number | undefined
  /** Undefined if there is no readable key. */
  readonly key: string | undefined
  readonly why: string
  readonly code: string
  /** Whether a replica may hold the pair despite the refusal. */
  readonly isIndeterminate: boolean
}

/** The share of new keys is averaged over roughly this many keys. */
const newKeysMemory = 32
/** If this many keys have writes that may still arrive, all lines wait. */
const doubtfulKeysMax = 100_000

/** One import, with counts that can be read while it runs. */
export class PairImport {
  readonly counts: ImportCounts = { stored: 0, refused: 0, read: 0 }
  readonly #cluster: Cluster
  readonly #options: ImportOptions
  readonly #clock: Clock
  readonly #onRefusal: (refusal: Refusal) => void
  /** Options of the reads before the writes. */
  readonly #reading: RequestOptions
  #pace: RatePace
  /** Share of recent keys that had no value, 0..1. */
  #newKeys = 0
  /** Whether a key that is probably new is created directly, without a read before the write. */
  #mayCreate = true
  /**
   * The last write in flight for each key. Lines with the same key are stored one after the other, as their values would be
   * concurrent otherwise.
   */
  readonly #inFlight = new Map<string, Promise<void>>()
  readonly #late: LateChanges
  /** Keys with a write that may still arrive. A further line for one of them waits, since that write could undo it. */
  readonly #doubtful = new Set<string>()

  constructor(cluster: Cluster, options: ImportOptions, clock: Clock, onRefusal: (refusal: Refusal) => void) {
    this.#cluster = cluster
    this.#options = options
    this.#clock = clock
    this.#onRefusal = onRefusal
    this.#pace = new RatePace(clock)
    this.#late = new LateChanges(clock)
    this.#reading = { timeoutMs: options.request.timeoutMs }
  }

  /**
   * Resolves or rejects once everything that was read is stored or refused, and no write can arrive late. Rejects with the error
   * of `items`, if there is one.
   * @param stop when it aborts, nothing more is read, and writes in flight complete
   */
  async run(items: AsyncIterable<ImportItem>, stop: AbortSignal): Promise<void> {
    this.#pace = new RatePace(this.#clock, stop)
    const inFlight = new InFlight(this.#options.inFlightMax, this.#clock)
    try {
      for await (const item of until(stop, items)) {
        this.counts.read += 1
        if ('pair' in item) {
          const { pair, line } = item
          await inFlight.add(() => this.#inTurn(pair, line, stop), pair.value.length)
        } else this.#refuse({ line: item.line, key: item.key, why: item.why, code: item.code, isIndeterminate: false })
      }
    } finally {
      await inFlight.drained()
      await this.#late.outlast(stop)
    }
  }

  async #inTurn(pair: PairLine, line: number | undefined, stop: AbortSignal): Promise<void> {
    const name = nameOf(pair)
    const before = this.#inFlight.get(name)
    const own = before === undefined ? this.#store(pair, line, stop) : before.then(() => this.#store(pair, line, stop))
    this.#inFlight.set(name, own)
    try {
      await own
    } finally {
      if (this.#inFlight.get(name) === own) this.#inFlight.delete(name)
    }
  }

  async #store(pair: PairLine, line: number | undefined, stop: AbortSignal): Promise<void> {
    if (this.#doubtful.size > 0) {
      if (!this.#late.areExpected) this.#doubtful.clear()
      else if (this.#doubtful.size >= doubtfulKeysMax || this.#doubtful.has(nameOf(pair))) await this.#late.outlast(stop)
    }
    let isIndeterminate = false
    const terms = keyRetries(stop)
    const mayRetry = (error: StoreError): boolean => {
      isIndeterminate ||= error.outcome === 'indeterminate'
      return terms.mayRetry(error) && this.#mayRetry(error.fault)
    }
    try {
      await withRetries(this.#clock, attempt => this.#write(pair, attempt), { ...terms, mayRetry })
      this.counts.stored += 1
    } catch (error) {
      const fault = faultOf(error)
      if (fault === undefined) throw error
      isIndeterminate ||= fault.outcome === 'indeterminate'
      this.#refuse({ line, key: keyText(pair.key), why: faultSentence(fault), code: fault.code, isIndeterminate })
    }
  }

  async #write(pair: PairLine, attempt: number): Promise<void> {
    const { mode } = this.#options
    if (mode !== 'replace') return this.#put(pair, undefined, mode === 'create')
    if (attempt === 1 && this.#mayCreate && this.#newKeys > 0.5 && (await this.#tryCreate(pair))) return
    // Read again at each attempt: the previous one may have left a version, which the new context then covers.
    const found = await this.#pace.run(() => this.#cluster.get(pair.bucket, pair.key, this.#reading))
    this.#countKey(found === undefined)
    await this.#put(pair, found?.context, false)
  }

  /**
   * Creates the pair with one request instead of a read and a write.
   * @returns false if the key has a value: nothing was stored
   */
  async #tryCreate(pair: PairLine): Promise<boolean> {
    try {
      await this.#put(pair, undefined, true)
      this.#countKey(true)
      return true
    } catch (error) {
      const fault = faultOf(error)
      if (fault?.code === 'key_exists' || fault?.code === 'precondition_failed') {
        this.#countKey(false)
        return false
      }
      // Hosts of earlier releases create no counters, sets or maps.
      if (fault?.code === 'bad_request') return false
      // An unconditional write is accepted even if fewer owners answer.
      if (fault !== undefined && this.#mayRetry(fault)) this.#mayCreate = false
      throw error
    }
  }

  /** The oldest value goes first, so that the newest stays in a bucket without siblings. */
  async #put(pair: PairLine, context: string | undefined, create: boolean): Promise<void> {
    for (const [at, { value, contentType, ttl = this.#options.ttl }] of [...(pair.older ?? []), pair].entries()) {
      const terms = at === 0 ? { context, create } : { context: undefined, create: false }
      await this.#pace.run(() => this.#send(pair, { value, contentType, ttl, ...terms }))
    }
  }

  async #send(pair: PairLine, written: NewPair): Promise<void> {
    const { request } = this.#options
    const begunMs = this.#clock.now()
    try {
      await this.#cluster.put(pair.bucket, pair.key, written, request)
    } catch (error) {
      if (this.#late.failed(error, begunMs, request.timeoutMs ?? limits.requestTimeoutMsDefault)) this.#doubtful.add(nameOf(pair))
      throw error
    }
  }

  #countKey(isNew: boolean): void {
    this.#newKeys += ((isNew ? 1 : 0) - this.#newKeys) / newKeysMemory
  }

  /**
   * Whether the error may be temporary. A blind write with an indeterminate outcome is not retried: it could become its own
   * sibling.
   */
  #mayRetry(fault: Fault): boolean {
    return isTemporary(fault.code) && (this.#options.mode === 'replace' || fault.outcome === 'refused')
  }

  #refuse(refusal: Refusal): void {
    this.counts.refused += 1
    this.#onRefusal(refusal)
  }
}

function nameOf({ bucket, key }: PairLine): string {
  return `${bucket} ${base64Of(key)}`
}
