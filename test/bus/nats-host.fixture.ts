/*
 * A minimal host process for a test to kill. It starts a nats-server in the given folder, prints its pid and port, and waits.
 */
import { NatsServer } from '../../bus/server/nats-server.ts'
import { anyPorts, natsBinary } from './nats-fixture.ts'

const server = await NatsServer.start({
  binary: await natsBinary(),
  name: 'a',
  cluster: 'carillon',
  directory: process.argv[2] ?? '',
  ports: anyPorts
})
process.stdout.write(`${JSON.stringify({ pid: server.pid, port: server.ports.client })}\n`)
setInterval(() => {}, 60_000)
