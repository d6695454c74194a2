import type { ActorDescription } from '../../runtime/actor.ts'

/** Maximum number of quiet sibling actors of one kind to list. If there are more, one is listed and the rest are counted. */
const alikeMax = 3

/** Hundreds of quiet vnodes are shown as one line. Actors that restarted or are not running are always shown. */
export function foldedActors(children: readonly ActorDescription[]): { child: ActorDescription; alike: number }[] {
  const quiet = new Map<string, ActorDescription[]>()
  for (const child of children) {
    if (isQuiet(child)) quiet.set(child.kind, [...(quiet.get(child.kind) ?? []), child])
  }
  return children.flatMap(child => {
    const alike = isQuiet(child) ? quiet.get(child.kind)! : []
    if (alike.length <= alikeMax) return [{ child, alike: 0 }]
    return child === alike[0] ? [{ child, alike: alike.length - 1 }] : []
  })
}

function isQuiet({ state, restarts, children }: ActorDescription): boolean {
  return state === 'running' && restarts === 0 && children.length === 0
}
