import { useMemo, useRef, useState } from 'preact/hooks'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import type { WorkShown } from '../../ops/repair/work.ts'
import type { ActorDescription } from '../../runtime/actor.ts'
import { useHostAnswers } from '../host-answers.ts'
import { actorRows, idOf, isNotable, isWorker, ratesOf, threadOf, totalsOf } from '../model/actor-rows.ts'
import { presentHosts } from '../model/attention.ts'
import { type Crash, crashesOf, crashSentence, restarterWords } from '../model/crashes.ts'
import { counted, grouped, oneLine, timeText } from '../model/text.ts'
import { ActorLink } from '../parts/actor-link.tsx'
import { ActorTree, Restarts } from '../parts/actor-tree.tsx'
import { ActorView } from '../parts/actor-view.tsx'
import { Card, Empty } from '../parts/card.tsx'
import { HostName, useHostColour } from '../parts/host-name.tsx'
import { Badge, Failure, PollNote } from '../parts/notes.tsx'
import { inOrder, type SortedColumn, SortedTable, useFirstOf } from '../parts/table.tsx'
import { clusterPath, workPath } from '../paths.ts'
import { usePoll } from '../polling.ts'
import { hostNow } from '../requests.ts'
import { hashOf, type Route } from '../route.ts'

const roundMs = 2_000
/** Numbers of items shown at first. */
const first = { crashes: 3, hosts: 8, actors: 6 }

interface TreeShown {
  readonly tree: ActorDescription
}

/** A host, and its tree unless it is down or has not answered yet. */
interface HostTree {
  readonly host: string
  readonly isDown: boolean
  readonly tree: ActorDescription | undefined
  /** Why the latest request failed. The tree is then an earlier one. */
  readonly failure: string | undefined
}

const pathOf = (host: string): string => `api/v1/actors?host=${encodeURIComponent(host)}`

/** All actors, or the one that the route names. */
export function ActorsPage({ route }: { readonly route: Route }) {
  const [host, actor] = [route.query.get('host') ?? '', route.query.get('actor') ?? '']
  return host === '' || actor === '' ? <AllActors asked={host} /> : <ActorView host={host} actor={actor} />
}

/** The crashes of all hosts, and the supervision tree of one. @param asked empty for the first host with a restart */
function AllActors({ asked }: { readonly asked: string }) {
  const cluster = usePoll<ClusterShown>(clusterPath)
  const work = usePoll<WorkShown>(workPath).value
  const members = cluster.value === undefined ? [] : presentHosts(cluster.value).toSorted((a, b) => inOrder(a.name, b.name))
  const down = members.filter(({ state }) => state === 'down').map(({ name }) => name)
  const up = members.map(({ name }) => name).filter(name => !down.includes(name))
  const answers = useHostAnswers<TreeShown>(up, pathOf, roundMs)
  const restarted = answers.find(({ value }) => value !== undefined && actorRows(value.tree).some(row => row.restarts > 0))
  const chosen = asked === '' ? (restarted?.host ?? up[0]) : asked
  // A round over many hosts takes long, so the tree that is drawn is polled by itself.
  const live = usePoll<TreeShown>(chosen === undefined || down.includes(chosen) ? undefined : pathOf(chosen))
  const treeOf = (host: string): HostTree => {
    const answer = answers.find(each => each.host === host)
    const { value = answer?.value, failure } = (host === chosen ? live : answer) ?? {}
    return { host, isDown: down.includes(host), tree: value?.tree, failure }
  }
  const hosts = members.map(({ name }) => treeOf(name))
  const answered = hosts.flatMap(({ host, tree }) => (tree === undefined ? [] : { host, tree }))
  const crashes = answered
    .flatMap(({ host, tree }) => crashesOf(host, tree, work?.hosts.find(each => each.host === host)?.items))
    .sort((one, other) => other.atMs - one.atMs)
  const names = answered.map(({ host }) => host)
  return (
    <>
      <h1 aria-live="polite">
        {names.length === 0 ? 'Reading the actors …' : crashSentence(crashes, names, hostNow())}
        {down.length > 0 && ` ${down.length === 1 ? `${oneLine(down[0]!, 64)} is` : `${down.length} hosts are`} down.`}
      </h1>
      {cluster.value === undefined && <PollNote poll={cluster} what="the cluster" />}
      {crashes.length > 0 && <Crashes crashes={crashes} />}
      {chosen !== undefined && (
        <>
          <Hosts hosts={hosts} chosen={chosen} crashes={crashes} />
          <OneHost key={chosen} shown={treeOf(chosen)} work={work} />
        </>
      )}
    </>
  )
}

