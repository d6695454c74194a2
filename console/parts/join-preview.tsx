import { useState } from 'preact/hooks'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { joinEstimate, joinWords, zonesIn } from '../model/plan-words.ts'
import { counted, grouped } from '../model/text.ts'
import { Card } from './card.tsx'
import { NameOptions } from './name-options.tsx'
import { useRing } from './ring-view.tsx'

const weightMax = 1_000
/** No zone has this name. */
const newZone = ''

/** Previews what a new host would take over, before that host exists. */
export function JoinPreview({ cluster }: { readonly cluster: ClusterShown }) {
  const ring = useRing(cluster).value
  const [dc, setDc] = useState(cluster.datacenters[0] ?? '')
  const [weight, setWeight] = useState('1')
  const [chosenZone, setZone] = useState<string | undefined>()
  if (ring === undefined) return null
  const zones = zonesIn(cluster.hosts, dc)
  const zone = [...zones, newZone].find(each => each === chosenZone) ?? zones[0] ?? newZone
  const amount = Number(weight)
  const estimate = amount > 0 && amount <= weightMax ? joinEstimate(cluster.hosts, { dc, zone, weight: amount }, ring) : undefined
  return (
    <Card title="What a new host would take over">
      <div class="controls">
        {cluster.datacenters.length > 1 && (
          <label>
            Datacenter
            <select value={dc} onChange={event => setDc(event.currentTarget.value)}>
              <NameOptions names={cluster.datacenters} />
            </select>
          </label>
        )}
        <label>
          Its zone
          <select value={zone} onChange={event => setZone(event.currentTarget.value)}>
            <NameOptions names={zones.toSorted()} />
            <option value={newZone}>A new zone</option>
          </select>
        </label>
        <label>
          Its weight
          <input
            type="number"
            min="0.1"
            max={weightMax}
            step="any"
            value={weight}
            onInput={event => setWeight(event.currentTarget.value)}
          />
        </label>
      </div>
      {estimate !== undefined && (
        <p>
          About <strong>{counted(estimate.replicas, 'replica')}</strong> of {grouped(estimate.total)} would move to it:{' '}
          {Math.round((100 * estimate.replicas) / estimate.total)} % of the data.
        </p>
      )}
      <p class="muted">
        {joinWords(cluster, dc)} If you start the new host with <code>--newcomers wait</code>, you can stage its join above. This
        page then shows the amount of data and the expected time before anything moves.
      </p>
    </Card>
  )
}
