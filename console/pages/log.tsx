import { useEffect, useState } from 'preact/hooks'
import { listed } from '../../api/wording.ts'
import { type LogLevel, logLevels } from '../../model/log/log-level.ts'
import { logParts } from '../../model/log/log-part.ts'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { fieldsText } from '../../ops/log/fields-text.ts'
import type { LogLineShown } from '../../ops/log/log.ts'
import { useLogLines } from '../log-lines.ts'
import { presentHosts } from '../model/attention.ts'
import { type LogEvent, logEvents } from '../model/log-events.ts'
import { badgeOf, lineText, logSentence } from '../model/log-words.ts'
import { counted, oneLine, visible } from '../model/text.ts'
import { AuditView, LogItem } from '../parts/audit-view.tsx'
import { Card, Empty } from '../parts/card.tsx'
import { NameOptions } from '../parts/name-options.tsx'
import { Failure } from '../parts/notes.tsx'
import { clusterPath } from '../paths.ts'
import { usePoll } from '../polling.ts'
import { hostNow } from '../requests.ts'
import { currentRoute, go, hashOf, type Route } from '../route.ts'

const textMax = 2_000
const fieldsMax = 4_000
/** Fields of this length or more, such as a stack trace, are collapsed. */
const foldedFrom = 300
/** If more hosts than this have also logged an event, they are only counted. */
const othersNamedMax = 3

export function LogList({ events }: { readonly events: readonly LogEvent[] }) {
  return (
    <ol class="log">
      {events.map(({ line, others }) => (
        <LogItem key={`${line.host} ${line.id}`} at={line.at} host={line.host} level={badgeOf[line.level]} badge={line.level}>
          <span class="muted part">{line.part}</span>
          <div>
            {oneLine(lineText(line), textMax)}
            {others.length > 0 && (
              <span
                class="muted"
                title={oneLine(others.join(', '), textMax)}
              >{` · also logged by ${others.length > othersNamedMax ? counted(others.length, 'other host') : oneLine(listed(others))}`}</span>
            )}
            <Fields line={line} />
          </div>
        </LogItem>
      ))}
    </ol>
  )
}

function Fields({ line: { request, fields } }: { readonly line: LogLineShown }) {
  const text = fieldsText(request === null ? fields : { request, ...fields })
  if (text === '') return null
  if (text.length < foldedFrom) return <small>{oneLine(text, fieldsMax)}</small>
  return (
    <details>
      <summary>{oneLine(text, foldedFrom / 2)}</summary>
      <pre>{visible(text.slice(0, fieldsMax))}</pre>
    </details>
  )
}

const auditView = 'audit'
const linesAtFirst = 200
const linesMax = 1_000

const levelNames: Readonly<Record<LogLevel, string>> = {
  debug: 'All',
  info: 'Info and above',
  warn: 'Warnings and errors',
  error: 'Errors'
}
const ages = [
  ['', 'Any time'],
  ['10m', 'The last 10 minutes'],
  ['1h', 'The last hour'],
  ['1d', 'The last day']
] as const

const members = ['view', 'text', 'level', 'host', 'part', 'since', 'until'] as const
type Search = Readonly<Record<(typeof members)[number], string>>

function searchOf({ query }: Route): Search {
  return Object.fromEntries(members.map(name => [name, query.get(name) ?? ''])) as Search
}

/** Builds the query string for the API. Converts `until` from the form's local time to UTC. */
function parametersOf({ until, ...others }: Partial<Search>): string {
  const atMs = Date.parse(until ?? '')
  const wanted = { ...others, until: Number.isNaN(atMs) ? '' : new Date(atMs).toISOString() }
  return new URLSearchParams(Object.entries(wanted).filter(([, value]) => value !== '')).toString()
}

/** The hosts' logs, and the audit of what operators did. */
export function LogPage({ route }: { readonly route: Route }) {
  const search = searchOf(route)
  if (search.view !== auditView) return <HostLog search={search} />
  const { text, host, since, until } = search
  return (
    <AuditView search={parametersOf({ text, host, since, until })}>
      <Views search={search} />
      <SearchForm search={search} />
    </AuditView>
  )
}

