import { type RestartWindow, restartWindow } from '../../model/restart-window.ts'
import type { ActorDescription, SupervisorSpec } from '../actor.ts'
import { errorOf, errorText } from '../supervision/crash.ts'
import type { MetricSnapshot } from '../metrics/metrics.ts'
import { type ThreadEnd, type ThreadSpec, WorkerHost, type WorkerHostOptions } from './worker-host.ts'
import { shortageText } from '../../model/descriptor-shortage.ts'
import { canOpen, descriptorsToLoad } from '../descriptors.ts'

const descriptorsPollMs = 250

/** Specification of several threads under one supervisor. */
export interface ThreadGroupSpec extends Pick<SupervisorSpec, 'name' | 'strategy' | 'intensity' | 'periodMs' | 'backoff'> {
  /** In order of start. */
  readonly threads: readonly ThreadSpec[]
}

export interface ThreadGroupOptions extends WorkerHostOptions {
  /** Awaited before a replacement starts, for example to recover the dead thread's data. An error counts as a failed start. */
  beforeReplace?(end: ThreadEnd): Promise<void> | void
  /** A replacement is running. */
  onReplaced?(name: string): void
  /** The restart limit was exceeded, and all threads were stopped. */
  onGiveUp?(error: Error): void
}

/** Supervises a host's threads by the rules of `Supervisor`, but asynchronously. */
export class ThreadGroup {
  readonly spec: ThreadGroupSpec
  readonly #options: ThreadGroupOptions
  readonly #threads = new Map<string, WorkerHost>()
  readonly #window: RestartWindow
  /** Pending restarts run one at a time, for each thread or for the whole group. */
  readonly #chains = new Map<string, Promise<void>>()
  /** Callbacks that end delays before restarts, used when everything stops. */
  readonly #pauses = new Set<() => void>()
  #state: ActorDescription['state'] = 'stopped'
  #isPrepared = false
  #lastCrash: ActorDescription['last_crash'] = null

