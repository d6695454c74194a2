import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { findNatsServer } from '../../bus/server/nats-binary.ts'
import { NatsServer } from '../../bus/server/nats-server.ts'
import type { Bench } from '../question.ts'

/**
 * Starts nats-servers on free ports for the duration of `work`. Each has a route to the one before it. If no nats-server is
 * installed, adds a row that says so instead.
 */
export async function withServers(
  bench: Bench,
  names: readonly string[],
  work: (servers: readonly NatsServer[]) => Promise<void>
): Promise<void> {
  const binary = await findNatsServer(process.env['CARILLON_NATS_SERVER'], process.env['PATH']).catch(() => undefined)
  if (binary === undefined) {
    bench.row({ what: 'skipped: no nats-server found' })
    return
  }
  const directory = mkdtempSync(join(tmpdir(), 'carillon-bench-'))
  const servers: NatsServer[] = []
  try {
    for (const name of names) {
      const routes = servers.slice(-1).map(({ ports }) => `127.0.0.1:${ports.route}`)
      servers.push(
        await NatsServer.start({
          binary,
          name,
          cluster: 'carillon',
          directory: join(directory, name),
          ports: { client: -1, route: -1, monitor: -1 },
          routes
        })
      )
    }
    await work(servers)
  } finally {
    for (const server of servers) await server.stop()
    rmSync(directory, { recursive: true, force: true })
  }
}
