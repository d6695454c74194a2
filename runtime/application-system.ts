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
import { type Log, type LogFields, silentLog } from './log.ts'

/** Dead letters are counted from the start again after this time. */
const countedMs = 60_000
/** Most pairs of a receiver and a reason that are counted separately. All further ones share one count. */
const countsMax = 64

const explanations: Readonly<Record<UndeliveredReason | LossReason, string>> = {
  overloaded: 'a mailbox or the bus is full, or the message is too large; send less at a time, or raise mailboxMax',
  'no-such-actor': 'no actor of that name is running',
  'stale-incarnation': 'the actor ended before it could handle the message',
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
    return namingActor(super.logOf(spec), spec.name)
  }

  override deadLetter(to: Address, message: Message, reason: UndeliveredReason): void {
    // An ask is rejected instead. Kinds with a tilde are the runtime's own reports. Untyped code may give any kind.
    if (isAsk(message) || (typeof message.kind === 'string' && message.kind.startsWith('~'))) return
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
    // The log of an untyped program may lack a level.
    if (Number.isInteger(Math.log10(count)))
      this.log.warn?.({ ...letter, reason, count }, `a message was dropped: ${explanations[reason]}`)
  }
}

/** Adds the name to lines that have fields. The log is the application's own, so its other calls and members pass unchanged. */
function namingActor(log: Log, actor: string): Log {
  // The proxy of a frozen log could not replace its methods.
  return new Proxy(
    { ...log },
    {
      get(_, name) {
        const member: unknown = Reflect.get(log, name)
        if (typeof member !== 'function') return member
        if (!Object.hasOwn(silentLog, name)) return member.bind(log)
        return (first: unknown, ...rest: unknown[]) => member.call(log, isFields(first) ? { actor, ...first } : first, ...rest)
      }
    }
  )
}

function isFields(value: unknown): value is LogFields {
  return Object.prototype.toString.call(value) === '[object Object]'
}
