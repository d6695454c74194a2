import type { NatsConnection } from 'nats'
import type { Test } from 'tap'
import type { Accepted } from '../../../actors/coordinator/coordinator-protocol.ts'
import { AdminDoor } from '../../../ops/admin-door.ts'
import { EndpointDoor } from '../../../api/nats/endpoint-door.ts'
import { type EventPublisherArguments, eventPublisherSpec } from '../../../api/nats/event-publisher.ts'
import { natsDoorSpec } from '../../../api/nats/nats-door.ts'
import { refTo, addressOf } from '../../../bus/bus.ts'
import { connectToNats } from '../../../bus/nats/nats-connect.ts'
import { Endpoint } from '../../../bus/links/endpoint.ts'
import type { NatsPorts } from '../../../bus/server/nats-config.ts'
import type { NatsServer } from '../../../bus/server/nats-server.ts'
import { LoadCounts } from '../../../model/busiest/load-counts.ts'
import type { Allowance } from '../../../model/load/use-limits.ts'
import { silentLog } from '../../../runtime/log.ts'
import type { ActorSystem } from '../../../runtime/actor-system.ts'
import { natsServerFor } from '../../bus/nats-fixture.ts'
import { limitsOf } from '../client/client-allowance.ts'
import { RawNatsClient } from './raw-nats-client.ts'
import { natsSystem } from './nats-system.ts'
import { MemoryHosts } from '../memory-hosts.ts'

export interface NatsRig {
  readonly server: NatsServer
  readonly store: MemoryHosts
  readonly system: ActorSystem
  readonly client: RawNatsClient
  /** The door's connection to the server. */
  readonly connection: NatsConnection
  /** The thread’s own port for NATS clients. */
  readonly endpoint: Endpoint
  readonly clients: LoadCounts
  newClient(): Promise<RawNatsClient>
}

/** Hosts in memory behind a NATS door on a real nats-server, and a client with a plain socket. */
export async function natsRig(
  t: Test,
  args: {
    readonly hosts?: readonly string[]
    readonly pairBytesMax?: number
    readonly requestTimeoutMs?: number
    readonly limits?: Allowance
    readonly interest?: EventPublisherArguments['interest']
    /** Whether clients connect to the thread’s port instead of the nats-server. */
    readonly isDirect?: boolean
    /** Of the nats-server, if it restarts. */
    readonly ports?: NatsPorts
  } = {}
): Promise<NatsRig> {
  const server = await natsServerFor(t, args.ports === undefined ? {} : { ports: args.ports })
  const connection: NatsConnection = await connectToNats({
    servers: server.url,
    user: server.door.user,
    pass: server.door.password
  })
  const endpoint = await Endpoint.open({ name: 'a-nats', bindHost: '127.0.0.1', port: 0, onError: () => {} })
  const requests = new EndpointDoor({ connection, endpoint, cluster: 'carillon', requestPrefix: 'carillon', host: 'a' })
  const frames = { subject: 'carillon.c.a.nats.~', isInbox: () => false, isOpen: () => false, take: () => {} }
  endpoint.admit({ credentials: undefined, ...frames, requests })
  const store = new MemoryHosts({ hosts: args.hosts, pairBytesMax: args.pairBytesMax })
  const system = natsSystem(store)
  const loads = new LoadCounts(8)
  const door = natsDoorSpec({
    connection: requests,
    cluster: 'carillon',
    requestPrefix: 'carillon',
    version: '0.1.0',
    pairBytesMax: args.pairBytesMax ?? 10_240,
    requestTimeoutMs: args.requestTimeoutMs ?? 4_000,
    limits: limitsOf(args.limits),
    clients: loads
  })
  const publisher = eventPublisherSpec({ connection, cluster: 'carillon', interest: args.interest })
  const children = [publisher, door]
  system.start({ type: 'supervisor', name: 'root', strategy: 'one-for-one', intensity: 3, periodMs: 1000, children })
  const to = refTo<Accepted>(addressOf(system.thread, publisher.name))
  store.onAccepted = accepted => system.send(to, accepted)
  const adminDoor = new AdminDoor({ connection, requestPrefix: 'carillon', admin: store.admin, log: silentLog })
  await connection.flush()
  const clients: RawNatsClient[] = []
  const newClient = async (): Promise<RawNatsClient> => {
    const client = await RawNatsClient.connect(args.isDirect === true ? endpoint.port : server.ports.client)
    clients.push(client)
    return client
  }
  t.teardown(async () => {
    for (const client of clients) await client.close()
    await endpoint.close()
    adminDoor.close()
    await system.stop()
    await store.close()
    await connection.close()
  })
  const client = await newClient()
  // The door gets its ring soon after it has started.
  const hasRing = async (): Promise<boolean> => {
    const { headers, status } = await client.request('carillon.ring')
    return status === '' && !headers.has('nats-service-error')
  }
  while (!(await hasRing())) await new Promise(resolve => setImmediate(resolve))
  return { server, store, system, client, connection, endpoint, clients: loads, newClient }
}
