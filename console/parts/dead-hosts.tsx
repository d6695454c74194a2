import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { counted, oneLine } from '../model/text.ts'
import { clusterPath } from '../paths.ts'
import { refresh } from '../polling.ts'
import { post } from '../requests.ts'
import { ConfirmButton } from './confirm-button.tsx'

/** Offers to remove hosts that are down, for when there is no new host to replace them. */
export function DeadHosts({ cluster }: { readonly cluster: ClusterShown }) {
  const down = cluster.hosts.filter(({ state }) => state === 'down')
  if (down.length === 0) return null
  return (
    <section aria-labelledby="dead">
      <h2 id="dead">Hosts that are down</h2>
      <p>If a host returns, it catches up by itself. Remove it only if it is gone for good and no new host replaces it.</p>
      <div class="buttons">
        {down.map(({ name, uid, partitions }) => (
          <ConfirmButton
            key={uid}
            label={`Remove ${oneLine(name, 64)}`}
            act={async () => {
              await post(`api/v1/hosts/${encodeURIComponent(name)}/removal`)
              refresh(clusterPath)
            }}
          >
            <p>
              The other hosts take over its {counted(partitions, 'replica')} of partitions, and copy the data from each other. It
              must not come back with its old data.
            </p>
          </ConfirmButton>
        ))}
      </div>
    </section>
  )
}
