import type { LogPart } from '../../model/log/log-part.ts'
import { workKinds } from '../../model/repair/work-kinds.ts'
import { type Log, withFields } from '../../runtime/log.ts'

/** The part of the host that each kind of actor belongs to. */
const partOfActors: Readonly<Record<string, LogPart>> = Object.freeze({
  'ring-keeper': 'membership',
  'gossip-agent': 'membership',
  'disk-watcher': 'membership',
  'user-keeper': 'membership',
  coordinator: 'coordinator',
  vnode: 'vnode',
  'list-server': 'vnode',
  'range-server': 'vnode',
  'change-lister': 'vnode',
  'feed-server': 'coordinator',
  'record-repairer': 'repair',
  eraser: 'repair',
  clearer: 'repair',
  recounter: 'repair',
  'work-keeper': 'repair',
  'exchange-responder': 'repair',
  'floor-agent': 'repair',
  'transfer-agent': 'moves',
  'transfer-check': 'moves',
  'piece-keeper': 'moves',
  'nats-door': 'nats',
  'event-publisher': 'nats',
  'host-inspector': 'host',
  ...Object.fromEntries(Object.values(workKinds).map(({ agent, logPart }) => [agent, logPart]))
})

/** The log of one part of the host. */
export function logOf(log: Log, part: LogPart): Log {
  return withFields(log, { part })
}

/** A log for an actor system. Each line names the part of the host that its actor belongs to. */
export function logOfActors(log: Log): Log {
  const logs = new Map<string, Log>()
  return {
    ...withFields(log, {}),
    forActors(kind) {
      let known = logs.get(kind)
      if (known === undefined) logs.set(kind, (known = logOf(log, partOfActors[kind] ?? 'host')))
      return known
    }
  }
}
