import { dataThreadOf, type HostView, isReachable, type RingView } from '../../../actors/ring/ring-view.ts'
import { type ThreadAddress, threadAddressOf } from '../../../bus/bus.ts'
import { inexactShare } from '../../../bus/delivery/peer-clock.ts'
import { driftShare } from '../../../model/membership/clock-offset.ts'
import { type Clock, pause } from '../../../runtime/time/clock.ts'

/** Further threads ask for the client's clock when a write needs it. */
const greetedThreadsMax = 256
/** How much longer than a round trip `begin` waits for threads that are busy or frozen, and how often it looks. */
const marginMs = 100
const pollMs = 2

/** Asks a thread for its clock. @returns a function that tells whether it has answered */
export type Greet = (thread: ThreadAddress) => () => boolean

/**
 * Compares the client's clock with those of the data threads before a write needs that. The write would pay a round trip from its
 * timeout, and a program that has become busy would read the answer late.
 * @see docs/decisions/0003-deadlines-travel-as-time-left.md
 */
export class Greetings {
  readonly #clock: Clock
  readonly #greet: Greet
  /** A quarter of the time in which clocks may drift so far that a write has to wait. */
  readonly #intervalMs: number
  /** When each life of a host was last greeted. Undefined until `begin`: a client that may not write greets no host. */
  #greetedMs: Map<string, number> | undefined
  /** How long the last request for the ring took. */
  #roundTripMs = 0

  constructor(clock: Clock, timeoutMs: number, greet: Greet) {
    this.#clock = clock
    this.#greet = greet
    this.#intervalMs = (timeoutMs * inexactShare) / driftShare / 4
  }

  /** Greets all threads, and waits for those that answer promptly. */
  async begin(view: RingView): Promise<void> {
    const answers = this.#renew(view, new Map())
    const untilMs = this.#clock.now() + this.#roundTripMs + marginMs
    while (!answers.every(hasAnswered => hasAnswered()) && this.#clock.now() < untilMs) await pause(this.#clock, pollMs)
  }

  /** Call with each reply that has the ring. Greets hosts that are new or have restarted, and the others at intervals. */
  heard(view: RingView, tookMs: number): void {
    this.#roundTripMs = tookMs
    if (this.#greetedMs !== undefined) this.#renew(view, this.#greetedMs)
  }

  #renew({ hosts }: RingView, before: ReadonlyMap<string, number>): (() => boolean)[] {
    const nowMs = this.#clock.now()
    const greetedMs = (this.#greetedMs = new Map<string, number>())
    const answers: (() => boolean)[] = []
    let threads = 0
    for (const host of hosts.filter(isReachable)) {
      if ((threads += host.threads) > greetedThreadsMax) break
      const lastMs = before.get(lifeOf(host)) ?? Number.NEGATIVE_INFINITY
      const isDue = nowMs - lastMs >= this.#intervalMs
      greetedMs.set(lifeOf(host), isDue ? nowMs : lastMs)
      if (!isDue) continue
      for (let at = 0; at < host.threads; at++) answers.push(this.#greet(threadAddressOf(host.name, dataThreadOf(host, at))))
    }
    return answers
  }
}

function lifeOf({ uid, incarnation, pid }: HostView): string {
  return `${uid} ${incarnation} ${pid}`
}
