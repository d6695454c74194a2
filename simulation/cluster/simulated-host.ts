import { type ThreadAddress, threadAddressOf } from '../../bus/bus.ts'
import type { MemoryNetwork } from '../../bus/memory/memory-bus.ts'
import { limits } from '../../model/limits.ts'
import type { SupervisorSpec } from '../../runtime/actor.ts'
import type { ActorSystem } from '../../runtime/actor-system.ts'
import type { CrashReport } from '../../runtime/supervision/crash.ts'
import { silentLog } from '../../runtime/log.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import type { Random } from '../../runtime/random.ts'
import type { HostClock, VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { WatchedSystem, type Watcher } from './watched-system.ts'

/** Parts of a simulation that its hosts use. */
export interface World {
  readonly clock: VirtualClock
  readonly network: MemoryNetwork
  readonly random: Random
  readonly watcher: Watcher
  crashed(report: CrashReport): void
  /** Reports the number of messages that a thread has handled, when it ends. */
  retired(handled: number): void
}

export interface ThreadOptions<R> {
  /** Resources for the thread's actors, created with the thread's own clock. */
  readonly resources?: (clock: HostClock) => R
  /** Started at once, if given. */
  readonly tree?: SupervisorSpec
  readonly turnMsMax?: number
}

/** A running thread. */
export interface RunningThread<R = unknown> {
  readonly system: ActorSystem<R>
  readonly clock: HostClock
  readonly metrics: MetricRegistry
}

const incarnationsPerLife = 1_000_000
const handledTotal = 'actor_messages_handled_total'

/** A host of a simulation: threads of actors that run, pause and end together, with a common wall clock. */
export class SimulatedHost {
  readonly name: string
  readonly threads = new Map<string, RunningThread>()
  readonly #world: World
  #lives = 0
  #isPaused = false
  #wallOffsetMs = 0

  constructor(name: string, world: World) {
    this.name = name
    this.#world = world
  }

  get wallMs(): number {
    return this.#world.clock.wallMs() + this.#wallOffsetMs
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /**
   * Starts a thread. No running thread of this host may have the same name.
   * @throws {Error} an actor of its tree does not start, or the name is taken
   */
  thread<R = undefined>(name: string, options: ThreadOptions<R> = {}): ActorSystem<R> {
    if (this.threads.has(name)) throw new Error(`${this.name} already has a thread named ${name}`)
    const { clock: time, network, random, watcher } = this.#world
    const address = threadAddressOf(this.name, name)
    const clock = time.host(this.name, this.#wallOffsetMs)
    if (this.#isPaused) clock.pause()
    this.#lives++
    const metrics = new MetricRegistry()
    const system = new WatchedSystem<R>(
      {
        host: this.name,
        thread: name,
        clock,
        random: random.fork(`${address}/${this.#lives}`),
        bus: network.bus(address),
        resources: options.resources?.(clock) as R,
        log: silentLog,
        metrics,
        turnMsMax: options.turnMsMax ?? limits.schedulerTurnMsMax,
        incarnationBase: this.#lives * incarnationsPerLife,
        onCrash: report => this.#world.crashed(report)
      },
      watcher
    )
    this.threads.set(name, { system, clock, metrics })
    if (options.tree !== undefined) system.start(options.tree)
    return system
  }

  /** Ends a thread abruptly, like a crash. Its queued messages are lost. */
  endThread(name: string): void {
    const running = this.threads.get(name)
    if (running === undefined) return
    this.threads.delete(name)
    this.#world.network.detach(running.system.thread)
    running.clock.end()
    this.#world.retired(handledBy(running.metrics))
  }

  /** Ends all threads, like SIGKILL. */
  kill(): void {
    for (const name of [...this.threads.keys()]) this.endThread(name)
    this.resume()
  }

  /** Pauses the host, like SIGSTOP. Time continues for others, and messages to the host wait. */
  pause(): void {
    this.#isPaused = true
    this.#world.network.pause(this.name)
    for (const { clock } of this.threads.values()) clock.pause()
  }

  /** Continues the host. Held timers fire first, then held messages arrive, each in order. */
  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    for (const { clock } of this.threads.values()) clock.resume()
    this.#world.network.resume(this.name)
  }

  /** Sets the wall clock ahead of the others by this much, or behind if negative. The monotonic clock is not affected. */
  skew(offsetMs: number): void {
    this.#wallOffsetMs = offsetMs
    for (const { clock } of this.threads.values()) clock.wallOffsetMs = offsetMs
  }

  /** Number of messages and timers that its running threads have handled. */
  get handled(): number {
    let sum = 0
    for (const { metrics } of this.threads.values()) sum += handledBy(metrics)
    return sum
  }

  addressOf(thread: string): ThreadAddress {
    return threadAddressOf(this.name, thread)
  }
}

function handledBy(metrics: MetricRegistry): number {
  let sum = 0
  for (const { name, series } of metrics.snapshot()) if (name === handledTotal) for (const { value } of series) sum += value
  return sum
}
