import { randomBytes } from 'node:crypto'
import { genSalt, hash } from 'bcryptjs'
import type { RingKeeperReply } from '../../actors/membership/ring-keeper-protocol.ts'
import { type UserKeeperMessage, type UserKeeperReply, userKeeperOf } from '../../actors/membership/user-keeper-protocol.ts'
import { type HostView, hostsOfAll, isReachable, type RingView } from '../../actors/ring/ring-view.ts'
import { digestOfToken } from '../../api/access/token-digest.ts'
import { badRequest, errorOf } from '../../api/requests/errors.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/requests/store-core.ts'
import { performance, realWallMs, wait } from '../../bus/real-time.ts'
import { type Grant, givenGrant } from '../../model/access/grant.ts'
import { isSameAccess, keptWarnings } from '../../model/access/grant-effect.ts'
import { type Role, roles } from '../../model/access/role.ts'
import { restoredRow } from '../../model/access/user-backup.ts'
import type { UserChange } from '../../model/access/user-change.ts'
import { mergeUsers, userExpiries, type UserRow, type UserTable, type UserSecret } from '../../model/access/user-table.ts'
import { isFault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { isPointerBucket, lockBucket } from '../../model/key.ts'
import { wireOfAll, wireOfJobs, wireOfSetsAndLocks, wireOfUsers, wireSpoken } from '../../model/wire-version.ts'
import { type Members, textOf } from '../../api/request-members.ts'

/** 192 bits cannot be guessed, however many attempts are made. */
const secretBytes = 24
/**
 * The minimum that bcrypt allows. More rounds only protect secrets that can be guessed, and a nats-server would spend the time at
 * each login.
 */
const bcryptRounds = 4

export interface NewToken {
  /** Shown once, and stored nowhere. */
  readonly token: string
  readonly proof: Pick<UserSecret, 'digest' | 'bcrypt'>
}

/** Generates a random token for a user. */
export async function newUserToken(name: string): Promise<NewToken> {
  const token = `cu_${name}.${randomBytes(secretBytes).toString('base64url')}`
  return {
    token,
    proof: { digest: digestOfToken(token).toString('hex'), bcrypt: await hash(token, await genSalt(bcryptRounds)) }
  }
}

/** How long to wait until the doors of all hosts know a change, and how often to ask them. */
const spreadMsMax = 2_000
const spreadPauseMs = 20
const units: Readonly<Record<string, number>> = Object.freeze({ m: 60_000, h: 3_600_000, d: 86_400_000 })
/** Ten years. */
const expiryMsMax = 3_650 * 86_400_000
/** How long before its expiry a user is reported. The alert `CarillonUserExpires` has the same limit. */
const expiryWarningMs = 14 * 86_400_000

type Question = Extract<UserKeeperMessage, { kind: 'change-user' | 'describe-users' }>

/** A user as `/api/v1/users` shows it. */
export interface UserShown {
  readonly user: string
  readonly role: Role
  readonly grants: readonly { readonly bucket: string; readonly prefix: string; readonly read_only: boolean }[]
  /** When access expires; null if it never does. */
  readonly expires: string | null
}

/** A user whose access expires soon, or has just expired. */
export interface ExpiringUser {
  /** Only for an admin, and for the user itself. */
  readonly user?: string
  readonly expires: string
}

/** A user after a change. */
export interface UserChanged extends UserShown {
  /** Set only for a new user or a new token. The token is not shown again. */
  readonly token?: string
  /** Hosts whose doors have not confirmed the change yet. They learn of it as soon as they are reached. */
  readonly unconfirmed: readonly string[]
  /** Set if the change had less effect than its sender may expect. */
  readonly warnings?: readonly string[]
}

/** Names of the users of a backup, by what a restore does with them. Removed users are not listed. */
export interface UsersRestored {
  /** Added, or brought up to date. */
  readonly restored: string[]
  /** The cluster has the same, or has changed or removed them since. */
  readonly known: string[]
  /** The cluster has, or had, another user of this name. */
  readonly taken: string[]
  /** The cluster requires no credentials, so it has no users. */
  readonly unneeded: string[]
}

/** When a change is answered: once the hosts have confirmed it, or as soon as this host has saved it. */
export type UserReplyTime = 'confirmed' | 'saved'

/** Users of the cluster. Every method may reject with a `StoreError`. */
export class UserAdmin {
  readonly #core: StoreCore
  readonly #host: string
  readonly #timeoutMs: number
  readonly #isOpen: boolean
  readonly #describe: () => Promise<RingKeeperReply>

  /** @param isOpen whether this host needs no credentials, so that users would have no effect */
  constructor(
    core: StoreCore,
    { host, timeoutMs, isOpen }: { readonly host: string; readonly timeoutMs: number; readonly isOpen: boolean },
    describe: () => Promise<RingKeeperReply>
  ) {
    this.#core = core
    this.#host = host
    this.#timeoutMs = timeoutMs
    this.#isOpen = isOpen
    this.#describe = describe
  }

  async list(): Promise<{ readonly users: readonly UserShown[] }> {
    const table = await this.#ask(this.#host, { kind: 'describe-users' })
    const users = Object.entries(table).flatMap(([name, row]) => (row.rights === undefined ? [] : shown(name, row)))
    return { users: users.sort((a, b) => (a.user < b.user ? -1 : 1)) }
  }

  /** The earliest first. */
  async expiring(timeoutMs: number): Promise<readonly ExpiringUser[]> {
    if (this.#isOpen) return []
    const table = await this.#ask(this.#host, { kind: 'describe-users' }, timeoutMs)
    const nowMs = realWallMs()
    return userExpiries(table, nowMs)
      .filter(({ expiresMs }) => expiresMs < nowMs + expiryWarningMs)
      .map(({ name, expiresMs }) => ({ user: name, expires: new Date(expiresMs).toISOString() }))
  }

  /** @param given the client's request: `user`, `role`, `grants`, `expires` */
  async add(given: Members): Promise<UserChanged> {
    checkNames(given, ['user', 'role', 'grants', 'expires'])
    const name = textOf(given, 'user')
    if (name === undefined) throw badRequest('the request has no "user": add the name of the user')
    const role = roleOf(given)
    if (role === undefined) throw badRequest(`the request has no "role": add one of ${roles.join(', ')}`)
    const expiresMs = expiryOf(given['expires'])
    const expires = expiresMs === undefined || expiresMs === 0 ? {} : { expiresMs }
    const { token, proof } = await newUserToken(name)
    return {
      ...(await this.#change(name, { what: 'add', role, grants: grantsOf(given), ...expires, ...proof, atMs: realWallMs() })),
      token
    }
  }

  /** @param given the client's request: `role` and `expires`. If `expires` is null, access never expires */
  async change(name: string, given: Members, time: UserReplyTime = 'confirmed'): Promise<UserChanged> {
    checkNames(given, ['user', 'role', 'expires'])
    const role = roleOf(given)
    const expiresMs = expiryOf(given['expires'])
    if (role === undefined && expiresMs === undefined) throw badRequest('the request changes nothing: add "role" or "expires"')
    const change: UserChange = { what: 'change', ...(role && { role }), ...(expiresMs === undefined ? {} : { expiresMs }) }
    return this.#change(name, change, time)
  }

  async grant(name: string, given: Members, what: 'grant' | 'revoke', time: UserReplyTime = 'confirmed'): Promise<UserChanged> {
    checkNames(given, ['user', 'grants'])
    const grants = grantsOf(given)
    if (grants.length === 0) throw badRequest('the request has no "grants": add a list of "BUCKET" or "BUCKET:PREFIX"')
    return this.#change(name, { what, grants }, time)
  }

  /** Replaces the user's token. The old token stops working at once, and so do all of the user's certificates. */
  async rotate(name: string): Promise<UserChanged> {
    const { token, proof } = await newUserToken(name)
    return { ...(await this.#change(name, { what: 'rotate', ...proof, atMs: realWallMs() })), token }
  }

  async remove(
    name: string,
    time: UserReplyTime = 'confirmed'
  ): Promise<Pick<UserChanged, 'unconfirmed'> & { readonly user: string }> {
    const [, unconfirmed] = await this.#applyChange(name, { what: 'remove' }, time)
    return { user: name, unconfirmed }
  }

  /** One page of the table, for a backup. @param after the last name of the previous page, or '' */
  async rowsAfter(after: string): Promise<UserTable> {
    const rows = Object.entries(await this.#ask(this.#host, { kind: 'describe-users' })).filter(([name]) => name > after)
    return Object.fromEntries(rows.sort(([a], [b]) => (a < b ? -1 : 1)).slice(0, limits.backupUsersMax))
  }

  /** Merges users from a backup. Idempotent. @param cluster id of the cluster that was backed up */
  async restore(rows: UserTable, cluster: string, isDry: boolean): Promise<UsersRestored> {
    const { view, cluster: own } = await this.#describe()
    const table = await this.#ask(this.#host, { kind: 'describe-users' })
    const outcomes: UsersRestored = { restored: [], known: [], taken: [], unneeded: [] }
    const changed: [string, UserRow][] = []
    for (const [name, given] of Object.entries(rows)) {
      const known = Object.hasOwn(table, name) ? table[name] : undefined
      const row = this.#isOpen ? undefined : restoredRow(known, given, cluster === own.id ? '' : cluster)
      const isNews = row !== undefined && mergeUsers(table, { [name]: row }) !== table
      if (isNews) changed.push([name, row])
      if (given.isRemoved !== true)
        outcomes[this.#isOpen ? 'unneeded' : row === undefined ? 'taken' : isNews ? 'restored' : 'known'].push(name)
    }
    if (changed.length > 0) checkWire(view)
    for (const [, { rights }] of changed) checkGrants(rights?.grants ?? [], view)
    if (isDry || changed.length === 0) return outcomes
    for (const [name, row] of changed)
      await this.#ask(this.#host, { kind: 'change-user', name, change: { what: 'restore', row } })
    await this.#unconfirmed(view, Object.fromEntries(changed), 'confirmed')
    return outcomes
  }

  async #change(name: string, change: UserChange, time: UserReplyTime = 'confirmed'): Promise<UserChanged> {
    const table = await this.#ask(this.#host, { kind: 'describe-users' })
    const [row, unconfirmed] = await this.#applyChange(name, change, time)
    const warnings = warningsOf(name, Object.hasOwn(table, name) ? table[name] : undefined, row, change)
    return { ...shown(name, row), unconfirmed, ...(warnings.length === 0 ? {} : { warnings }) }
  }

  async #applyChange(name: string, change: UserChange, time: UserReplyTime): Promise<[UserRow, readonly string[]]> {
    if (this.#isOpen) throw badRequest('this cluster requires no credentials, so users would have no effect: set a token first')
    const { view } = await this.#describe()
    checkWire(view)
    if ('grants' in change) checkGrants(change.grants, view)
    const row = (await this.#ask(this.#host, { kind: 'change-user', name, change }))[name]!
    return [row, await this.#unconfirmed(view, { [name]: row }, time)]
  }

  /** @returns the hosts that do not confirm the changed rows in time */
  async #unconfirmed(view: RingView, changed: UserTable, time: UserReplyTime): Promise<readonly string[]> {
    const hosts = hostsOfAll(view)
    const asks = (host: HostView): boolean => time === 'confirmed' && isReachable(host)
    const known = await Promise.all(hosts.map(async host => asks(host) && this.#isKnownBy(host.name, changed)))
    return hosts.filter((_, index) => known[index] !== true).map(host => host.name)
  }

  async #isKnownBy(host: string, changed: UserTable): Promise<boolean> {
    const untilMs = performance.now() + spreadMsMax
    while (performance.now() < untilMs) {
      const table = await this.#ask(host, { kind: 'describe-users', isInUse: true }).catch(() => undefined)
      if (table !== undefined && mergeUsers(table, changed) === table) return true
      await wait(spreadPauseMs)
    }
    return false
  }

  async #ask(host: string, message: WithoutReplyTo<Question>, timeoutMs = this.#timeoutMs): Promise<UserTable> {
    const reply = await this.#core.ask<UserKeeperReply>(userKeeperOf(host), message, timeoutMs)
    if (reply.kind === 'refused') throw errorOf(reply.fault)
    return reply.table
  }
}

function checkWire(view: RingView): void {
  if ((wireSpoken(hostsOfAll(view).map(({ version }) => version)) ?? 0) < wireOfUsers)
    throw badRequest('some hosts run a release that does not support users: upgrade all hosts first')
}

/** A request for what already holds succeeds, because scripts repeat theirs. */
function warningsOf(user: string, known: UserRow | undefined, { rights: after }: UserRow, change: UserChange): readonly string[] {
  if (after === undefined) return []
  const before = known?.rights
  const warnings: string[] = []
  if ('grants' in change)
    warnings.push(...keptWarnings(user, after, { what: change.what === 'revoke' ? 'revoke' : 'grant', grants: change.grants }))
  if (change.what === 'add' && after.role === 'admin' && after.grants.length > 0)
    warnings.push(`the user ${user} is an admin, so it can use all keys, regardless of its grants`)
  const isSame = before?.role === after.role && before.expiresMs === after.expiresMs && isSameAccess(before, after)
  if (isSame && change.what !== 'rotate') warnings.push(`the user ${user} already had this access`)
  if (after.expiresMs !== undefined && after.expiresMs <= realWallMs())
    warnings.push(`the access of the user ${user} has expired: extend it with carillon user change ${user} --expires WHEN`)
  return warnings
}

function shown(user: string, { rights }: UserRow): UserShown {
  const { role = 'reader', grants = [], expiresMs } = rights ?? {}
  return {
    user,
    role,
    grants: grants.map(({ bucket, prefix, readOnly = false }) => ({ bucket, prefix, read_only: readOnly })),
    expires: expiresMs === undefined ? null : new Date(expiresMs).toISOString()
  }
}

function checkNames(given: Members, known: readonly string[]): void {
  const unknown = Object.keys(given).find(name => !known.includes(name))
  if (unknown !== undefined)
    throw badRequest(`the member ${JSON.stringify(unknown.slice(0, 64))} is unknown: expected one of ${known.join(', ')}`)
}

function roleOf(given: Members): Role | undefined {
  const text = textOf(given, 'role')
  const role = roles.find(each => each === text)
  if (text !== undefined && role === undefined)
    throw badRequest(`"role" is ${JSON.stringify(text.slice(0, 64))}: expected one of ${roles.join(', ')}`)
  return role
}

function grantsOf({ grants = [] }: Members): readonly Grant[] {
  if (!Array.isArray(grants)) throw badRequest('"grants" is not a list: send one, such as ["orders","carts:eu-"]')
  return grants.map((each: unknown) => {
    const grant = givenGrant(each)
    if (isFault(grant)) throw errorOf(grant)
    return grant
  })
}

/** @returns milliseconds since 1970; 0 for never, undefined if no expiry was given */
function expiryOf(given: unknown): number | undefined {
  if (given === undefined) return undefined
  if (given === null || given === 'never') return 0
  const nowMs = realWallMs()
  const text = typeof given === 'string' ? given : ''
  const [, count, unit = ''] = /^([0-9]{1,5})([mhd])$/.exec(text) ?? []
  const atMs = count === undefined ? Date.parse(/^\d{4}-\d\d-\d\d/.test(text) ? text : '') : nowMs + Number(count) * units[unit]!
  if (atMs > nowMs && atMs <= nowMs + expiryMsMax) return atMs
  throw badRequest(
    `"expires" is ${JSON.stringify(given).slice(0, 64)}: expected a duration such as 12h or 90d, a time within the next ten years in ISO 8601, or never`
  )
}

/** An earlier release takes the name of a reserved bucket for invalid. */
function checkGrants(grants: readonly Grant[], view: RingView): void {
  const wire = wireOfAll(hostsOfAll(view))
  if (wire < wireOfSetsAndLocks && grants.some(({ bucket }) => bucket === lockBucket))
    throw badRequest('some hosts run a release that does not support locks: upgrade all hosts first')
  if (wire < wireOfJobs && grants.some(({ bucket }) => isPointerBucket(bucket)))
    throw badRequest('some hosts run a release that does not support jobs: upgrade all hosts first')
}
