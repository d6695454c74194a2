import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { claimBasePort } from '../../bench/peers/free-ports.ts'
import { findNatsServer } from '../../bus/server/nats-binary.ts'
import type { NatsPorts } from '../../bus/server/nats-config.ts'
import { NatsServer, type NatsServerOptions } from '../../bus/server/nats-server.ts'

export const anyPorts = Object.freeze({ client: -1, route: -1, monitor: -1 })

/** For a server that restarts. Nothing else takes these ports while it is away. */
export async function ownPorts(): Promise<NatsPorts> {
  const base = await claimBasePort(1)
  return { client: base + 1, leaf: base + 351, route: base + 551, monitor: base + 751 }
}

export function natsBinary() {
  return findNatsServer(process.env['CARILLON_NATS_SERVER'], process.env['PATH'])
}

/** Creates a folder, which is removed after the test. */
export async function folderFor(t: Test): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'carillon-nats-'))
  t.teardown(() => rm(folder, { recursive: true, force: true }))
  return folder
}

/** Starts a server, which is stopped after the test. */
export async function natsServerFor(t: Test, options: Partial<NatsServerOptions> = {}): Promise<NatsServer> {
  const directory = options.directory ?? (await folderFor(t))
  const server = await NatsServer.start({
    binary: await natsBinary(),
    name: 'a',
    cluster: 'carillon',
    directory,
    ports: anyPorts,
    ...options
  })
  t.teardown(() => server.stop())
  return server
}

/** Ids of the servers to which this one has a route. From 2.10 on, a route is several connections. */
export async function peersOf({ ports }: NatsServer): Promise<string[]> {
  const answer = await fetch(`http://127.0.0.1:${ports.monitor}/routez`)
  const { routes } = (await answer.json()) as { routes: readonly { readonly remote_id: string }[] }
  return [...new Set(routes.map(each => each.remote_id))]
}

export async function routesOf(server: NatsServer): Promise<number> {
  return (await peersOf(server)).length
}
