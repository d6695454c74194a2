import { type Fault, fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import type { ActorCell } from '../scheduling/actor-cell.ts'
import type { ActorAnswer, NamedOrder } from './actor-order.ts'
import type { ActorSystem } from '../actor-system.ts'
import type { Cancellable } from '../time/clock.ts'
import { MessageWatch, type WatchTerms } from './message-watch.ts'
import { stateView } from './state-view.ts'

/** Carries out an operator's orders for individual actors of a thread. */
export class ActorControl {
  readonly #system: ActorSystem
  readonly #textOf: ((text: string) => string) | undefined
  readonly #watches = new Map<string, MessageWatch>()
  readonly #suspended = new Map<ActorCell, { readonly endMs: number; readonly timer: Cancellable }>()

  /** @param textOf see `stateView` */
  constructor(system: ActorSystem, textOf?: (text: string) => string) {
    this.#system = system
    this.#textOf = textOf
  }

  obey({ actor: name, order }: NamedOrder): ActorAnswer | Fault {
    this.#forgetWatches()
    const cell = this.#system.cell(name)
    if (cell === undefined) return fault('not_found', `there is no actor ${name} with a mailbox on ${this.#system.thread}`)
    switch (order.what) {
      case 'show':
        return this.#show(cell)
      case 'watch':
        return this.#watch(cell, order)
      case 'read-watch':
        return this.#readWatch(name, order.after)
      case 'restart':
        return this.#restart(cell)
      case 'suspend':
        return this.#suspend(cell, order.seconds, order.isForced)
      case 'resume':
        this.#resume(cell)
        return this.#changed(cell)
      default:
        return fault('bad_request', 'unknown command: this host runs a different release')
    }
  }

  /** Ends all watches and suspensions, so that no timer keeps the thread running. */
  close(): void {
    for (const cell of [...this.#suspended.keys()]) this.#resume(cell)
    for (const watch of this.#watches.values()) watch.end()
    this.#watches.clear()
  }

  #show(cell: ActorCell): ActorAnswer {
    const { children: _, ...description } = cell.describe()
    const contents = cell.alive ? stateView(cell.actorState, this.#textOf) : null
    const { effect, isRefused = false } = cell.spec.suspension ?? {}
    const suspension = effect === undefined ? null : { effect, is_refused: isRefused }
    const group = this.#system.supervisorOf(cell.name)?.groupOf(cell.name) ?? [cell.name]
    const more = { contents, crashes: cell.crashes(), group, suspension, suspended_ms: this.#leftMs(cell) }
    return { kind: 'actor', shown: { ...description, ...more } }
  }

  #restart(cell: ActorCell): ActorAnswer | Fault {
    const { name } = cell
    const supervisor = this.#system.supervisorOf(name)
    const restarted = supervisor?.groupOf(name) ?? []
    if (supervisor?.restartChild(name) !== true)
      return fault('unavailable', `${name} or its supervisor is ending, starting or restarting: try again in a moment`)
    this.#system.log.warn({ actor: name, restarted }, 'an operator restarted an actor')
    return this.#changed(cell, restarted)
  }

  #suspend(cell: ActorCell, seconds: number, isForced: boolean): ActorAnswer | Fault {
    const { name, spec } = cell
    const { effect = '', isRefused = false } = spec.suspension ?? {}
    if (isRefused) return fault('bad_request', `${name} cannot be suspended, because ${effect}`)
    if (effect !== '' && !isForced)
      return fault('bad_request', `while ${name} is suspended, ${effect}: repeat the request with force to suspend it anyway`)
    if (!cell.alive) return fault('unavailable', `${name} is not running: try again in a moment`)
    this.#suspended.get(cell)?.timer.cancel()
    const { clock, log } = this.#system
    cell.suspend()
    const endMs = clock.now() + seconds * 1_000
    this.#suspended.set(cell, { endMs, timer: clock.after(seconds * 1_000, () => this.#resume(cell)) })
    log.warn({ actor: name, seconds }, 'an operator suspended an actor')
    return this.#changed(cell)
  }

  #resume(cell: ActorCell): void {
    const suspended = this.#suspended.get(cell)
    if (suspended === undefined) return
    suspended.timer.cancel()
    this.#suspended.delete(cell)
    cell.resume()
    this.#system.log.info({ actor: cell.name, waiting: cell.mailbox.length }, 'the suspension of an actor has ended')
  }

  #changed(cell: ActorCell, restarted: readonly string[] = []): ActorAnswer {
    return { kind: 'changed', shown: { state: cell.describe().state, restarted, suspended_ms: this.#leftMs(cell) } }
  }

  /** Time until the actor's suspension ends. 0 if it is not suspended, which includes after a restart. */
  #leftMs(cell: ActorCell): number {
    const endMs = cell.isSuspended ? this.#suspended.get(cell)?.endMs : undefined
    return endMs === undefined ? 0 : Math.max(0, Math.ceil(endMs - this.#system.clock.now()))
  }

  #watch(cell: ActorCell, options: WatchTerms): ActorAnswer | Fault {
    const { name } = cell
    const last = this.#watches.get(name)
    if (last !== undefined && last.endedMs === undefined) {
      const leftS = Math.max(1, Math.ceil(last.leftMs / 1_000))
      return fault(
        'already_running',
        `${name} is already being watched: read the results of the existing watch, or retry in ${leftS} s`,
        {
          limit: 1,
          size: 1
        }
      )
    }
    if (last === undefined && this.#watches.size >= limits.watchesMax) {
      const detail = `${this.#system.thread} has reached its limit of ${limits.watchesMax} watched actors: retry in a minute`
      return fault('already_running', detail, { limit: limits.watchesMax, size: this.#watches.size })
    }
    const { clock } = this.#system
    const watch = new MessageWatch(cell, arrived => this.#system.follow(name, arrived), clock, options)
    this.#watches.set(name, watch)
    return { kind: 'watch', shown: watch.shown(0) }
  }

  #readWatch(name: string, after: number): ActorAnswer | Fault {
    const watch = this.#watches.get(name)
    if (watch !== undefined) return { kind: 'watch', shown: watch.shown(after) }
    return fault('not_found', `${name} was not watched in the last minute: start a watch first`)
  }

  #forgetWatches(): void {
    const beforeMs = this.#system.clock.now() - limits.watchKeptMs
    for (const [name, { endedMs }] of this.#watches) if (endedMs !== undefined && endedMs < beforeMs) this.#watches.delete(name)
  }
}
