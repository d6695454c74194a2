import type { KeyStore, StoreCore } from '../../requests/store-core.ts'

/**
 * Passes requests on, unless the client has had no connection for a whole timeout. It then refuses them at once, since a web
 * request that waits for its cache or session would most likely wait in vain. The first request after a reconnect is sent.
 */
export class FailingFast implements KeyStore {
  readonly #core: StoreCore
  readonly #timeoutMs: number

  /** @param timeoutMs the client's default */
  constructor(core: StoreCore, timeoutMs: number) {
    this.#core = core
    this.#timeoutMs = timeoutMs
  }

  get view(): KeyStore['view'] {
    return this.#core.view
  }

  get(...call: Parameters<KeyStore['get']>): ReturnType<KeyStore['get']> {
    return this.refusal() ?? this.#core.get(...call)
  }

  put(...call: Parameters<KeyStore['put']>): ReturnType<KeyStore['put']> {
    return this.refusal() ?? this.#core.put(...call)
  }

  delete(...call: Parameters<KeyStore['delete']>): ReturnType<KeyStore['delete']> {
    return this.refusal() ?? this.#core.delete(...call)
  }

  /** @returns undefined if a request may be sent */
  refusal(): Promise<never> | undefined {
    const error = this.#core.outageError(this.#timeoutMs)
    return error && Promise.reject(error)
  }
}
