import type { NatsConnection } from 'nats'
import type { Test } from 'tap'
import { AdminDoor } from '../../ops/admin-door.ts'
import { EndpointDoor } from '../../api/nats/endpoint-door.ts'
import { eventPublisherSpec } from '../../api/nats/event-publisher.ts'
import { natsDoorSpec } from '../../api/nats/nats-door.ts'
import type { Gate } from '../../api/access/gate.ts'
import type { EndpointRequests } from '../../bus/links/endpoint-account.ts'
import { LoadCounts } from '../../model/busiest/load-counts.ts'
import type { User } from '../../model/access/user-table.ts'
import { silentLog } from '../../runtime/log.ts'
import { natsSystem } from './nats/nats-system.ts'
import { MemoryHosts } from './memory-hosts.ts'
import { limitsOf } from './client/client-allowance.ts'

/** `denied`: the user may not publish to the subject. Otherwise the code of the error, also of one in a batch; '' if there is none. */
export type Outcome = string

export interface MemoryDoors {
  /** Every subject to which the doors subscribe. */
  readonly subjects: readonly string[]
  ask(user: User, subject: string, payload?: unknown, headers?: Readonly<Record<string, string>>): Promise<Outcome>
}

const nothing = { isClosed: () => false, isDraining: () => false, unsubscribe() {}, drain: async () => {} }
const place = { cluster: 'carillon', requestPrefix: 'carillon', host: 'a' }

/** The doors for NATS clients in front of hosts in memory. Requests arrive as over a direct link, but without a socket. */
export async function memoryDoors(t: Test, gate: Gate): Promise<MemoryDoors> {
  const subjects: string[] = []
  const waiting = new Map<string, (text: string) => void>()
  const connection = {
    subscribe: (subject: string) => (subjects.push(subject), nothing),
    publish() {},
    status: async function* () {}
  } as unknown as NatsConnection
  const endpoint = {
    answer(subject: string, headers: string | Uint8Array | undefined, payload: Uint8Array): boolean {
      waiting.get(subject)?.(Buffer.concat([Buffer.from(headers ?? ''), payload]).toString('latin1'))
      return waiting.delete(subject)
    }
  }
  const door = new EndpointDoor({ ...place, connection, endpoint })
  const store = new MemoryHosts()
  const system = natsSystem(store)
  const accessOf = (user: string) => gate.accessOfUser(user)
  const terms = { version: '0.1.0', pairBytesMax: 10_240, requestTimeoutMs: 1_000, limits: limitsOf() }
  const natsDoor = natsDoorSpec({ ...place, ...terms, connection: door, clients: new LoadCounts(8), accessOf })
  const publisher = eventPublisherSpec({ connection, cluster: 'carillon' })
  const children = [publisher, natsDoor]
  system.start({ type: 'supervisor', name: 'root', strategy: 'one-for-one', intensity: 0, periodMs: 1000, children })
  const adminDoor = new AdminDoor({ ...place, connection: door, admin: store.admin, log: silentLog, accessOf })
  adminDoor.follow(store.view)
  t.teardown(async () => {
    adminDoor.close()
    await system.stop()
    await store.close()
  })
  // The door subscribes to the requests of its own host as soon as it knows the ring.
  while (!subjects.includes('carillon.at.a.kv.>')) await new Promise(resolve => setImmediate(resolve))

  const requestsOf = new Map<string, EndpointRequests>()
  let number = 0
  return {
    subjects,
    async ask(user, subject, payload = '', headers = {}) {
      const requests = requestsOf.get(user.name) ?? door.requestsOf(user)
      requestsOf.set(user.name, requests)
      if (!requests.mayPublish(subject)) return 'denied'
      const reply = `_INBOX.${user.name}.${number++}`
      const given = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
      const head = given.length === 0 ? undefined : Buffer.from(`NATS/1.0\r\n${given.join('')}\r\n`)
      const answer = new Promise<string>(resolve => void waiting.set(reply, resolve))
      const bytes = Buffer.from(typeof payload === 'string' ? payload : JSON.stringify(payload))
      if (!requests.take({ subject, reply, headers: head, payload: bytes })) return 'nobody listens'
      const text = await answer
      // In a batch, each operation has a status of its own.
      return (/Nats-Service-Error-Code: ?(\d+)/i.exec(text) ?? /"status":(403)/.exec(text))?.[1] ?? ''
    }
  }
}
