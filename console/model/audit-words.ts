import type { AuditEntryShown } from '../../ops/audit/audit.ts'
import { counted, oneLine, timeText } from './text.ts'

/** Summarises the latest operator action, and how often credentials were refused. @param entries newest first */
export function auditSentence(entries: readonly AuditEntryShown[], nowMs: number): string {
  const act = entries.find(({ kind }) => kind === 'act')
  const refused = entries.reduce((sum, { kind, count }) => (kind === 'refusal' ? sum + count : sum), 0)
  const latest =
    act === undefined
      ? 'No operator has made a change'
      : `The latest change was ${oneLine(act.act, 100)} at ${timeText(Date.parse(act.at), nowMs)}`
  return `${latest}${refused === 0 ? '.' : `, and credentials were refused ${counted(refused, 'time')}.`}`
}
