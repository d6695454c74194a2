import type { ThreadAddress } from '../../bus/bus.ts'
import { type RestartWindow, restartWindow } from '../../model/restart-window.ts'
import type { ActorDescription, ActorSpec, ChildSpec, SupervisorSpec } from '../actor.ts'
import { ActorCell } from '../scheduling/actor-cell.ts'
import type { HostOfCells } from '../scheduling/cell-host.ts'
import { type Child, type EndReason, type Parent, type PendingRestart, Shutdown } from './child.ts'
import { errorText } from './crash.ts'
import { restartTypeOf, specsIn } from './supervision.ts'

export interface SupervisorHost extends HostOfCells<ActorCell> {
  addSupervisor(supervisor: Supervisor): void
  removeSupervisor(supervisor: Supervisor): void
}

/** A thread without a tree. */
export function emptyTree(thread: ThreadAddress): ActorDescription {
  const mailbox = { length: 0, limit: 0, handled: 0, refused: 0 }
  const idle = { state: 'stopped', incarnation: 0, restarts: 0, mailbox, last_crash: null, children: [] } as const
  return { name: 'root', kind: 'supervisor', thread, ...idle }
}

/** A supervisor without a mailbox of its own: it acts when a child ends. @see OTP supervisor(3) */
export class Supervisor implements Child, Parent {
  readonly name: string
  readonly spec: SupervisorSpec
  state: ActorDescription['state'] = 'stopped'
  readonly #host: SupervisorHost
  readonly #parent: Parent
  /** In order of start. */
  #children = new Map<string, Child>()
  /** Children of the specification. Others were added later, and are removed when this supervisor ends. */
  readonly #own: ReadonlySet<ChildSpec>
  /** Recent restarts of each child, or under this supervisor if they count together. */
  readonly #windows = new Map<Child, RestartWindow>()
  #starts = 0
  /** Children that are draining because they were stopped individually. */
  readonly #leaving = new Set<Child>()
  /** Groups that are being restarted on request, keyed by the child that is draining now. */
  readonly #renewals = new Map<Child, readonly Child[]>()
  /** Pending restarts: of a single child for one-for-one, otherwise of the group. */
  readonly #waits = new Map<Child | 'group', PendingRestart>()
  /** Children still to be drained; the last one is next. */
  #drainQueue: Child[] | undefined = undefined
  #lastCrash: { readonly at: string; readonly error: string; readonly message_kind: null } | null = null

  constructor(host: SupervisorHost, parent: Parent, spec: SupervisorSpec) {
    this.#host = host
    this.#parent = parent
    this.spec = spec
    this.name = spec.name
    this.#own = new Set(spec.children)
    host.addSupervisor(this)
  }

  get alive(): boolean {
    return this.state === 'running' || this.state === 'draining'
  }

