import { useContext, useState } from 'preact/hooks'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { effectOfRemoval, effectOfReset, effectOfSkip, groupText, stateOfGroup } from '../../ops/groups/group-words.ts'
import type { FailingKeyShown, GroupShown, GroupsShown } from '../../ops/groups/groups.ts'
import type { LockShown, LocksShown } from '../../ops/locks/locks.ts'
import { IsEmbedded } from '../embedded.ts'
import { pauseConcerns } from '../model/attention.ts'
import { encodedKeyOf, shownKey } from '../model/key-name.ts'
import { mayOperate, mayUse } from '../model/rights.ts'
import { counted, durationText, oneLine } from '../model/text.ts'
import { Card, Empty } from '../parts/card.tsx'
import { Concerns } from '../parts/concerns.tsx'
import { ConfirmButton } from '../parts/confirm-button.tsx'
import { KeyLink } from '../parts/key-link.tsx'
import { Badge, PollNote } from '../parts/notes.tsx'
import { type SortedColumn, SortedTable } from '../parts/table.tsx'
import { clusterPath } from '../paths.ts'
import { refresh, usePoll } from '../polling.ts'
import { ask } from '../requests.ts'
import { useRights } from '../rights.ts'

const groupsPath = 'api/v1/groups'
const timeoutMs = 15_000
/** Both lists query every host. */
const polling = { everyMs: 15_000, timeoutMs }

const groupColumns: readonly SortedColumn<GroupShown>[] = [
  {
    heading: 'Group',
    by: groupText,
    cell: group => (
      <>
        <GroupName group={group} /> <State group={group} />
      </>
    )
  },
  { heading: 'Consumers', kind: 'wide number', by: ({ consumers }) => consumers, cell: ({ consumers }) => consumers },
  { heading: 'Behind', kind: 'number', by: ({ behind }) => behind, cell: ({ behind }) => counted(behind, 'key') },
  {
    heading: 'Oldest',
    kind: 'wide number',
    by: group => group.behind_ms,
    cell: group => group.behind > 0 && durationText(group.behind_ms)
  }
]
const hostColumn: SortedColumn<GroupShown> = {
  heading: 'Host',
  kind: 'wide',
  by: ({ host }) => host ?? '',
  cell: ({ host }) => host
}
const actionColumn: SortedColumn<GroupShown> = { heading: 'Actions', cell: group => <Actions group={group} /> }

interface FailingRow extends FailingKeyShown {
  readonly group: GroupShown
  /** The key in base64url. */
  readonly encoded: string
}

const failingColumns: readonly SortedColumn<FailingRow>[] = [
  {
    heading: 'Key',
    by: ({ encoded }) => shownKey(encoded),
    cell: ({ group, encoded }) => <KeyLink bucket={group.bucket} encoded={encoded} />
  },
  { heading: 'Group', by: ({ group }) => groupText(group), cell: ({ group }) => <GroupName group={group} /> },
  { heading: 'Attempts', kind: 'wide number', by: ({ attempts }) => attempts, cell: ({ attempts }) => attempts },
  { heading: 'Failing for', kind: 'wide number', by: row => row.age_ms, cell: row => durationText(row.age_ms) }
]
const skipColumn: SortedColumn<FailingRow> = { heading: 'Actions', cell: row => <Skip row={row} /> }

const lockColumns: readonly SortedColumn<LockShown>[] = [
  {
    heading: 'Lock',
    by: ({ name }) => name,
    cell: ({ name, holder, fence }) => (
      <>
        <code>{oneLine(name)}</code>
        {fence !== undefined && <small class="slim">fence {fence}</small>}
        {holder !== null && <small class="slim">{oneLine(holder)}</small>}
      </>
    )
  },
  {
    heading: 'Holder',
    kind: 'wide',
    by: ({ holder }) => holder ?? '',
    cell: ({ holder }) => (holder === null ? <span class="muted">needs a grant</span> : <code>{oneLine(holder)}</code>)
  },
  { heading: 'Fence', kind: 'wide number', by: ({ fence }) => fence ?? -1, cell: ({ fence }) => fence ?? '–' },
  {
    heading: 'Age',
    kind: 'number',
    by: lock => lock.age_ms ?? -1,
    cell: ({ age_ms: ms }) => (ms === undefined ? '–' : durationText(ms))
  },
  { heading: 'Expires in', kind: 'number', by: lock => lock.expires_in_ms, cell: lock => durationText(lock.expires_in_ms) }
]

export function GroupsPage() {
  const cluster = usePoll<ClusterShown>(clusterPath).value
  return (
    <>
      <h1>Groups and locks</h1>
      {cluster && <Concerns concerns={pauseConcerns(cluster)} />}
      <Groups />
      <Locks />
    </>
  )
}

export function Groups() {
  const poll = usePoll<GroupsShown>(groupsPath, polling)
  const columns = [
    ...groupColumns,
    ...(useContext(IsEmbedded) ? [] : [hostColumn]),
    ...(mayOperate(useRights()) ? [actionColumn] : [])
  ]
  const groups = poll.value?.groups.toSorted((one, other) => Number(isLagging(other)) - Number(isLagging(one)))
  return (
    <>
      <Card title="Consumer groups">
        <PollNote poll={poll} what="the groups" />
        {groups?.length === 0 ? (
          <Empty source={poll} title="There are no groups to show.">
            A group appears when its first consumer asks for changes.
          </Empty>
        ) : (
          groups && <SortedTable columns={columns} rows={groups} keyOf={groupText} noun="group" first={25} />
        )}
      </Card>
      <FailingKeys groups={groups ?? []} />
    </>
  )
}

