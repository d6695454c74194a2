import { fault } from '../../model/fault.ts'
import type { ActorDescription } from '../../runtime/actor.ts'
import type { ActorAnswer, ActorChanged, ActorOrder, ActorShown } from '../../runtime/inspection/actor-order.ts'
import type { WatchShown } from '../../runtime/inspection/message-watch.ts'
import { errorOf } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { askHost } from '../host-questions.ts'

/** The actor that an answer is about. */
export interface ActorNamed {
  readonly host: string
  /** `THREAD.NAME` */
  readonly actor: string
}

/** Inspects and controls individual actors on any host. Every method may reject with a `StoreError`. */
export class ActorAdmin {
  readonly #core: StoreCore
  readonly #timeoutMs: number

  constructor(core: StoreCore, timeoutMs: number) {
    this.#core = core
    this.#timeoutMs = timeoutMs
  }

  async tree(host: string): Promise<{ readonly host: string; readonly tree: ActorDescription }> {
    const reply = await askHost(this.#core, host, { kind: 'describe-host' }, 'host-description', this.#timeoutMs)
    return { host: reply.host, tree: reply.tree }
  }

  show(named: ActorNamed): Promise<ActorNamed & ActorShown> {
    return this.#order(named, { what: 'show' }, 'actor')
  }

  /** Starts watching the actor's messages, or returns what the last watch has seen. */
  watch(named: ActorNamed, order: Extract<ActorOrder, { what: 'watch' | 'read-watch' }>): Promise<ActorNamed & WatchShown> {
    return this.#order(named, order, 'watch')
  }

  change(
    named: ActorNamed,
    order: Exclude<ActorOrder, { what: 'show' | 'watch' | 'read-watch' }>
  ): Promise<ActorNamed & ActorChanged> {
    return this.#order(named, order, 'changed')
  }

  async #order<T extends ActorAnswer['shown']>(
    { host, actor }: ActorNamed,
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
