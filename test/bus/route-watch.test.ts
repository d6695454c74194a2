// test: gate
import { chmod, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { connect } from 'nats'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import type { NatsServer } from '../../bus/server/nats-server.ts'
import { type RouteMember, RouteWatch } from '../../bus/server/route-watch.ts'
import type { PeerConnection } from '../../model/membership/peer-connection.ts'
import { freeBasePort } from '../cluster/cluster-rig.ts'
import { fits } from '../patterns.ts'
import { proxyTo } from './proxies.ts'
import { anyPorts, folderFor, natsBinary, natsServerFor, routesOf } from './nats-fixture.ts'

const lookMs = 200

interface Watched {
  readonly changes: (readonly string[])[]
  /** The routes that the server was last configured with. */
  routes: readonly string[]
  connections(): Promise<readonly PeerConnection[]>
}

async function watch(
  t: Test,
  server: NatsServer,
  seeds: readonly string[],
  members: () => readonly RouteMember[]
): Promise<Watched> {
  const { user, password: pass } = server.system
  const connection = await connect({ servers: server.url, user, pass })
  const watched: Watched = { changes: [], routes: seeds, connections: () => routeWatch.connections() }
  const routeWatch = new RouteWatch({
    connection,
    seeds,
    routes: seeds,
    members,
    setRoutes: async routes => {
      await server.setRoutes(routes)
      watched.routes = routes
    },
    onChange: missing => watched.changes.push(missing),
    onError: error => t.comment(String(error)),
    lookMs
  })
  t.teardown(async () => {
    routeWatch.close()
    await connection.close()
  })
  return watched
}

/** A nats-server that gives up on a route after two attempts, 1 s apart, instead of after an hour. */
async function impatient(t: Test): Promise<{ path: string; version: string }> {
  const real = await natsBinary()
  const path = join(await folderFor(t), 'nats-server')
  const script = `#!/bin/sh\nsed -i 's/connect_retries: [0-9]*/connect_retries: 1/' "$2"\nexec "${real.path}" "$@"\n`
  await writeFile(path, script)
  await chmod(path, 0o755)
  return { ...real, path }
}

t.test(
  'routes: the link between two servers that met through a third is cut for longer than they retry → they reconnect',
  { skip: process.platform !== 'linux' && 'only Linux has all of 127.0.0.0/8 on loopback' },
  async t => {
    const binary = await impatient(t)
    const base = await freeBasePort()
    const [portB, portC] = [base + 1, base + 2]
    const proxies = [await proxyTo(t, '127.0.0.12', portB), await proxyTo(t, '127.0.0.13', portC)]
    const seed = await natsServerFor(t, { name: 'a', binary })
    const seeds = [`127.0.0.1:${seed.ports.route}`]
    const options = (route: number, advertise: string) => ({ binary, routes: seeds, advertise, ports: { ...anyPorts, route } })
    const second = await natsServerFor(t, { name: 'b', ...options(portB, '127.0.0.12') })
    const third = await natsServerFor(t, { name: 'c', ...options(portC, '127.0.0.13') })
    const members = [
      { name: 'b', route: `127.0.0.12:${portB}` },
      { name: 'c', route: `127.0.0.13:${portC}` }
    ]
    const allBut = (name: string) => () => [{ name: 'a', route: seeds[0]! }, ...members].filter(member => member.name !== name)
    const servers = [seed, second, third]
    const routes = async (): Promise<string> => (await Promise.all(servers.map(routesOf))).join()
    await until('routes between all servers', async () => (await routes()) === '2,2,2')
    for (const proxy of proxies) await proxy.cut()
    await until('the loss of the link', async () => (await routes()) === '2,1,1')
    const watched = [await watch(t, second, seeds, allBut('b')), await watch(t, third, seeds, allBut('c'))]
    await until('each reports the other as missing', () => watched.every(({ changes }) => changes.length > 0))
    t.strictSame(
      watched.map(({ changes }) => changes),
      [[['c']], [['b']]]
    )
    // Longer than a server retries a route that it learned of from others.
    const sinceMs = performance.now()
    await until('the servers have given up', () => performance.now() - sinceMs > 6_000)
    for (const proxy of proxies) await proxy.restore()
    await until('routes between all servers again', async () => (await routes()) === '2,2,2')
  }
)

t.test(
  'routes: a member is unreachable → tried until it leaves the cluster; a server that has all its routes → not reconfigured',
  async t => {
    const first = await natsServerFor(t, { name: 'a' })
    const seeds = [`127.0.0.1:${first.ports.route}`]
    const second = await natsServerFor(t, { name: 'b', routes: seeds })
    let members: RouteMember[] = [{ name: 'a', route: seeds[0]! }]
    const watched = await watch(t, second, seeds, () => members)
    const other = await watch(t, first, [], () => [{ name: 'b', route: `127.0.0.1:${second.ports.route}` }])
    members = [...members, { name: 'gone', route: '127.0.0.1:1' }]
    await until('a route to the missing member', () => watched.changes.length === 1)
    fits(t, watched, { changes: [['gone']], routes: [...seeds, '127.0.0.1:1'] })
    const [toFirst, toMissing] = await watched.connections()
    fits(
      t,
      [toFirst, toMissing],
      [
        { peer: 'a', isOpen: true },
        { peer: 'gone', isOpen: false }
      ]
    )
    t.ok(toFirst!.forMs! > 0 && toMissing!.forMs! >= 2 * lookMs, JSON.stringify([toFirst, toMissing]))
    members = members.slice(0, 1)
    await until('the removal of that route', () => watched.changes.length === 2)
    fits(t, watched, { changes: [['gone'], []], routes: seeds })
    t.equal(watched.routes.length, 1)
    t.strictSame(other.changes, [])
    t.equal(await routesOf(first), 1)
  }
)
