// Four workers of node:cluster share a store, and its holder is killed twice under load. No acknowledged write is lost, and a lock
// never has two holders.
import assert from 'node:assert/strict'
import cluster from 'node:cluster'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { openStore } from 'carillon'
import { until } from '../programs.mjs'

const reports = { order: [], turn: [], failure: [] }
const workers = () => Object.values(cluster.workers).filter(worker => !worker.isDead())
let killed

cluster.setupPrimary({ exec: 'worker.mjs' })
cluster.on('message', (worker, report) => reports[report.kind].push({ worker, ...report }))
cluster.on('exit', (worker, status) => assert.ok(worker === killed || status === 0, `worker ${worker.id} ended with ${status}`))

async function untilAllWork() {
  const [orders, turns] = [reports.order.length, reports.turn.length]
  const hasWritten = worker => reports.order.slice(orders).filter(order => order.worker === worker).length >= 100
  await until(
    'all workers write, and the lock is passed on',
    () => workers().every(hasWritten) && reports.turn.length > turns + 10
  )
}

for (let count = 0; count < 4; count++) cluster.fork()
await untilAllWork()
for (let round = 0; round < 2; round++) {
  const { pid } = JSON.parse(readFileSync('data/app/lock', 'utf8'))
  killed = workers().find(worker => worker.process.pid === pid)
  killed.process.kill('SIGKILL')
  await once(killed, 'exit')
  // A survivor has to take over, so the replacement starts only afterwards.
  await untilAllWork()
  cluster.fork()
  await untilAllWork()
}
for (const worker of workers()) worker.send('stop')
await until('all workers have ended', () => workers().length === 0)

const store = await openStore({ data: './data/app' })
const stored = new Map()
for await (const { key, value } of store.bucket('orders').entries()) stored.set(key, value)
await store.close()
for (const { key } of reports.order) assert.deepEqual(stored.get(key), { key })

const turns = reports.turn.toSorted((a, b) => a.fromNs - b.fromNs)
for (const [at, turn] of turns.slice(1).entries())
  assert.ok(turns[at].toNs <= turn.fromNs && turns[at].fence < turn.fence, `fences ${turns[at].fence} and ${turn.fence} overlap`)
console.log(`${reports.order.length} writes, ${turns.length} turns with the lock, ${reports.failure.length} failed calls`)
