import { useContext, useEffect, useRef, useState } from 'preact/hooks'
import { bytesText } from '../../api/wording.ts'
import type { ClusterShown, PlaceShown, RingShown } from '../../ops/cluster/cluster.ts'
import { placementText } from '../../ops/cluster/mates-text.ts'
import type { MovesShown } from '../../ops/plans/moves.ts'
import { encodedKey } from '../model/key-name.ts'
import { moveNotes, moveWaits } from '../model/plan-words.ts'
import { firstPlace, mayUse } from '../model/rights.ts'
import { movesText, reachableHosts, ringFacts } from '../model/ring-layout.ts'
import { oneLine } from '../model/text.ts'
import { ringPath } from '../paths.ts'
import { type Polled, refresh, usePoll } from '../polling.ts'
import { useRights } from '../rights.ts'
import { hashOfKey } from '../route.ts'
import { Card } from './card.tsx'
import { HostName, HostNames, useHostColour } from './host-name.tsx'
import { MatesView } from './mates-view.tsx'
import { Badge, Failure, PollNote, WithCode } from './notes.tsx'
import { Ring } from './ring.tsx'
import { useFirstOf } from './table.tsx'

const ringEveryMs = 60_000
const initialHosts = 12

/** The ring is large, so it is read rarely, and whenever the cluster has another epoch. */
export function useRing(cluster: ClusterShown): Polled<RingShown> {
  const ring = usePoll<RingShown>(ringPath, { everyMs: ringEveryMs })
  const epoch = useRef<string | undefined>(undefined)
  epoch.current = ring.value?.epoch
  useEffect(() => {
    if (epoch.current !== cluster.epoch) refresh(ringPath)
  }, [cluster])
  return ring
}

export function useMoves(): MovesShown {
  return usePoll<MovesShown>(`${ringPath}/moves`).value ?? { moves: [], bytes: 0 }
}

/** Nothing, unless replicas are moving or waiting to move. */
export function MoveProgress({ cluster, moving }: { readonly cluster: ClusterShown; readonly moving: MovesShown }) {
  const { moves, bytes } = moving
  return (
    <>
      {moveWaits(cluster, moving).map(text => (
        <p key={text}>
          <Badge level="warn">waiting</Badge> {text}
        </p>
      ))}
      {moveNotes(cluster, moving).map(text => (
        <p key={text}>
          <WithCode text={text} />
        </p>
      ))}
      {moves.length > 0 && (
        <p class="moving">
          <progress max={moves.length} value={moves.filter(({ copied }) => copied).length} aria-label="Moves" />
          {movesText(moves)}, {bytesText(bytes)} so far.
        </p>
      )}
    </>
  )
}

/** The ring of this host's datacenter, what it shows in words, and the place of a key. */
export function RingView({ cluster }: { readonly cluster: ClusterShown }) {
  const ring = useRing(cluster)
  const moving = useMoves()
  const [isByNumber, setByNumber] = useState(false)
  const [chosen, choose] = useState<string | undefined>()
  const lookup = useLookup()
  const owners = ring.value?.owners ?? []
  const reachable = reachableHosts(cluster)
  const hasHealedToTwo = cluster.health.reasons.some(({ code }) => code === 'healed_to_two')
  const drawn = new Set([...owners.flat(), ...moving.moves.map(({ host }) => host)])
  const highlighted = chosen !== undefined && drawn.has(chosen) ? chosen : undefined
  const dc = cluster.datacenters.length > 1 ? cluster.hosts.find(({ name }) => drawn.has(name))?.dc : undefined
  const order = (
    <div class="switch" role="group" aria-label="Order of partitions">
      {[false, true].map(each => (
        <button key={each} type="button" aria-pressed={each === isByNumber} onClick={() => setByNumber(each)}>
          {each ? 'By number' : 'By owner'}
        </button>
      ))}
    </div>
  )
  return (
    <Card title={dc === undefined ? 'Ring' : `Ring of ${oneLine(dc, 64)}`} actions={order}>
      <PollNote poll={ring} what="the ring" />
      {owners.length > 0 && (
        <div class="ring-view">
          <Ring
            label="Partitions and their owners"
            owners={owners}
            reachable={reachable}
            moves={moving.moves}
            isByNumber={isByNumber}
            chosen={highlighted}
            marked={lookup.place?.partition}
          />
          <div>
            <ul class="ring-facts">
              {ringFacts(owners, reachable, hasHealedToTwo).map(([level, text]) => (
                <li key={level} class={level}>
                  {text}
                </li>
              ))}
            </ul>
            <MoveProgress cluster={cluster} moving={moving} />
            <Legend members={cluster.hosts} hosts={drawn} reachable={reachable} chosen={chosen} choose={choose} />
            <p>Placement: {placementText(ring.value ?? {})}.</p>
            <MatesView owners={owners} chosen={highlighted} />
            <small>
              Each slice is a partition, and each band is one of its owners, with the first owner outermost.
              {[...drawn].some(name => !reachable.has(name)) &&
                ' Marks on the outside show partitions that are missing replicas.'}
              {moving.moves.length > 0 && ' Marks on the inside show new owners, and grow once the data is copied.'}
              {dc !== undefined && ' Other datacenters show their rings in their own consoles.'}
            </small>
            <KeyPlace lookup={lookup} reachable={reachable} />
          </div>
        </div>
      )}
    </Card>
  )
}

