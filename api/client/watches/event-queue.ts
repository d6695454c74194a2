import { fault } from '../../../model/fault.ts'
import { abortError, onAbort } from '../../requests/abort.ts'
import { errorOf } from '../../requests/errors.ts'

/**
 * A bounded queue of events between their producers and one reading loop. A reader that is too slow gets an error, instead of
 * filling the memory.
 */
export class EventQueue<E> implements AsyncIterableIterator<E> {
  readonly #max: number
  readonly #onEnd: () => void
  #events: E[] = []
  #waiting: { resolve: (result: IteratorResult<E, undefined>) => void; reject: (error: Error) => void }[] = []
  #error: Error | undefined = undefined
  #ended = false
  #stopListening: (() => void) | undefined = undefined

  /** @param onEnd called once, when no more events are needed */
  constructor(max: number, onEnd: () => void) {
    this.#max = max
    this.#onEnd = onEnd
  }

  push(event: E): void {
    if (this.#ended) return
    const waiting = this.#waiting.shift()
    if (waiting !== undefined) {
      waiting.resolve({ value: event, done: false })
    } else if (this.#events.length < this.#max) {
      this.#events.push(event)
    } else {
      const detail = `${this.#events.length} events are waiting to be read, over the limit of ${this.#max}: read faster, or watch fewer buckets`
      this.end(errorOf(fault('overloaded', detail, { limit: this.#max, size: this.#events.length })))
    }
  }

  /** Once the signal aborts, queued events are dropped and the loop throws. */
  endOn(signal: AbortSignal): void {
    const abort = (): void => {
      this.#events = []
      this.end(abortError(signal))
    }
    if (signal.aborted) abort()
    else if (!this.#ended) this.#stopListening = onAbort(signal, abort)
  }

  /** Queued events can still be read. Then the loop ends, or throws `error`. */
  end(error?: Error): void {
    if (this.#ended) return
    this.#ended = true
    this.#error = error
    const waiting = this.#waiting
    this.#waiting = []
    for (const { resolve, reject } of waiting) {
      if (this.#error === undefined) resolve({ value: undefined, done: true })
      else {
        reject(this.#error)
        this.#error = undefined
      }
    }
    this.#stopListening?.()
    this.#onEnd()
  }

  next(): Promise<IteratorResult<E, undefined>> {
    const event = this.#events.shift()
    if (event !== undefined) return Promise.resolve({ value: event, done: false })
    if (!this.#ended) return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }))
    const error = this.#error
    this.#error = undefined
    return error === undefined ? Promise.resolve({ value: undefined, done: true }) : Promise.reject(error)
  }

  return(): Promise<IteratorResult<E, undefined>> {
    this.end()
    this.#events = []
    return Promise.resolve({ value: undefined, done: true })
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }
}
