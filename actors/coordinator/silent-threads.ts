import { hostOf, type ThreadAddress } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'

/** How long to avoid a thread after the bus found that it is not listening. By then gossip knows whether its host is up. */
const avoidMs = 2_000
/** Reports of the same thread within this time count as one: each batch that is sent to a dead host causes a report. */
const reportMs = 10

/**
 * Threads that the bus has just reported as unreachable. The ring learns later that a host is dead. Until then, requests
 * forwarded to it would be lost.
 */
export class SilentThreads {
  readonly #untilMs = new Map<ThreadAddress, number>()
  /** Threads that were reported again, and when. */
  readonly #reportedAgain = new Map<ThreadAddress, number>()

  get isAny(): boolean {
    return this.#untilMs.size > 0
  }

  /** @returns whether to tell the operations now; if false, `reported` returns the thread later */
  note(thread: ThreadAddress, nowMs: number): boolean {
    if (this.#untilMs.size >= limits.hostsMax) this.#untilMs.clear()
    const isNews = nowMs + avoidMs - (this.#untilMs.get(thread) ?? 0) >= reportMs
    this.#untilMs.set(thread, nowMs + avoidMs)
    if (!isNews) this.#reportedAgain.set(thread, nowMs)
    return isNews
  }

  /** Threads that were reported again since the last call, and only a moment ago. */
  reported(nowMs: number): ThreadAddress[] {
    if (this.#reportedAgain.size === 0) return []
    const recent = [...this.#reportedAgain].filter(([, atMs]) => nowMs - atMs < 2 * reportMs).map(([thread]) => thread)
    this.#reportedAgain.clear()
    return recent
  }

  /** Forgets a host's threads: it has restarted, or has proved that it is alive. */
  heard(host: string): void {
    for (const thread of this.#untilMs.keys()) if (hostOf(thread) === host) this.#untilMs.delete(thread)
  }

  has(thread: ThreadAddress, nowMs: number): boolean {
    const untilMs = this.#untilMs.get(thread)
    if (untilMs === undefined) return false
    if (untilMs > nowMs) return true
    this.#untilMs.delete(thread)
    return false
  }
}