function Crashes({ crashes }: { readonly crashes: readonly Crash[] }) {
  const [shown, more] = useFirstOf(crashes, first.crashes, 'actor')
  return (
    <Card title="Crashes">
      <ol class="crashes">
        {shown.map(crash => (
          <CrashSteps key={`${crash.host} ${crash.id}`} crash={crash} />
        ))}
      </ol>
      {more}
    </Card>
  )
}

function CrashSteps({ crash }: { readonly crash: Crash }) {
  const { host, thread, name, atMs, event, reason, restartedBy, actor, work } = crash
  return (
    <li>
      <div>
        <strong>{actor === undefined ? oneLine(name, 64) : <ActorLink host={host} actor={actor} />}</strong>
        <small>
          <HostName name={host} /> · {oneLine(thread, 64)} ·{' '}
          <time dateTime={new Date(atMs).toISOString()}>{timeText(atMs, hostNow())}</time>
        </small>
      </div>
      <div class="crash-step bad">
        {event}
        <small class="key">{reason}</small>
      </div>
      <div class={`crash-step ${restartedBy === null ? 'none' : actor?.state === 'restarting' ? 'warn' : 'good'}`}>
        {restartedBy === null ? 'not restarted by its supervisor' : `restarted by ${restarterWords(crash)}`}
        {actor !== undefined && (
          <small>
            {actor.state} now{actor.restarts > 0 && `, after ${counted(actor.restarts, 'restart')}`}
          </small>
        )}
      </div>
      {work !== undefined && (
        <div class={`crash-step ${work.isTaken ? 'good' : 'warn'}`}>
          {work.title}
          <small>{work.text}</small>
        </div>
      )}
    </li>
  )
}

interface HostsProps {
  readonly hosts: readonly HostTree[]
  readonly chosen: string
  readonly crashes: readonly Crash[]
}

/** Every host in small, with its threads. Among many hosts, those with trouble come first. */
function Hosts({ hosts, chosen, crashes }: HostsProps) {
  const colourOf = useHostColour()
  const crashed = new Set(crashes.map(({ host }) => host))
  const rank = ({ host, isDown, failure }: HostTree): number => (isDown || failure !== undefined ? 0 : crashed.has(host) ? 1 : 2)
  const ordered = hosts.length > first.hosts ? hosts.toSorted((one, other) => rank(one) - rank(other)) : hosts
  const [shown, more] = useFirstOf(ordered, first.hosts, 'host')
  return (
    <section class="tree-hosts" aria-label="Trees of the hosts">
      {shown.map(({ host, isDown, tree, failure }) => (
        <a
          key={host}
          href={hashOf('actors', { host })}
          aria-current={host === chosen ? 'true' : undefined}
          style={{ '--host': `var(${colourOf(host)})` }}
        >
          <strong class="host">{oneLine(host, 64)}</strong>{' '}
          {(isDown || failure !== undefined) && <Badge level="bad">{isDown ? 'down' : 'no answer'}</Badge>}
          {tree !== undefined && <HostParts tree={tree} crashes={crashes.filter(crash => crash.host === host)} />}
        </a>
      ))}
      {more}
    </section>
  )
}

function HostParts({ tree, crashes }: { readonly tree: ActorDescription; readonly crashes: readonly Crash[] }) {
  const rows = actorRows(tree)
  const { actors, waiting, refused } = totalsOf(rows)
  return (
    <>
      <small>
        {counted(actors, 'actor')} · {grouped(waiting)} waiting{refused > 0 && ` · ${grouped(refused)} refused`}
      </small>
      <span class="tree-parts">
        {rows
          .filter(({ kind }) => kind === 'thread' || kind === 'process')
          .map(({ name, children, restarts }) => {
            const count = restarts + totalsOf(children.flatMap(actorRows)).restarts
            const hasCrashed = crashes.some(crash => crash.thread === name || crash.name === name)
            return (
              <span key={name}>
                {oneLine(name, 64)} <Restarts count={Math.max(count, Number(hasCrashed))} hasCrashed={hasCrashed} />
              </span>
            )
          })}
      </span>
    </>
  )
}

