import type { Address } from '../../bus/bus.ts'
import type { ConnectedClient } from '../../bus/links/connected-client.ts'
import { clientInbox } from '../../bus/subjects/subject.ts'
import type { Load, LoadCounts, LoadsTaken } from '../../model/busiest/load-counts.ts'
import type { RequestLoads } from '../../model/busiest/request-loads.ts'

/** What a thread counted since it was last asked. */
export interface ThreadLoad {
  readonly clients: readonly ClientLoad[]
  /** Load of the clients that are not listed. */
  readonly others: Load
  /** Requests per bucket and per key. Only data threads report these. */
  readonly buckets?: LoadsTaken
  readonly keys?: LoadsTaken
}

export interface ClientLoad extends Load {
  /** Undefined if the thread only knows the inbox, because the client is connected to a nats-server. */
  readonly client: ConnectedClient | undefined
  readonly inbox: string
}

/** @param clientAt finds a client by its inbox, if it is connected to this thread */
export function dataThreadLoad(
  clients: LoadCounts,
  requests: RequestLoads,
  clientAt: (inbox: string) => ConnectedClient | undefined
): ThreadLoad {
  const { named, others } = clients.take()
  return {
    ...requests.take(),
    others: plain(others),
    clients: named.map(([name, load]) => {
      const inbox = name.startsWith('_') ? name : clientInbox(name as Address)
      return { ...plain(load), inbox, client: clientAt(inbox) }
    })
  }
}

/** Adds the clients of a data thread's HTTP port. */
export function withHttpLoad(load: ThreadLoad, counts: LoadCounts | undefined): ThreadLoad {
  if (counts === undefined) return load
  const { clients, others } = httpLoadOf(counts)
  const sum = (figure: keyof Load): number => load.others[figure] + others[figure]
  return {
    ...load,
    clients: [...load.clients, ...clients],
    others: { requests: sum('requests'), bytes: sum('bytes'), errors: sum('errors') }
  }
}

/** HTTP clients are counted by name or, if they have none, by address. */
export function httpLoadOf(counts: LoadCounts): ThreadLoad {
  const { named, others } = counts.take()
  return {
    others: plain(others),
    clients: named.map(([name, load]) => ({
      ...plain(load),
      inbox: '',
      client: load.place === '' ? { name: '', address: name } : { name, address: load.place }
    }))
  }
}

function plain({ requests, bytes, errors }: Load): Load {
  return { requests, bytes, errors }
}
