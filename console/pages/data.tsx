import { useContext, useState } from 'preact/hooks'
import { bytesText } from '../../api/wording.ts'
import type { BucketList, ListedBucket } from '../../ops/buckets/bucket-list.ts'
import { IsEmbedded } from '../embedded.ts'
import { minuteRateText } from '../model/busiest-words.ts'
import { encodedKey, keyText, linkedKeys } from '../model/key-name.ts'
import { mayOperate, mayUse, readablePrefixes } from '../model/rights.ts'
import { counted, durationText, grouped, oneLine } from '../model/text.ts'
import { BucketForm, DropButton } from '../parts/bucket-form.tsx'
import { Trend } from '../parts/busiest.tsx'
import { Card, Empty } from '../parts/card.tsx'
import { KeyChoice } from '../parts/key-choice.tsx'
import { KeyList } from '../parts/key-list.tsx'
import { KeyView } from '../parts/key-view.tsx'
import { Badge, PollNote } from '../parts/notes.tsx'
import { type SortedColumn, SortedTable } from '../parts/table.tsx'
import { usePoll } from '../polling.ts'
import { useRights } from '../rights.ts'
import { go, hashOf, hashOfKey, type Route } from '../route.ts'
import { bucketFiguresPath, bucketListPath, surveyTimeoutMs } from '../store.ts'

const listEveryMs = 5_000
/** Hosts count at most this often. */
const figuresEveryMs = 10_000

/** The list of buckets, the keys or properties of one bucket, or one key. */
export function DataPage({ route: { query } }: { readonly route: Route }) {
  const rights = useRights()
  const poll = usePoll<BucketList>(bucketListPath, { everyMs: listEveryMs })
  const bucket = query.get('bucket') ?? ''
  const isForm = query.get('view') === 'properties' && mayOperate(rights)
  if (poll.value === undefined || rights === undefined)
    return (
      <>
        <h1>Data</h1>
        <PollNote poll={poll} what="the buckets" />
      </>
    )
  const { buckets, defaults } = poll.value
  if (bucket === '' && !isForm)
    return (
      <>
        <ListHeading />
        <Buckets known={buckets} />
      </>
    )
  const listed = buckets.find(each => each.bucket === bucket) ?? { bucket, properties: defaults, own: [] }
  const prefixes = readablePrefixes(rights, bucket)
  const prefix = query.get('prefix') ?? prefixes[0] ?? ''
  const keys = linkedKeys(query)
  const [key = ''] = keys
  return (
    <>
      <Heading listed={listed} isInside={isForm || key !== ''} />
      {isForm ? (
        <BucketForm key={bucket} listed={listed} list={poll.value} />
      ) : prefixes.length === 0 ? (
        <Empty title="You may not read the keys of this bucket.">Ask an admin for a grant.</Empty>
      ) : keys.length > 1 ? (
        <KeyChoice key={`${bucket} ${key}`} bucket={bucket} keys={keys} rights={rights} />
      ) : (
        <>
          <SearchForm key={`${bucket} ${prefix} ${key}`} bucket={bucket} text={key === '' ? prefix : (keyText(key) ?? '')} />
          {prefixes[0] !== '' && <Prefixes bucket={bucket} prefixes={prefixes} />}
          {key === '' ? (
            <KeyList key={`keys ${bucket} ${prefix}`} bucket={bucket} prefix={prefix} hasJobs={listed.properties.jobs === 'on'} />
          ) : (
            <KeyView
              key={`key ${bucket} ${key}`}
              bucket={bucket}
              name={key}
              type={typeOf(listed)}
              hasJobs={listed.properties.jobs === 'on'}
            />
          )}
        </>
      )}
    </>
  )
}

const typeOf = ({ properties }: ListedBucket) => properties.type ?? 'plain'
const ttlText = ({ properties: { ttl } }: ListedBucket): string => (ttl === 0 ? '' : durationText(ttl * 1_000))

function Heading({ listed, isInside }: { readonly listed: ListedBucket; readonly isInside: boolean }) {
  const rights = useRights()
  const { bucket, properties } = listed
  const name = oneLine(bucket, 64)
  const replicas = useContext(IsEmbedded) ? 1 : properties.n
  const facts = [counted(replicas, 'replica'), ...(properties.ttl === 0 ? [] : [`values expire after ${ttlText(listed)}`])]
  return (
    <div class="heading">
      <h1 class="path">
        <a href={hashOf('data')}>Buckets</a> /{' '}
        {bucket === '' ? 'New bucket' : isInside ? <a href={hashOf('data', { bucket })}>{name}</a> : name}
        {bucket !== '' && (
          <small>
            <span class="type">{typeOf(listed)}</span> {facts.join(', ')} <Resizing listed={listed} />
          </small>
        )}
      </h1>
      {!isInside && mayOperate(rights) && (
        <span class="actions">
          <button type="button" onClick={() => go(hashOf('data', { bucket, view: 'properties' }))}>
            Properties
          </button>
          {mayUse(rights, 'writes', bucket, '') && <DropButton key={bucket} bucket={bucket} />}
        </span>
      )}
    </div>
  )
}

function Resizing({ listed: { properties } }: { readonly listed: ListedBucket }) {
  return properties.resizing === undefined ? null : <Badge level="warn">changing from {properties.resizing.from[0]}</Badge>
}

