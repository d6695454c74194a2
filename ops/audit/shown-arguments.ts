const secretNames = /token|secret|password|credential/i
const textMax = 200
const listMax = 16
const membersMax = 32
const depthMax = 4

/** The arguments of a request for the audit: without secrets, and with long values truncated. */
export function shownArguments(members: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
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
