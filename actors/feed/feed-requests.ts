import { type Address, type Message, refTo, type ThreadAddress, threadOf } from '../../bus/bus.ts'
import type { Context } from '../../runtime/actor.ts'
import { IdTable } from '../../runtime/id-table.ts'

interface Request {
  readonly id: number
  readonly to: ThreadAddress
  readonly deadlineMs: number
  readonly answered: (reply: Message | undefined) => void
}

/** The requests in flight for all feeds of one server. */
export class FeedRequests {
  readonly #context: Context
  readonly #waiting = new IdTable<Request>()
  #lastId = 0

  constructor(context: Context) {
    this.#context = context
  }

  get size(): number {
    return this.#waiting.size
  }

  /** @param answered called once with the reply, or with undefined if none arrived in time */
  ask(to: Address, request: Message, timeoutMs: number, answered: (reply: Message | undefined) => void): void {
    const id = ++this.#lastId
    this.#waiting.set(id, { id, to: threadOf(to), deadlineMs: this.#context.now() + timeoutMs, answered })
    this.#context.send(refTo<Message>(to), { ...request, replyTo: this.#context.replyRef(id) }, timeoutMs)
  }

  /** @param reply undefined if the request was not handled */
  answered(id: number, reply: Message | undefined): void {
    const request = this.#waiting.get(id)
    if (request === undefined) return
    this.#waiting.delete(id)
    request.answered(reply)
  }

  /** Fails the requests whose deadline has passed. @param lost an unreachable thread: requests to it fail at once */
  expire(lost?: ThreadAddress): void {
    const nowMs = this.#context.now()
    const ended = this.#waiting.values().filter(({ to, deadlineMs }) => to === lost || deadlineMs <= nowMs)
    for (const { id } of ended) this.answered(id, undefined)
  }
}
