import type { MessagePort, WorkerOptions } from 'node:worker_threads'
import type { ActorDescription } from '../actor.ts'
import type { CrashReport } from '../supervision/crash.ts'
import type { LogLevel } from '../../model/log/log-level.ts'
import type { LogFields } from '../log.ts'
import type { MetricSnapshot } from '../metrics/metrics.ts'

/** A port or buffer that can be transferred to a thread. Its name in Node's types differs between versions. */
export type Movable = NonNullable<WorkerOptions['transferList']>[number]

/** Data passed to a new thread. */
export interface ThreadBirth {
  readonly name: string
  /** Port for requests from the main thread, with comlink. */
  readonly control: MessagePort
  /** Port for messages that the thread sends on its own: `ThreadNews`. */
  readonly news: MessagePort
  /** The time at which the thread's event loop last ran, in milliseconds, cut to 32 bits. */
  readonly heartbeat: SharedArrayBuffer
  readonly heartbeatMs: number
  /** A 32-bit flag that the main thread sets once it guards the thread's exit (`exit-guard.ts`). */
  readonly mayExit: SharedArrayBuffer
  /** First incarnation number of the thread; unique to each life. */
  readonly incarnationBase: number
  /** Memory of a `SharedLogLevel`. */
  readonly logLevel: SharedArrayBuffer
}

/** Requests that the main thread can send. */
export interface ThreadControl {
  start(config: unknown): Promise<void>
  describe(): ActorDescription
  metrics(): MetricSnapshot[]
  drain(): Promise<void>
  stop(): Promise<void>
  command(name: string, argument: unknown): Promise<unknown>
}

export type ThreadNews =
  | { readonly kind: 'log'; readonly level: LogLevel; readonly fields: LogFields; readonly text: string }
  | { readonly kind: 'crash'; readonly report: CrashReport }
  /** For the program of the main thread. */
  | { readonly kind: 'event'; readonly name: string; readonly argument: unknown }
  /** The thread is exiting, and waits for `mayExit`. Then its sockets close, and the main thread is notified of the exit. */
  | { readonly kind: 'exiting' }
  /** The thread's final counters, sent before it ends. */
  | { readonly kind: 'figures'; readonly figures: readonly MetricSnapshot[] }
  | { readonly kind: 'gave-up'; readonly error: string; readonly stack: string }
