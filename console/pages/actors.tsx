import { useState } from 'preact/hooks'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import type { ActorDescription } from '../../runtime/actor.ts'
import { useHostAnswers } from '../host-answers.ts'
import {
  actorOrders,
  type ActorOrder,
  type ActorRow,
  actorRows,
  type HostTree,
  isNotable,
  sortedActors,
  worstActor
} from '../model/actor-rows.ts'
import { presentHosts } from '../model/attention.ts'
import { counted, oneLine, timeText } from '../model/text.ts'
import { ActorTable } from '../parts/actor-table.tsx'
import { ActorTree } from '../parts/actor-tree.tsx'
import { ActorView } from '../parts/actor-view.tsx'
import { NameOptions } from '../parts/name-options.tsx'
import { Failure, PollNote } from '../parts/notes.tsx'
import { clusterPath } from '../paths.ts'
import { usePoll } from '../polling.ts'
import { hostNow } from '../requests.ts'
import { go, hashOf, type Route } from '../route.ts'

const rowsMax = 100
const roundMs = 2_000

const pathOf = (host: string): string => `api/v1/actors?host=${encodeURIComponent(host)}`

/** All actors, or the one that the route names. */
export function ActorsPage({ route }: { readonly route: Route }) {
  const [host, actor] = [route.query.get('host') ?? '', route.query.get('actor') ?? '']
  return host === '' || actor === '' ? <AllActors route={route} /> : <ActorView host={host} actor={actor} />
}

/** Which actors crash, on which message, and each host's supervision tree. */
function AllActors({ route }: { readonly route: Route }) {
  const cluster = usePoll<ClusterShown>(clusterPath)
  const hosts = cluster.value === undefined ? [] : presentHosts(cluster.value).filter(({ state }) => state !== 'down')
  const chosen = route.query.get('host') ?? ''
  const names = chosen === '' ? hosts.map(({ name }) => name) : [chosen]
  const answers = useHostAnswers<{ readonly tree: ActorDescription }>(names, pathOf, roundMs)
  const known = answers.map(({ host, value, failure }) => ({ host, tree: value?.tree, failure }))
  return (
    <>
      <h1 aria-live="polite">{sentenceOf(known, names.length)}</h1>
      {cluster.value === undefined && <PollNote poll={cluster} what="the cluster" />}
      <label class="filter">
        Host
        <select value={chosen} onChange={event => go(hashOf('actors', { host: event.currentTarget.value }))}>
          <option value="">All hosts that are up</option>
          <NameOptions names={[...new Set([...hosts.map(({ name }) => name), ...(chosen === '' ? [] : [chosen])])]} />
        </select>
      </label>
      {known.map(({ host, failure }) => (
        <Failure key={host} text={failure === undefined ? undefined : `${host} does not show its actors: ${failure}.`} />
      ))}
      <ActorList rows={actorRows(known)} hasHosts={chosen === ''} />
      {chosen !== '' && <Tree tree={known[0]} />}
    </>
  )
}

function sentenceOf(trees: readonly HostTree[], wanted: number): string {
  const answered = trees.filter(({ tree }) => tree !== undefined)
  if (answered.length === 0) return 'Reading the actors …'
  const worst = worstActor(actorRows(answered))
  const where = answered.length === 1 ? oneLine(answered[0]!.host, 64) : counted(answered.length, 'host')
  const rest = answered.length < wanted ? ` ${wanted - answered.length} did not answer yet.` : ''
  if (worst === undefined)
    return `No actor has crashed on ${where} since ${answered.length === 1 ? 'it' : 'they'} started.${rest}`
  const { name, host, restarts, last_crash: crash } = worst
  const message = crash?.message_kind ?? undefined
  const on = message === undefined ? '' : ` on the message ${oneLine(message, 60)}`
  const when = crash === null ? '' : `, last at ${timeText(Date.parse(crash.at), hostNow())}${on}`
  return `${oneLine(name, 64)} on ${oneLine(host, 64)} crashes most: ${counted(restarts, 'restart')}${when}.${rest}`
}

function ActorList({ rows, hasHosts }: { readonly rows: readonly ActorRow[]; readonly hasHosts: boolean }) {
  const [order, setOrder] = useState<ActorOrder>('restarts')
  const [showsAll, setShowsAll] = useState(false)
  const wanted = showsAll ? rows : rows.filter(isNotable)
  const shown = sortedActors(wanted, order).slice(0, rowsMax)
  if (rows.length === 0) return null
  return (
    <section aria-labelledby="actors">
      <h2 id="actors">{showsAll ? 'All actors' : 'Actors that crashed or refused messages'}</h2>
      <div class="controls">
        <label>
          Most first
          <select value={order} onChange={event => setOrder(event.currentTarget.value as ActorOrder)}>
            {Object.entries(actorOrders).map(([name, text]) => (
              <option key={name} value={name}>
                {text}
              </option>
            ))}
          </select>
        </label>
        <label class="check">
          <input type="checkbox" checked={showsAll} onChange={event => setShowsAll(event.currentTarget.checked)} />
          Show all {rows.length} actors
        </label>
      </div>
      {shown.length === 0 ? (
        <p class="muted">There are none.</p>
      ) : (
        <ActorTable rows={shown} hasHosts={hasHosts} order={order} setOrder={setOrder} />
      )}
      {wanted.length > shown.length && (
        <p class="muted">
          The first {shown.length} of {wanted.length} are shown.
        </p>
      )}
    </section>
  )
}

function Tree({ tree }: { readonly tree: HostTree | undefined }) {
  if (tree?.tree === undefined) return null
  return (
    <section aria-labelledby="tree">
      <h2 id="tree">Supervision tree</h2>
      <p class="muted">A supervisor restarts the actors below it. Equal actors without faults are counted.</p>
      <ul class="tree">
        <ActorTree host={tree.host} actor={tree.tree} alike={0} />
      </ul>
    </section>
  )
}
