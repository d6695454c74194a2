// Writes without pause, and reports what the store acknowledged.
import cluster from 'node:cluster'
import { openStore, Timeout, Unavailable } from 'carillon'

const writers = 4
const store = await openStore({ data: './data/app', shared: true })
let isWorking = true
let orders = 0
process.once('message', () => (isWorking = false))

async function repeat(work) {
  for (;;) {
    if (!isWorking) return
    await work().catch(error => {
      if (!(error instanceof Timeout || error instanceof Unavailable)) throw error
      process.send({ kind: 'failure' })
    })
  }
}

async function order() {
  const key = `${cluster.worker.id}-${orders++}`
  await store.bucket('orders').set(key, { key })
  process.send({ kind: 'order', key })
}

/** All processes of a machine share the clock of `hrtime`. */
async function takeTurn() {
  const lock = await store.lock('turn', { ttl: 3 })
  try {
    const fromNs = Number(process.hrtime.bigint())
    await order()
    const toNs = Number(process.hrtime.bigint())
    if (!lock.signal.aborted) process.send({ kind: 'turn', fence: lock.fence, fromNs, toNs })
  } finally {
    await lock.release()
  }
}

await Promise.all([repeat(takeTurn), ...Array.from({ length: writers }, () => repeat(order))])
await store.close()
cluster.worker.disconnect()
