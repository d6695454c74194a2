import { useMemo } from 'preact/hooks'
import { matesShown, matesText } from '../../ops/cluster/mates-text.ts'
import { type Owners, sharingOf } from '../model/ring-layout.ts'
import { visible } from '../model/text.ts'
import { useFirstOf } from './table.tsx'

const initialLines = 4

/** Says which hosts share data. @param chosen if set, only the line of this host is shown */
export function MatesView({ owners, chosen }: { readonly owners: Owners; readonly chosen?: string | undefined }) {
  const all = useMemo(() => sharingOf(owners), [owners])
  const lines = all.filter(({ hosts }) => chosen === undefined || hosts.includes(chosen))
  const [shown, more] = useFirstOf(lines, initialLines, 'line')
  if (lines.length === 0) return null
  return (
    <div class="ring-mates" role="group" aria-label="Hosts that share data">
      {shown.map(({ hosts, others }) => (
        <p key={hosts[0]}>
          <strong>{visible(matesText(matesShown(hosts)))}</strong>{' '}
          {others.length === 0 ? 'share data with each other.' : `shares data with ${visible(matesText(matesShown(others)))}.`}
        </p>
      ))}
      {more}
    </div>
  )
}
