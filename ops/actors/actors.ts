import { fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import type { ActorAnswer, ActorChanged, ActorOrder, ActorShown } from '../../runtime/actor-order.ts'
import type { WatchShown } from '../../runtime/message-watch.ts'
import { errorOf } from '../../api/client/errors.ts'
import type { StoreCore } from '../../api/client/store-core.ts'
import { askHost } from '../host-questions.ts'
import { wholeParameter } from '../whole-parameter.ts'

/** The actor that an answer is about. */
export interface ActorNamed {
  readonly host: string
  /** `THREAD.NAME` */
  readonly actor: string
}

export const watchDefaults = Object.freeze({ seconds: 10, messages: 100 })
/** Default length of a suspension. */
export const suspensionSeconds = 10

/** Inspects and controls individual actors on any host. Every method may reject with a `StoreError`. */
export class ActorAdmin {
  readonly #core: StoreCore
  readonly #timeoutMs: number

  constructor(core: StoreCore, timeoutMs: number) {
    this.#core = core
    this.#timeoutMs = timeoutMs
  }

  show(host: string, actor: string): Promise<ActorNamed & ActorShown> {
    return this.#order(host, actor, { what: 'show' }, 'actor')
  }

  /** Starts watching the actor's messages. `seconds` and `messages` are raw user input; undefined selects the default. */
  async watch(
    host: string,
    actor: string,
    seconds: string | undefined,
    messages: string | undefined
  ): Promise<ActorNamed & WatchShown> {
    const order = {
      what: 'watch',
      seconds: wholeParameter('seconds', seconds, watchDefaults.seconds, 1, limits.watchSecondsMax),
      messages: wholeParameter('messages', messages, watchDefaults.messages, 0, limits.watchedMessagesMax)
    } as const
    return this.#order(host, actor, order, 'watch')
  }

  /**
   * What the last watch has seen.
   * @param after number of the last message that the caller has, as raw user input
   */
  async watched(host: string, actor: string, after: string | undefined): Promise<ActorNamed & WatchShown> {
    const known = wholeParameter('after', after, 0, 0, limits.watchedMessagesMax)
    return this.#order(host, actor, { what: 'read-watch', after: known }, 'watch')
  }

  restart(host: string, actor: string): Promise<ActorNamed & ActorChanged> {
    return this.#order(host, actor, { what: 'restart' }, 'changed')
  }

  /**
   * @param seconds raw user input
   * @param isForced whether to suspend the actor even if others depend on it
   */
  async suspend(host: string, actor: string, seconds: string | undefined, isForced: boolean): Promise<ActorNamed & ActorChanged> {
    const length = wholeParameter('seconds', seconds, suspensionSeconds, 1, limits.suspensionSecondsMax)
    return this.#order(host, actor, { what: 'suspend', seconds: length, isForced }, 'changed')
  }

  resume(host: string, actor: string): Promise<ActorNamed & ActorChanged> {
    return this.#order(host, actor, { what: 'resume' }, 'changed')
  }

  async #order<T extends ActorAnswer['shown']>(
    host: string,
    actor: string,
    order: ActorOrder,
    kind: ActorAnswer['kind']
  ): Promise<ActorNamed & T> {
    const reply = await askHost(this.#core, host, { kind: 'order-actor', actor, order }, 'actor-answer', this.#timeoutMs)
    const { answer } = reply
    if (answer.kind !== kind)
      throw errorOf(fault('internal', `a host answered with ${JSON.stringify(answer.kind)}, which is not a valid reply`))
    return { host: reply.host, actor: reply.actor, ...(answer.shown as T) }
  }
}
