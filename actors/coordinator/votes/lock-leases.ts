import { shownSerialOf } from '../../../model/consistent/shown-value.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { hasEnded } from '../../../model/consistent/lock-holder.ts'
import type { Sibling } from '../../../model/versions/siblings.ts'
import { wireOfAll, wireOfSetsAndLocks } from '../../../model/wire-version.ts'
import type { RingIndex } from '../../ring/ring-index.ts'
import { hostsOfAll } from '../../ring/ring-view.ts'
import type { StoreRequest } from '../coordinator-protocol.ts'
import { type DecidedRequest, type Effect, effectsOf } from './decided-request.ts'
import { firstDatacenterOf } from '../../ring/handover.ts'

/** An expiry that has passed on every host's clock. */
const longAgoMs = 1

/** The time at which locks are judged. */
export interface LeaseTime {
  /** Monotonic. */
  readonly nowMs: number
  readonly wallMs: number
  /** See `StoreSettings.opening`. */
  readonly opening: string | undefined
}

/**
 * Applies requests to the keys of the bucket of locks. A lock expires once this coordinator has known the same version for its
 * whole time to live, on the monotonic clock. The holder sent that version earlier, so its own count ends first.
 * @see docs/decisions/0039-locks.md
 */
export class LockLeases {
  /**
   * For each held lock, the serial of the latest version that a majority has confirmed, since when it is known here, and its end.
   */
  readonly #known = new Map<Key, { readonly serial: number; readonly sinceMs: number; readonly untilMs: number }>()

  /** Number of locks that are held, as far as this coordinator has decided them. */
  heldAt(nowMs: number): number {
    let held = 0
    for (const { untilMs } of this.#known.values()) if (untilMs > nowMs) held++
    return held
  }

  /** As `effectsOf`, but the round serves as the time of new versions. Rounds also rise across a purge, so serials do. */
  effectsOf(requests: readonly DecidedRequest[], before: Sibling | undefined, round: number, time: LeaseTime): readonly Effect[] {
    let value = before
    return requests.map(decided => {
      const { request } = decided
      const judged = value && { ...value, expiresMs: this.#leftMs(request.key, value, time) > 0 ? 0 : longAgoMs }
      const effect = effectsOf([decided], judged, round)[0]!
      if (effect.isChange) {
        const after = effect.value!
        const expiresMs =
          request.kind === 'put' ? Math.floor(after.modifiedMs) + Math.ceil(request.ttlSeconds * 1000) : after.expiresMs
        value = { ...after, expiresMs }
      }
      return { ...effect, value, isExpired: effect.isExpired && !effect.isChange }
    })
  }

  /** Call once a majority has confirmed an effect. @returns the effect as its client sees it, with the time that is left */
  confirmed(effect: Effect, time: LeaseTime): Effect {
    const { value, refusal } = effect
    const { key } = effect.decided.request
    if (value === undefined || value.tombstone) {
      this.#known.delete(key)
      return effect
    }
    const leftMs = Math.ceil(this.#leftMs(key, value, time))
    if (this.#known.get(key)?.serial !== shownSerialOf(value)) {
      this.#known.delete(key)
      // Forgetting a lock only makes it expire later.
      if (this.#known.size >= limits.locksTimedMax) this.#known.delete(this.#known.keys().next().value!)
      this.#known.set(key, { serial: shownSerialOf(value), sinceMs: time.nowMs, untilMs: time.nowMs + leftMs })
    }
    // A lock that has run out during the vote counts as held, since the owners have not voted on its expiry.
    const shown = { ...value, expiresMs: effect.isExpired ? longAgoMs : Math.floor(time.wallMs) + Math.max(1, leftMs) }
    return { ...effect, value: shown, refusal: refusal && { ...refusal, retryAfterMs: leftMs } }
  }

  #leftMs(key: Key, value: Sibling, { nowMs, wallMs, opening }: LeaseTime): number {
    const known = this.#known.get(key)
    const ageMs = known?.serial === shownSerialOf(value) ? nowMs - known.sinceMs : 0
    const takenMs = Math.floor(value.modifiedMs)
    const leftMs = Math.max(0, value.expiresMs - takenMs - ageMs)
    if (!hasEnded(value.value, opening)) return leftMs
    // A program with short runs would never finish the count. No holder is left that a wrong clock could harm.
    return wallMs < takenMs ? 0 : Math.max(0, Math.min(leftMs, value.expiresMs - wallMs))
  }
}

/** Why the bucket of locks refuses a request. Completes "the bucket NAME …". */
export function lockMisuseOf(request: StoreRequest, { view }: RingIndex): string | undefined {
  if (wireOfAll(hostsOfAll(view)) < wireOfSetsAndLocks)
    return 'holds locks, and some hosts run a release that does not support them: upgrade all hosts first'
  if (request.kind === 'get') return undefined
  const isTake = request.kind === 'put' && request.mode === 'create'
  if (!isTake && (request.ifMatch === '' || request.ifMatch === '*'))
    return 'holds locks: acquire one with a create, and renew or release it with the ETag of your last write'
  const { lockSecondsMin: min, lockSecondsMax: max } = limits
  if (request.kind === 'delete' || (request.ttlSeconds >= min && request.ttlSeconds <= max)) return undefined
  return `holds locks, which have to expire: give a ttl from ${min} to ${max} seconds`
}

/**
 * The datacenter that decides locks: the saved one, unless it was removed; otherwise the first one by name.
 * @param saved the home in the bucket's properties
 */
export function lockHomeOf(saved: string | undefined, { view }: RingIndex): string {
  if (saved !== undefined && view.gone?.includes(saved) !== true) return saved
  return firstDatacenterOf(view)
}
