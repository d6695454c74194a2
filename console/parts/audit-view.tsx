import type { ComponentChildren } from 'preact'
import { listed } from '../../api/wording.ts'
import type { AuditEntryShown, AuditShown } from '../../ops/audit/audit.ts'
import { callerText } from '../../ops/audit/caller-text.ts'
import { fieldsText } from '../../ops/log/fields-text.ts'
import type { Level } from '../model/attention.ts'
import { auditSentence } from '../model/audit-words.ts'
import { grouped, oneLine, timeText } from '../model/text.ts'
import { usePoll } from '../polling.ts'
import { hostNow } from '../requests.ts'
import { Card, Empty } from './card.tsx'
import { HostName } from './host-name.tsx'
import { Badge, Failure, PollNote } from './notes.tsx'

const everyMs = 5_000
const argumentsMax = 1_000

/** What operators did, and whose credentials were refused. @param search parameters of `/api/v1/audit` */
export function AuditView({ search, children }: { readonly search: string; readonly children: ComponentChildren }) {
  const audit = usePoll<AuditShown>(`api/v1/audit?${search}`, { everyMs })
  const { entries, more, hosts } = audit.value ?? { entries: [], more: false, hosts: [] }
  const silent = hosts.filter(({ reached }) => !reached).map(({ host }) => host)
  return (
    <>
      <h1>
        {audit.failure !== undefined
          ? 'Audit'
          : audit.value === undefined
            ? 'Reading the audit log …'
            : auditSentence(entries, hostNow())}
      </h1>
      {children}
      <Card title="Entries, newest first">
        {audit.failure !== undefined && <PollNote poll={audit} what="the audit log" />}
        {silent.length > 0 && (
          <Failure
            text={`${listed(silent)} ${silent.length === 1 ? 'is not answering, so its' : 'are not answering, so their'} entries are missing.`}
          />
        )}
        {audit.value?.entries.length === 0 && (
          <Empty source={audit} title="Nothing was found.">
            Changes to the cluster and refused credentials appear here.
          </Empty>
        )}
        <ol class="log">
          {entries.map(entry => (
            <AuditItem key={`${entry.host} ${entry.at} ${entry.act} ${entry.count}`} entry={entry} />
          ))}
        </ol>
        {more && (
          <p class="muted apart">
            There are older entries: <code>carillon audit</code> shows them.
          </p>
        )}
      </Card>
    </>
  )
}

interface LogItemProps {
  readonly at: string
  readonly host: string
  readonly level: Level | 'none'
  readonly badge: string
  readonly children: ComponentChildren
}

/** A line of the log or an entry of the audit. */
export function LogItem({ at, host, level, badge, children }: LogItemProps) {
  return (
    <li class={level}>
      <time dateTime={at}>{timeText(Date.parse(at), hostNow())}</time>
      <Badge level={level}>{badge}</Badge>
      <HostName name={host} />
      {children}
    </li>
  )
}

function AuditItem({ entry }: { readonly entry: AuditEntryShown }) {
  const { at, host, kind, act, outcome, count, first, arguments: given } = entry
  const level = kind === 'refusal' ? 'bad' : outcome === 'done' ? 'good' : 'warn'
  const text = fieldsText(given)
  return (
    <LogItem at={at} host={host} level={level} badge={kind === 'refusal' ? 'refused' : oneLine(outcome, 40)}>
      <div>
        {oneLine(act, 200)}
        {count > 1 && ` (${grouped(count)} times since ${timeText(Date.parse(first), hostNow())})`}
        <small>
          {oneLine(callerText(entry), 200)}
          {text !== '' && `: ${oneLine(text, argumentsMax)}`}
        </small>
      </div>
    </LogItem>
  )
}