const columns: readonly SortedColumn<ListedBucket>[] = [
  {
    heading: 'Bucket',
    by: ({ bucket }) => bucket,
    cell: row => (
      <>
        <a href={hashOf('data', { bucket: row.bucket })}>{oneLine(row.bucket, 64)}</a>
        <small class="slim">{typeOf(row)}</small>
      </>
    )
  },
  { heading: 'Type', kind: 'wide', by: typeOf, cell: row => <span class="type">{typeOf(row)}</span> },
  { heading: 'Keys', kind: 'number', by: ({ size }) => size?.keys ?? -1, cell: ({ size }) => (size ? grouped(size.keys) : '–') },
  {
    heading: 'Size',
    kind: 'number',
    by: ({ size }) => size?.bytes ?? -1,
    cell: ({ size }) => (size ? bytesText(size.bytes) : '–')
  },
  {
    heading: 'Requests',
    kind: 'wide number',
    by: ({ requests }) => requests?.minute ?? -1,
    cell: ({ requests }) => (requests ? minuteRateText(requests.minute) : '–')
  },
  {
    heading: 'Last hour',
    kind: 'wide',
    cell: ({ requests }) => requests && <Trend values={requests.per_minute} title="requests in each minute" />
  },
  {
    heading: 'Replicas',
    kind: 'wide number',
    by: ({ properties }) => properties.n,
    cell: row => (
      <>
        <Resizing listed={row} /> {row.properties.n}
      </>
    )
  },
  { heading: 'Time to live', kind: 'wide number', by: ({ properties }) => properties.ttl, cell: row => ttlText(row) || '–' }
]
/** An embedded store has one replica, whatever a bucket asks for. */
const embeddedColumns = columns.filter(({ heading }) => heading !== 'Replicas')

function ListHeading() {
  return (
    <div class="heading">
      <h1>Data</h1>
      {mayOperate(useRights()) && (
        <button type="button" class="primary" onClick={() => go(hashOf('data', { view: 'properties' }))}>
          New bucket
        </button>
      )}
    </div>
  )
}

function NoBuckets() {
  const lacksGrants = useRights()?.reads.length === 0
  return (
    <Empty title="There are no buckets yet.">
      {lacksGrants ? 'Ask an admin for a grant.' : <a href={hashOf('data', { bucket: 'default' })}>Store your first key</a>}
    </Empty>
  )
}

/** @param known the buckets without their figures, which take longer */
export function Buckets({ known = [] }: { readonly known?: readonly ListedBucket[] }) {
  const isEmbedded = useContext(IsEmbedded)
  const rights = useRights()
  const figures = usePoll<BucketList>(bucketFiguresPath, { everyMs: figuresEveryMs, timeoutMs: surveyTimeoutMs })
  const [typed, setTyped] = useState('')
  const text = typed.trim()
  const all = new Map(figures.value?.buckets.map(row => [row.bucket, row]))
  for (const row of known) all.set(row.bucket, { ...all.get(row.bucket), ...row })
  const rows = [...all.keys()].sort().flatMap(name => (name.toLowerCase().includes(text.toLowerCase()) ? [all.get(name)!] : []))
  const coverage = figures.value?.coverage ?? 1
  const open = (event: Event): void => {
    event.preventDefault()
    go(hashOf('data', { bucket: rows.length === 1 ? rows[0]!.bucket : text }))
  }
  return (
    <Card
      title="Buckets"
      actions={
        <form onSubmit={open}>
          <input
            type="search"
            aria-label="Find a bucket"
            placeholder="Find a bucket"
            autocapitalize="off"
            value={typed}
            onInput={event => setTyped(event.currentTarget.value)}
          />
        </form>
      }
    >
      {rows.length > 0 ? (
        <SortedTable
          columns={isEmbedded ? embeddedColumns : columns}
          rows={rows}
          keyOf={({ bucket }) => bucket}
          noun="bucket"
          first={25}
        />
      ) : text !== '' ? (
        <Empty source={figures} title="No bucket name contains this text.">
          Press Enter to open it anyway: a bucket is created when its first key is stored.
        </Empty>
      ) : (
        figures.value !== undefined && figures.failure === undefined && coverage === 1 && <NoBuckets />
      )}
      <div class="footnote">
        <PollNote poll={figures} what="keys and sizes" />
        {coverage < 1 && (
          <p>
            <Badge level="warn">incomplete</Badge> Only {Math.floor(100 * coverage)} % of the partitions were counted.
          </p>
        )}
        {rows.length > 0 && (
          <small>
            {!isEmbedded && 'Sizes are for a single replica. '}Requests are counted for the busiest buckets.
            {!mayOperate(rights) && ' To see a bucket’s statistics, you need a grant for the whole bucket.'}
          </small>
        )}
      </div>
    </Card>
  )
}

function Prefixes({ bucket, prefixes }: { readonly bucket: string; readonly prefixes: readonly string[] }) {
  return (
    <p class="actions muted">
      You may read the keys that begin with
      {prefixes.map(prefix => (
        <a key={prefix} class="key" href={hashOf('data', { bucket, prefix })}>
          {oneLine(prefix)}
        </a>
      ))}
    </p>
  )
}

function SearchForm({ bucket, text }: { readonly bucket: string; readonly text: string }) {
  const [wanted, setWanted] = useState(text)
  const list = (event: Event): void => {
    event.preventDefault()
    go(hashOf('data', { bucket, prefix: wanted }))
  }
  return (
    <form class="controls fields" onSubmit={list}>
      <label>
        Key or prefix
        <input value={wanted} autocapitalize="off" spellcheck={false} onInput={event => setWanted(event.currentTarget.value)} />
      </label>
      <button>List keys</button>
      <button type="button" disabled={wanted === ''} onClick={() => go(hashOfKey(bucket, encodedKey(wanted)))}>
        Open this key
      </button>
    </form>
  )
}
