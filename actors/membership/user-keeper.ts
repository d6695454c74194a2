import { changedUser, type UserChange } from '../../model/access/user-change.ts'
import { mergeUsers, type UserTable, usersDigest } from '../../model/access/user-table.ts'
import { type Fault, fault, isFault } from '../../model/fault.ts'
import { wireOfUsers, wireRangeOf } from '../../model/wire-version.ts'
import type { Behaviour, Context } from '../../runtime/actor.ts'
import { untilNextMs } from '../../runtime/time/clock.ts'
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
  /** False while the file may differ from the table. Each round tries to save it again. */
  isSaved: boolean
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
    // The keeper before this one may have ended between saving a change and passing it on.
    context.resources.users?.use(table)
    round(context, '')
    return { table, digest: usersDigest(table), isSaved: true, others: [], revision: '' }
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'change-user': {
        const refusal = change(state, message.name, message.change, context)
        if (refusal !== undefined)
          return context.send<UserKeeperReply>(message.replyTo, { kind: 'refused', fault: refusal, epoch: '' })
        return context.send<UserKeeperReply>(message.replyTo, { kind: 'users', table: state.table })
      }
      case 'describe-users': {
        const table = message.isInUse === true ? confirmed(state, context) : state.table
        return context.send<UserKeeperReply>(message.replyTo, { kind: 'users', table })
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
        if (!state.isSaved) save(state, state.table, context)
        const other = state.others[Math.floor(context.random() * state.others.length)]
        if (other !== undefined)
          context.signal(userKeeperOf(other.name), { kind: 'user-digest', from: context.host, digest: state.digest })
        return round(context, state.revision)
      }
    }
  },

  summary: ({ table, others, isSaved }) => ({ users: Object.keys(table).length, others: others.length, saved: isSaved })
}

function round(context: KeeperContext, knownRevision: string): void {
  subscribeToRing(context, knownRevision)
  context.after(untilNextMs(context.now(), Math.min(roundMs, ringLeaseMs)), { kind: 'round' })
}

/**
 * A change that begins here is saved before anyone learns of it. Otherwise, this host could give its version to another change
 * after a restart, and hosts would never agree.
 * @returns the reason if it is refused
 */
function change(state: State, name: string, asked: UserChange, context: KeeperContext): Fault | undefined {
  const row = changedUser(state.table, name, asked, context.host)
  if (isFault(row)) return row
  const changed = { [name]: row }
  const merged = mergeUsers(state.table, changed)
  const failure = save(state, merged, context)
  if (failure !== undefined)
    return fault(failure.code, `${failure.detail}. Nothing was changed: make the change at another host`, { outcome: 'refused' })
  use(state, merged, context)
  for (const other of state.others.slice(0, fanOut)) sendRows(other.name, changed, false, context)
  return undefined
}

/** Changes of other hosts apply even if they cannot be saved: a full disk must not keep a stolen token alive. */
function mergeRows(state: State, rows: UserTable, context: KeeperContext): void {
  const merged = mergeUsers(state.table, rows)
  if (merged === state.table) return
  save(state, merged, context)
  use(state, merged, context)
}

function use(state: State, table: UserTable, context: KeeperContext): void {
  state.table = table
  state.digest = usersDigest(table)
  context.resources.users?.use(table)
}

/** @returns the reason if it failed */
function save(state: State, table: UserTable, { resources, log, metrics }: KeeperContext): Fault | undefined {
  const failure = resources.users?.save(table)
  if (failure !== undefined) {
    metrics.counter('user_saves_failed_total', 'Attempts to save the users that failed').add()
    if (state.isSaved) log.error({ error: failure.detail }, 'this host cannot save its users: make room, or check its disk')
  } else if (!state.isSaved) log.info({}, 'this host has saved its users again')
  state.isSaved = failure === undefined
  return failure
}

/** The users that the doors use, unless a restart would lose them. */
function confirmed({ table, isSaved }: State, { resources }: KeeperContext): UserTable {
  return isSaved ? (resources.users?.inUse() ?? table) : {}
}

function sendRows(host: string, rows: UserTable, wantsReply: boolean, context: KeeperContext): void {
  context.signal(userKeeperOf(host), { kind: 'user-rows', from: context.host, rows, wantsReply })
}
