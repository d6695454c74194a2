import { type HostView, isReachable, type RingView } from '../../actors/ring/ring-view.ts'
import type { Fault } from '../../model/fault.ts'
import type { Log } from '../../runtime/log.ts'
import type { Counter, Metrics } from '../../runtime/metrics/metrics.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import { overloadFault } from '../nats/kv-reply.ts'
import { type Pinged, Pulse } from './pulse.ts'

/** Refusals that are closer together than this belong to one silence, which is logged once. */
const logGapMs = 1_000

const heldUp = overloadFault(
  'a host or nats-server was paused for longer than the timeout, so this write was not started: try again'
)

export interface SilencesOptions {
  readonly clock: Clock
  /** The nats-server from which the thread's doors get requests. */
  readonly server: Pinged
  /** Connects to the nats-server of another host. @returns undefined if it has none of its own. */
  probe(host: HostView): (Pinged & { readonly closed: Promise<void>; close(): void }) | undefined
  readonly log: Log
  readonly metrics: Metrics
}

interface Absence {
  readonly pulse: Pulse
  readonly emptied: Promise<void>
  isOver: boolean
  close(): void
}

/**
 * Plain NATS, HTTP, admin requests and earlier clients do not say when they were sent. So the doors of a thread watch whatever may
 * hold requests up, and refuse a write just after a silence that was longer than its timeout. See
 * docs/consistency.md#late-requests.
 */
export class Silences {
  readonly clock: Clock
  readonly thread: Pulse
  /** Includes the silences of the thread, which sends the pings. */
  readonly server: Pulse
  readonly #options: SilencesOptions
  /** By the name of the absent host. */
  readonly #absences = new Map<string, Absence>()
  readonly #refused: Counter
  #refusedMs = Number.NEGATIVE_INFINITY

  constructor(options: SilencesOptions) {
    const { clock, server, metrics } = options
    this.#options = options
    this.clock = clock
    this.thread = new Pulse(clock, { ping: () => Promise.resolve() })
    this.server = new Pulse(clock, server)
    this.#refused = metrics.counter(
      'writes_held_up_total',
      'Writes that were refused because a host or nats-server was paused for longer than their timeout'
    )
  }

  /** Call when the thread has started, so that the time for that is no silence. */
  start(): void {
    this.thread.start()
    this.server.start()
  }

  close(): void {
    this.thread.stop()
    this.server.stop()
    for (const absence of this.#absences.values()) absence.close()
  }

  /** Whether the thread or its server is silent, or has only just been. */
  readonly hasStoodStill = (): boolean => this.server.heldMs > 0 || this.server.silentMs(this.clock.now()) > 0

  /** The rule. @param heldMs how long the write may have been held up @returns undefined if it may begin */
  refusal(heldMs: number, timeoutMs: number): Fault | undefined {
    if (heldMs < timeoutMs) return undefined
    const nowMs = this.clock.now()
    if (nowMs - this.#refusedMs > logGapMs)
      this.#options.log.warn(
        { silentMs: Math.round(heldMs) },
        'a host or nats-server was paused: writes are briefly refused, because they may have been sent before the pause and already timed out'
      )
    this.#refusedMs = nowMs
    this.#refused.add()
    return heldUp
  }

  /** Watches the nats-servers of the other hosts that are absent in this view. Idempotent. */
  follow({ hosts }: Pick<RingView, 'hosts'>, ownName: string): void {
    const away = hosts.filter(host => host.name !== ownName && !isReachable(host) && host.isStopping !== true)
    for (const [name, absence] of this.#absences) {
      absence.isOver ||= !away.some(host => host.name === name)
      if (absence.isOver && !absence.pulse.isRunning) this.#absences.delete(name)
    }
    for (const host of away) if (this.#absences.get(host.name)?.isOver !== false) this.#watch(host)
  }

  /** Resolves when the server of an absent host holds no old requests, or cannot be watched. Undefined if it is not watched. */
  emptied(host: string): Promise<void> | undefined {
    return this.#absences.get(host)?.emptied
  }

  /** A request has come through the server of an absent host. @returns how long that server may have held it up */
  passedAbsent(host: string, nowMs: number): number {
    return this.#absences.get(host)?.pulse.passed(nowMs) ?? 0
  }

  /** The greatest of this figure among the servers of absent hosts. */
  longestOfAbsent(msOf: (pulse: Pulse) => number): number {
    let longestMs = 0
    for (const { pulse } of this.#absences.values()) longestMs = Math.max(longestMs, msOf(pulse))
    return longestMs
  }

  #watch(host: HostView): void {
    this.#absences.get(host.name)?.close()
    const probe = this.#options.probe(host)
    if (probe === undefined) return
    const pulse = new Pulse(this.clock, probe)
    const emptied = new Promise<void>(resolve => {
      // A server that has just thawed is watched for a moment after its host's return.
      pulse.start(() => (absence.isOver ? probe.close() : resolve()))
      void probe.closed.then(() => (pulse.stop(), resolve()))
    })
    const absence: Absence = { pulse, emptied, isOver: false, close: () => probe.close() }
    this.#absences.set(host.name, absence)
  }
}
