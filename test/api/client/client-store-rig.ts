import { EventQueue } from '../../../api/client/watches/event-queue.ts'
import { Store, type StorePorts } from '../../../api/client/store.ts'
import type { StoreEvent } from '../../../api/client/watches/watch.ts'
import { Coordinators, rejection, type RequestHandler, ringOf } from './client-coordinators.ts'
import { OneReplica } from './client-one-replica.ts'

const hosts = ['a', 'b', 'c']
export const view = ringOf(hosts)

/** An application's store, connected to coordinators in memory. By default they answer from a single replica. */
export function storeRig(ports: Partial<StorePorts> = {}, answer?: RequestHandler, inFlightMax = 16) {
  const replica = new OneReplica(view.epoch)
  const cluster = new Coordinators(hosts, answer ?? replica.answer)
  const core = cluster.core({ view, waitsForRoom: true })
  const store = new Store(
    {
      core,
      clock: cluster.clock,
      random: () => 0.5,
      admin: () => Promise.reject(new Error('this rig has no administration')),
      watch: () => new EventQueue<StoreEvent>(1, () => {}),
      close: () => core.close(),
      ...ports
    },
    { timeoutMs: 2_000, pairBytesMax: 10_240, inFlightMax }
  )
  const run = <T>(promise: Promise<T>) => cluster.settle(promise)
  const errorOf = (promise: Promise<unknown>) => run(rejection(promise))
  return { replica, cluster, core, store, run, errorOf }
}
