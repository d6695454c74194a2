import type { Got } from '../../../actors/coordinator/coordinator-protocol.ts'
import type { Key } from '../../../model/key.ts'
import type { StoreCore } from '../../requests/store-core.ts'

/** For how long reads may be answered without a turn of the event loop. A loop of gets must not hold back timers and renewals. */
const turnMsMax = 2

interface ReadCache {
  /** @returns empty if the key has no record; undefined if the cache does not know */
  read(key: Key): Uint8Array | undefined
}

/** Answers the plain gets of an embedded store from its read cache, on the program's thread. */
export class CachedReads {
  readonly #cache: ReadCache
  readonly #core: Pick<StoreCore, 'clock' | 'isClosed'>
  /** Set from the first answer in a turn of the event loop until that turn ends. */
  #turn: { readonly untilMs: number; readonly ended: Promise<void> } | undefined

  constructor(cache: ReadCache, core: Pick<StoreCore, 'clock' | 'isClosed'>) {
    this.#cache = cache
    this.#core = core
  }

  /** Reads the record at once, even if the answer has to wait. @returns undefined if the get needs a message */
  get(key: Key): Promise<Got> | undefined {
    const siblings = this.#core.isClosed ? undefined : this.#cache.read(key)
    if (siblings === undefined) return undefined
    const got: Got = { kind: 'got', siblings, strength: 'strong', answered: 1, epoch: '', receipt: undefined }
    const nowMs = this.#core.clock.now()
    this.#turn ??= { untilMs: nowMs + turnMsMax, ended: this.#endOfTurn() }
    return nowMs < this.#turn.untilMs ? Promise.resolve(got) : this.#turn.ended.then(() => got)
  }

  #endOfTurn(): Promise<void> {
    return new Promise(resolve =>
      this.#core.clock.defer(() => {
        this.#turn = undefined
        resolve()
      })
    )
  }
}
