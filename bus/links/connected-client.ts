import type { Msg, NatsConnection } from 'nats'
import type { HostConnection } from '../nats/host-connection.ts'
import { unnamedClient } from '../nats/connection-name.ts'
import { applicationAccount } from '../server/nats-config.ts'
import { monitorPingSubject, monitorSubject } from '../subjects/subject.ts'

/** How a client is known to the server that it is connected to. */
export interface ConnectedClient {
  /** The name that the application gave its connection; '' if none. */
  readonly name: string
  readonly address: string
}

const nameCharactersMax = 64

/** @param name as sent by the other end of the connection; '' for none */
export function connectedClient(name: string, address: string): ConnectedClient {
  return { name: name === unnamedClient ? '' : name.slice(0, nameCharactersMax), address: address.replace(/^::ffff:/, '') }
}

/** `_INBOX.<token>`, the part that a client's subscription and its reply subjects have in common. */
export function inboxOf(subject: string): string {
  return subject.split('.', 2).join('.')
}

const answerMsMax = 1_000
/** How long to wait for the answers of all servers. */
const allAnswersMsMax = 500
/** Maximum number of closed connections to search, most recent first. */
const closedMax = 256
const closedState = 1

interface Connection {
  readonly name?: string
  readonly ip?: string
  readonly subscriptions_list?: readonly string[]
}

/**
 * Finds the clients that await replies at these inboxes. Searches the open connections of one nats-server, then its recently
 * closed ones, then those of the other servers.
 * @param connection a connection to the system account of the first server
 * @param inboxes `_INBOX.<token>`, or `_INBOX.<user>.<token>`
 * @returns the clients that were found, by inbox
 * @throws {Error} the server does not answer
 */
export async function clientsAtServers(
  connection: NatsConnection | HostConnection,
  inboxes: readonly string[]
): Promise<ReadonlyMap<string, ConnectedClient>> {
  const found = new Map<string, ConnectedClient>()
  const own = monitorSubject(connection.info?.server_id ?? '', 'connz')
  const ask = async (query: object): Promise<readonly Connection[]> =>
    connectionsIn(await connection.request(own, textOf(query), { timeout: answerMsMax }))
  const note = (inbox: string, connections: readonly Connection[]): void => {
    const [client, ...others] = connections
    // Subscriptions to all inboxes match, too.
    if (client !== undefined && others.length === 0) found.set(inbox, clientOf(client))
  }
  await Promise.all(inboxes.map(async inbox => note(inbox, await ask(subscribedTo(inbox)))))
  if (found.size === inboxes.length) return found
  for (const client of await ask({ state: closedState, subscriptions: true, sort: 'stop', limit: closedMax }))
    for (const inbox of inboxes)
      if (!found.has(inbox) && client.subscriptions_list?.some(subject => subject.startsWith(`${inbox}.`)) === true)
        found.set(inbox, clientOf(client))
  const missing = inboxes.filter(inbox => !found.has(inbox))
  await Promise.all(missing.map(async inbox => note(inbox, await connectionsAnywhere(connection, subscribedTo(inbox)))))
  return found
}

/** Asks all servers, and returns the connections from the replies that arrive in time. */
async function connectionsAnywhere(connection: NatsConnection | HostConnection, query: object): Promise<readonly Connection[]> {
  const found: Connection[] = []
  const replies = await connection.requestMany(monitorPingSubject('connz'), textOf(query), { maxWait: allAnswersMsMax })
  for await (const reply of replies) found.push(...connectionsIn(reply))
  return found
}

function subscribedTo(inbox: string): object {
  return { filter_subject: `${inbox}.>`, limit: 2 }
}

function textOf(query: object): string {
  return JSON.stringify({ acc: applicationAccount, ...query })
}

function connectionsIn(reply: Msg): readonly Connection[] {
  return reply.json<{ readonly data?: { readonly connections?: readonly Connection[] } }>().data?.connections ?? []
}

function clientOf({ name = '', ip = '' }: Connection): ConnectedClient {
  return connectedClient(name, ip)
}
