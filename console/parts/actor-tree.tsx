import { useState } from 'preact/hooks'
import type { ActorDescription } from '../../runtime/actor.ts'
import { detailsOf, fullnessOf, groupsOf, idOf, isNotable, isWorker, threadOf, totalsOf } from '../model/actor-rows.ts'
import { counted, grouped, oneLine } from '../model/text.ts'
import { actorHash, ActorLink } from './actor-link.tsx'
import { useHostColour } from './host-name.tsx'
import { Badge } from './notes.tsx'

/** Maximum number of actors of a folded group that are also shown by name. */
const namedMax = 3
/** A mailbox with this many messages stands out. Fewer are usual under load. */
const backlogMin = 10

interface Drawn {
  readonly host: string
  /** Messages a second, by `idOf`. */
  readonly rates: ReadonlyMap<string, number>
}

type ActorProps = Drawn & { readonly actor: ActorDescription }

/** A host's supervision tree, as nested lists. The style sheet draws the branches. */
export function ActorTree({ actor, ...drawn }: ActorProps) {
  return (
    <div class="tree" style={{ '--host': `var(${useHostColour()(drawn.host)})` }}>
      <ul aria-label={`Actors of ${oneLine(drawn.host, 64)}`}>
        <Branch actor={actor} {...drawn} />
      </ul>
      <p class="tree-key" aria-hidden="true">
        <span class="is-supervisor">supervisor</span>
        <span>idle actor</span>
        <span class="is-busy">busy actor</span>
        <span class="is-crashed">has crashed</span>
        <span class="is-gauge">
          <Gauge fullness={0.6} /> mailbox
        </span>
        <span class="is-gauge">↻ restarts</span>
      </p>
    </div>
  )
}

/** Threads stand side by side, and so do the parts of a host. */
function spreads(actor: ActorDescription): boolean {
  return actor.kind === 'host' || actor.children.some(child => threadOf(child) !== threadOf(actor))
}

function Branch({ actor, ...drawn }: ActorProps) {
  const { kind, children, state } = actor
  return (
    <li class={spreads(actor) ? 'spreads' : kind === 'thread' ? 'lane' : undefined}>
      <Node actor={actor} {...drawn} />
      {kind === 'thread' && state === 'running' && children.length === 0 && <Badge level="bad">does not answer</Badge>}
      {actor.name === 'work' && children.length === 0 && <small>no repair is running</small>}
      {children.length > 0 && (
        <ul>
          {groupsOf(children).map(group =>
            group.length === 1 ? (
              <Branch key={idOf(group[0]!)} actor={group[0]!} {...drawn} />
            ) : (
              <Fold key={group[0]!.kind} actors={group} {...drawn} />
            )
          )}
        </ul>
      )}
    </li>
  )
}

function Node({ host, rates, actor }: ActorProps) {
  const { kind, state, restarts, mailbox, summary, last_crash: crash } = actor
  const rate = rates.get(idOf(actor)) ?? 0
  const role = !isWorker(actor) ? `is-${kind}` : rate > 0 || kind === 'process' ? 'is-busy' : ''
  const label = kind === 'supervisor' ? summary?.['strategy'] : kind === 'thread' || kind === 'process' ? kind : undefined
  return (
    <div class={`tree-node ${role} ${crash === null ? '' : 'is-crashed'}`} title={detailsOf(actor)}>
      <ActorLink host={host} actor={actor} />
      {typeof label === 'string' && <small>{oneLine(label, 20)}</small>}
      {state !== 'running' && <Badge level={state === 'stopped' ? 'none' : 'warn'}>{state}</Badge>}
      {mailbox.refused > 0 && <Badge level="warn">{grouped(mailbox.refused)} refused</Badge>}
      <Restarts count={restarts} hasCrashed={crash !== null} />
      {isWorker(actor) && kind !== 'process' && <Mail rate={rate} waiting={mailbox.length} fullness={fullnessOf(mailbox)} />}
    </div>
  )
}

/** An actor that restarted without a crash did so with its group, or on request. */
export function Restarts({ count, hasCrashed }: { readonly count: number; readonly hasCrashed: boolean }) {
  return count === 0 ? null : (
    <span class={`tree-restarts ${hasCrashed ? 'bad' : 'none'}`} role="img" aria-label={counted(count, 'restart')}>
      ↻{grouped(count)}
    </span>
  )
}

function Mail({ rate, waiting, fullness }: { readonly rate: number; readonly waiting: number; readonly fullness: number }) {
  return (
    <span class="tree-mail">
      {waiting >= backlogMin ? <b>{grouped(waiting)} waiting</b> : rate > 0 && `${grouped(Math.max(1, rate))}/s`}
      <Gauge fullness={fullness} />
    </span>
  )
}

function Gauge({ fullness }: { readonly fullness: number }) {
  return <i class={`tree-gauge ${fullness < 0.3 ? '' : 'is-long'}`} style={{ '--full': `${Math.round(fullness * 100)}%` }} />
}

/** Many actors of one kind, as a dot each. They are one stop of the Tab key, and the arrow keys move between them. */
function Fold({ host, rates, actors }: Drawn & { readonly actors: readonly ActorDescription[] }) {
  const [focused, setFocused] = useState(0)
  const each = actors.map(actor => rates.get(idOf(actor)) ?? 0)
  const most = Math.max(1, ...each)
  const { waiting, restarts } = totalsOf(actors)
  const title = counted(actors.length, oneLine(actors[0]!.kind, 64))
  const named = actors.filter(isNotable).sort((one, other) => other.restarts - one.restarts)
  return (
    <>
      <li>
        <div class="tree-node is-fold">
          <span>{title}</span>
          <Restarts count={restarts} hasCrashed={named.some(actor => actor.last_crash !== null)} />
          <Mail
            rate={each.reduce((sum, rate) => sum + rate, 0)}
            waiting={waiting}
            fullness={Math.max(...actors.map(({ mailbox }) => fullnessOf(mailbox)))}
          />
        </div>
        <div class="tree-dots" role="toolbar" aria-label={title} onKeyDown={moveFocus}>
          {actors.map((actor, index) => (
            <a
              key={actor.name}
              href={actorHash(host, actor) ?? location.hash}
              class={actor.last_crash !== null ? 'is-crashed' : isHeld(actor) ? 'is-held' : undefined}
              style={{ '--heat': `${each[index] === 0 ? 0 : Math.round(45 + (55 * each[index]!) / most)}%` }}
              title={detailsOf(actor)}
              aria-label={oneLine(actor.name, 64)}
              tabIndex={index === Math.min(focused, actors.length - 1) ? 0 : -1}
              onFocus={() => setFocused(index)}
            />
          ))}
        </div>
      </li>
      {named.slice(0, namedMax).map(actor => (
        <Branch key={actor.name} host={host} rates={rates} actor={actor} />
      ))}
    </>
  )
}

function isHeld({ state, mailbox }: ActorDescription): boolean {
  return state !== 'running' || mailbox.length >= backlogMin
}

function moveFocus(event: KeyboardEvent): void {
  const grid = event.currentTarget as HTMLElement
  const dots = [...grid.querySelectorAll('a')]
  const columns = dots.filter(dot => dot.offsetTop === dots[0]!.offsetTop).length
  const step = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -columns, ArrowDown: columns }[event.key]
  if (step === undefined || event.altKey || event.metaKey) return
  event.preventDefault()
  dots[dots.indexOf(event.target as HTMLAnchorElement) + step]?.focus()
}
