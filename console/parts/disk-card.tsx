import { useState } from 'preact/hooks'
import { bytesText } from '../../api/wording.ts'
import { partsMemoryBytes } from '../../model/table-parts.ts'
import type { CompactionShown } from '../../ops/admin.ts'
import type { HostShown } from '../../ops/cluster/cluster.ts'
import { type DiskUse, forecastWords } from '../model/host-figures.ts'
import { oneLine } from '../model/text.ts'
import { usePoll } from '../polling.ts'
import { post } from '../requests.ts'
import { Card } from './card.tsx'
import { ConfirmButton } from './confirm-button.tsx'
import { DiskBar, diskShares, ShareText } from './figure-table.tsx'
import { useHostColour } from './host-name.tsx'
import { Failure } from './notes.tsx'

/** What the disk of one host holds, when it will be full, and a button to compact the host's table. */
export function DiskCard({ host, disk }: { readonly host: HostShown; readonly disk: DiskUse | undefined }) {
  const path = `api/v1/compact?host=${encodeURIComponent(host.name)}`
  const { data_saved_bytes: saved = 0, table_parts: parts, dividing_share: dividing } = host
  const colour = useHostColour()(host.name)
  const [begun, setBegun] = useState<CompactionShown | undefined>()
  const polled = usePoll<CompactionShown>(begun && path)
  // The poll may still hold an earlier compaction.
  const compaction = polled.value?.began_ms === begun?.began_ms ? polled.value : begun
  const compact = (
    <ConfirmButton label="Compact" act={async () => setBegun(await post<CompactionShown>(path))}>
      <p>
        {oneLine(host.name, 64)} copies its table while it continues to serve requests, and releases the space left by deleted
        values
        {host.data_free_bytes === undefined ? '' : `: about ${bytesText(host.data_free_bytes)}`}. Its disk needs enough free space
        for a copy
        {parts === undefined ? '' : ' of one part at a time'}.
      </p>
    </ConfirmButton>
  )
  return (
    <Card title="Disk" actions={compact}>
      {disk === undefined ? (
        <p class="muted">It has not reported its disk usage yet.</p>
      ) : (
        <>
          <DiskBar disk={disk} />
          <dl class="disk-shares" style={{ '--host': `var(${colour})` }}>
            {diskShares.map(([term, shareOf]) => (
              <div key={term}>
                <dt>{term}</dt>
                <dd>
                  <ShareText share={shareOf(disk)} />
                </dd>
              </div>
            ))}
          </dl>
          <p>{forecastWords(disk)}</p>
        </>
      )}
      {saved > 0 && <p>Compression saves {bytesText(saved)} of its records.</p>}
      {parts !== undefined && (
        <p>
          Its table is divided into {parts} files, which shrink automatically. They use up to {bytesText(partsMemoryBytes(parts))}{' '}
          of memory.
        </p>
      )}
      {dividing !== undefined && <p role="status">Its table is being divided: {Math.floor(100 * dividing)} % done.</p>}
      <Failure text={polled.failure && `Can’t read the progress of the compaction: ${polled.failure}.`} />
      {compaction !== undefined && <p role="status">{compactionWords(compaction)}</p>}
    </Card>
  )
}

function compactionWords({ state, done_share: share, bytes_before: before, bytes_after: after, error }: CompactionShown): string {
  if (state === 'running') return `Compacting: ${Math.floor(100 * share)} % done.`
  return after === null
    ? `The compaction failed: ${oneLine(error, 400)}`
    : `Compacted: ${bytesText(before)} before, ${bytesText(after)} after.`
}
