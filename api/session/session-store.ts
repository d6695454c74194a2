import type { Got, QuorumOptions, Written } from '../../actors/coordinator/coordinator-protocol.ts'
import type { Key } from '../../model/key.ts'
import { Session } from '../../model/session/session.ts'
import { tokenOf } from '../../model/session/session-token.ts'
import { errorOf, StoreError } from '../requests/errors.ts'
import type { AbortableCall, DeleteOf, KeyStore, PutOf } from '../requests/store-core.ts'
import { datacenterOf, noteWrite, SessionRead, withReceipt } from './session-read.ts'

export interface SessionTerms {
  /** Whether a coordinator serves all reads: see `SessionRead`. */
  readonly isCoordinated: boolean
  /** Maximum number of keys that the session tracks. Beyond that, the oldest are forgotten. */
  readonly keysMax: number
  nowMs(): number
  pause(ms: number): Promise<void>
}

/** The requests of one session: a read covers all that the session has written and read before, or fails. */
export class SessionStore implements KeyStore {
  readonly #store: KeyStore
  readonly #session: Session
  readonly #settings: SessionTerms

  constructor(store: KeyStore, session: Session, settings: SessionTerms) {
    this.#store = store
    this.#session = session
    this.#settings = settings
  }

  get view() {
    return this.#store.view
  }

  /** A token that represents everything that the session has seen. */
  get token(): string {
    const session = new Session()
    session.join(this.#session)
    return this.view === undefined ? '' : tokenOf(session, datacenterOf(this.view))
  }

  /** @throws {StoreError} `quorum_unavailable` if no reply covers the session in time */
  async get(key: Key, options: QuorumOptions, timeoutMs: number, traceparent?: string, call?: AbortableCall): Promise<Got> {
    const { view } = this
    if (view === undefined) return this.#store.get(key, options, timeoutMs, traceparent, call)
    const { nowMs, pause, isCoordinated } = this.#settings
    const read = new SessionRead(this.#session, key, options, view, isCoordinated)
    const endMs = nowMs() + timeoutMs
    for (let leftMs = timeoutMs; ; leftMs = Math.max(1, Math.round(endMs - nowMs()))) {
      try {
        const got = read.take(await this.#store.get(key, read.options, leftMs, traceparent, call))
        if (got !== undefined) return this.#trimSession(got)
      } catch (error) {
        if (!(error instanceof StoreError) || error.code === 'aborted' || read.isFinal(error.fault)) throw error
      }
      const waitMs = read.next(endMs - nowMs())
      if (waitMs === undefined) throw errorOf(read.failure)
      if (waitMs > 0) await pause(waitMs)
    }
  }

  async put(
    put: PutOf,
    options: QuorumOptions,
    timeoutMs: number,
    traceparent?: string,
    isInSeries?: boolean,
    call?: AbortableCall
  ): Promise<Written> {
    const written = await this.#store.put(put, withReceipt(options), timeoutMs, traceparent, isInSeries, call)
    return this.#recordWrite(put, written, options)
  }

  async delete(
    del: DeleteOf,
    options: QuorumOptions,
    timeoutMs: number,
    traceparent?: string,
    call?: AbortableCall
  ): Promise<Written> {
    return this.#recordWrite(del, await this.#store.delete(del, withReceipt(options), timeoutMs, traceparent, call), options)
  }

  #recordWrite(write: PutOf | DeleteOf, written: Written, options: QuorumOptions): Written {
    return this.#trimSession(this.view === undefined ? written : noteWrite(this.#session, write, written, options, this.view))
  }

  #trimSession<R>(reply: R): R {
    const { keys } = this.#session
    if (keys.size > this.#settings.keysMax && this.view !== undefined) this.#session.forgetOne(datacenterOf(this.view))
    return reply
  }
}