function OneHost({ shown, work }: { readonly shown: HostTree; readonly work: WorkShown | undefined }) {
  const { host, isDown, tree, failure } = shown
  const rates = useRates(tree)
  const keepers = (work?.hosts ?? []).filter(({ items }) => items.some(({ job }) => job === `handoff/${host}`))
  return (
    <>
      <Card title="Supervision tree">
        {isDown && (
          <Empty title={`${oneLine(host, 64)} is down, so its actors cannot be shown.`}>
            {keepers.length > 0 &&
              `The handoff workers of ${counted(keepers.length, 'other host')} will deliver its hints once it is back. `}
            <a href={hashOf('')}>See what to do</a>
          </Empty>
        )}
        <Failure text={failure === undefined ? undefined : `Can’t read the actors of ${host}: ${failure}.`} />
        {tree !== undefined && <ActorTree host={host} actor={tree} rates={rates} />}
      </Card>
      {tree !== undefined && <ActorList host={host} tree={tree} rates={rates} />}
    </>
  )
}

/** Two answers that arrive closer together than this give no useful rate. */
const rateMsMin = 1_000

/** Messages a second of each actor, by `idOf`, since an earlier answer. */
function useRates(tree: ActorDescription | undefined): ReadonlyMap<string, number> {
  const last = useRef({ tree, atMs: performance.now(), rates: new Map() as ReadonlyMap<string, number> })
  return useMemo(() => {
    const [before, atMs] = [last.current, performance.now()]
    if (before.tree === undefined || tree === undefined) last.current = { ...before, tree, atMs }
    else if (atMs - before.atMs >= rateMsMin)
      last.current = { tree, atMs, rates: ratesOf(before.tree, tree, (atMs - before.atMs) / 1_000) }
    return last.current.rates
  }, [tree])
}

interface ListProps {
  readonly host: string
  readonly tree: ActorDescription
  readonly rates: ReadonlyMap<string, number>
}

function ActorList({ host, tree, rates }: ListProps) {
  const [text, setText] = useState('')
  const rows = actorRows(tree)
    .filter(row => isWorker(row) && `${threadOf(row)}.${row.name}`.includes(text.trim()))
    .sort((one, other) => Number(isNotable(other)) - Number(isNotable(one)) || other.mailbox.handled - one.mailbox.handled)
  const figure = (heading: string, kind: 'number' | 'wide number', by: (row: ActorDescription) => number) => ({
    heading,
    kind,
    by,
    cell: (row: ActorDescription) => grouped(by(row))
  })
  const columns: readonly SortedColumn<ActorDescription>[] = [
    { heading: 'Actor', by: ({ name }) => name, cell: row => <ActorLink host={host} actor={row} /> },
    { heading: 'Thread', kind: 'wide', by: threadOf, cell: row => oneLine(threadOf(row), 64) },
    figure('Restarts', 'number', row => row.restarts),
    figure('Mailbox', 'number', row => row.mailbox.length),
    figure('Refused', 'wide number', row => row.mailbox.refused),
    figure('Messages/s', 'wide number', row => rates.get(idOf(row)) ?? 0),
    figure('Handled', 'wide number', row => row.mailbox.handled)
  ]
  const search = (
    <label>
      <input
        type="search"
        aria-label="Find an actor"
        placeholder="Find an actor"
        onInput={event => setText(event.currentTarget.value)}
      />
    </label>
  )
  return (
    <Card title={`Actors of ${oneLine(host, 64)}`} actions={search}>
      {rows.length === 0 ? (
        <Empty title="No actor has that name.">Try part of a name, such as vnode.</Empty>
      ) : (
        <SortedTable columns={columns} rows={rows} keyOf={idOf} noun="actor" first={first.actors} />
      )}
    </Card>
  )
}