  constructor(spec: ThreadGroupSpec, options: ThreadGroupOptions) {
    this.spec = spec
    this.#options = options
    this.#window = restartWindow(spec.intensity, spec.periodMs)
    for (const thread of spec.threads) {
      if (this.#threads.has(thread.name)) throw new RangeError(`supervision: ${spec.name}: two threads are named ${thread.name}`)
      this.#threads.set(thread.name, new WorkerHost(thread, options, end => this.#onEnd(end)))
    }
  }

  /**
   * Starts loading the modules of all threads in parallel, before `start` begins their programs in order. `stop` also ends
   * prepared threads.
   */
  prepare(): void {
    if (this.#state !== 'stopped') throw new Error(`the threads of ${this.spec.name} are already running`)
    this.#isPrepared = true
    for (const thread of this.#threads.values()) thread.prepare()
  }

  /** Starts the threads in order. @throws if one fails to start; those before it are stopped again */
  async start(): Promise<void> {
    if (this.#state !== 'stopped') throw new Error(`the threads of ${this.spec.name} are already running`)
    this.#state = 'starting'
    for (const thread of this.#threads.values()) {
      try {
        await thread.start()
      } catch (error) {
        this.#state = 'draining'
        await this.#stopAll(false)
        throw new Error(`the thread ${thread.name} did not start`, { cause: error })
      }
    }
    this.#state = 'running'
    // Handles threads that died while others were starting.
    for (const thread of this.#threads.values()) {
      if (thread.state === 'stopped')
        this.#onEnd({ name: thread.name, life: 1, error: new Error('the thread exited while others were still starting') })
    }
  }

  /** Drains and stops all threads, in reverse order of start. */
  async stop(): Promise<void> {
    if (this.#state === 'stopped' && !this.#isPrepared) return
    this.#state = 'draining'
    await this.#stopAll(true)
  }

  thread(name: string): WorkerHost | undefined {
    return this.#threads.get(name)
  }

  threads(): readonly WorkerHost[] {
    return [...this.#threads.values()]
  }

  async metrics(timeoutMs?: number): Promise<readonly (readonly MetricSnapshot[])[]> {
    return Promise.all(this.threads().map(thread => thread.metrics(timeoutMs)))
  }

  async describe(timeoutMs?: number): Promise<ActorDescription> {
    return {
      name: this.spec.name,
      kind: 'supervisor',
      thread: `${this.#options.host}.main`,
      state: this.#state,
      incarnation: 0,
      restarts: 0,
      mailbox: { length: 0, limit: 0, handled: 0, refused: 0 },
      last_crash: this.#lastCrash,
      summary: { strategy: this.spec.strategy, intensity: this.spec.intensity, period_ms: this.spec.periodMs },
      children: await Promise.all(this.threads().map(thread => thread.describe(timeoutMs)))
    }
  }

  #onEnd(end: ThreadEnd): void {
    if (this.#state !== 'running') return
    const thread = this.#threads.get(end.name)!
    const type = thread.spec.restart ?? 'permanent'
    if (type === 'temporary' || (type === 'transient' && end.error === undefined)) return
    const now = this.#options.clock.now()
    if (this.#window.record(now) === 'escalate') {
      this.#giveUp(end.error ?? new Error(`the thread ${end.name} ended unexpectedly (its restart type is permanent)`))
      return
    }
    thread.awaitRestart()
    const { backoff, strategy } = this.spec
    const delayMs = this.#window.delayMs(backoff)
    const key = strategy === 'one-for-one' ? end.name : ''
    const chained = (this.#chains.get(key) ?? Promise.resolve()).then(() => this.#restart(thread, end, delayMs))
    this.#chains.set(key, chained)
  }

  async #restart(thread: WorkerHost, end: ThreadEnd, delayMs: number): Promise<void> {
    const affected = this.#affected(thread)
    for (const other of [...affected].reverse()) {
      if (other !== thread && other.state === 'running') {
        await other.stop(false)
        if ((other.spec.restart ?? 'permanent') !== 'temporary') other.awaitRestart()
      }
    }
    if (delayMs > 0) await this.#pause(delayMs)
    await this.#awaitDescriptors(thread)
    for (const next of affected) {
      if (this.#state !== 'running' || next.state !== 'restarting') continue
      try {
        if (next === thread) await this.#options.beforeReplace?.(end)
        await next.start()
      } catch (error) {
        this.#onEnd({ name: next.name, life: end.life + 1, error: errorOf(error) })
        return
      }
      if (this.#state !== 'running') await next.stop(false)
      else this.#options.onReplaced?.(next.name)
    }
  }

  /** Without descriptors every start would fail, until the group gave up. */
  async #awaitDescriptors({ name }: WorkerHost): Promise<void> {
    for (let polls = 0; this.#state === 'running' && !canOpen(descriptorsToLoad.manyModules); polls++) {
      if (polls === 0) this.#options.log.warn({ thread: name, error: shortageText }, 'a thread cannot restart yet')
      await this.#pause(descriptorsPollMs)
    }
  }

  #affected(thread: WorkerHost): readonly WorkerHost[] {
    const all = this.threads()
    if (this.spec.strategy === 'one-for-one') return [thread]
    return this.spec.strategy === 'one-for-all' ? all : all.slice(all.indexOf(thread))
  }

  #giveUp(cause: Error): void {
    const { name, intensity, periodMs } = this.spec
    const error = new Error(`${name} gave up: more than ${intensity} restarts of threads within ${periodMs} ms`, { cause })
    this.#lastCrash = { at: new Date(this.#options.clock.wallMs()).toISOString(), error: errorText(error), message_kind: null }
    this.#options.log.error({ supervisor: name, error: errorText(error) }, 'the supervisor of the threads gave up')
    this.#state = 'draining'
    void this.#stopAll(false).then(() => this.#options.onGiveUp?.(error))
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise(resolve => {
      const end = (): void => {
        timer.cancel()
        this.#pauses.delete(end)
        resolve()
      }
      const timer = this.#options.clock.after(delayMs, end)
      this.#pauses.add(end)
    })
  }

  async #stopAll(drain: boolean): Promise<void> {
    for (const end of [...this.#pauses]) end()
    for (const thread of [...this.#threads.values()].reverse()) await thread.stop(drain)
    // A replacement that is still starting checks the state, and stops.
    await Promise.all(this.#chains.values())
    this.#state = 'stopped'
    this.#isPrepared = false
  }
}

/**
 * Generates incarnation numbers for lives of threads. They are based on the wall clock, so that they continue to rise after a
 * restart of the process. Each life has a million numbers, even if several start within a second.
 */
export function incarnationsFrom(clock: Pick<ThreadGroupOptions['clock'], 'wallMs'>): () => number {
  let last = 0
  return () => {
    last = Math.max(last + 1_000_000, Math.floor(clock.wallMs()) * 1_000)
    return last
  }
}
