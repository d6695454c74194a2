/** Splits a list of addresses at its commas, unless it has credentials: these are invalid, and may contain a comma themselves. */
export function serversIn(list: string): readonly string[] {
  return list.includes('@') ? [list] : list.split(',')
}

/** An invalid address as an error may show it: without credentials. */
export function shownServer(server: string): string {
  return server.replace(/^([a-z]+:\/\/)?.*@/s, '$1…@')
}
