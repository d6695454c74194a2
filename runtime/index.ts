/// <reference types="node" preserve="true" />
/** The actor runtime as a library of its own: what `carillon/runtime` exports. */
import { connectNats } from '../bus/actor-nats.ts'
import type { ActorSystem as BaseSystem } from './actor-system.ts'
import { ApplicationSystem } from './application-system.ts'
import { runWorkerThread, startMainThread, type SystemOptions, type WholeSystem } from './whole-system.ts'

/** Runs the actors of one thread: names, routing, turns, timers and the supervision tree. */
export const ActorSystem: typeof BaseSystem = ApplicationSystem
export type ActorSystem<R = unknown> = BaseSystem<R>

/**
 * Starts a system on the main thread, and its worker threads.
 * @throws {Error} if an option is invalid, NATS does not answer, or a thread fails to start; nothing is left running then
 */
export function startSystem(options: SystemOptions = {}): Promise<WholeSystem> {
  return startMainThread(connectNats, options)
}

/**
 * Runs a worker thread of `startSystem`. Call it once, at the end of the thread's module.
 * @param begin starts the actors, in each life of the thread; may be asynchronous
 */
export function runSystem<A = undefined>(begin: (system: ActorSystem, args: A) => unknown): void {
  runWorkerThread(connectNats, begin)
}

export { connectNats }
export {
  type Address,
  actorOf,
  addressOf,
  type Bus,
  type BusFigures,
  type Envelope,
  everyHost,
  hostOf,
  isToken,
  type Lane,
  type Message,
  type NatsOptions,
  type ReadyBus,
  type Receiver,
  type Ref,
  refTo,
  type ThreadAddress,
  threadAddressOf,
  threadOf,
  type UndeliveredReason
} from '../bus/bus.ts'
export type {
  ActorDescription,
  ActorSpec,
  AnyBehaviour,
  Behaviour,
  ChildSpec,
  Context,
  RestartType,
  SupervisorSpec,
  TimerId
} from './actor.ts'
export { ActorControl } from './inspection/actor-control.ts'
export { AskError, type AskFailure, type Question, type Reply } from './ask.ts'
export type { LogLevel } from '../model/log/log-level.ts'
export { SharedLogLevel } from './threads/shared-log-level.ts'
export type { ActorSystemOptions, Gateway } from './actor-system.ts'
export { Shutdown } from './supervision/child.ts'
export type { Cancellable, Clock } from './time/clock.ts'
export type { CrashReport } from './supervision/crash.ts'
export { type JobOptions, JobPool, type JobPoolOptions, type JobResult } from './threads/job-pool.ts'
export { consoleLog, type Log, type LogFields, silentLog } from './log.ts'
export {
  type Counter,
  durationBounds,
  type Gauge,
  type GaugeOptions,
  type Histogram,
  type Labels,
  MetricRegistry,
  type Metrics,
  type MetricSnapshot,
  type SeriesSnapshot,
  silentMetrics
} from './metrics/metrics.ts'
export { CopyingPortBus as PortBus } from './threads/copying-port-bus.ts'
export { PortExchange } from './threads/port-bus.ts'
export { prometheusContentType, prometheusText } from './metrics/prometheus.ts'
export { type Random, SeededRandom, systemRandom } from './random.ts'
export { undeliveredKind, type UndeliveredMessage } from './scheduling/signal.ts'
export { actor, checkSpecification, supervisor } from './supervision/supervision.ts'
export { systemClock } from './time/system-clock.ts'
export type { Sighting, Tap } from './inspection/taps.ts'
export { incarnationsFrom, ThreadGroup, type ThreadGroupOptions, type ThreadGroupSpec } from './threads/thread-group.ts'
export { startSpan } from './tracing/trace.ts'
export { newSpanContext, parseTraceparent, traceparentOf } from './tracing/trace-context.ts'
export { HostClock, VirtualClock } from './time/virtual-clock.ts'
export type { SystemOptions, SystemThread, WholeSystem } from './whole-system.ts'
export { type ThreadConfig, type ThreadEnd, type ThreadSpec, WorkerHost, type WorkerHostOptions } from './threads/worker-host.ts'
export { runThread, type Seat, type ThreadProgram } from './threads/worker-thread.ts'