function isLagging(group: GroupShown): boolean {
  const state = stateOfGroup(group)
  return state === 'no consumers' ? group.behind > 0 : state !== 'keeps up'
}

function FailingKeys({ groups }: { readonly groups: readonly GroupShown[] }) {
  const rights = useRights()
  const mayReadAll = groups.every(({ bucket, prefix }) => mayUse(rights, 'reads', bucket, prefix))
  const columns = mayOperate(rights) ? [...failingColumns, skipColumn] : failingColumns
  const rows = groups.flatMap(group => (group.failing ?? []).map(each => ({ group, encoded: encodedKeyOf(each), ...each })))
  const count = groups.reduce((sum, { failing_count: keys = 0 }) => sum + keys, 0)
  if (count === 0) return null
  return (
    <Card title="Failing keys">
      <p class="muted">
        A consumer started processing these changes but did not confirm them. They will be redelivered, and do not block other
        keys.
      </p>
      {rows.length > 0 && (
        <SortedTable
          columns={columns}
          rows={rows}
          keyOf={row => `${row.encoded} ${groupText(row.group)}`}
          noun="key"
          first={25}
        />
      )}
      {count > rows.length && (
        <p class="muted">
          Not shown: {counted(count - rows.length, 'key')}. The list shows the oldest keys of each group
          {!mayReadAll && ' that your grants cover'}.
        </p>
      )}
    </Card>
  )
}

function Skip({ row: { group, encoded } }: { readonly row: FailingRow }) {
  const { bucket, prefix } = group
  if (!mayUse(useRights(), 'reads', bucket, prefix)) return <span class="muted">needs a grant</span>
  return (
    <div class="row-actions">
      <ConfirmButton
        isDanger
        label="Skip"
        title="Skip this change?"
        act={() => change(group, 'POST', '/skip', { key_base64: encoded })}
      >
        <p>
          The group <GroupName group={group} /> will skip the failing change to <code>{shownKey(encoded)}</code>.
        </p>
        <p>{effectOfSkip}</p>
      </ConfirmButton>
    </div>
  )
}

async function change(
  { bucket, group, prefix }: GroupShown,
  method: 'POST' | 'DELETE',
  rest: string,
  query: Readonly<Record<string, string>> = {}
): Promise<void> {
  await ask(`api/v1/buckets/${bucket}/groups/${group}${rest}?${new URLSearchParams({ prefix, ...query })}`, { method, timeoutMs })
  refresh(groupsPath)
}

function GroupName({ group: { group, bucket, prefix } }: { readonly group: GroupShown }) {
  return (
    <>
      <code>{oneLine(group)}</code> of <code>{oneLine(prefix === '' ? bucket : `${bucket}:${prefix}`)}</code>
    </>
  )
}

function State({ group }: { readonly group: GroupShown }) {
  return <Badge level={isLagging(group) ? 'warn' : group.consumers > 0 ? 'good' : 'none'}>{stateOfGroup(group)}</Badge>
}

function Actions({ group }: { readonly group: GroupShown }) {
  const { bucket, prefix, consumers } = group
  const [to, setTo] = useState('first')
  if (!mayUse(useRights(), 'reads', bucket, prefix)) return <span class="muted">needs a grant</span>
  const name = oneLine(groupText(group))
  return (
    <div class="row-actions">
      <ConfirmButton label="Reset" title={`Reset ${name}?`} act={() => change(group, 'POST', '/reset', { to })}>
        <label>
          Continue from
          <select value={to} onChange={event => setTo(event.currentTarget.value)}>
            <option value="first">the first key</option>
            <option value="gap">the first key, after a gap</option>
            <option value="now">now</option>
          </select>
        </label>
        <p class={to === 'now' ? 'failure' : ''}>{effectOfReset(to)}</p>
      </ConfirmButton>
      {consumers === 0 && stateOfGroup(group) !== 'failing' && (
        <ConfirmButton isDanger label="Remove" title={`Remove ${name}?`} act={() => change(group, 'DELETE', '')}>
          <p>{effectOfRemoval}</p>
        </ConfirmButton>
      )}
    </div>
  )
}

function Locks() {
  const [prefix, setPrefix] = useState('')
  /** The cursors that led to this page. */
  const [cursors, setCursors] = useState<readonly string[]>([])
  const query = new URLSearchParams({ prefix, ...(cursors.length > 0 && { cursor: cursors.at(-1)! }) })
  const poll = usePoll<LocksShown>(`api/v1/locks?${query}`, polling)
  const { locks, cursor } = poll.value ?? {}
  const search = (
    <input
      aria-label="Prefix of the locks"
      placeholder="Prefix, then Enter"
      onChange={event => {
        setPrefix(event.currentTarget.value)
        setCursors([])
      }}
    />
  )
  return (
    <Card title="Held locks" actions={search}>
      <PollNote poll={poll} what="the locks" />
      {locks?.length === 0 ? (
        <Empty source={poll} title="There are no locks to show.">
          A lock appears here while a client holds it.
        </Empty>
      ) : (
        locks && <SortedTable columns={lockColumns} rows={locks} keyOf={({ name }) => name} noun="lock" first={25} />
      )}
      {(cursors.length > 0 || cursor !== undefined) && (
        <p class="actions">
          <button type="button" disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
            Previous page
          </button>
          <button type="button" disabled={cursor === undefined} onClick={() => setCursors([...cursors, cursor!])}>
            Next page
          </button>
        </p>
      )}
      {locks !== undefined && locks.length > 0 && (
        <div class="footnote">
          <small>
            A lock that is renewed by plain HTTP or NATS requests, or by a client of an earlier release, may show the fence and
            age of its latest renewal.
          </small>
        </div>
      )}
    </Card>
  )
}
