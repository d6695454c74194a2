import { expose } from 'comlink'
import nodeEndpoint from 'comlink/dist/umd/node-adapter.js'
import { workerData } from 'node:worker_threads'
import type { ActorDescription } from '../actor.ts'
import { type CrashReport, errorText } from '../supervision/crash.ts'
import { EventLoopDelay } from '../metrics/event-loop-delay.ts'
import { watchGarbageCollection } from '../metrics/garbage-collection.ts'
import type { LogLevel } from '../../model/log/log-level.ts'
import type { Log, LogFields } from '../log.ts'
import { MetricRegistry, type MetricSnapshot } from '../metrics/metrics.ts'
import { SharedLogLevel } from './shared-log-level.ts'
import { systemClock } from '../time/system-clock.ts'
import type { ThreadBirth, ThreadControl, ThreadNews } from './thread-protocol.ts'

/** The program of a thread, created by a composition root: usually an actor system and its resources. */
export interface ThreadProgram {
  describe(): ActorDescription
  metrics?(): MetricSnapshot[]
  /** Completes the work in progress, and accepts no new work. */
  drain(): Promise<void>
  /** Releases all resources, so that the thread can exit by itself. */
  stop(): Promise<void>
  /** Handles any other request of the main thread. Arguments and results are plain values. */
  command?(name: string, argument: unknown): unknown
}

/** A thread's connection to its process. */
export interface Seat {
  readonly name: string
  readonly incarnationBase: number
  /** Forwards log lines to the main thread. */
  readonly log: Log
  /** Sends a message to the main thread's program. It arrives even if the bus is down. @param argument a plain value */
  tell(name: string, argument: unknown): void
  crashed(report: CrashReport): void
  /** This thread can no longer work: the main thread stops and replaces it. */
  gaveUp(error: Error): void
}

/** If a thread still runs this long after its stop, it logs what is open. The main thread terminates it after `exitMs`. */
const lingerMs = 1_000

/** How long a thread that ends by itself waits for the main thread to guard its exit. */
const guardWaitMsMax = 1_000

/**
 * Runs a thread. Call it once, at the end of the thread's module. An uncaught exception ends the thread, and the main thread
 * replaces it.
 * @param begin creates the program from the configuration that the main thread sends
 */
export function runThread<C>(begin: (config: C, seat: Seat) => ThreadProgram | Promise<ThreadProgram>): void {
  const birth = (workerData as { readonly birth?: ThreadBirth } | null)?.birth
  if (birth === undefined)
    throw new Error('this module must run in a worker thread: start it with WorkerHost instead of running it directly')
  const counter = new Int32Array(birth.heartbeat)
  // Odd, since 0 means that the thread has not begun.
  const beat = (): void => void Atomics.store(counter, 0, systemClock.now() | 1)
  beat()
  const own = new MetricRegistry()
  const delay = new EventLoopDelay(own, systemClock, birth.name, birth.heartbeatMs, beat)
  const stopWatchingGarbage = watchGarbageCollection(own, birth.name)
  const metricsOf = (program: ThreadProgram): MetricSnapshot[] => [...(program.metrics?.() ?? []), ...own.snapshot()]

  const tell = (news: ThreadNews): void => birth.news.postMessage(news)
  let hasStopped = false
  process.once('exit', () => {
    if (hasStopped) return
    tell({ kind: 'exiting' })
    reportFigures()
    Atomics.wait(new Int32Array(birth.mayExit), 0, 0, guardWaitMsMax)
  })
  const seat: Seat = {
    name: birth.name,
    incarnationBase: birth.incarnationBase,
    log: forwardingLog(birth, tell),
    tell: (name, argument) => tell({ kind: 'event', name, argument }),
    crashed: report => tell({ kind: 'crash', report: { ...report, summary: cloneable(report.summary) } }),
    gaveUp: error => tell({ kind: 'gave-up', error: errorText(error), stack: error.stack ?? '' })
  }

  let program: ThreadProgram | undefined
  const running = (): ThreadProgram => {
    if (program === undefined) throw new Error(`the thread ${birth.name} has not started`)
    return program
  }
  const reportFigures = (): void => {
    try {
      if (program !== undefined) tell({ kind: 'figures', figures: metricsOf(program) })
    } catch {
      // The source of the metrics is closed or broken, so the last reported ones must suffice.
    }
  }
  // Runs only if something else is still open.
  const logOpenResources = (): void =>
    seat.log.warn({ open: process.getActiveResourcesInfo() }, 'a stopped thread cannot exit: it still has open handles')
  const control: ThreadControl = {
    async start(config) {
      if (program !== undefined) throw new Error(`the thread ${birth.name} was already started`)
      program = await begin(config as C, seat)
    },
    describe: () => running().describe(),
    metrics: () => metricsOf(running()),
    drain: () => running().drain(),
    async stop() {
      await program?.stop()
      reportFigures()
      // Sends the answer first. After that, nothing here keeps the event loop alive.
      setImmediate(() => {
        delay.close()
        stopWatchingGarbage()
        birth.control.close()
        hasStopped = true
        setTimeout(logOpenResources, lingerMs).unref()
      })
    },
    async command(name, argument) {
      const { command } = running()
      if (command === undefined) throw new Error(`the thread ${birth.name} does not accept commands`)
      return await command.call(program, name, argument)
    }
  }
  expose(control, nodeEndpoint(birth.control))
}

function forwardingLog(birth: ThreadBirth, tell: (news: ThreadNews) => void): Log {
  const logLevel = new SharedLogLevel(birth.logLevel)
  const at = (level: LogLevel) => (fields: LogFields, text: string) => {
    if (logLevel.includes(level)) tell({ kind: 'log', level, fields: { thread: birth.name, ...cloneable(fields) }, text })
  }
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
}

/** Makes fields safe to send, so that a log line never fails because of its content. */
function cloneable<F extends LogFields | null>(fields: F): F {
  if (fields === null) return fields
  const plain: Record<string, unknown> = {}
  for (const [name, value] of Object.entries(fields)) {
    if (typeof value === 'function' || typeof value === 'symbol') plain[name] = String(value)
    else if (value instanceof Error) plain[name] = errorText(value)
    else if (typeof value === 'object' && value !== null) plain[name] = clonedOrText(value)
    else plain[name] = value
  }
  return plain as F
}

function clonedOrText(value: object): unknown {
  try {
    return structuredClone(value)
  } catch {
    return Object.prototype.toString.call(value)
  }
}
