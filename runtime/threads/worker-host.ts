import type { ResourceLimits } from 'node:worker_threads'
import { isToken } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'
import type { LogLevel } from '../../model/log/log-level.ts'
import type { NodeLaunch } from '../../model/node-launch.ts'
import type { ActorDescription, RestartType } from '../actor.ts'
import type { Clock } from '../time/clock.ts'
import { CrashLoops, type CrashReport, crashShown, errorText } from '../supervision/crash.ts'
import type { Log } from '../log.ts'
import { mergedMetrics } from '../metrics/merged-metrics.ts'
import type { MetricSnapshot } from '../metrics/metrics.ts'
import { SharedLogLevel } from './shared-log-level.ts'
import { ThreadLife } from './thread-life.ts'
import type { Movable, ThreadNews } from './thread-protocol.ts'

/**
 * Metrics of a thread across restarts. Counters and histograms continue from the previous life, because Prometheus interprets a
 * falling counter as a restart from zero. Gauges are those of the current life.
 */
export class ThreadFigures {
  /** Totals of earlier lives. */
  #ended: readonly MetricSnapshot[] = []
  /** The latest metrics of the current life. */
  #last: readonly MetricSnapshot[] = []

  /** The current life has reported its metrics. */
  heard(figures: readonly MetricSnapshot[]): void {
    this.#last = figures
  }

  /** The current life has ended. */
  ended(): void {
    this.#ended = mergedMetrics([this.#ended, countersOf(this.#last), this.#last.flatMap(leftOver)])
    this.#last = []
  }

