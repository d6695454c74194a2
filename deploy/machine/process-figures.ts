import { EventLoopDelay } from '../../runtime/metrics/event-loop-delay.ts'
import { watchGarbageCollection } from '../../runtime/metrics/garbage-collection.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'

const thread = 'main'

/** Measures the host's process and its main thread. The other threads measure themselves. */
export class ProcessFigures {
  readonly #delay: EventLoopDelay
  readonly #stopWatchingGarbage: () => void

  constructor(metrics: Metrics) {
    const process = 'of this process, without its nats-server'
    metrics.observe('cpu_seconds_total', `CPU time ${process}`, cpuSeconds)
    metrics.observe('memory_bytes', `Resident memory ${process}`, residentBytes)
    this.#delay = new EventLoopDelay(metrics, systemClock, thread)
    this.#stopWatchingGarbage = watchGarbageCollection(metrics, thread)
  }

  close(): void {
    this.#delay.close()
    this.#stopWatchingGarbage()
  }
}

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

function residentBytes(): number {
  return process.memoryUsage.rss()
}
