import { setTimeout as wait } from 'node:timers/promises'
import { codeOf } from '../peers/recorder.ts'
import { keysOf } from '../peers/workload.ts'
import {
  type Caller,
  type CallerKind,
  callerKinds,
  type Connection,
  type Door,
  httpConnectionsMax,
  type Site
} from '../scale/callers.ts'
import { followOrders } from '../scale/forked-callers.ts'
import { mixedLoad, mixedWork } from '../scale/mixed-load.ts'
import { type Lane, OfferedLoad } from './offered-load.ts'

/* One application, with a caller at each host. Each has a process of its own, so that a flood does not delay the quiet callers. */

interface Application {
  readonly site: Site
  readonly callers: CallerKind
}

export type CallerOrder =
  /** Ends the offered load, and keeps requests in flight for a time. The reply is `MixedFigures`. */
  | (Application & { readonly kind: 'saturate'; readonly seconds: number })
  /** Replaces the offered load. The reply is empty. */
  | (Application & { readonly kind: 'offer'; readonly perSecond: number })
  /** The reply is a list of `Tally`. */
  | { readonly kind: 'take' }

interface Line {
  readonly caller: Caller
  readonly lane: Lane
}

const sendIntervalMs = 2
const reconnectMs = 200
/** For each host. It is above the limit of the TypeScript client, so that the client's own refusals are measured. */
const inFlightMax = 2 ** 18

/** By the host's address. */
const lines = new Map<string, Promise<Line>>()
let load: OfferedLoad | undefined

async function follow(order: CallerOrder): Promise<object> {
  if (order.kind === 'take') return load?.take() ?? []
  for (const door of order.site.doors) if (!lines.has(door.nats)) lines.set(door.nats, openLine(door, order))
  const chosen = await Promise.all(order.site.doors.map(door => lines.get(door.nats)!))
  const [callers, lanes] = [chosen.map(line => line.caller), chosen.map(line => line.lane)]
  load = order.kind === 'offer' ? new OfferedLoad(lanes, order.perSecond) : undefined
  return order.kind === 'saturate' ? await mixedLoad(callers, order.site.pids, order.seconds) : {}
}

async function openLine(door: Door, { site, callers }: Application): Promise<Line> {
  const { open, load: loadOf } = callerKinds[callers]
  // Only the connection for plain NATS is lost for good when its server closes it.
  const connection = await (callers === 'nats' ? reconnecting(() => open(door, site)) : open(door, site))
  const caller = { ...connection, keys: keysOf(site.keys), inFlight: loadOf(site.threads).inFlight }
  // An HTTP request that had to wait for a connection would measure this process instead of the host.
  const most = callers === 'http' ? httpConnectionsMax : inFlightMax
  return { caller, lane: { work: mixedWork(caller), inFlight: 0, inFlightMax: most } }
}

/** Requests fail at once while there is no connection. */
async function reconnecting(open: () => Promise<Connection>): Promise<Connection> {
  let current: Connection | undefined = await open()
  const reopen = async (): Promise<void> => {
    current = undefined
    while (current === undefined) current = await open().catch(() => wait(reconnectMs, undefined))
  }
  const send = (request: (connection: Connection) => Promise<unknown>): Promise<unknown> => {
    const used = current
    if (used === undefined) return Promise.reject({ code: 'connection_closed' })
    return request(used).catch((error: unknown) => {
      if (current === used && codeOf(error) === 'connection_closed') void reopen()
      return Promise.reject(error)
    })
  }
  return {
    get: key => send(connection => connection.get(key)),
    set: (key, value) => send(connection => connection.set(key, value)),
    close: () => current?.close()
  }
}

setInterval(() => load?.send(), sendIntervalMs)
followOrders(follow)
