import type { HostConnection } from '../../bus/nats/host-connection.ts'
import { RequestRelay } from '../../api/nats/request-relay.ts'
import type { Log } from '../../runtime/log.ts'
import { MetricRegistry, type MetricSnapshot } from '../../runtime/metrics/metrics.ts'
import { doorConnection, serverBehind } from '../threads/door-connection.ts'
import { requestPrefixOf } from './host-gateway.ts'
import { logOf } from '../../ops/log/log-parts.ts'
import type { CommonSettings } from '../threads/thread-settings.ts'
import { Pulse } from '../../api/late/pulse.ts'
import { backgroundClock } from '../../runtime/time/system-clock.ts'

/**
 * Forwards requests of NATS clients while the host's threads do not accept any. It runs in the main thread, which outlives them.
 * Only the host's own nats-server needs this: an external one distributes requests among all hosts.
 */
export class HostRelays {
  readonly #metrics = new MetricRegistry()
  #connection: HostConnection | undefined
  #isClosed = false
  #data: RequestRelay | undefined
  #api: RequestRelay | undefined

  constructor(settings: CommonSettings, log: Log) {
    if (settings.host.busServers.length === 0) void this.#open(settings, logOf(log, 'nats'))
  }

  /** Call when a thread ends unexpectedly. */
  ending(thread: string): void {
    if (thread.startsWith('data-')) this.#data?.begin()
    else if (thread === 'api') this.#api?.begin()
  }

  /** Call when all threads are about to end. */
  async hold(): Promise<void> {
    await Promise.all([this.#data?.hold(), this.#api?.hold()])
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#data?.close()
    this.#api?.close()
    await this.#connection?.close()
  }

  metrics(): readonly MetricSnapshot[] {
    return this.#metrics.snapshot()
  }

  async #open(settings: CommonSettings, log: Log): Promise<void> {
    const { cluster, name } = settings.host
    const connection = await doorConnection(settings, `carillon relay ${name}`)
    if (this.#isClosed) return await connection.close()
    this.#connection = connection
    const pulse = new Pulse(backgroundClock, serverBehind(connection))
    pulse.start()
    void connection.closed().then(() => pulse.stop())
    const place = { connection, cluster, requestPrefix: requestPrefixOf(settings.host), host: name, log, metrics: this.#metrics }
    this.#data = new RequestRelay({ ...place, pulse, kinds: ['kv', 'ring'] })
    this.#api = new RequestRelay({ ...place, pulse, kinds: ['admin'] })
  }
}
