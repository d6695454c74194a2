#!/usr/bin/env node
/**
 * An order service that runs a host of the store in its own process, and bills every order exactly once:
 *
 *     node build/examples/orders/main.js
 *     curl -X PUT 'localhost:7070/api/v1/store?bucket=orders' -H 'Content-Type: application/json' \
 *       -d '{"key":"order-1","value":{"customer":"alice","cents":1250}}'
 *
 * Kill it with `kill -9` right after an order, and start it again: the bill is written then.
 */
import { KeyExists, type StoreKey, startHost } from '../../index.ts'

interface Order {
  readonly customer: string
  readonly cents: number
}

const [data = './data/orders', httpPort = '7070'] = process.argv.slice(2)
const ports = { httpPort: Number(httpPort), natsPort: 0, routePort: 0, monitorPort: 0 }
const host = await startHost({ name: 'orders', data, ...ports, logLevel: 'error' })
const store = await host.store()
const bills = store.bucket<Order>('bills')
const positions = store.bucket<string>('positions')

/** After a failure an order may come again. The bill has the key of its order, so there is only one. */
async function bill(id: StoreKey, order: Order): Promise<void> {
  try {
    await bills.create(id, order)
    console.log(`${id}: ${(order.cents / 100).toFixed(2)} from ${order.customer}`)
  } catch (error) {
    if (!(error instanceof KeyExists)) throw error
  }
}

const since = (await positions.get('billing'))?.value ?? 'first'
// After a gap all orders come again, and none is billed twice.
const orders = store.bucket<Order>('orders').changes({ since, onGap: () => {} })
process.once('SIGINT', () => void orders.return())
await orders.ready()
console.log(`taking orders at ${host.http}`)
for await (const { key, value, position } of orders) {
  if (value !== undefined) await bill(key, value)
  // Saved after the work, never before: what was not finished comes again.
  await positions.set('billing', position)
}
await host.stop()