  /** Starts the children in order. If one fails, those before it are stopped again, as in OTP. */
  start(): Error | undefined {
    this.#starts += 1
    this.state = 'starting'
    this.#windows.clear()
    const children = new Map<string, Child>()
    for (const spec of this.spec.children) children.set(spec.name, this.#children.get(spec.name) ?? this.#create(spec))
    this.#children = children
    for (const child of children.values()) {
      const error = child.start()
      if (error === undefined) continue
      const reason = new Error(`supervisor ${this.name} did not start: its child ${child.name} failed: ${error.message}`, {
        cause: error
      })
      this.#fail(reason)
      return reason
    }
    this.state = 'running'
    return undefined
  }

  awaitRestart(): void {
    this.state = 'restarting'
  }

  stop(reason: Error): void {
    this.#stopChildren(reason)
    this.state = 'stopped'
    this.#drainQueue = undefined
  }

  drain(): boolean {
    if (this.state === 'draining') return false
    if (this.state !== 'running') {
      this.stop(new Shutdown(`${this.name} is stopped`))
      return true
    }
    this.state = 'draining'
    this.#cancelWaits()
    this.#drainQueue = [...this.#children.values()]
    return this.#continueDrain()
  }

  remove(): void {
    for (const child of this.#children.values()) child.remove()
    this.#children.clear()
    this.#host.removeSupervisor(this)
  }

  /** @returns the child; undefined if this supervisor does not accept children now, or the child failed to start */
  startChild(spec: ChildSpec): Child | undefined {
    if (this.state !== 'running' || this.spec.strategy !== 'one-for-one') return undefined
    const child = this.#create(spec)
    this.#children.set(child.name, child)
    const error = child.start()
    if (error === undefined) return child
    this.#forget(child)
    return undefined
  }

  stopChild(name: string): void {
    const child = this.#children.get(name)
    if (child === undefined || this.spec.strategy !== 'one-for-one') return
    this.#cancelWait(child)
    // A restart in progress would start the child again after its drain.
    this.#renewals.delete(child)
    if (child.drain()) this.#forget(child)
    else this.#leaving.add(child)
  }

  /** Names of a child, of those that restart with it, and of all that their specifications hold; undefined if it is unknown. */
  groupOf(name: string): readonly string[] | undefined {
    const child = this.#children.get(name)
    return child === undefined
      ? undefined
      : this.#groupOf(child)
          .flatMap(({ spec }) => specsIn(spec))
          .map(spec => spec.name)
  }

  /**
   * Restarts a child and its group, once they have completed their work in progress. This does not count as a failure, and it
   * cuts short any backoff after earlier failures.
   * @returns false if the child is unknown or is being stopped, or this supervisor is not running
   */
  restartChild(name: string): boolean {
    const child = this.#children.get(name)
    if (child === undefined || this.state !== 'running' || this.#leaving.has(child)) return false
    if (![...this.#renewals.values()].some(group => group.includes(child))) this.#renew(this.#groupOf(child), child)
    return true
  }

  /** Drains the children of a group in reverse order of start, then starts them again. @param first the child to restart */
  #renew(group: readonly Child[], first: Child): void {
    const running = group.findLast(child => child.alive && !this.#leaving.has(child))
    if (running === undefined) return this.#schedule(first, 0)
    this.#renewals.set(running, group)
    if (!running.drain()) return
    this.#renewals.delete(running)
    this.#renew(group, first)
  }

  childEnded(child: Child, reason: EndReason): void {
    if (this.#leaving.delete(child)) this.#forget(child)
    const renewed = this.#renewals.get(child)
    if (renewed !== undefined && this.state === 'running') {
      this.#renewals.delete(child)
      return this.#renew(renewed, renewed[0]!)
    }
    if (this.state === 'draining') {
      if (this.#drainQueue?.at(-1) === child) {
        this.#drainQueue.pop()
        if (this.#continueDrain()) this.#parent.childEnded(this, 'drained')
      }
      return
    }
    if (this.state !== 'running' || reason === 'drained') return
    const type = restartTypeOf(child.spec)
    const isOrderly = reason === 'normal' || reason instanceof Shutdown
    if (type === 'permanent' || (type === 'transient' && !isOrderly)) {
      this.#restart(
        child,
        reason === 'normal' ? new Error(`${child.name} ended unexpectedly (its restart type is permanent)`) : reason
      )
    } else if (type === 'temporary' || !this.#own.has(child.spec)) this.#forget(child)
  }

  restarterOf(child: Child): string | null {
    if (this.state === 'draining' || this.#leaving.has(child) || restartTypeOf(child.spec) === 'temporary') return null
    const givesUp =
      this.state !== 'running' || this.#windowOf(child).restartsWithin(this.#host.clock.now()) >= this.spec.intensity
    return givesUp ? (this.#parent.restarterOf?.(this) ?? null) : this.name
  }

  restartOf(child: Child): PendingRestart | undefined {
    if (this.state !== 'running') return this.#parent.restartOf?.(this)
    return child.state === 'restarting' ? (this.#waits.get(child) ?? this.#waits.get('group')) : undefined
  }

  describe(): ActorDescription {
    const children: ActorDescription[] = []
    for (const child of this.#children.values()) children.push(child.describe())
    return {
      name: this.name,
      kind: 'supervisor',
      thread: this.#host.thread,
      state: this.state,
      incarnation: 0,
      restarts: Math.max(0, this.#starts - 1),
      mailbox: { length: 0, limit: 0, handled: 0, refused: 0 },
      last_crash: this.#lastCrash,
      summary: { strategy: this.spec.strategy, intensity: this.spec.intensity, period_ms: this.spec.periodMs },
      children
    }
  }

  #create(spec: ChildSpec): Child {
    return spec.type === 'actor'
      ? new ActorCell(this.#host, this, spec satisfies ActorSpec)
      : new Supervisor(this.#host, this, spec)
  }

  #windowOf(child: Child): RestartWindow {
    const counted = this.spec.intensityPer === 'child' ? child : this
    const window = this.#windows.get(counted) ?? restartWindow(this.spec.intensity, this.spec.periodMs)
    this.#windows.set(counted, window)
    return window
  }

  /** Restarts a child that ended: counts the restart, stops the children that restart with it, and schedules the start. */
  #restart(child: Child, error: Error): void {
    const now = this.#host.clock.now()
    const window = this.#windowOf(child)
    if (window.record(now) === 'escalate') {
      this.#giveUp(error)
      return
    }
    this.#schedule(child, window.delayMs(this.spec.backoff))
  }

  #schedule(child: Child, delayMs: number): void {
    child.awaitRestart()
    const alone = this.spec.strategy === 'one-for-one'
    if (!alone) this.#endGroup(child)
    const target = alone ? child : 'group'
    this.#cancelWait(target)
    const perform = (): void => this.#startWaiting(target)
    const { clock } = this.#host
    const timer = delayMs > 0 ? clock.after(delayMs, () => this.#host.soon(perform)) : undefined
    this.#waits.set(target, { atMs: clock.now() + delayMs, timer, retries: [] })
    if (timer === undefined) this.#host.soon(perform)
  }

  /**
   * Stops the other children that the strategy restarts along with `child`, in reverse order of start. Temporary ones are not
   * restarted.
   */
  #endGroup(child: Child): void {
    const reason = new Shutdown(`${this.name} is restarting ${child.name} together with its group`)
    for (const other of this.#groupOf(child).reverse()) {
      this.#renewals.delete(other)
      if (other === child) continue
      other.stop(reason)
      if (restartTypeOf(other.spec) === 'temporary') this.#forget(other)
      else other.awaitRestart()
    }
  }

  /** The child and those that the strategy restarts with it, in order of start. */
  #groupOf(child: Child): Child[] {
    const { strategy } = this.spec
    if (strategy === 'one-for-one') return [child]
    const all = [...this.#children.values()]
    return strategy === 'one-for-all' ? all : all.slice(all.indexOf(child))
  }

  #startWaiting(target: Child | 'group'): void {
    const wait = this.#waits.get(target)
    // The restart is obsolete: the supervisor gave up or was stopped, or the child was stopped individually.
    if (this.state !== 'running' || wait === undefined) return
    this.#waits.delete(target)
    for (const child of target === 'group' ? this.#children.values() : [target]) {
      // A child that had already ended normally stays stopped.
      if (child.state !== 'restarting') continue
      const error = child.start()
      if (error === undefined) continue
      this.#restart(child, error)
      break
    }
    for (const retry of wait.retries) retry()
  }

  #giveUp(cause: Error): void {
    const { intensity, periodMs } = this.spec
    const error = new Error(`supervisor ${this.name} gave up: more than ${intensity} restarts within ${periodMs} ms`, { cause })
    this.#host.log.error(
      { supervisor: this.name, intensity, period_ms: periodMs, error: errorText(cause) },
      'a supervisor gave up'
    )
    this.#fail(error)
    this.#parent.childEnded(this, error)
  }

  #fail(error: Error): void {
    this.#lastCrash = { at: new Date(this.#host.clock.wallMs()).toISOString(), error: errorText(error), message_kind: null }
    this.#stopChildren(new Shutdown(`its supervisor ${this.name} failed`, { cause: error }))
    this.state = 'stopped'
  }

  /** Stops all children at once, in reverse order of start. Only those of the specification are kept. */
  #stopChildren(reason: Error): void {
    this.#cancelWaits()
    for (const child of [...this.#children.values()].reverse()) {
      child.stop(reason)
      if (!this.#own.has(child.spec)) this.#forget(child)
    }
    this.#leaving.clear()
  }

  #cancelWaits(): void {
    this.#renewals.clear()
    for (const target of this.#waits.keys()) this.#cancelWait(target)
  }

  #cancelWait(target: Child | 'group'): void {
    const wait = this.#waits.get(target)
    if (wait === undefined) return
    this.#waits.delete(target)
    wait.timer?.cancel()
    for (const retry of wait.retries) this.#host.soon(retry)
  }

  /** @returns true if all have drained */
  #continueDrain(): boolean {
    const queue = this.#drainQueue ?? []
    for (let child = queue.at(-1); child !== undefined; child = queue.at(-1)) {
      if (!child.drain()) return false
      queue.pop()
    }
    this.#drainQueue = undefined
    this.state = 'stopped'
    return true
  }

  #forget(child: Child): void {
    // A new child with the same name may already exist.
    if (this.#children.get(child.name) === child) this.#children.delete(child.name)
    this.#windows.delete(child)
    child.remove()
  }
}
