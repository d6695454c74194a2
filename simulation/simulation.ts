import { applicationCodec } from '../bus/application-codec.ts'
import type { Codec } from '../bus/codec.ts'
import { type LinkWeather, MemoryNetwork } from '../bus/memory/memory-bus.ts'
import type { CrashReport } from '../runtime/supervision/crash.ts'
import { SeededRandom } from '../runtime/random.ts'
import { VirtualClock } from '../runtime/time/virtual-clock.ts'
import { watchCrashes } from './checks/crash-watch.ts'
import { SimulatedHost } from './cluster/simulated-host.ts'
import { TraceHash } from './trace-hash.ts'
import type { SeenMessage, Watcher } from './cluster/watched-system.ts'

export interface WorldOptions {
  /** A whole number, 0 ≤ seed < 2^53. */
  readonly seed: number
  /** Initial behaviour of links between threads; default: no delays or faults. */
  readonly weather?: Partial<LinkWeather>
  /** Encoding of messages; default: that of `startSystem` with `nats`. */
  readonly codec?: Codec
  /**
   * Whether messages between threads are encoded and decoded, as on the wire; default true. Without it, runs are a third faster,
   * but sender and receiver share the message object. The history is the same only if neither changes it.
   */
  readonly encode?: boolean
  /** Bytes of encoded messages that may be in flight to one thread. Further ones wait at their sender. Default: 8 MiB. */
  readonly creditBytesMax?: number | undefined
}

/** A hundred times what busy clusters need. A thread that handles more in a second of virtual time would never stop. */
const eventsPerSecondMax = 1_000_000
const secondMs = 1_000

/** Actors keep each other busy for ever, such as two that forward a message to each other. */
export class NeverRests extends Error {
  override readonly name = 'NeverRests'
}

/**
 * A small world on virtual time: hosts with threads of real actors, links that can be cut, and a source of random numbers.
 * Everything runs in one process and one thread. The same seed and the same program give the same history.
 */
export class Simulation {
  readonly clock = new VirtualClock()
  readonly network: MemoryNetwork
  /** Fork it by name for each purpose, so that one purpose does not affect the random numbers of another. */
  readonly random: SeededRandom
  /** The first thousand crashes of actors. */
  readonly crashes: CrashReport[] = []
  readonly hosts = new Map<string, SimulatedHost>()
  readonly #watcher: Watcher = { trace: new TraceHash(), onMessage: undefined }
  readonly #crashed = watchCrashes(this.clock, this.crashes)
  #retired = 0

  constructor(options: WorldOptions) {
    this.random = new SeededRandom(options.seed)
    const chance = this.random.fork('network')
    const links = this.clock.host('network')
    this.network = new MemoryNetwork({
      schedule: (delayMs, fn) => this.clock.schedule(delayMs, links, fn),
      now: () => this.clock.now(),
      random: () => chance.next(),
      codec: options.codec ?? applicationCodec(),
      encode: options.encode !== false,
      credit: options.creditBytesMax === undefined ? {} : { creditBytesMax: options.creditBytesMax },
      ...(options.weather === undefined ? {} : { weather: options.weather })
    })
  }

  /** The host of that name. The first call creates it, without threads. */
  host(name: string): SimulatedHost {
    let host = this.hosts.get(name)
    if (host === undefined) {
      host = new SimulatedHost(name, {
        clock: this.clock,
        network: this.network,
        random: this.random,
        watcher: this.#watcher,
        crashed: this.#crashed,
        retired: handled => void (this.#retired += handled)
      })
      this.hosts.set(name, host)
    }
    return host
  }

  /** Runs a function at a time, regardless of the state of any host. */
  at(atMs: number, run: () => void): void {
    this.clock.after(atMs - this.clock.now(), run)
  }

  /** Observes every message. There is only one observer at a time. */
  watch(onMessage: ((seen: SeenMessage) => void) | undefined): void {
    this.#watcher.onMessage = onMessage
  }

  /**
   * Runs everything that is due until `untilMs`.
   * @throws {NeverRests}
   */
  run(untilMs: number): void {
    const { clock } = this
    do {
      const nextMs = Math.min(untilMs, clock.now() + secondMs)
      if (clock.run(nextMs, eventsPerSecondMax) < eventsPerSecondMax) continue
      throw new NeverRests(`${eventsPerSecondMax} messages and timers within one second of virtual time, at ${clock.now()} ms`)
    } while (clock.now() < untilMs)
  }

  /**
   * Runs until `isDone` returns true, and checks it every `everyMs`.
   * @returns whether that happened within `withinMs`
   * @throws {NeverRests}
   */
  runUntil(isDone: () => boolean, withinMs: number, everyMs = 10): boolean {
    const endMs = this.clock.now() + withinMs
    while (!isDone()) {
      if (this.clock.now() >= endMs) return false
      this.run(Math.min(endMs, this.clock.now() + everyMs))
    }
    return true
  }

  /** Adds an entry of your own to the history. */
  note(text: string): void {
    const { trace } = this.#watcher
    trace.event()
    trace.number(this.clock.now())
    trace.text(text)
  }

  /** Number of messages handled and timers fired, on all hosts. */
  get events(): number {
    let sum = this.#retired
    for (const host of this.hosts.values()) sum += host.handled
    return sum
  }

  /** A hash of every message ever sent, and its time. */
  get traceHash(): string {
    return this.#watcher.trace.digest
  }
}
