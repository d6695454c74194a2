import { releaseProxy, type Remote, transfer as transferring, wrap } from 'comlink'
import nodeEndpoint from 'comlink/dist/umd/node-adapter.js'
import { readdirSync, readFileSync } from 'node:fs'
import { MessageChannel, type MessagePort, receiveMessageOnPort, type ResourceLimits, Worker } from 'node:worker_threads'
import type { NodeLaunch } from '../../model/node-launch.ts'
import { type Cancellable, type Clock, untilNextMs } from '../time/clock.ts'
import { errorOf } from '../supervision/crash.ts'
import { guardExit, guardProcessExit, terminateThread } from './exit-guard.ts'
import type { SharedLogLevel } from './shared-log-level.ts'
import type { Movable, ThreadBirth, ThreadControl, ThreadNews } from './thread-protocol.ts'

/** Parameters of one life of a thread. */
export interface ThreadLifeOptions {
  readonly name: string
  /** A module that calls `runThread`. */
  readonly module: URL
  readonly incarnationBase: number
  readonly resourceLimits: ResourceLimits | undefined
  readonly launch?: NodeLaunch | undefined
  readonly heartbeatMs: number
  /** How long the event loop of a started program may be blocked before the thread is terminated. */
  readonly silenceMs: number
  /** Time limit for the start of its program. Until that has started, time spent waiting for a core or the disk does not count. */
  readonly startMs: number
  /** Time limit for the thread to exit after its stop, before it is terminated. */
  readonly exitMs: number
  readonly logLevel: SharedLogLevel
}

export interface ThreadEvents {
  news(news: ThreadNews): void
  /**
   * Called once, however the thread ended.
   * @param error undefined if it was stopped as requested, or exited because it had nothing left to do
   */
  ended(error: Error | undefined): void
  /** The thread cannot be terminated: it is blocked in native code and keeps its locks. Only ending the process helps. */
  stuck(error: Error): void
}

/** The threads of this process, as Linux lists them; empty on other systems. */
function taskIds(): string[] {
  try {
    return readdirSync('/proc/self/task')
  } catch {
    return []
  }
}

/** Linux counts CPU time in ticks of this length. */
const tickMs = 10

/** Tells a thread that a busy machine holds back from one that spins or waits for ever. */
class OwnTime {
  readonly #tasks: readonly string[]
  #cpuMs = 0
  #pageReads = 0

  /** @param tasks the thread, and any other that began at the same moment; empty if it is not known */
  constructor(tasks: readonly string[]) {
    this.#tasks = tasks
  }

  /** How much of the last `ms` the thread has to answer for: its CPU time if it was working, otherwise all. */
  of(ms: number): number {
    let [cpuMs, pageReads, wantsCore] = [0, 0, false]
    for (const task of this.#tasks) {
      try {
        const stat = readFileSync(`/proc/self/task/${task}/stat`, 'latin1')
        const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
        wantsCore ||= fields[0] === 'R'
        pageReads += Number(fields[9])
        cpuMs += (Number(fields[11]) + Number(fields[12])) * tickMs
      } catch {
        // It has ended.
      }
    }
    const usedMs = Math.max(0, cpuMs - this.#cpuMs)
    const isWorking = wantsCore || usedMs > 0 || pageReads > this.#pageReads
    this.#cpuMs = cpuMs
    this.#pageReads = pageReads
    return isWorking ? Math.min(ms, usedMs) : ms
  }
}

/**
 * One life of one thread, from the loading of its modules to its exit. Each request to the thread fails if it ends or does not
 * answer in time.
 */
export class ThreadLife {
  readonly #options: ThreadLifeOptions
  readonly #clock: Clock
  readonly #events: ThreadEvents
  readonly #worker: Worker
  readonly #remote: Remote<ThreadControl>
  readonly #control: MessagePort
  readonly #news: MessagePort
  readonly #counter: Int32Array
  readonly #mayExit = new Int32Array(new SharedArrayBuffer(4))
  readonly #waiting = new Set<(error: Error) => void>()
  #heartbeat: Cancellable | undefined = undefined
  #lastBeat = 0
  #silentMs = 0
  /** Undefined once the program has started. */
  #ownTime: OwnTime | undefined
  /** How long the program has been starting; undefined before and after that. */
  #startingMs: number | undefined
  #cause: Error | undefined = undefined
  #isStopRequested = false
  #hasEnded = false
  readonly #exited: Promise<void>

