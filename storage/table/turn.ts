import { performance } from 'node:perf_hooks'

/** Splits long work into slices, so that it does not block the event loop. */
export class Turn {
  readonly #sliceMs: number
  #began = performance.now()

  /** @param sliceMs maximum duration of one slice */
  constructor(sliceMs = 4) {
    this.#sliceMs = sliceMs
  }

  get isOver(): boolean {
    return performance.now() - this.#began > this.#sliceMs
  }

  /** Resolves in a later turn of the event loop. */
  next(): Promise<void> {
    return new Promise(resolve => {
      setImmediate(() => {
        this.#began = performance.now()
        resolve()
      })
    })
  }
}
