import { bytesText } from '../../api/wording.ts'
import type { ClusterShown, HostShown } from '../../ops/cluster/cluster.ts'
import type { Explanation, ReplicaExplained } from '../../ops/keys/explain.ts'
import { durationText, oneLine } from '../model/text.ts'
import { clusterPath } from '../paths.ts'
import { usePoll } from '../polling.ts'
import { Card } from './card.tsx'
import { HostName } from './host-name.tsx'
import { Badge, PollNote } from './notes.tsx'
import { Table } from './table.tsx'

const everyMs = 5_000
const hintsShown = 20

/**
 * What each replica holds for a key, and whether the replicas agree.
 * @param hasSiblings false if the versions of a record are parts of one value, or votes
 */
export function ReplicaTable({ path, hasSiblings }: { readonly path: string; readonly hasSiblings: boolean }) {
  const explained = usePoll<Explanation>(path, { everyMs })
  const hosts = usePoll<ClusterShown>(clusterPath).value?.hosts ?? []
  const { value } = explained
  return (
    <Card title="Replicas">
      <PollNote poll={explained} what="the replicas" />
      {value !== undefined && (
        <>
          <p>{verdictOf(value)}</p>
          <Table columns={['Host', 'Holds', ['Size', 'number'], ['Versions', 'wide'], ['Digest', 'wide']]}>
            {value.preference.map(replica => (
              <tr key={replica.host}>
                <th scope="row">
                  <HostName name={replica.host} />
                </th>
                <td>
                  <Holding replica={hasSiblings ? replica : { ...replica, siblings: 1 }} agree={value.agree} />
                </td>
                <td class="number">{replica.found ? bytesText(replica.bytes) : ''}</td>
                <td class="wide">
                  {oneLine(replica.dots.map(([vnode, count]) => `${writerOf(vnode, hosts)} #${count}`).join(', '))}
                </td>
                <td class="wide">{oneLine(replica.digest, 32)}</td>
              </tr>
            ))}
          </Table>
          {value.hints.slice(0, hintsShown).map(({ target, keeper, age_ms: ageMs }, index) => (
            <p key={index}>
              {oneLine(keeper, 64)} has held a hint for {oneLine(target, 64)} for {durationText(ageMs)}, and will deliver it once
              that host is up.
            </p>
          ))}
        </>
      )}
    </Card>
  )
}

function verdictOf({ agree, preference, partition, tombstone_waits: waits }: Explanation): string {
  const silent = preference.filter(({ reached }) => !reached).length
  const some = silent === 0 ? 'All replicas' : 'The replicas that answered'
  const deleted =
    waits === null ? '' : ` The key was deleted; its tombstone stays for a while${waits === '' ? '' : `: ${waits}`}.`
  const verdict = agree ? `${some} agree.` : 'The replicas differ. Reading the key repairs them: choose Refresh.'
  const text = silent === preference.length ? 'No replica answered.' : verdict
  return `${text} The key is in partition ${partition}.${deleted}`
}

function Holding({ replica, agree }: { readonly replica: ReplicaExplained; readonly agree: boolean }) {
  const { reached, found, tombstone, siblings, state } = replica
  if (!reached) return <Badge level="bad">{state === 'up' ? 'no answer' : `${state}, no answer`}</Badge>
  if (tombstone) return <Badge level="none">deleted</Badge>
  if (replica.expired) return <Badge level="none">expired</Badge>
  if (!found) return <Badge level={agree ? 'none' : 'warn'}>nothing</Badge>
  return <Badge level={siblings > 1 ? 'warn' : 'good'}>{siblings > 1 ? `${siblings} values` : 'the value'}</Badge>
}

/** Names the host of a vnode, which is given as `UID.PARTITION.EPOCH`. */
function writerOf(vnode: string, hosts: readonly HostShown[]): string {
  const [uid = ''] = vnode.split('.')
  return oneLine(hosts.find(host => String(host.uid) === uid)?.name ?? `a former host (${uid})`, 64)
}
