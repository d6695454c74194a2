import type { AuditNote } from '../../model/audit/audit-note.ts'

const doors: Readonly<Record<string, string>> = Object.freeze({
  http: 'HTTP',
  nats: 'NATS',
  monitor: 'the monitor port',
  link: 'a direct link',
  route: 'a route between hosts'
})

/** Describes the caller, as far as the door knows: `over HTTP from 10.0.0.7, with the token`. */
export function callerText({ door, address, identity, user }: Pick<AuditNote, 'door' | 'address' | 'identity' | 'user'>): string {
  const by = user === null ? (identity === 'token' ? ', with the token' : '') : `, by ${user}`
  return `over ${doors[door] ?? door}${address === null ? '' : ` from ${address}`}${by}`
}