interface LegendProps {
  readonly members: ClusterShown['hosts']
  readonly hosts: ReadonlySet<string>
  readonly reachable: ReadonlySet<string>
  readonly chosen: string | undefined
  readonly choose: (host: string | undefined) => void
}

/** A button for each host, which makes its replicas stand out. Hosts that are away come first if there are many. */
function Legend({ hosts, members, reachable, chosen, choose }: LegendProps) {
  const colourOf = useHostColour()
  const names = [...new Set(useContext(HostNames))].filter(name => hosts.has(name))
  if (names.length > initialHosts) names.sort((one, other) => Number(reachable.has(one)) - Number(reachable.has(other)))
  const [shown, more] = useFirstOf(names, initialHosts, 'owner')
  return (
    <div class="ring-legend" role="group" aria-label="Highlight an owner">
      {shown.map(name => (
        <button
          key={name}
          type="button"
          class={reachable.has(name) ? 'host' : 'host away'}
          style={{ '--host': `var(${colourOf(name)})` }}
          aria-pressed={name === chosen}
          onClick={() => choose(name === chosen ? undefined : name)}
        >
          {oneLine(name, 64)}
          {!reachable.has(name) && ` is ${members.find(each => each.name === name)?.state ?? 'unavailable'}`}
        </button>
      ))}
      {more}
    </div>
  )
}

function useLookup() {
  const usual = firstPlace(useRights()).bucket
  const [typed, type] = useState({ bucket: '', key: '' })
  const bucket = typed.bucket.trim() === '' ? usual : typed.bucket.trim()
  const path = `api/v1/buckets/${encodeURIComponent(bucket)}/place?${new URLSearchParams({ key: typed.key })}`
  const { value, failure } = usePoll<PlaceShown>(typed.key === '' ? undefined : path)
  return { typed, type, bucket, failure, place: failure === undefined ? value : undefined }
}

interface KeyPlaceProps {
  readonly lookup: ReturnType<typeof useLookup>
  readonly reachable: ReadonlySet<string>
}

function KeyPlace({ lookup: { typed, type, bucket, failure, place }, reachable }: KeyPlaceProps) {
  const mayOpen = mayUse(useRights(), 'reads', bucket, typed.key)
  return (
    <div class="key-place" role="search" aria-label="Location of a key">
      <div class="controls">
        <label>
          Locate a key
          <input
            class="key"
            spellcheck={false}
            autocapitalize="none"
            value={typed.key}
            onInput={event => type({ ...typed, key: event.currentTarget.value })}
          />
        </label>
        <label>
          In bucket
          <input
            spellcheck={false}
            autocapitalize="none"
            placeholder={bucket}
            value={typed.bucket}
            onInput={event => type({ ...typed, bucket: event.currentTarget.value })}
          />
        </label>
      </div>
      <Failure text={failure} />
      <p aria-live="polite">
        {typed.key === '' && <span class="muted">Type a key to see its partition and its owners.</span>}
        {place !== undefined && <strong>Partition {place.partition} </strong>}
        {place?.owners.map(name => (
          <span key={name}>
            <HostName name={name} /> {!reachable.has(name) && <Badge level="bad">unavailable</Badge>}{' '}
          </span>
        ))}
        {place !== undefined && mayOpen && <a href={hashOfKey(bucket, encodedKey(typed.key))}>Open the key</a>}
      </p>
    </div>
  )
}
