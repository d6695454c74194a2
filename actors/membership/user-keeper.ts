import { changedUser } from '../../model/access/user-change.ts'
import { mergeUsers, type UserRow, type UserTable, usersDigest } from '../../model/access/user-table.ts'
import { isFault } from '../../model/fault.ts'
import { wireOfUsers, wireRangeOf } from '../../model/wire-version.ts'
import type { Behaviour, Context } from '../../runtime/actor.ts'
import { type HostView, hostsOfAll, isReachable } from '../ring/ring-view.ts'
import type { SystemResources } from '../ring/system-resources.ts'
import { ringLeaseMs, subscribeToRing } from './ring-keeper-protocol.ts'
import { type UserKeeperMessage, type UserKeeperReply, userKeeperOf } from './user-keeper-protocol.ts'

/** How often this host compares its users with those of another host. */
const roundMs = 1_000
/** Maximum number of hosts that are notified of a change at once. The rest learn of it when they compare their users. */
const fanOut = 64

interface State {
  table: UserTable
  digest: number
  /** Other hosts that can be asked. Hosts of earlier releases have no user keeper. */
  others: readonly HostView[]
  revision: string
}

type KeeperContext = Context<UserKeeperMessage, SystemResources>

/** Keeps the user table in sync across hosts, saves it to disk, and passes it to the doors of this host. */
export const userKeeper: Behaviour<State, UserKeeperMessage, undefined, SystemResources> = {
  kind: 'user-keeper',

  start(_, context) {
    const table = context.resources.users?.load() ?? {}
    round(context, '')
    return { table, digest: usersDigest(table), others: [], revision: '' }
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'change-user': {
        const row = changedUser(state.table, message.name, message.change, context.host)
        if (isFault(row)) return context.send<UserKeeperReply>(message.replyTo, { kind: 'refused', fault: row, epoch: '' })
        const changed = rowsOf(message.name, row)
        mergeRows(state, changed, context)
        const recipients = state.others.slice(0, fanOut)
        for (const { name } of recipients) sendRows(name, changed, false, context)
        return context.send<UserKeeperReply>(message.replyTo, { kind: 'users', table: state.table })
      }
      case 'describe-users': {
        const inUse = message.isInUse === true ? context.resources.users?.inUse() : undefined
        return context.send<UserKeeperReply>(message.replyTo, { kind: 'users', table: inUse ?? state.table })
      }
      case 'user-digest':
        if (message.digest !== state.digest) sendRows(message.from, state.table, true, context)
        return
      case 'user-rows':
        mergeRows(state, message.rows, context)
        if (message.wantsReply && usersDigest(message.rows) !== state.digest) sendRows(message.from, state.table, false, context)
        return
      case 'ring': {
        const { view } = message
        state.revision = view.revision
        const hasUsers = ({ version }: HostView): boolean => wireRangeOf(version).most >= wireOfUsers
        state.others = hostsOfAll(view).filter(host => host.name !== context.host && isReachable(host) && hasUsers(host))
        return
      }
      case 'round': {
        const other = state.others[Math.floor(context.random() * state.others.length)]
        if (other !== undefined)
          context.signal(userKeeperOf(other.name), { kind: 'user-digest', from: context.host, digest: state.digest })
        return round(context, state.revision)
      }
    }
  },

  summary: ({ table, others }) => ({ users: Object.keys(table).length, others: others.length })
}

function round(context: KeeperContext, knownRevision: string): void {
  subscribeToRing(context, knownRevision)
  context.after(Math.min(roundMs, ringLeaseMs), { kind: 'round' })
}

function rowsOf(name: string, row: UserRow): UserTable {
  return { [name]: row }
}

function mergeRows(state: State, rows: UserTable, { resources: { users } }: KeeperContext): void {
  const merged = mergeUsers(state.table, rows)
  if (merged === state.table) return
  state.table = merged
  state.digest = usersDigest(merged)
  users?.save(merged)
}

function sendRows(host: string, rows: UserTable, wantsReply: boolean, context: KeeperContext): void {
  context.signal(userKeeperOf(host), { kind: 'user-rows', from: context.host, rows, wantsReply })
}
