import { Recorder } from './peers/recorder.ts'

/** Counts the failed calls behind one row, those of its warm-up too. */
export class Failures {
  readonly #recorder = new Recorder()

  /** Also makes the exit status 1. */
  add(error: unknown): void {
    this.#recorder.failed(error, 0)
    process.exitCode = 1
  }

  /** Such as '3 timeout, 1 wrong_result'. */
  get text(): string {
    return [...this.#recorder.errors].map(([code, count]) => `${count} ${code}`).join(', ') || 'none'
  }
}
