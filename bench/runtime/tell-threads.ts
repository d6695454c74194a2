import { threadAddressOf } from '../../bus/bus.ts'
import { PortExchange } from '../../runtime/threads/port-bus.ts'
import type { ThreadConfig } from '../../runtime/threads/worker-host.ts'
import { ask } from '../question.ts'
import { withServers } from './bench-servers.ts'
import { measureThreadPair } from './thread-pair.ts'

const host = 'bench'
const other = (thread: string) => ({ host, thread: thread === 'one' ? 'two' : 'one' })

/*
 * `node build/bench/runtime/tell-threads.js [--seconds 2] [--json]`
 * Sends messages of 100 bytes. CPU is the sum over both threads.
 */
await ask('What does it cost to send a message to an actor in another thread, by ports and by NATS?', async bench => {
  for (const inFlight of [1, 64, 1_024]) {
    const exchange = new PortExchange()
    await measureThreadPair(bench, 'ports', inFlight, thread => {
      const port = exchange.attach(threadAddressOf(host, thread))
      return { config: { host, other: other(thread), bus: { kind: 'port', port } }, transfer: [port] }
    })
    exchange.close()
  }
  await withServers(bench, ['a'], async ([server]) => {
    const { url, pid, internal } = server!
    for (const inFlight of [1, 64, 1_024]) {
      const configure = (thread: string): ThreadConfig => ({
        config: { host, other: other(thread), bus: { kind: 'nats', url, ...internal } }
      })
      await measureThreadPair(bench, 'NATS', inFlight, configure, [pid])
    }
  })
})
