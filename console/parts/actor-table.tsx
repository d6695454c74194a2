import type { ActorOrder, ActorRow } from '../model/actor-rows.ts'
import { grouped, oneLine, timeText } from '../model/text.ts'
import { hostNow } from '../requests.ts'
import { hashOf } from '../route.ts'
import { ActorLink } from './actor-link.tsx'
import { Badge } from './notes.tsx'

interface TableProps {
  readonly rows: readonly ActorRow[]
  /** Whether the rows come from several hosts. */
  readonly hasHosts: boolean
  readonly order: ActorOrder
  readonly setOrder: (order: ActorOrder) => void
}

const errorMax = 300

export function ActorTable({ rows, hasHosts, order, setOrder }: TableProps) {
  const heading = (name: ActorOrder, text: string, style: string) => (
    <th scope="col" class={style} aria-sort={order === name ? 'descending' : undefined}>
      <button type="button" class="link" onClick={() => setOrder(name)}>
        {text}
        {order === name ? ' ↓' : ''}
      </button>
    </th>
  )
  return (
    <div class="scroll">
      <table>
        <thead>
          <tr>
            <th scope="col">Actor</th>
            {heading('restarts', 'Restarts', 'number')}
            {heading('crash', 'Last crash', '')}
            {heading('mailbox', 'Waiting', 'wide number')}
            {heading('refused', 'Refused', 'wide number')}
            {heading('handled', 'Handled', 'wide number')}
          </tr>
        </thead>
        <tbody>
          {rows.map(row => (
            <tr key={`${row.host} ${row.thread} ${row.name}`}>
              <th scope="row">
                <ActorLink host={row.host} actor={row} /> {row.state !== 'running' && <Badge level="warn">{row.state}</Badge>}
                <small>
                  {hasHosts ? (
                    <a href={hashOf('actors', { host: row.host })}>{oneLine(row.thread, 100)}</a>
                  ) : (
                    oneLine(row.thread, 100)
                  )}
                </small>
              </th>
              <td class="number">{grouped(row.restarts)}</td>
              <td>
                <Crash row={row} />
              </td>
              <td class="wide number">{grouped(row.mailbox.length)}</td>
              <td class="wide number">{grouped(row.mailbox.refused)}</td>
              <td class="wide number">{grouped(row.mailbox.handled)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}

function Crash({ row: { last_crash: crash } }: { readonly row: ActorRow }) {
  if (crash === null) return null
  return (
    <>
      <time dateTime={crash.at}>{timeText(Date.parse(crash.at), hostNow())}</time>
      {crash.message_kind !== null && <> on the message {oneLine(crash.message_kind, 60)}</>}
      <small>{oneLine(crash.error.split('\n')[0] ?? '', errorMax)}</small>
    </>
  )
}
