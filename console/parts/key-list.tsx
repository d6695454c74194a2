import { useState } from 'preact/hooks'
import { bytesText } from '../../api/wording.ts'
import { valuePreview } from '../model/key-jobs.ts'
import { encodedKey, shownKey } from '../model/key-name.ts'
import { mayUse } from '../model/rights.ts'
import { previewText } from '../model/stored-value.ts'
import { counted, durationText, oneLine } from '../model/text.ts'
import { refresh, usePoll } from '../polling.ts'
import { useRights } from '../rights.ts'
import { hashOfKey } from '../route.ts'
import { clearKeys, keysPath, keysPerPage, type KeysShown, type ListedKey, surveyTimeoutMs } from '../store.ts'
import { WipeButton } from './bucket-form.tsx'
import { Card, Empty } from './card.tsx'
import { Badge, PollNote } from './notes.tsx'
import { type SortedColumn, SortedTable } from './table.tsx'

/** A page reads some records of every partition. */
const everyMs = 30_000

interface KeyListProps {
  readonly bucket: string
  readonly prefix: string
  readonly hasJobs: boolean
}

/** The keys of a bucket, page by page. Each page replaces the one before, so that long lists stay fast. */
export function KeyList({ bucket, prefix, hasJobs }: KeyListProps) {
  const rights = useRights()
  const [cursors, setCursors] = useState<readonly string[]>([])
  const [deleted, setDeleted] = useState<number | undefined>()
  const path = keysPath(bucket, encodedKey(prefix), cursors.at(-1) ?? '')
  const poll = usePoll<KeysShown>(path, { everyMs, timeoutMs: surveyTimeoutMs })
  const { pairs = [], cursor: next = null, coverage = 1 } = poll.value ?? {}
  const which = prefix === '' ? '' : ` that begin with ${oneLine(prefix, 60)}`
  const mayWrite = mayUse(rights, 'writes', bucket, prefix)
  const progress = deleted !== undefined && <p role="status">Deleted {counted(deleted, 'key')}.</p>
  const clear = async (): Promise<void> => {
    await clearKeys(bucket, encodedKey(prefix), setDeleted).finally(() => refresh(path))
    setCursors([])
  }
  const actions = (
    <span class="actions">
      <button type="button" class="link" onClick={() => refresh(path)}>
        Refresh
      </button>
      {mayWrite && (
        <WipeButton label={prefix === '' ? 'Clear the bucket' : 'Clear these keys'} bucket={bucket} act={clear}>
          <p>
            This deletes <strong>all keys{which}</strong> in {oneLine(bucket, 64)}, not only those on this page.
          </p>
          {progress}
        </WipeButton>
      )}
    </span>
  )
  return (
    <Card title={`Keys${which}`} actions={actions}>
      {progress}
      <PollNote poll={poll} what="the keys" />
      {coverage < 1 && (
        <p>
          <Badge level="warn">incomplete</Badge> {Math.ceil(100 * (1 - coverage))} % of the partitions did not answer, so keys are
          missing.
        </p>
      )}
      {pairs.length > 0 && (
        <SortedTable columns={columnsOf(bucket, hasJobs)} rows={pairs} keyOf={({ key }) => key} noun="key" first={keysPerPage} />
      )}
      {poll.value !== undefined && pairs.length === 0 && coverage === 1 && (
        <Empty
          source={poll}
          title={next === null && cursors.length === 0 ? `There are no keys${which}.` : 'This page has no keys.'}
        >
          {mayWrite && 'To store one, type it above and choose Open this key.'}
        </Empty>
      )}
      {(next !== null || cursors.length > 0) && (
        <p class="buttons">
          <button type="button" disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
            Previous keys
          </button>
          <button type="button" disabled={next === null} onClick={() => setCursors([...cursors, next!])}>
            Next keys
          </button>
        </p>
      )}
    </Card>
  )
}

function columnsOf(bucket: string, hasJobs: boolean): readonly SortedColumn<ListedKey>[] {
  const ttlOf = (row: ListedKey): number | null => ('detail' in row ? null : row.ttl)
  return [
    {
      heading: 'Key',
      by: ({ key }) => shownKey(key),
      cell: row => (
        <>
          <a class="key" href={hashOfKey(bucket, row.key)}>
            {shownKey(row.key)}
          </a>{' '}
          {'detail' in row ? (
            <Badge level="bad">unreadable</Badge>
          ) : (
            row.siblings > 1 && <Badge level="warn">{row.siblings} values</Badge>
          )}
          <span class="slim">{preview(row, hasJobs)}</span>
        </>
      )
    },
    { heading: 'Value', kind: 'wide', cell: row => preview(row, hasJobs) },
    {
      heading: 'Size',
      kind: 'number',
      by: row => ('detail' in row ? -1 : row.bytes),
      cell: row => ('detail' in row ? '–' : bytesText(row.bytes))
    },
    {
      heading: 'Expires in',
      kind: 'number',
      by: row => ttlOf(row) ?? Number.MAX_SAFE_INTEGER,
      cell: row => (ttlOf(row) === null ? '–' : durationText(ttlOf(row)! * 1_000))
    }
  ]
}

function preview(row: ListedKey, hasJobs: boolean) {
  const stored = 'detail' in row ? undefined : previewText(row)
  const text = hasJobs && stored !== undefined ? valuePreview(stored) : stored
  const otherwise = 'detail' in row ? row.detail : text === stored ? row.content_type || 'bytes' : 'a value with jobs'
  return <span class="preview">{text === undefined ? <i>{oneLine(otherwise)}</i> : oneLine(text)}</span>
}
