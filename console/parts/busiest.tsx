import type { ComponentChildren } from 'preact'
import { bytesText, listed } from '../../api/wording.ts'
import type { BusiestOfHosts, BusyBucket, BusyClient, BusyKey } from '../../ops/busiest/busiest.ts'
import { clientsSentence, minuteRateText, shareText } from '../model/busiest-words.ts'
import { encodedKeyOf, shownKey } from '../model/key-name.ts'
import { grouped, oneLine } from '../model/text.ts'
import { busiestPath, busiestTimeoutMs } from '../paths.ts'
import { usePoll } from '../polling.ts'
import { hashOf } from '../route.ts'
import { Badge, PollNote } from './notes.tsx'
import { Table, useFirstOf } from './table.tsx'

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
  return (
    <>
      <section aria-labelledby="clients">
        <h2 id="clients">Clients</h2>
        <PollNote poll={poll} what="what causes the load" />
        {poll.value !== undefined && <p>{clientsSentence(clients)}</p>}
        <BusyTable kind="client" wide={['Data', 'Failed or refused']} rows={clients.map(clientRow)} />
      </section>
      <div class="pair">
        <section aria-labelledby="buckets">
          <h2 id="buckets">Buckets</h2>
          <BusyTable kind="bucket" wide={[]} rows={buckets.map(bucketRow)} />
        </section>
        <section aria-labelledby="keys">
          <h2 id="keys">Keys</h2>
          <BusyTable kind="key" wide={[]} rows={keys.map(keyRow)} />
        </section>
      </div>
      {silent.length > 0 && <p class="muted">Not included: {listed(silent.map(name => oneLine(name, 64)))}.</p>}
    </>
  )
}

interface Row extends Omit<BusyBucket, 'bucket'> {
  readonly id: string
  readonly name: ComponentChildren
  /** Cells that only wide screens show. */
  readonly wide: readonly ComponentChildren[]
}

function clientRow(each: BusyClient): Row {
  const { client, addresses, minute } = each
  const errors = minute.errors > 0 ? <Badge level="warn">{minuteRateText(minute.errors)}</Badge> : '0/s'
  return {
    ...each,
    id: client,
    name: (
      <>
        {oneLine(client, 64)}
        {addresses.length > 0 && <small>{addresses.map(address => oneLine(address, 64)).join(', ')}</small>}
      </>
    ),
    wide: [`${bytesText(Math.round(minute.bytes / 60))}/s`, errors]
  }
}

function bucketRow(each: BusyBucket): Row {
  const { bucket } = each
  return { ...each, id: bucket, name: <a href={hashOf('data', { bucket })}>{oneLine(bucket, 64)}</a>, wide: [] }
}

function keyRow(each: BusyKey): Row {
  const { bucket } = each
  const key = encodedKeyOf(each)
  const name = (
    <>
      <a href={hashOf('data', { bucket, key })}>{shownKey(key)}</a>
      <small>{oneLine(bucket, 64)}</small>
    </>
  )
  return { ...each, id: `${bucket} ${key}`, name, wide: [] }
}

interface TableProps {
  readonly kind: string
  /** Headings of the cells that only wide screens show. */
  readonly wide: readonly string[]
  readonly rows: readonly Row[]
}

function BusyTable({ kind, wide, rows }: TableProps) {
  const [shown, more] = useFirstOf(rows, initialRows, kind)
  if (rows.length === 0) return null
  return (
    <Table
      columns={[
        kind[0]!.toUpperCase() + kind.slice(1),
        ['Requests', 'number'],
        ['Share', 'number'],
        ...wide.map(heading => [heading, 'wide number'] as const),
        'Last hour'
      ]}
      below={more}
    >
      {shown.map(({ id, name, minute, hour, requests_per_minute: trend, wide }) => (
        <tr key={id}>
          <th scope="row">{name}</th>
          <td class="number">{minuteRateText(minute.requests)}</td>
          <td class="number">{shareText(minute.share)}</td>
          {wide.map((cell, index) => (
            <td key={index} class="wide number">
              {cell}
            </td>
          ))}
          <td>
            <Trend values={trend} title={`requests in each of the last ${trend.length} minutes`} />
            <small>{grouped(hour.requests)} requests</small>
          </td>
        </tr>
      ))}
    </Table>
  )
}
