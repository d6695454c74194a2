import type { ReachOfHosts, ReachShown } from '../../ops/reach/reach.ts'
import { reachTroubles } from '../../ops/reach/reach-words.ts'
import { cellOf, type ReachCell, reachCells, reachSentence, troubleText } from '../model/reach-table.ts'
import { oneLine, timeText } from '../model/text.ts'
import { type Polled, usePoll } from '../polling.ts'
import { hostNow } from '../requests.ts'
import { go, hashOf } from '../route.ts'
import { Card } from './card.tsx'
import { HostName } from './host-name.tsx'
import { NameOptions } from './name-options.tsx'
import { Badge, PollNote } from './notes.tsx'
import { Table } from './table.tsx'

export const reachPath = 'api/v1/reach'
export const reachPolling = { everyMs: 15_000, timeoutMs: 10_000 }
/** With more hosts than this, the full table would be unreadable. */
const tableHostsMax = 12
const troublesShown = 20

interface ReachProps {
  readonly poll: Polled<ReachOfHosts>
  readonly names: readonly string[]
  /** Host whose connections are listed; '' for none. */
  readonly chosen: string
}

/** Which hosts reach each other: a table of all hosts if there are few, and whatever is broken. */
export function ReachView({ poll, names, chosen }: ReachProps) {
  const reach = poll.value
  const troubles = reach === undefined ? [] : reachTroubles(reach)
  if (names.length < 2) return null
  return (
    <Card title="Connectivity between hosts">
      <PollNote poll={poll} what="the connections between hosts" />
      {reach !== undefined && poll.failure === undefined && <p>{reachSentence(reach)}</p>}
      {reach !== undefined && names.length <= tableHostsMax && <ReachTable reach={reach} names={names} />}
      {reach !== undefined && names.length > tableHostsMax && (
        <ul>
          {troubles.slice(0, troublesShown).map(trouble => (
            <li key={troubleText(trouble)}>{troubleText(trouble)}</li>
          ))}
        </ul>
      )}
      {troubles.length > troublesShown && names.length > tableHostsMax && (
        <p class="muted">And {troubles.length - troublesShown} more.</p>
      )}
      <label class="filter apart">
        All connections of
        <select value={chosen} onChange={event => go(hashOf('', { reach: event.currentTarget.value }))}>
          <option value="">Choose a host</option>
          <NameOptions names={names} />
        </select>
      </label>
      {names.includes(chosen) && <Connections host={chosen} />}
    </Card>
  )
}

function Cell({ cell: [level, word] }: { readonly cell: ReachCell }) {
  return <Badge level={level}>{word}</Badge>
}

function ReachTable({ reach, names }: { readonly reach: ReachOfHosts; readonly names: readonly string[] }) {
  const cellBetween = reachCells(reach)
  return (
    <div class="scroll">
      <table class="reach">
        <thead>
          <tr>
            <th scope="col">From ↓ to →</th>
            {names.map(name => (
              <th key={name} scope="col">
                {oneLine(name, 20)}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {names.map(from => (
            <tr key={from}>
              <th scope="row">
                <HostName name={from} />
              </th>
              {names.map(to => (
                <td key={to}>{from !== to && <Cell cell={cellBetween(from, to)} />}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}

/** Every connection from one host to the others, with its state and when that state began. */
function Connections({ host }: { readonly host: string }) {
  const poll = usePoll<ReachOfHosts>(`${reachPath}?host=${encodeURIComponent(host)}`, reachPolling)
  const { pairs = [], silent = [] } = poll.value ?? {}
  const rank = (pair: ReachShown): number => ['bad', 'warn', 'none', 'good'].indexOf(cellOf(pair)[0])
  if (silent.length > 0) return <p class="failure">{oneLine(host, 64)} does not answer.</p>
  return (
    <>
      <PollNote poll={poll} what={`the connections of ${host}`} />
      <Table columns={['To', 'Probes', 'Route', 'Direct links']}>
        {pairs
          .toSorted((one, other) => rank(one) - rank(other))
          .map(({ to, probes, route, links }) => (
            <tr key={to}>
              <th scope="row">
                <HostName name={to} />
              </th>
              <State good="directly" connected={probes} />
              <State good="open" connected={route} />
              <State good="open" connected={links} />
            </tr>
          ))}
      </Table>
    </>
  )
}

function State({ good, connected }: { readonly good: string; readonly connected: ReachShown['probes' | 'route' | 'links'] }) {
  if (connected === null) return <td class="muted">none</td>
  const { state, since } = connected
  return (
    <td>
      <Badge level={state === good ? 'good' : 'bad'}>{state.replaceAll('_', ' ')}</Badge>
      {since !== null && <small>since {timeText(Date.parse(since), hostNow())}</small>}
    </td>
  )
}
