import type { ActorDescription } from '../../runtime/actor.ts'
import { actorName } from '../model/actor-rows.ts'
import { oneLine } from '../model/text.ts'
import { hashOf } from '../route.ts'

type Named = Pick<ActorDescription, 'thread' | 'name' | 'mailbox'>

/** The actor's name, linked to its detail page if it has one. */
export function ActorLink({ host, actor }: { readonly host: string; readonly actor: Named }) {
  const name = actorName(actor)
  const text = oneLine(actor.name, 64)
  return name === undefined ? <>{text}</> : <a href={hashOf('actors', { host, actor: name })}>{text}</a>
}
