import type { LogLineShown } from '../../ops/log/log.ts'

/** Gossip brings news to every host well within this time. */
const spreadMsMax = 60_000

/** Something that happened once, however many hosts logged it. */
export interface LogEvent {
  /** The earliest line about it. */
  readonly line: LogLineShown
  /** The other hosts that logged it. */
  readonly others: readonly string[]
}

/** Joins the lines in which several hosts report the same event. Both lists have the newest first. */
export function logEvents(lines: readonly LogLineShown[]): LogEvent[] {
  const events: LogEvent[] = []
  const latest = new Map<string | undefined, { readonly line: LogLineShown; readonly others: string[] }>()
  for (const line of lines.toReversed()) {
    const news = newsOf(line)
    const known = latest.get(news)
    if (known !== undefined && confirms(line, known)) known.others.push(line.host)
    else {
      const event = { line, others: [] }
      events.push(event)
      if (news !== undefined) latest.set(news, event)
    }
  }
  return events.reverse()
}

/** If a host logs the same news again, it has happened again. */
function confirms({ host, at }: LogLineShown, { line, others }: LogEvent): boolean {
  return host !== line.host && !others.includes(host) && Math.abs(Date.parse(at) - Date.parse(line.at)) <= spreadMsMax
}

/** What all observers of an event say alike; undefined if the line is about the host that logs it. */
function newsOf({ level, part, text, fields }: LogLineShown): string | undefined {
  const { member, uid, incarnation } = fields
  if (typeof member === 'string') return JSON.stringify([level, text, member, uid, incarnation])
  const isShared = (part === 'membership' || part === 'bus') && !/this (?:host|one)/.test(text)
  return isShared ? JSON.stringify([level, text, fields]) : undefined
}
