import type { Store } from '../api/client/store.ts'
import { errorOf } from '../runtime/supervision/crash.ts'
import { healedHostIn } from './disk/set-aside.ts'
import type { Host, RunningHost } from './running-host.ts'
import type { FaultMessage } from './threads/fault-injection.ts'

/** A host that starts over whenever it ends because healing took it out. Its process goes on, so it needs no service manager. */
export class ReturningHost implements Host {
  #current: RunningHost
  /** The current run, or the next one while it starts. Never rejects. */
  #started: Promise<RunningHost>
  #isStopping = false
  readonly ended: Promise<Error | undefined>

  /** @param start starts the next run in the directory `data` */
  constructor(first: RunningHost, data: string, start: () => Promise<RunningHost>) {
    this.#current = first
    this.#started = Promise.resolve(first)
    this.ended = this.#follow(data, start).catch(errorOf)
  }

  async #follow(data: string, start: () => Promise<RunningHost>): Promise<Error | undefined> {
    for (;;) {
      const failure = await this.#current.ended
      if (failure !== undefined || this.#isStopping || healedHostIn(data) === undefined) return failure
      const next = start()
      this.#started = next.catch(() => this.#current)
      this.#current = await next
    }
  }

  get name(): string {
    return this.#current.name
  }

  get http(): string {
    return this.#current.http
  }

  get nats(): string {
    return this.#current.nats
  }

  get route(): string {
    return this.#current.route
  }

  async store(): Promise<Store> {
    return await (await this.#started).store()
  }

  async renewCertificate(): Promise<void> {
    await (await this.#started).renewCertificate()
  }

  inject(message: FaultMessage): void {
    this.#current.inject(message)
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    await (await this.#started).stop()
    await this.ended
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}
