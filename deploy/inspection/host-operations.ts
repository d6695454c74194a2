import { ActorControl } from '../../runtime/actor-control.ts'
import type { ActorSystem } from '../../runtime/actor-system.ts'
import type { ActorDescription } from '../../runtime/actor.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics.ts'
import { systemClock } from '../../runtime/system-clock.ts'
import { HostActors } from './host-actors.ts'
import { HostRecorder } from './host-recorder.ts'
import type { HostThreads } from '../host-threads.ts'
import { version } from '../version.ts'

export interface HostOperationsOptions {
  readonly host: string
  readonly threads: HostThreads
  /** Returns the main thread's actor system. Called when the first order arrives. */
  mainSystem(): ActorSystem
  /** The main thread's part of the supervision tree. */
  describeMain(): readonly ActorDescription[]
  readonly log: Log
  readonly metrics: Metrics
}

/** What an operator can do with the actors of a host. */
export class HostOperations {
  readonly actors: HostActors
  readonly recorder: HostRecorder
  #control: ActorControl | undefined

  constructor({ host, threads, mainSystem, describeMain, log, metrics }: HostOperationsOptions) {
    this.actors = new HostActors({
      host,
      describe: () => threads.describe(describeMain()),
      order: async (thread, order) =>
        thread === 'main' ? (this.#control ??= new ActorControl(mainSystem())).obey(order) : threads.orderActor(thread, order)
    })
    this.recorder = new HostRecorder({
      host,
      release: version,
      threads: () => threads.names.filter(name => name !== 'api'),
      order: (thread, order) => threads.record(thread, order),
      clock: systemClock,
      log,
      metrics
    })
  }

  close(): void {
    this.#control?.close()
    this.recorder.close()
  }
}
