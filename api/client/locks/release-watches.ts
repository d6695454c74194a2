import { hostsOfAll } from '../../../actors/ring/ring-view.ts'
import { queueMicrotask } from '../../../bus/real-time.ts'
import { isPlainLockName } from '../../../bus/subjects/subject.ts'
import { type Key, keyBytesOf, lockBucket } from '../../../model/key.ts'
import { wireOfAll, wireOfReleaseSubjects } from '../../../model/wire-version.ts'
import { StoreError } from '../../requests/errors.ts'
import type { KeyStore } from '../../requests/store-core.ts'
import { keyIn } from '../values/store-key.ts'
import { type StoreEvent, watchEventsDefault, type WatchTerms } from '../watches/watch.ts'

/** Most locks with a watch of their own. Further ones share a watch of all locks. Higher: more subscriptions at each server. */
export const watchedLocksMax = 1_024

export interface WatchPorts {
  readonly core: Pick<KeyStore, 'view'>
  watch(bucket: string, eventsMax: number, terms: WatchTerms): AsyncIterable<StoreEvent>
}

interface Watch {
  /** Undefined if it reports all locks. */
  readonly lock: string | undefined
  /** The locks that rely on it. Never empty while it lasts. */
  readonly keys: Set<Key>
  events?: AsyncIterator<StoreEvent>
  isWorking: boolean
}

/** Reports the releases of the locks that a store waits for. */
export class ReleaseWatches {
  readonly #ports: WatchPorts
  readonly #wake: (key: Key) => void
  readonly #watches = new Map<Key, Watch>()
  #shared: Watch | undefined
  #mayWatch = true

  /** @param wake called when a lock may be free */
  constructor(ports: WatchPorts, wake: (key: Key) => void) {
    this.#ports = ports
    this.#wake = wake
  }

  /** Whether a release of the lock would be reported now. */
  hears(key: Key): boolean {
    const watch = this.#watches.get(key)
    if (watch?.isWorking !== true) return false
    const { view } = this.#ports.core
    if (watch.lock === undefined || isPlainLockName(watch.lock)) return true
    return view !== undefined && wireOfAll(hostsOfAll(view)) >= wireOfReleaseSubjects
  }

  /** Idempotent. */
  add(key: Key): void {
    if (!this.#mayWatch || this.#watches.has(key)) return
    const hasRoom = this.#watches.size < watchedLocksMax
    const watch = hasRoom ? this.#begin(keyBytesOf(key).toString()) : (this.#shared ??= this.#begin(undefined))
    watch.keys.add(key)
    this.#watches.set(key, watch)
  }

  remove(key: Key): void {
    const watch = this.#watches.get(key)
    if (watch === undefined) return
    this.#watches.delete(key)
    watch.keys.delete(key)
    if (watch.keys.size > 0) return
    if (watch === this.#shared) this.#shared = undefined
    void watch.events?.return?.()
  }

  #begin(lock: string | undefined): Watch {
    const watch: Watch = { lock, keys: new Set(), isWorking: false }
    void this.#follow(watch)
    return watch
  }

  async #follow(watch: Watch): Promise<void> {
    const wakeAll = (): void => [...watch.keys].forEach(key => this.#wake(key))
    // A release before the watch began has no event.
    const onReady = (): void =>
      queueMicrotask(() => {
        watch.isWorking = true
        wakeAll()
      })
    const terms = { lock: watch.lock, onReady, onGap: wakeAll }
    const events = (watch.events = this.#ports.watch(lockBucket, watchEventsDefault, terms)[Symbol.asyncIterator]())
    try {
      for (let next = await events.next(); next.done !== true; next = await events.next())
        if (next.value.op === 'delete') this.#wake(keyIn(lockBucket, next.value.key))
    } catch (error) {
      // A subject cannot express most grants for a prefix, and each attempt would be audited.
      if (error instanceof StoreError && error.code === 'forbidden') this.#mayWatch = false
      wakeAll()
    }
    watch.isWorking = false
  }
}