  /** @param isPresent false: the current life did not answer, so its gauges are unknown */
  total(isPresent: boolean): readonly MetricSnapshot[] {
    return mergedMetrics([this.#ended, isPresent ? this.#last : countersOf(this.#last)])
  }
}

function countersOf(figures: readonly MetricSnapshot[]): readonly MetricSnapshot[] {
  return figures.filter(({ type }) => type !== 'gauge')
}

/** The last value of a gauge, as an addition to the counter that it names. */
function leftOver({ endsIn, help, series }: MetricSnapshot): MetricSnapshot[] {
  return endsIn === undefined ? [] : [{ name: endsIn, help, type: 'counter', series }]
}

/** The configuration of a thread's program. */
export interface ThreadConfig {
  readonly config: unknown
  /** Ports and buffers in `config` that move to the thread. */
  readonly transfer?: readonly Movable[]
}

/** Specification of one thread. */
export interface ThreadSpec {
  /** A token, the second part of its actors' addresses. */
  readonly name: string
  /** A module that ends with `runThread(…)`. */
  readonly module: URL
  /** Called for each life; the first one is 1. */
  readonly configure: (life: number) => ThreadConfig
  /** Default 'permanent'. */
  readonly restart?: RestartType
  readonly resourceLimits?: ResourceLimits
  /** Default: the flags and the environment of the calling thread. */
  readonly launch?: NodeLaunch | undefined
  /** Longest time between two heartbeats; default 1,000. */
  readonly heartbeatMs?: number
  /** How long the event loop may be blocked; default 10,000. */
  readonly silenceMs?: number
  /** Default 30,000. */
  readonly startMs?: number
  /** Default 10,000. */
  readonly drainMs?: number
  /** Default 5,000. */
  readonly stopMs?: number
  /** Time limit for the exit after the stop; default 5,000. */
  readonly exitMs?: number
  /** Default 'info'. A shared one can be changed while the thread runs. */
  readonly logLevel?: LogLevel | SharedLogLevel
}

/** How a thread ended. */
export interface ThreadEnd {
  readonly name: string
  /** Number of the life, from 1. */
  readonly life: number
  readonly error: Error | undefined
}

export interface WorkerHostOptions {
  readonly host: string
  readonly clock: Clock
  readonly log: Log
  /** Returns a higher number on each call, over all lives of this host. */
  readonly incarnationBase: () => number
  onCrash?(report: CrashReport): void
  /** The program of a thread used `Seat.tell`. */
  onTold?(name: string, argument: unknown): void
  /** A thread is about to end unexpectedly. Called before its actual end, so that its work can move elsewhere without a gap. */
  onEnding?(name: string): void
  /** A thread could not be terminated: the process should end and be restarted. */
  onStuck?(error: Error): void
}

/**
 * One thread across all its lives, as seen from the main thread. It starts the thread, sends requests to it and records its
 * crashes. `ThreadGroup` decides about restarts.
 */
export class WorkerHost {
  readonly spec: ThreadSpec
  state: ActorDescription['state'] = 'stopped'
  readonly #options: WorkerHostOptions
  readonly #ended: (end: ThreadEnd) => void
  #life: ThreadLife | undefined = undefined
  /** The thread is loading its modules, or waits for its program. */
  #isPrepared = false
  #lives = 0
  #incarnation = 0
  #restarts = 0
  #lastCrash: ActorDescription['last_crash'] = null
  readonly #crashes: CrashReport[] = []
  readonly crashLoops = new CrashLoops()
  readonly #figures = new ThreadFigures()
  readonly #logLevel: SharedLogLevel

  /** @param ended called when a running thread ends unexpectedly */
  constructor(spec: ThreadSpec, options: WorkerHostOptions, ended: (end: ThreadEnd) => void) {
    if (!isToken(spec.name))
      throw new RangeError(`${JSON.stringify(spec.name)} is not a valid thread name: use 1 to 64 characters from A-Z a-z 0-9 _ -`)
    this.spec = spec
    const { logLevel = 'info' } = spec
    this.#logLevel = typeof logLevel === 'string' ? new SharedLogLevel(logLevel) : logLevel
    this.#options = options
    this.#ended = ended
  }

  get name(): string {
    return this.spec.name
  }

  /** Optional: creates the thread in advance, so that it loads its modules before its program's resources are ready. */
  prepare(): void {
    if (this.#life !== undefined) return
    this.#isPrepared = true
    this.#life = this.#newLife()
  }

  /** @throws if the program failed to start, in which case the thread has ended */
  async start(): Promise<void> {
    if (this.#life !== undefined && !this.#isPrepared) throw new Error(`the thread ${this.name} is already running`)
    this.state = 'starting'
    const life = (this.#life ??= this.#newLife())
    this.#isPrepared = false
    const { config, transfer = [] } = this.spec.configure(this.#lives)
    await life.start(config, transfer)
    // The thread may have died right after its answer.
    if (this.#life === life) this.state = 'running'
  }

  #newLife(): ThreadLife {
    const { spec } = this
    const options = this.#options
    this.#lives += 1
    if (this.#lives > 1) this.#restarts += 1
    const number = this.#lives
    this.#incarnation = options.incarnationBase()
    return new ThreadLife(
      options.clock,
      {
        name: spec.name,
        module: spec.module,
        incarnationBase: this.#incarnation,
        resourceLimits: spec.resourceLimits,
        launch: spec.launch,
        heartbeatMs: spec.heartbeatMs ?? 1_000,
        silenceMs: spec.silenceMs ?? 10_000,
        startMs: spec.startMs ?? 30_000,
        exitMs: spec.exitMs ?? 5_000,
        logLevel: this.#logLevel
      },
      {
        news: news => this.#onNews(news),
        ended: error => this.#onEnd(number, error),
        stuck: error => {
          options.log.error({ thread: this.name, life: number, error: errorText(error) }, 'a thread could not be terminated')
          options.onStuck?.(error)
        }
      }
    )
  }

  awaitRestart(): void {
    this.state = 'restarting'
  }

  /**
   * Drains and stops the thread, and terminates it if that takes too long. Does not call `ended`.
   * @param drain false: do not wait for work in progress
   */
  async stop(drain = true): Promise<void> {
    const life = this.#life
    if (life !== undefined) {
      this.state = 'draining'
      // A thread that was only prepared has no work in progress.
      const drainMs = drain && !this.#isPrepared ? (this.spec.drainMs ?? 10_000) : 0
      await life.stop(drainMs, this.spec.stopMs ?? 5_000)
    }
    this.state = 'stopped'
  }

  /** @throws if the program refuses the command, the thread ends, or it does not answer in time */
  command(name: string, argument: unknown, timeoutMs = 5_000): Promise<unknown> {
    if (this.#life === undefined) return Promise.reject(new Error(`the thread ${this.name} is not running`))
    return this.#life.ask(name, timeoutMs, remote => remote.command(name, argument))
  }

  /** The thread's metrics across all its lives. If it does not answer: its last known counters, and no gauges. */
  async metrics(timeoutMs = 1_000): Promise<readonly MetricSnapshot[]> {
    if (this.state !== 'running' || this.#life === undefined) return this.#figures.total(false)
    const heard = await this.#life.ask('metrics', timeoutMs, remote => remote.metrics()).catch(() => undefined)
    if (heard !== undefined) this.#figures.heard(heard)
    return this.#figures.total(heard !== undefined)
  }

  /** The thread with its supervision tree; without the tree if the thread does not answer. */
  async describe(timeoutMs = 1_000): Promise<ActorDescription> {
    let children: readonly ActorDescription[] = []
    if ((this.state === 'running' || this.state === 'draining') && this.#life !== undefined) {
      children = await this.#life
        .ask('describe', timeoutMs, remote => remote.describe())
        .then(
          tree => [tree],
          () => []
        )
    }
    return {
      name: this.name,
      kind: 'thread',
      thread: `${this.#options.host}.${this.name}`,
      state: this.state,
      incarnation: this.#incarnation,
      restarts: this.#restarts,
      mailbox: { length: 0, limit: 0, handled: 0, refused: 0 },
      last_crash: this.#lastCrash,
      ...(this.#crashes.length > 0 && { actor_crashes: this.#crashes.map(crashShown) }),
      children
    }
  }

  /** Crashes of the thread's actors, over all its lives; newest last. */
  crashes(): readonly CrashReport[] {
    return this.#crashes
  }

  #onNews(news: ThreadNews): void {
    if (news.kind === 'log') this.#options.log[news.level](news.fields, news.text)
    else if (news.kind === 'event') this.#options.onTold?.(news.name, news.argument)
    else if (news.kind === 'crash') {
      this.crashLoops.add(news.report)
      this.#crashes.push(news.report)
      if (this.#crashes.length > limits.crashHistoryMax) this.#crashes.shift()
      this.#options.onCrash?.(news.report)
    } else if (news.kind === 'figures') this.#figures.heard(news.figures)
    else if (this.state === 'running') this.#options.onEnding?.(this.name)
  }

  #onEnd(life: number, error: Error | undefined): void {
    const before = this.state
    this.#figures.ended()
    this.#life = undefined
    this.#isPrepared = false
    if (before !== 'draining') this.state = 'stopped'
    if (error !== undefined) {
      this.#lastCrash = { at: new Date(this.#options.clock.wallMs()).toISOString(), error: errorText(error), message_kind: null }
      this.#options.log.error({ thread: this.name, life, error: errorText(error), stack: error.stack ?? '' }, 'a thread ended')
    } else if (before === 'running')
      this.#options.log.warn({ thread: this.name, life }, 'a thread ended without being told to stop')
    // A failed start and a stop are reported by their own promises.
    if (before === 'running') this.#ended({ name: this.name, life, error })
  }
}
