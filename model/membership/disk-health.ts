import { backoffMs } from '../backoff.ts'
import { slowRoundTripMs } from './network-health.ts'

/** Why a host is degraded. */
export interface Degradation {
  /** A slow network is only reported. Release 0.7.0 takes `disk_full` for a slow disk, and bypasses the host alike. */
  readonly cause: 'disk_hangs' | 'disk_slow' | 'disk_full' | 'network_slow'
  /** Whether the host may have to refuse writes, because its backlog is large or its disk is full. */
  readonly isFull: boolean
  /** Set if the disk seems well again, and the degradation only waits for its end. */
  readonly isRecovering?: true
}

export function isSameDegradation(a: Degradation | undefined, b: Degradation | undefined): boolean {
  return a?.cause === b?.cause && a?.isFull === b?.isFull && a?.isRecovering === b?.isRecovering
}

export function isOfDisk(degradation: Degradation | undefined): boolean {
  return degradation !== undefined && degradation.cause !== 'network_slow'
}

/** Completes "NAME is degraded: …". */
export function degradedText({ cause, isFull }: Degradation): string {
  if (cause === 'network_slow') return `its network is slow, with round trips of over ${slowRoundTripMs} ms in its datacenter`
  if (cause === 'disk_full') return 'its disk has only enough free space for deletes'
  return `its disk ${cause === 'disk_hangs' ? 'hangs' : 'is slow'}${isFull ? ', and writes have piled up in its memory' : ''}`
}

/** Lower counts find an ill disk sooner, and mistake more short stalls for one. */
export const diskTerms = Object.freeze({
  lookMs: 100,
  /** A disk hangs once this many looks have found the same operation open. */
  hangingLooks: 16,
  /** An operation is slow once this many have. */
  slowLooks: 3,
  /** A disk is slow if slow operations were open at `slowLooksMin` of the last `windowLooks`. */
  slowLooksMin: 24,
  windowLooks: 40,
  /** The rest of the store's room takes the writes that arrive until all hosts know. */
  fullShare: 0.5,
  /**
   * A degradation ends after this long without a slow operation. Even an idle host flushes in that time. Each relapse doubles it.
   */
  calmMsFirst: 12_000,
  calmMsMax: 300_000,
  /** A degradation is a relapse if the one before it ended less than this long ago. */
  relapseMs: 600_000
})

/**
 * Judges a disk by regular looks at its oldest open operation. It counts looks instead of time: a thread that was busy or paused
 * has missed its looks, and sees the operation end before the next one.
 * @see docs/decisions/0061-degraded-hosts.md
 */
export class DiskHealth {
  degradation: Degradation | undefined
  #operation = 0
  /** For each of the last looks, how many in a row had found the same operation by then. Newest last. */
  readonly #looks: number[] = []
  #slowMs = 0
  #endedMs = Number.NEGATIVE_INFINITY
  #relapses = 0

  /** Whether the next look is due in `lookMs`. Otherwise it can wait. */
  get isAlert(): boolean {
    return this.degradation !== undefined || this.#operation !== 0 || this.#looks.some(looks => looks > 1)
  }

  /**
   * @param operation number of the oldest open operation; 0 if there is none
   * @param backlogShare how much of the store's room for waiting writes is in use
   */
  look(operation: number, backlogShare: number, nowMs: number): void {
    const looks = operation === 0 ? 0 : operation === this.#operation ? this.#looks.at(-1)! + 1 : 1
    this.#operation = operation
    if (this.#looks.push(looks) > diskTerms.windowLooks) this.#looks.shift()
    // A store that is full refuses writes, and so has no slow ones.
    if (looks >= diskTerms.slowLooks || backlogShare >= diskTerms.fullShare) this.#slowMs = nowMs
    const hangs = looks >= diskTerms.hangingLooks
    if (this.degradation === undefined) {
      if (!hangs && !this.#isSlow()) return
      this.#relapses = nowMs - this.#endedMs < diskTerms.relapseMs ? this.#relapses + 1 : 0
    } else if (nowMs - this.#slowMs >= backoffMs(this.#relapses, diskTerms.calmMsFirst, diskTerms.calmMsMax)) {
      this.degradation = undefined
      this.#endedMs = nowMs
      this.#looks.fill(0)
      return
    }
    const cause = hangs ? 'disk_hangs' : 'disk_slow'
    // It stays set, since each change moves the host that decides conditional writes.
    const isFull = this.degradation?.isFull === true || backlogShare >= diskTerms.fullShare
    const isRecovering = backlogShare < diskTerms.fullShare && this.#looks.every(each => each < diskTerms.slowLooks)
    const degradation: Degradation = { cause, isFull, ...(isRecovering && { isRecovering }) }
    if (!isSameDegradation(degradation, this.degradation)) this.degradation = degradation
  }

  #isSlow(): boolean {
    const { slowLooks, slowLooksMin } = diskTerms
    // Once an operation turns out to be slow, its earlier looks count too.
    return this.#looks.reduce((sum, looks) => sum + (looks === slowLooks ? looks : Number(looks > slowLooks)), 0) >= slowLooksMin
  }
}
