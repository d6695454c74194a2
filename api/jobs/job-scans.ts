import { type CausalContext, decodeContext } from '../../model/causal-context.ts'
import { parkedPrefix, pointersFrom } from '../../model/jobs/job-pointer.ts'
import { limits } from '../../model/limits.ts'
import { pause } from '../../runtime/time/clock.ts'
import { Bucket, rawBytes } from '../client/bucket.ts'
import type { StoreKey } from '../client/store-key.ts'
import { targetOf } from '../../model/jobs/envelope.ts'
import { type AttemptHost, isLasting } from './job-attempt.ts'
import type { Lead } from './job-visit.ts'

const pollMs = 500
/** A poll also covers this much time before the last one, since a pointer arrives a moment after its time was chosen. */
const lagMs = 2_000
/** The pause between two sweeps. It grows if they are slow, as with the tombstones that stay while a host is down. */
const sweepMs = 15_000
const sweepMsMax = 300_000
const sweepPauseFactor = 20
/** Parked pointers that one sweep checks. */
const parkedPerSweep = 16
/** A page has this many pointers for each place of the worker, and at least `pageMin`. */
const pagePerPlace = 16
const pageMin = 256
/** After this many visits to jobs that others have taken, a page is out of date. */
const collisionsMax = 16

/** What scans need of their worker. */
export interface ScanHost extends AttemptHost {
  readonly stopped: AbortSignal
  /** Number of visits so far that found their job taken or gone. */
  readonly collisions: number
  /** Resolves once the worker has room for another. */
  take(lead: Lead): Promise<void>
}

/**
 * Finds the pointers that are due. Polls cover only the last moments, so the tombstones of finished jobs do not slow them. Sweeps
 * cover all earlier times: a backlog, and pointers that arrived late or were restored.
 */
export class JobScans {
  readonly #host: ScanHost
  readonly #pointers: Bucket<Uint8Array>
  /** Polls begin at this time, and sweeps end there. */
  #borderMs: number
  #nextParked: StoreKey | undefined
  #collisionsSeen = 0

  constructor(host: ScanHost) {
    const { records, ports } = host.site
    this.#host = host
    this.#pointers = new Bucket(records.pointerBucket, ports, rawBytes, undefined)
    this.#borderMs = ports.wallMs() - lagMs
  }

  /** Runs until the worker stops. @throws {StoreError} a failure that will not pass */
  async run(): Promise<void> {
    const { site } = this.#host
    // Any key shows whether this datacenter decides the bucket.
    await this.#repeat(() => site.whenSetUp(async () => void (await site.records.read('jobs'))))
    await Promise.all([this.#repeat(() => this.#sweep()), this.#repeat(() => this.#poll())])
  }

  /** @param round returns the pause before the next one; undefined if there is none */
  async #repeat(round: () => Promise<number | undefined>): Promise<void> {
    const { stopped, site } = this.#host
    while (!stopped.aborted) {
      const pauseMs = await round().catch((error: unknown) => {
        if (stopped.aborted) return undefined
        if (isLasting(error)) throw error
        this.#host.report(error)
        return pollMs * (1 + site.ports.random())
      })
      if (pauseMs === undefined) return
      await pause(site.ports.clock, pauseMs, stopped)
    }
  }

  /** It looks ahead to the next poll, so that jobs begin on time. */
  async #poll(): Promise<number> {
    const { clock, wallMs } = this.#host.site.ports
    const [startedMs, atMs] = [clock.now(), wallMs()]
    await this.#scan(Math.min(this.#borderMs, atMs - lagMs), atMs + 2 * pollMs)
    this.#borderMs = atMs - lagMs
    return Math.max(0, startedMs + pollMs - clock.now())
  }

  async #sweep(): Promise<number> {
    const idleMs = await this.#scan(0, this.#borderMs)
    const { leads, next } = await this.#page(this.#nextParked ?? parkedPrefix, `${parkedPrefix}~`, parkedPerSweep)
    this.#nextParked = next
    for (const lead of leads) await this.#host.take(lead)
    return Math.min(sweepMsMax, Math.max(sweepMs, sweepPauseFactor * idleMs))
  }

  /** @returns the time spent on pages without a job for this worker */
  async #scan(fromMs: number, toMs: number): Promise<number> {
    const { terms, site } = this.#host
    const size = Math.min(limits.listPageMax, Math.max(pageMin, pagePerPlace * terms.concurrency))
    let idleMs = 0
    for (let from: StoreKey | undefined = pointersFrom(fromMs); from !== undefined; ) {
      const startedMs = site.ports.clock.now()
      const { leads, next } = await this.#page(from, pointersFrom(toMs), size)
      if (leads.length === 0) idleMs += site.ports.clock.now() - startedMs
      from = (await this.#takeAll(leads)) ? next : leads[0]!.pointer
    }
    return idleMs
  }

  /**
   * A lone worker takes the oldest job first. One that meets others begins anywhere in the page, until it runs into their tracks.
   * @returns false if the page should be listed again
   */
  async #takeAll(leads: readonly Lead[]): Promise<boolean> {
    const host = this.#host
    const { collisions } = host
    const first = collisions > this.#collisionsSeen ? Math.floor(host.site.ports.random() * leads.length) : 0
    this.#collisionsSeen = collisions
    for (let step = 0; step < leads.length; step++) {
      if (host.collisions - collisions >= collisionsMax) return false
      await host.take(leads[(first + step) % leads.length]!)
    }
    return true
  }

  /** Leaves out the jobs of other names, and entries that are no pointers. */
  async #page(from: StoreKey, to: string, size: number): Promise<{ leads: Lead[]; next: StoreKey | undefined }> {
    const { terms, stopped: signal } = this.#host
    const leads: Lead[] = []
    let count = 0
    for await (const entry of this.#pointers.entries({ from, to, limit: size, consistency: 'quorum', keysAs: 'bytes', signal })) {
      if (++count === size) return { leads, next: entry.key }
      const pointer = Buffer.from(entry.key).toString()
      const target = targetOf(pointer, entry.value)
      if (target !== undefined && terms.handlers.has(target.job))
        leads.push({ pointer, key: target.key, etag: target.etag, context: decodeContext(entry.context) as CausalContext })
    }
    return { leads, next: undefined }
  }
}
