import { foldedActors } from '../../ops/actors/folded-actors.ts'
import type { ActorDescription } from '../../runtime/actor.ts'
import { counted, durationText, grouped, oneLine } from '../model/text.ts'
import { ActorLink } from './actor-link.tsx'
import { Badge } from './notes.tsx'

const summaryMax = 160

interface TreeProps {
  readonly host: string
  readonly actor: ActorDescription
  readonly alike: number
}

/** An actor and its descendants. @param alike number of similar actors that are not listed */
export function ActorTree({ host, actor, alike }: TreeProps) {
  const { name, kind, state, restarts, mailbox, children } = actor
  const facts = [
    kind === name || kind === 'supervisor' ? '' : oneLine(kind, 64),
    mailbox.limit > 0 ? `${grouped(mailbox.length)} of ${grouped(mailbox.limit)} messages wait` : '',
    mailbox.handled > 0 ? `${grouped(mailbox.handled)} handled` : '',
    summaryOf(actor)
  ]
  return (
    <li>
      <ActorLink host={host} actor={actor} />
      {state !== 'running' && (
        <>
          {' '}
          <Badge level="warn">{state}</Badge>
        </>
      )}
      {restarts > 0 && (
        <>
          {' '}
          <Badge level="warn">{counted(restarts, 'restart')}</Badge>
        </>
      )}
      <small>
        {facts.filter(text => text !== '').join(' · ')}
        {alike > 0 && ` · and ${grouped(alike)} more like this`}
      </small>
      {children.length > 0 && (
        <ul>
          {foldedActors(children).map(({ child, alike }) => (
            <ActorTree key={`${child.thread} ${child.name}`} host={host} actor={child} alike={alike} />
          ))}
        </ul>
      )}
    </li>
  )
}

/** Formats the scalar values that the actor reports about its state. */
function summaryOf({ summary = {} }: ActorDescription): string {
  const { strategy, intensity, period_ms: periodMs } = summary
  if (typeof strategy === 'string' && typeof intensity === 'number' && typeof periodMs === 'number')
    return `restarts ${strategy}, at most ${grouped(intensity)} in ${durationText(periodMs)}`
  const parts = Object.entries(summary).flatMap(([name, value]) =>
    typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean'
      ? `${name.replaceAll('_', ' ')} ${value}`
      : []
  )
  return oneLine(parts.join(', '), summaryMax)
}
