import { connect } from '../../api/client/client.ts'
import type { Store } from '../../api/client/store.ts'
import { openStore } from '../../deploy/embedded/open-store.ts'
import { version } from '../../deploy/version.ts'
import type { AtEnd } from '../peer-clients.ts'
import { type Calls, lockSeconds, type Order, revised, type System } from './calls.ts'

export async function embeddedCalls(data: string, atEnd: AtEnd): Promise<System> {
  const store = await openStore({ data })
  atEnd(() => store.close())
  const counts = store.bucket<number>('counts')
  return { version, warmUpSeconds: 3, increment: async key => (await counts.increment(key)).value, ...callsOf(store, 'orders') }
}

export async function clusterCalls(servers: string[], bucket: 'plain' | 'consistent', atEnd: AtEnd): Promise<System> {
  const store = await connect({ servers })
  atEnd(() => store.close())
  if (bucket === 'consistent') await store.bucket(bucket).configure({ type: 'consistent' })
  return { version, warmUpSeconds: 8, ...callsOf(store, bucket) }
}

function callsOf(store: Store, bucket: string): Calls {
  const orders = store.bucket<Order>(bucket)
  return {
    get: async key => (await orders.get(key))?.value,
    set: (key, order) => orders.set(key, order),
    update: key => orders.update(key, order => revised(order!)),
    lock: async name => (await store.lock(name, { ttl: lockSeconds })).release(),
    async list(prefix) {
      const found = []
      for await (const { value } of orders.entries({ prefix })) found.push(value)
      return found
    }
  }
}
