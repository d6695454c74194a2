import { everyHost, hostOf, type ThreadAddress } from '../bus.ts'
import type { DirectLinks, DirectSlot } from '../links/direct-links.ts'
import { clientHost, inboxSubject, type SubjectScheme, undeliveredSubject } from '../subjects/subject.ts'

const routesMax = 4096

/**
 * On a direct link, a batch asks for a report that nothing listens at most once per interval and receiving thread. If every batch
 * asked, single-message batches would cost a third more. Batches through a nats-server always ask, since the server accepts them
 * even if the receiver is gone.
 */
const askIntervalMs = 5

export interface Route {
  readonly subject: string
  /** Subject where the server reports that nothing listens; empty: none. */
  readonly reply: string
  /** Slot for a direct link to the thread; undefined if there can be none. */
  readonly slot: DirectSlot | undefined
  /** When a batch last asked for a report that nothing listens. */
  askedAtMs: number
  /** Whether a batch was sent outside a numbered flush since the last such flush, for example because it was full. */
  isSplit: boolean
}

/** Decides where a thread's bus sends the batches for each other thread. */
export class Routes {
  readonly #scheme: SubjectScheme
  readonly #thread: ThreadAddress
  readonly #links: DirectLinks | undefined
  readonly #routes = new Map<ThreadAddress, Route>()

  constructor(scheme: SubjectScheme, thread: ThreadAddress, links: DirectLinks | undefined) {
    this.#scheme = scheme
    this.#thread = thread
    this.#links = links
  }

  to(thread: ThreadAddress): Route {
    return this.#routes.get(thread) ?? this.#learn(thread)
  }

  #learn(to: ThreadAddress): Route {
    if (this.#routes.size >= routesMax) this.#routes.clear()
    const host = hostOf(to)
    // Some receivers of a broadcast are always away, so nothing is reported.
    const reply = host === everyHost ? '' : undeliveredSubject(this.#scheme, this.#thread, to)
    const slot = host === everyHost || host === clientHost ? undefined : this.#links?.slotOf(to)
    const subject = inboxSubject(this.#scheme, to)
    const route = { subject, reply, slot, askedAtMs: Number.NEGATIVE_INFINITY, isSplit: false }
    this.#routes.set(to, route)
    return route
  }
}

/**
 * Subject for the report that nothing listens; empty: none is wanted.
 * @param flush number of the current flush; 0: none
 * @param isHome whether the batch goes through a nats-server
 */
export function replyOf(route: Route, flush: number, nowMs: number, isHome: boolean): string {
  const isOnlyBatch = flush > 0 && !route.isSplit
  route.isSplit = flush === 0
  if (route.reply === '' || (!isHome && nowMs < route.askedAtMs + askIntervalMs)) return ''
  route.askedAtMs = nowMs
  return isOnlyBatch ? `${route.reply}.${flush}` : route.reply
}
