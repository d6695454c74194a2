import { emptyContext } from '../../model/causal-context.ts'
import { Forbidden } from '../requests/errors.ts'
import type { JobSite } from './job-site.ts'

/** No pointer has this key, and no scan covers it. */
const probeKey = 'probe'
const probePauseMs = 300_000

/** A time in which no pointer was written. */
export interface Silence {
  /** No job of the worker is due before this time; undefined until a listing has shown it. */
  untilMs: number | undefined
}

/**
 * Tells an idle worker whether a pointer may have been written. It ends at the first one, so that a busy worker pays for no events.
 * A watch is also silent if the hosts publish no events, or NATS does not pass them on. So it counts only after it has heard one.
 */
export class PointerWatch {
  readonly #site: JobSite
  #watching: AbortController | undefined
  #silence: Silence | undefined
  #hasHeard = false
  #mayWatch = true
  #nextProbeMs = Number.NEGATIVE_INFINITY

  constructor(site: JobSite) {
    this.#site = site
  }

  /** Undefined if the worker has to poll. */
  get silence(): Silence | undefined {
    return this.#hasHeard ? this.#silence : undefined
  }

  /** Takes the next step towards a silence. */
  listen(): void {
    const { records, ports } = this.#site
    if (this.#watching === undefined && this.#mayWatch) void this.#follow()
    if (this.#silence === undefined || this.#hasHeard || ports.clock.now() < this.#nextProbeMs) return
    this.#nextProbeMs = ports.clock.now() + probePauseMs
    // If this fails, the worker goes on with its polls, which report an outage.
    records.dropPointer(probeKey, emptyContext).catch(() => {})
  }

  end(): void {
    this.#watching?.abort()
    this.#watching = this.#silence = undefined
  }

  async #follow(): Promise<void> {
    const { records, ports } = this.#site
    const { signal } = (this.#watching = new AbortController())
    const onReady = (): void => void (this.#silence = { untilMs: undefined })
    const onGap = (): void => {
      // A host may have restarted without events.
      this.#hasHeard = false
      this.#nextProbeMs = Number.NEGATIVE_INFINITY
      this.end()
    }
    try {
      for await (const { op } of ports.watch(records.pointerBucket, { signal, onReady, onGap })) {
        this.#hasHeard = true
        if (op === 'put') break
      }
    } catch (error) {
      // Each further attempt would be audited.
      if (error instanceof Forbidden) this.#mayWatch = false
    }
    if (!signal.aborted) this.end()
  }
}
