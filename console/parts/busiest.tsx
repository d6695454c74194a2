import type { ComponentChildren } from 'preact'
import { useContext } from 'preact/hooks'
import { bytesText, listed } from '../../api/wording.ts'
import type { BusiestOfHosts, BusyBucket, BusyClient, BusyKey } from '../../ops/busiest/busiest.ts'
import { IsEmbedded } from '../embedded.ts'
import { clientsSentence, shareText } from '../model/busiest-words.ts'
import { encodedKeyOf, shownKey } from '../model/key-name.ts'
import { grouped, oneLine } from '../model/text.ts'
import { busiestPath, busiestTimeoutMs } from '../paths.ts'
import { usePoll } from '../polling.ts'
import { hashOf, hashOfKey } from '../route.ts'
import { Card, Empty } from './card.tsx'
import { Badge, PollNote } from './notes.tsx'
import { type SortedColumn, SortedTable } from './table.tsx'

/** Width of one bar with its gap, and height of the highest bar, in SVG units. */
const step = 2
const height = 24

/** Bars for equal periods, oldest first. The surrounding table has the figures. */
export function Trend({ values, title }: { readonly values: readonly number[]; readonly title: string }) {
  const highest = Math.max(...values, 1)
  return (
    <svg class="trend" viewBox={`0 0 ${values.length * step} ${height}`} preserveAspectRatio="none" role="img" aria-label={title}>
      {values.map((value, at) => {
        const size = value === 0 ? 0 : Math.max(1, (value / highest) * height)
        return size === 0 ? null : <rect key={at} x={at * step} y={height - size} width={step - 0.5} height={size} />
      })}
    </svg>
  )
}

/** Hosts update their counts at this interval. */
const everyMs = 10_000
/** Number of rows that a table shows until the user expands it. */
const initialRows = 8

/** Which clients, buckets and keys cause the load. @param host '' for all hosts combined */
export function Busiest({ host }: { readonly host: string }) {
  const path = `${busiestPath}${host === '' ? '' : `?host=${encodeURIComponent(host)}`}`
  const poll = usePoll<BusiestOfHosts>(path, { everyMs, timeoutMs: busiestTimeoutMs })
  const { clients = [], buckets = [], keys = [], silent = [] } = poll.value ?? {}
  const isRead = poll.value !== undefined && poll.failure === undefined
  const sentence = useContext(IsEmbedded) ? 'An embedded store does not count requests by client.' : clientsSentence(clients)
  return (
    <>
      <Card title="Clients">
        <PollNote poll={poll} what="what causes the load" />
        {isRead && <p>{sentence}</p>}
        {clients.length > 0 && <BusyTable<Row & BusyClient> kind="client" more={clientColumns} rows={clients.map(clientRow)} />}
      </Card>
      {isRead && (
        <div class="pair">
          <Card title="Buckets">
            <BusyTable kind="bucket" rows={buckets.map(bucketRow)} />
          </Card>
          <Card title="Keys">
            <BusyTable kind="key" rows={keys.map(keyRow)} />
          </Card>
        </div>
      )}
      {silent.length > 0 && <p class="muted">Not included: {listed(silent.map(name => oneLine(name, 64)))}.</p>}
    </>
  )
}

interface Row extends Omit<BusyBucket, 'bucket'> {
  readonly id: string
  readonly name: ComponentChildren
}

function clientRow(each: BusyClient): Row & BusyClient {
  const { client, addresses } = each
  return {
    ...each,
    id: client,
    name: (
      <>
        {oneLine(client, 64)}
        {addresses.length > 0 && <small>{addresses.map(address => oneLine(address, 64)).join(', ')}</small>}
      </>
    )
  }
}

function bucketRow(each: BusyBucket): Row {
  const { bucket } = each
  return { ...each, id: bucket, name: <a href={hashOf('data', { bucket })}>{oneLine(bucket, 64)}</a> }
}

function keyRow(each: BusyKey): Row {
  const { bucket } = each
  const key = encodedKeyOf(each)
  const name = (
    <>
      <a href={hashOfKey(bucket, key)}>{shownKey(key)}</a>
      <small>{oneLine(bucket, 64)}</small>
    </>
  )
  return { ...each, id: `${bucket} ${key}`, name }
}

const clientColumns: readonly SortedColumn<BusyClient>[] = [
  {
    heading: 'Data, 1 min',
    kind: 'wide number',
    by: ({ minute }) => minute.bytes,
    cell: ({ minute }) => bytesText(Math.round(minute.bytes))
  },
  {
    heading: 'Errors, 1 min',
    kind: 'wide number',
    by: ({ minute }) => minute.errors,
    cell: ({ minute }) => (minute.errors > 0 ? <Badge level="warn">{grouped(minute.errors)}</Badge> : '0')
  }
]

interface TableProps<T> {
  readonly kind: string
  /** Columns that only this kind has. */
  readonly more?: readonly SortedColumn<T>[]
  readonly rows: readonly T[]
}

function BusyTable<T extends Row>({ kind, more = [], rows }: TableProps<T>) {
  if (rows.length === 0) return <Empty title={`No ${kind} is busy.`}>Requests appear here within ten seconds.</Empty>
  const columns: readonly SortedColumn<T>[] = [
    { heading: kind[0]!.toUpperCase() + kind.slice(1), by: ({ id }) => id, cell: ({ name }) => name },
    {
      heading: 'Requests, 1 min',
      kind: 'number',
      by: ({ minute }) => minute.requests,
      cell: ({ minute }) => grouped(minute.requests)
    },
    { heading: 'Share', kind: 'number', by: ({ minute }) => minute.share, cell: ({ minute }) => shareText(minute.share) },
    ...more,
    {
      heading: 'Last hour',
      kind: 'wide number',
      by: ({ hour }) => hour.requests,
      cell: ({ hour, requests_per_minute: trend }) => (
        <>
          {grouped(hour.requests)} <Trend values={trend} title={`requests in each of the last ${trend.length} minutes`} />
        </>
      )
    }
  ]
  return <SortedTable columns={columns} rows={rows} keyOf={({ id }) => id} noun={kind} first={initialRows} />
}
