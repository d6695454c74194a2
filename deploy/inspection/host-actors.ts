import { type Fault, fault, isFault } from '../../model/fault.ts'
import type { ActorAnswer, ActorOrder, NamedOrder } from '../../runtime/inspection/actor-order.ts'
import type { ActorDescription } from '../../runtime/actor.ts'
import { errorOf, errorText } from '../../runtime/supervision/crash.ts'

export interface HostActorsOptions {
  readonly host: string
  /** The supervision tree of the whole host. */
  describe(): Promise<ActorDescription>
  /** Passes an order to the thread. Rejects if the thread is not running, or does not answer in time. */
  order(thread: string, order: NamedOrder): Promise<ActorAnswer | Fault>
}

/** An answer, with the full name of the actor: `THREAD.NAME`. */
export interface NamedAnswer {
  readonly actor: string
  readonly answer: ActorAnswer
}

const mutatingOrders: readonly ActorOrder['what'][] = ['restart', 'suspend', 'resume']
/** Maximum number of threads that an error lists. */
const threadsListedMax = 8

/** Finds the actors of a host by the names that its tree shows, and passes on an operator's orders to them. */
export class HostActors {
  readonly #options: HostActorsOptions

  constructor(options: HostActorsOptions) {
    this.#options = options
  }

  /** @param named `NAME`, or `THREAD.NAME` if several threads have an actor of that name */
  async answer(named: string, order: ActorOrder): Promise<NamedAnswer | Fault> {
    try {
      const place = await this.#find(named)
      if (isFault(place)) return place
      const { thread, name } = place
      if (thread === 'main' && mutatingOrders.includes(order.what))
        return fault(
          'bad_request',
          `main.${name} cannot be controlled this way, because it executes these commands itself: restart the host instead`
        )
      const answer = await this.#options.order(thread, { actor: name, order })
      return isFault(answer) ? answer : { actor: `${thread}.${name}`, answer }
    } catch (error) {
      return fault('unavailable', `${named.slice(0, 130)}: ${errorText(errorOf(error))}: try again`)
    }
  }

  async #find(named: string): Promise<{ readonly thread: string; readonly name: string } | Fault> {
    const [name = '', thread, ...more] = named.split('.').reverse()
    if (thread !== undefined && more.length === 0) return { thread, name }
    const threads = new Set<string>()
    if (thread === undefined) collect(await this.#options.describe(), name, threads)
    const [first, ...others] = threads
    if (first === undefined) {
      const shown = JSON.stringify(named.slice(0, 130))
      return fault('not_found', `${this.#options.host} has no actor ${shown}: use a name from carillon actors --all`)
    }
    if (others.length === 0) return { thread: first, name }
    const places = [...threads].slice(0, threadsListedMax).map(each => `${each}.${name}`)
    return fault(
      'bad_request',
      `${threads.size} threads have an actor named ${name}: choose one of them, such as ${places.join(', ')}`
    )
  }
}

/** Adds the thread of every actor called `name` to `threads`. */
function collect({ name: found, thread, children }: ActorDescription, name: string, threads: Set<string>): void {
  if (found === name) threads.add(thread.split('.')[1] ?? thread)
  for (const child of children) collect(child, name, threads)
}
