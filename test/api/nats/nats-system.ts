import { ActorSystem } from '../../../runtime/actor-system.ts'
import { silentLog } from '../../../runtime/log.ts'
import { silentMetrics } from '../../../runtime/metrics/metrics.ts'
import { systemRandom } from '../../../runtime/random.ts'
import { systemClock } from '../../../runtime/time/system-clock.ts'
import type { MemoryHosts } from '../memory-hosts.ts'

/** The thread `nats` of a host, for the actors of its NATS door. */
export function natsSystem(store: MemoryHosts): ActorSystem<undefined> {
  return new ActorSystem({
    host: 'a',
    thread: 'nats',
    clock: systemClock,
    random: systemRandom(),
    bus: store.doorBus('nats'),
    resources: undefined,
    log: silentLog,
    metrics: silentMetrics
  })
}
