import { changedUser } from '../../model/access/user-change.ts'
import { mergeUsers, userExpiries, type UserTable, usersDigest } from '../../model/access/user-table.ts'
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
/** Changes that may wait for their save. More are refused. */
const waitingMax = 256

type Order = Extract<UserKeeperMessage, { kind: 'change-user' }>

/** The save in progress. */
interface Save {
  /** The keeper's table when it began. */
  readonly before: UserTable
  /** A change that begins at this host, and is in the file only. */
  readonly change?: { readonly rows: UserTable; readonly replyTo: Order['replyTo'] }
}

interface State {
  table: UserTable
  digest: number
  /** False while the file may differ from the table. Each round tries to save it again. */
  isSaved: boolean
  hasFailed: boolean
  save: Save | undefined
  /** Changes that wait for `save` to end, each with the deadline of its caller. */
  readonly waiting: { readonly order: Order; readonly deadlineMs: number }[]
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
    return {
      table,
      digest: usersDigest(table),
      isSaved: true,
      hasFailed: false,
      save: undefined,
      waiting: [],
      others: [],
      revision: ''
    }
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'change-user':
        if (state.waiting.length >= waitingMax) {
          const detail = `${waitingMax} changes to users are waiting for the disk of ${context.host}: make the change on another host`
          return refuse(message.replyTo, fault('overloaded', detail, { outcome: 'refused', limit: waitingMax }), context)
        }
        state.waiting.push({ order: message, deadlineMs: context.deadlineMs })
        return saveNext(state, false, context)
      case 'users-saved':
        return takeEnd(state, message.failure, context)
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
        saveNext(state, !state.isSaved, context)
        showExpiry(state, context)
        const other = state.others[Math.floor(context.random() * state.others.length)]
        if (other !== undefined)
          context.signal(userKeeperOf(other.name), { kind: 'user-digest', from: context.host, digest: state.digest })
        return round(context, state.revision)
      }
    }
  },

  idle: ({ save }) => save === undefined,

  summary: ({ table, others, isSaved }) => ({ users: Object.keys(table).length, others: others.length, saved: isSaved })
}

function round(context: KeeperContext, knownRevision: string): void {
  subscribeToRing(context, knownRevision)
  context.after(untilNextMs(context.now(), Math.min(roundMs, ringLeaseMs)), { kind: 'round' })
}

/** It has no label, since every reader of the metrics would learn the user's name. */
function showExpiry({ table }: State, context: KeeperContext): void {
  const help =
    'When the access of the next user expires, or expired within the last day, in seconds since 1970; 0 if there is none'
  const [first] = userExpiries(table, context.wallMs())
  context.metrics.gauge('user_expiration_timestamp_seconds', help).set((first?.expiresMs ?? 0) / 1_000)
}

/**
 * Begins the next save, unless one is open. A change that begins here is saved before anyone learns of it. Otherwise, this host
 * could give its version to another change after a restart, and hosts would never agree.
 * @param isDue whether to save the table even if no change waits
 */
function saveNext(state: State, isDue: boolean, context: KeeperContext): void {
  const before = state.table
  while (state.save === undefined && state.waiting.length > 0) {
    const { order, deadlineMs } = state.waiting.shift()!
    if (deadlineMs <= context.now()) continue
    const row = changedUser(before, order.name, order.change, context.host)
    if (isFault(row)) refuse(order.replyTo, row, context)
    else beginSave(state, { before, change: { rows: { [order.name]: row }, replyTo: order.replyTo } }, context)
  }
  if (state.save === undefined && isDue) beginSave(state, { before }, context)
}

function beginSave(state: State, save: Save, context: KeeperContext): void {
  state.save = save
  const self = context.replyRef<UserKeeperMessage>(0)
  const done = (failure: Fault | undefined): void => context.signal(self, { kind: 'users-saved', failure })
  const { users } = context.resources
  if (users === undefined) done(undefined)
  else users.save(mergeUsers(save.before, save.change?.rows ?? {}), done)
}

function takeEnd(state: State, failure: Fault | undefined, context: KeeperContext): void {
  const { before, change } = state.save!
  const hasLearned = state.table !== before
  state.save = undefined
  state.isSaved = failure === undefined && !hasLearned
  reportEnd(state, failure, context)
  if (change !== undefined && failure !== undefined) {
    const detail = `${failure.detail}. Nothing was changed: make the change on another host`
    refuse(change.replyTo, fault(failure.code, detail, { outcome: 'refused' }), context)
  } else if (change !== undefined) {
    use(state, mergeUsers(state.table, change.rows), context)
    for (const other of state.others.slice(0, fanOut)) sendRows(other.name, change.rows, false, context)
    context.send<UserKeeperReply>(change.replyTo, { kind: 'users', table: state.table })
  }
  saveNext(state, hasLearned, context)
}

function refuse(replyTo: Order['replyTo'], why: Fault, context: KeeperContext): void {
  context.send<UserKeeperReply>(replyTo, { kind: 'refused', fault: why, epoch: '' })
}

/** Changes of other hosts apply even if they cannot be saved: a full disk must not keep a stolen token alive. */
function mergeRows(state: State, rows: UserTable, context: KeeperContext): void {
  const merged = mergeUsers(state.table, rows)
  if (merged === state.table) return
  use(state, merged, context)
  state.isSaved = false
  saveNext(state, true, context)
}

function use(state: State, table: UserTable, context: KeeperContext): void {
  state.table = table
  state.digest = usersDigest(table)
  context.resources.users?.use(table)
}

function reportEnd(state: State, failure: Fault | undefined, { log, metrics }: KeeperContext): void {
  if (failure !== undefined) {
    metrics.counter('user_saves_failed_total', 'Attempts to save the users that failed').add()
    if (!state.hasFailed)
      log.error({ error: failure.detail }, 'this host cannot save the list of users: free some disk space, or check its disk')
  } else if (state.hasFailed) log.info({}, 'this host can save the list of users again')
  state.hasFailed = failure !== undefined
}

/** The users that the doors use, unless a restart would lose them. */
function confirmed({ table, isSaved }: State, { resources }: KeeperContext): UserTable {
  return isSaved ? (resources.users?.inUse() ?? table) : {}
}

function sendRows(host: string, rows: UserTable, wantsReply: boolean, context: KeeperContext): void {
  context.signal(userKeeperOf(host), { kind: 'user-rows', from: context.host, rows, wantsReply })
}