/** The log lines of all hosts, updated as new ones arrive. */
function HostLog({ search }: { readonly search: Search }) {
  const [isLive, setLive] = useState(true)
  const [limit, setLimit] = useState(linesAtFirst)
  const { view: _, since, until, ...others } = search
  const parameters = parametersOf({ ...others, until })
  const { lines, hasMore, silent, failure } = useLogLines(parameters, since, limit, isLive && until === '')
  const events = logEvents(lines ?? [])
  const shown = events.map(({ line }) => line)
  return (
    <>
      <h1>{failure !== undefined ? 'Log' : lines === undefined ? 'Reading the log …' : logSentence(shown, hostNow())}</h1>
      <Views search={search} />
      <SearchForm search={search} />
      <Card
        title="Lines, newest first"
        actions={
          <label class="check">
            <input type="checkbox" checked={isLive && until === ''} disabled={until !== ''} onChange={() => setLive(!isLive)} />
            Follow
          </label>
        }
      >
        <Failure text={failure === undefined ? undefined : `Can’t read the log: ${failure}.`} />
        {silent.length > 0 && (
          <Failure
            text={`${listed(silent)} ${silent.length === 1 ? 'is not answering, so its' : 'are not answering, so their'} lines are missing.`}
          />
        )}
        {lines?.length === 0 && (
          <Empty source={{ failure }} title="Nothing was found.">
            <a href={hashOf('log')}>Search without filters</a>. A host keeps only its latest lines, and none from before it last
            started.
          </Empty>
        )}
        {lines !== undefined && <LogList events={events} />}
        {hasMore && limit < linesMax && (
          <button type="button" class="link more" onClick={() => setLimit(linesMax)}>
            Show older lines
          </button>
        )}
        {hasMore && limit >= linesMax && <p class="muted apart">There are older lines. Narrow the search to see them.</p>}
      </Card>
    </>
  )
}

const views = [
  ['', 'Log'],
  [auditView, 'Audit']
] as const

function Views({ search }: { readonly search: Search }) {
  return (
    <nav class="log-views" aria-label="What is shown">
      {views.map(([view, title]) => (
        <a key={view} href={hashOf('log', { ...search, view })} aria-current={search.view === view ? 'page' : undefined}>
          {title}
        </a>
      ))}
    </nav>
  )
}

function SearchForm({ search }: { readonly search: Search }) {
  const cluster = usePoll<ClusterShown>(clusterPath)
  const names = cluster.value === undefined ? [] : presentHosts(cluster.value).map(({ name }) => name)
  const change = (name: keyof Search) => (event: { readonly currentTarget: { readonly value: string } }) =>
    go(hashOf('log', { ...searchOf(currentRoute()), [name]: event.currentTarget.value }))
  return (
    <form class="filters" role="search" onSubmit={event => event.preventDefault()}>
      <label>
        Text
        <TypedField type="search" value={search.text} onChange={change('text')} />
      </label>
      {search.view !== auditView && <LevelField value={search.level} onChange={change('level')} />}
      <label>
        Host
        <select value={search.host} onChange={change('host')}>
          <option value="">All</option>
          <NameOptions names={[...new Set([...names, ...(search.host === '' ? [] : [search.host])])]} />
        </select>
      </label>
      {search.view !== auditView && <PartField value={search.part} onChange={change('part')} />}
      <label>
        Since
        <select value={search.since} onChange={change('since')}>
          {ages.map(([age, text]) => (
            <option key={age} value={age}>
              {text}
            </option>
          ))}
        </select>
      </label>
      <label>
        Until
        <TypedField type="datetime-local" value={search.until} onChange={change('until')} />
      </label>
    </form>
  )
}

interface FieldProps {
  readonly value: string
  readonly onChange: (event: { readonly currentTarget: { readonly value: string } }) => void
}

/** A field whose text applies once the user has finished typing. Until then, re-rendering leaves the text alone. */
function TypedField({ type, value, onChange }: FieldProps & { readonly type: 'search' | 'datetime-local' }) {
  const [typed, setTyped] = useState(value)
  useEffect(() => setTyped(value), [value])
  const common = {
    value: typed,
    onInput: (event: { readonly currentTarget: { readonly value: string } }) => setTyped(event.currentTarget.value),
    onChange
  }
  return type === 'search' ? (
    <input type="search" autocapitalize="off" spellcheck={false} {...common} />
  ) : (
    <input type="datetime-local" {...common} />
  )
}

function LevelField({ value, onChange }: FieldProps) {
  return (
    <label>
      Level
      <select value={value === '' ? 'debug' : value} onChange={onChange}>
        {logLevels.map(level => (
          <option key={level} value={level}>
            {levelNames[level]}
          </option>
        ))}
      </select>
    </label>
  )
}

function PartField({ value, onChange }: FieldProps) {
  return (
    <label>
      Part
      <select value={value} onChange={onChange}>
        <option value="">All</option>
        {Object.entries(logParts).map(([part, what]) => (
          <option key={part} value={part} title={what}>
            {part}
          </option>
        ))}
      </select>
    </label>
  )
}
