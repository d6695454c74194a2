import type { ActorDescription } from '../../runtime/actor.ts'
import { actorName } from '../model/actor-rows.ts'
import { oneLine } from '../model/text.ts'
import { hashOf } from '../route.ts'

/** The page of an actor; undefined if it has none. */
export function actorHash(host: string, actor: ActorDescription): string | undefined {
  const name = actorName(actor)
  return name === undefined ? undefined : hashOf('actors', { host, actor: name })
}

/** The actor's name, linked to its page if it has one. */
export function ActorLink({ host, actor }: { readonly host: string; readonly actor: ActorDescription }) {
  const href = actorHash(host, actor)
  const text = oneLine(actor.name, 64)
  return href === undefined ? <span>{text}</span> : <a href={href}>{text}</a>
}
