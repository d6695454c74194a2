import { hash32 } from '../hash.ts'
import type { Grant } from './grant.ts'
import type { Role } from './role.ts'

/** A versioned part of a row. The higher version wins; the name of the host that wrote it breaks ties. */
interface Written {
  readonly version: number
  readonly writer: string
}

/** What a user may do. */
export interface UserRights extends Written {
  readonly role: Role
  readonly grants: readonly Grant[]
  /** When access expires, in milliseconds since 1970; missing if it never does. */
  readonly expiresMs?: number
}

/** What proves that a client is the user. The token itself is not stored anywhere. */
export interface UserSecret extends Written {
  /** SHA-256 of the token, in hex. */
  readonly digest: string
  /** bcrypt hash of the token, the only kind that nats-server checks. */
  readonly bcrypt: string
  /** Certificates issued before this time (milliseconds since 1970) are rejected. If missing, all are accepted. */
  readonly certificatesFromMs?: number
}

/**
 * A user as all hosts know it. Rights and secret are versioned separately, so that changing rights on one host never brings back
 * a token that was replaced on another.
 */
export interface UserRow {
  /** Version and writer of the user's creation. Creating a user again under the same name raises the version. */
  readonly life: Written
  /** Final until the user is created again. The row is kept, because a host that was down would otherwise restore the user. */
  readonly isRemoved?: true
  /** Missing once the user is removed. */
  readonly rights?: UserRights
  readonly secret?: UserSecret
}

export type UserTable = Readonly<Record<string, UserRow>>

/** 1 to 32 characters, so that the token fits into the 72 bytes that bcrypt reads. */
const namePattern = /^[A-Za-z0-9][A-Za-z0-9_-]{0,31}$/
/** Login names that hosts and the cluster's token use at a nats-server. */
const reservedNames: ReadonlySet<string> = new Set(['app', 'internal', 'door', 'system', 'leaf', 'route', 'host'])

export function isUserName(name: string): boolean {
  return namePattern.test(name) && !reservedNames.has(name)
}

/** A user that may currently log in. */
export interface User {
  readonly name: string
  readonly role: Role
  readonly grants: readonly Grant[]
  readonly digest: string
  readonly bcrypt: string
  readonly expiresMs?: number
  readonly certificatesFromMs?: number
}

/** An expired user is still reported for this long, since its program may be failing. After that, the expiry counts as intended. */
const expiredReportedMs = 86_400_000

/** The users whose access will expire or has just expired, the earliest first. */
export function userExpiries(table: UserTable, nowMs: number): readonly { readonly name: string; readonly expiresMs: number }[] {
  return Object.entries(table)
    .flatMap(([name, { rights: { expiresMs = 0 } = {} }]) =>
      expiresMs > Math.max(0, nowMs - expiredReportedMs) ? { name, expiresMs } : []
    )
    .sort((a, b) => a.expiresMs - b.expiresMs)
}

/** Users that are neither removed nor expired, sorted by name. */
export function currentUsers(table: UserTable, nowMs: number): readonly User[] {
  const users = Object.entries(table).flatMap(([name, { isRemoved, rights, secret }]) => {
    if (isRemoved === true || rights === undefined || secret === undefined) return []
    const { role, grants, expiresMs } = rights
    if (expiresMs !== undefined && expiresMs <= nowMs) return []
    const { digest, bcrypt, certificatesFromMs } = secret
    const times = {
      ...(expiresMs === undefined ? {} : { expiresMs }),
      ...(certificatesFromMs === undefined ? {} : { certificatesFromMs })
    }
    return { name, role, grants, digest, bcrypt, ...times }
  })
  return users.sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** Merges two tables. Commutative, associative and idempotent. @returns `a` itself if `b` adds nothing */
export function mergeUsers(a: UserTable, b: UserTable): UserTable {
  let merged: Map<string, UserRow> | undefined
  for (const [name, row] of Object.entries(b)) {
    const known = Object.hasOwn(a, name) ? a[name] : undefined
    const next = known === undefined ? row : mergeRows(known, row)
    if (next === known) continue
    merged ??= new Map(Object.entries(a))
    merged.set(name, next)
  }
  return merged === undefined ? a : Object.fromEntries(merged)
}

function mergeRows(a: UserRow, b: UserRow): UserRow {
  const lives = compare(a.life, b.life)
  if (lives !== 0) return lives > 0 ? a : b
  if (a.isRemoved === true) return a
  if (b.isRemoved === true) return b
  const rights = later(a.rights, b.rights)
  const secret = later(a.secret, b.secret)
  if (rights === a.rights && secret === a.secret) return a
  return { life: a.life, ...(rights && { rights }), ...(secret && { secret }) }
}

function later<T extends Written>(a: T | undefined, b: T | undefined): T | undefined {
  if (a === undefined || b === undefined) return a ?? b
  return compare(a, b) >= 0 ? a : b
}

function compare(a: Written, b: Written): number {
  if (a.version !== b.version) return a.version - b.version
  return a.writer === b.writer ? 0 : a.writer < b.writer ? -1 : 1
}

/** Equal tables have equal digests. */
export function usersDigest(table: UserTable): number {
  const versions = Object.entries(table)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, { life, isRemoved = false, rights, secret }]) => [
      name,
      isRemoved,
      ...[life, rights, secret].flatMap(each => (each === undefined ? [0, ''] : [each.version, each.writer]))
    ])
  return versions.length === 0 ? 0 : hash32(new TextEncoder().encode(JSON.stringify(versions)), 0)
}
