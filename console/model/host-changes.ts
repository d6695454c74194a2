import type { EventSourceMessage } from 'eventsource-parser'

/** A change of a host's state, as the host that serves the page saw it. */
export interface HostChange {
  readonly atMs: number
  readonly host: string
  readonly state: string
  /** The previous state; null if the serving host had not seen this host before. */
  readonly before: string | null
}

/** Maximum number of changes to keep. Hosts keep the same number of events. */
export const changesMax = 256

/** @returns undefined for other events */
export function hostChangeOf({ event, data }: EventSourceMessage): HostChange | undefined {
  if (event !== 'host') return undefined
  const { at, host, state, before } = JSON.parse(data) as Record<string, unknown>
  const atMs = Date.parse(String(at))
  if (typeof host !== 'string' || typeof state !== 'string' || Number.isNaN(atMs)) return undefined
  return { atMs, host, state, before: typeof before === 'string' ? before : null }
}

/** The time since which a host has been away. */
export interface Since {
  readonly atMs: number
  /** Whether it may have been away for longer, since the page was not watching before. */
  readonly atLeast: boolean
}

const isAway = (state: string | null): boolean => state === 'suspect' || state === 'down'

/** @param changes oldest first @returns undefined if the host is not away, or has no known changes */
export function awaySince(changes: readonly HostChange[], host: string): Since | undefined {
  let since: Since | undefined
  for (const change of changes) {
    if (change.host !== host) continue
    if (!isAway(change.state)) since = undefined
    else since ??= { atMs: change.atMs, atLeast: change.before === null }
  }
  return since
}
