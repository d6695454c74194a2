import {
  type Address,
  hostOf,
  type LossReason,
  type Message,
  type ThreadAddress,
  threadOf,
  type UndeliveredReason
} from '../bus/bus.ts'
import { ActorSystem, type ActorSystemOptions } from './actor-system.ts'
import type { ActorSpec } from './actor.ts'
import { isAsk } from './ask.ts'
import { type Log, withFields } from './log.ts'

/** Dead letters are counted from the start again after this time. */
const countedMs = 60_000
/** Most pairs of a receiver and a reason that are counted separately. All further ones share one count. */
const countsMax = 64

const explanations: Readonly<Record<UndeliveredReason | LossReason, string>> = {
  overloaded: 'a mailbox or the bus is full; wait for replies before sending more, or raise mailboxMax',
  'no-such-actor': 'no actor of that name is running',
  'stale-incarnation': 'the actor ended before it came to the message',
  expired: 'its deadline has passed',
  unreachable: 'its thread is not reachable'
}

/**
 * The system for an application's own actors: it logs dead letters, and names the actor in its log lines. The store uses the base
 * class, since its protocols expect losses, and its log names parts of the host.
 */
export class ApplicationSystem<R = unknown> extends ActorSystem<R> {
  readonly #routes: Pick<ActorSystemOptions<R>, 'bus' | 'gateways'>
  readonly #counts = new Map<string, number>()
  #countedUntilMs = Number.NEGATIVE_INFINITY

  constructor(options: Partial<ActorSystemOptions<R>> = {}) {
    super(options)
    this.#routes = options
  }

  override logOf(spec: ActorSpec): Log {
    return withFields(super.logOf(spec), { actor: spec.name })
  }

  override deadLetter(to: Address, message: Message, reason: UndeliveredReason): void {
    // An ask is rejected instead. Kinds with a tilde are the runtime's own reports. Untyped code may give no kind.
    if (isAsk(message) || message.kind?.startsWith('~')) return
    const { bus, gateways } = this.#routes
    const hasRoute = threadOf(to) === this.thread || bus?.connected === true || gateways?.has(hostOf(to)) === true
    this.#note(hasRoute ? reason : 'unreachable', { to, kind: message.kind })
  }

  lost(reason: LossReason, to?: ThreadAddress): void {
    this.#note(reason, to === undefined ? {} : { to })
  }

  /** Logs the 1st, 10th, 100th and so on, which bounds the lines without a timer. */
  #note(reason: keyof typeof explanations, letter: { readonly to?: string; readonly kind?: string }): void {
    const nowMs = this.recently()
    if (nowMs >= this.#countedUntilMs) {
      this.#counts.clear()
      this.#countedUntilMs = nowMs + countedMs
    }
    const own = `${letter.to} ${reason}`
    const key = this.#counts.has(own) || this.#counts.size < countsMax ? own : 'others'
    const count = (this.#counts.get(key) ?? 0) + 1
    this.#counts.set(key, count)
    if (Number.isInteger(Math.log10(count)))
      this.log.warn({ ...letter, reason, count }, `a message was dropped: ${explanations[reason]}`)
  }
}