  constructor(clock: Clock, options: ThreadLifeOptions, events: ThreadEvents) {
    this.#clock = clock
    this.#options = options
    this.#events = events
    const control = new MessageChannel()
    const news = new MessageChannel()
    const shared = new SharedArrayBuffer(4)
    this.#counter = new Int32Array(shared)
    const { name, heartbeatMs, incarnationBase, logLevel } = options
    const birth: ThreadBirth = {
      name,
      control: control.port2,
      news: news.port2,
      heartbeat: shared,
      heartbeatMs,
      mayExit: this.#mayExit.buffer,
      incarnationBase,
      logLevel: logLevel.shared
    }
    guardProcessExit()
    const others = new Set(taskIds())
    this.#worker = new Worker(options.module, {
      ...options.launch,
      name,
      workerData: { birth },
      transferList: [control.port2, news.port2],
      ...(options.resourceLimits === undefined ? {} : { resourceLimits: options.resourceLimits })
    })
    this.#ownTime = new OwnTime(taskIds().filter(task => !others.has(task)))
    this.#control = control.port1
    this.#news = news.port1
    this.#remote = wrap<ThreadControl>(nodeEndpoint(control.port1))
    news.port1.on('message', (message: ThreadNews) => this.#onNews(message))
    this.#worker.on('error', error => {
      this.#cause ??= errorOf(error)
    })
    this.#exited = new Promise(resolve => {
      this.#worker.once('exit', code => {
        this.#onExit(code)
        resolve()
      })
    })
    this.#watchHeartbeat()
  }

  /**
   * Starts the program. If that fails, the thread ends.
   * @param config plain values for the program's `begin`
   * @param transfer objects in `config` that move to the thread, such as ports
   */
  async start(config: unknown, transfer: readonly Movable[]): Promise<void> {
    this.#startingMs = 0
    const given =
      transfer.length > 0 && typeof config === 'object' && config !== null ? transferring(config, [...transfer]) : config
    try {
      await this.ask('start', undefined, remote => remote.start(given))
      this.#startingMs = this.#ownTime = undefined
      this.#silentMs = 0
    } catch (error) {
      this.#cause ??= errorOf(error)
      await this.terminate(this.#cause)
      throw this.#cause
    }
  }

  /** @throws if the thread ends meanwhile, does not answer in time, or answers with an error */
  ask<T>(what: string, timeoutMs: number | undefined, question: (remote: Remote<ThreadControl>) => Promise<T>): Promise<T> {
    if (this.#hasEnded) return Promise.reject(this.#endedError())
    return new Promise<T>((resolve, reject) => {
      const settle = (): void => {
        this.#waiting.delete(fail)
        timer?.cancel()
      }
      const fail = (error: Error): void => {
        settle()
        reject(error)
      }
      const timer = timeoutMs === undefined ? undefined : this.#clock.after(timeoutMs, () => fail(this.#late(what, timeoutMs)))
      this.#waiting.add(fail)
      question(this.#remote).then(
        answer => {
          settle()
          resolve(answer)
        },
        (error: unknown) => fail(errorOf(error))
      )
    })
  }

  #late(what: string, timeoutMs: number): Error {
    return new Error(`the thread ${this.#options.name} did not answer '${what}' within ${timeoutMs} ms`)
  }

  /** Drains and stops the thread, and waits for its exit. Terminates it if a step takes too long. */
  async stop(drainMs: number, stopMs: number): Promise<void> {
    if (this.#hasEnded) return
    this.#isStopRequested = true
    try {
      if (drainMs > 0) await this.ask('drain', drainMs, remote => remote.drain())
    } catch (error) {
      this.#cause ??= errorOf(error)
    }
    this.#allowExit()
    try {
      if (!this.#hasEnded) await this.ask('stop', stopMs, remote => remote.stop())
    } catch (error) {
      this.#cause ??= errorOf(error)
    }
    const timer = this.#clock.after(this.#options.exitMs, () => {
      this.#cause ??= new Error(
        `the thread ${this.#options.name} did not end within ${this.#options.exitMs} ms after it was told to stop`
      )
      void this.terminate(this.#cause)
    })
    await this.#exited
    timer.cancel()
  }

  /** Terminates the thread by force. @param cause the reason */
  async terminate(cause: Error): Promise<void> {
    this.#cause ??= cause
    const { name, exitMs } = this.#options
    const timer = this.#clock.after(exitMs, () =>
      this.#events.stuck(new Error(`the thread ${name} could not be terminated within ${exitMs} ms`, { cause }))
    )
    void terminateThread(this.#worker)
    await this.#exited
    timer.cancel()
  }

  #allowExit(): void {
    guardExit(this.#worker)
    Atomics.store(this.#mayExit, 0, 1)
    Atomics.notify(this.#mayExit, 0)
  }

  #onNews(news: ThreadNews): void {
    if (this.#hasEnded) return
    if (news.kind === 'exiting') this.#allowExit()
    if (news.kind === 'gave-up' && this.#cause === undefined) {
      this.#cause = Object.assign(new Error(news.error), { stack: news.stack })
      // The thread may hold locks, so it gets a chance to release them.
      void this.stop(0, this.#options.exitMs)
    }
    this.#events.news(news)
  }

  /**
   * Checks the heartbeat. Silence is counted in checks instead of time. So after the whole process was suspended, the thread has
   * as many checks as usual to recover.
   */
  #watchHeartbeat(leftMs = Number.POSITIVE_INFINITY): void {
    const { heartbeatMs, silenceMs, startMs, name } = this.#options
    const waitMs = Math.min(untilNextMs(this.#clock.now(), heartbeatMs), leftMs + heartbeatMs / 10)
    this.#heartbeat = this.#clock.after(waitMs, () => {
      if (this.#hasEnded) return
      const beat = Atomics.load(this.#counter, 0)
      const passedMs = this.#ownTime?.of(waitMs) ?? waitMs
      this.#silentMs = beat === this.#lastBeat ? this.#silentMs + passedMs : Math.min(passedMs, (this.#clock.now() - beat) | 0)
      if (this.#startingMs !== undefined) this.#startingMs += passedMs
      this.#lastBeat = beat
      // Until its program has started, the thread loads modules and data, which blocks its event loop.
      const allowedMs = this.#ownTime !== undefined ? startMs : silenceMs
      if (this.#silentMs > allowedMs) {
        void this.terminate(new Error(`the thread ${name} was silent for ${allowedMs} ms: its event loop is blocked`))
      } else if ((this.#startingMs ?? 0) > startMs) void this.terminate(this.#late('start', startMs))
      else this.#watchHeartbeat(allowedMs - this.#silentMs)
    })
  }

  #onExit(code: number): void {
    // The thread's last messages may still be in the port.
    for (let left = receiveMessageOnPort(this.#news); left !== undefined; left = receiveMessageOnPort(this.#news)) {
      this.#onNews(left.message as ThreadNews)
    }
    this.#hasEnded = true
    this.#heartbeat?.cancel()
    this.#remote[releaseProxy]()
    this.#control.close()
    this.#news.close()
    const { name } = this.#options
    const error =
      this.#cause ?? (this.#isStopRequested || code === 0 ? undefined : new Error(`the thread ${name} exited with code ${code}`))
    for (const fail of [...this.#waiting]) fail(error ?? this.#endedError())
    this.#events.ended(error)
  }

  #endedError(): Error {
    const isEarly = this.#startingMs !== undefined && !this.#isStopRequested && this.#cause === undefined
    const advice = isEarly ? ' before its program started: check that its module calls runSystem or runThread' : ''
    return new Error(`the thread ${this.#options.name} has ended${advice}`)
  }
}
