import type { Act, Audit, Refusal } from '../../model/audit/audit.ts'
import type { AuditNote } from '../../model/audit/audit-note.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import { CountedLines } from '../log/counted-lines.ts'

const secretNames = /token|secret|password|credential/i
const textMax = 200
const listMax = 16
const membersMax = 32
const depthMax = 4

/** The arguments of a request for the audit: without secrets, and with long values truncated. */
function shownArguments(members: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  return shownMembers(members, 1)
}

function shownMembers(members: Readonly<Record<string, unknown>>, depth: number): Readonly<Record<string, unknown>> {
  const entries = Object.entries(members).filter(([, value]) => value !== undefined)
  const shown = entries
    .slice(0, membersMax)
    .map(([name, value]) => [name.slice(0, textMax), secretNames.test(name) ? '…' : shownValue(value, depth)] as const)
  return Object.fromEntries(entries.length > membersMax ? [...shown, ['…', `${entries.length - membersMax} more`]] : shown)
}

function shownValue(value: unknown, depth: number): unknown {
  if (typeof value === 'string') return value.length > textMax ? `${value.slice(0, textMax)}…` : value
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value))
    return value.length > listMax || depth >= depthMax
      ? `${value.length} items`
      : value.map((item: unknown) => shownValue(item, depth + 1))
  return depth >= depthMax ? '…' : shownMembers(value as Readonly<Record<string, unknown>>, depth + 1)
}

/** Records acts and refusals. Repeated ones are counted together. */
export class AuditTrail implements Audit {
  readonly #clock: Clock
  readonly #write: (note: AuditNote) => void
  readonly #counted: CountedLines<AuditNote>

  constructor(clock: Clock, write: (note: AuditNote) => void) {
    this.#clock = clock
    this.#write = write
    this.#counted = new CountedLines(clock, ({ count, firstAtMs, last }) =>
      write({ ...last, repeated: count, firstMs: firstAtMs })
    )
  }

  act({ isPart = false, ...act }: Act): void {
    const note: AuditNote = {
      kind: 'act',
      atMs: this.#clock.wallMs(),
      ...act,
      arguments: shownArguments(act.arguments),
      user: act.user ?? null
    }
    const { atMs: _, arguments: given, ...others } = note
    this.#note(JSON.stringify(isPart ? others : [others, given]), note)
  }

  refused({ door, act, address, inbox, user }: Refusal): void {
    const about =
      user === undefined
        ? ({ arguments: {}, outcome: 'unauthorized', identity: 'none', user: null } as const)
        : ({ arguments: {}, outcome: 'forbidden', identity: 'token', user } as const)
    this.#note(`refused ${door} ${networkOf(address)} ${user ?? ''}`.trimEnd(), {
      kind: 'refusal',
      atMs: this.#clock.wallMs(),
      door,
      act,
      address,
      ...(inbox === undefined ? {} : { inbox }),
      ...about
    })
  }

  /** Writes all pending counts. */
  close(): void {
    this.#counted.close()
  }

  #note(kind: string, note: AuditNote): void {
    if (this.#counted.isNew(kind, note)) this.#write(note)
  }
}

/** Reduces an IPv6 address to its network, since a client may use any address in that network. */
function networkOf(address: string | null): string {
  return address?.includes(':') === true && !address.includes('.') ? address.split(':', 4).join(':') : (address ?? '')
}
