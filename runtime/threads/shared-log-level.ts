import { type LogLevel, logLevels } from '../../model/log/log-level.ts'

/** The lowest level of log lines that threads send. It can be changed while they run, even if they hang. */
export class SharedLogLevel {
  readonly shared: SharedArrayBuffer
  readonly #least: Int32Array

  /** @param start the initial level, or the shared memory of an existing instance */
  constructor(start: LogLevel | SharedArrayBuffer) {
    this.shared = typeof start === 'string' ? new SharedArrayBuffer(4) : start
    this.#least = new Int32Array(this.shared)
    if (typeof start === 'string') this.set(start)
  }

  set(level: LogLevel): void {
    Atomics.store(this.#least, 0, logLevels.indexOf(level))
  }

  includes(level: LogLevel): boolean {
    return logLevels.indexOf(level) >= Atomics.load(this.#least, 0)
  }
}
