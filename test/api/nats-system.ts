import { threadAddressOf } from '../../bus/bus.ts'
import { ActorSystem } from '../../runtime/actor-system.ts'
import { silentLog } from '../../runtime/log.ts'
import { silentMetrics } from '../../runtime/metrics/metrics.ts'
import { systemRandom } from '../../runtime/random.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import type { SmallStore } from './small-store.ts'

/** The thread `nats` of a host, for the actors of its NATS door. */
export function natsSystem(store: SmallStore): ActorSystem<undefined> {
  return new ActorSystem({
    host: 'a',
    thread: 'nats',
    clock: systemClock,
    random: systemRandom(),
    bus: store.network.bus(threadAddressOf('a', 'nats')),
    resources: undefined,
    log: silentLog,
    metrics: silentMetrics
  })
}
