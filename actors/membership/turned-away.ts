import type { Misplacement } from '../../model/membership/misplacement.ts'
import type { Context, TimerId } from '../../runtime/actor.ts'
import type { RingKeeperMessage } from './ring-keeper-protocol.ts'

/** The hosts that ask to be let in and are refused, by name. They have no row, so each ring keeper lists those that its host hears. */
export type TurnedAway = Map<string, { readonly misplacement: Misplacement; readonly timer: TimerId }>

/** How long a host stays listed after it last asked. It asks in each round of gossip. */
const knockLeaseMs = 10_000
/** The list travels with every ring. Further hosts are still refused, and say so in their logs. */
const turnedAwayMax = 16

/** @returns whether the list has changed */
export function takeKnock(
  hosts: TurnedAway,
  message: Extract<RingKeeperMessage, { kind: 'turned-away' | 'knock-over' }>,
  context: Pick<Context<RingKeeperMessage>, 'after' | 'cancel'>
): boolean {
  if (message.kind === 'knock-over') return hosts.delete(message.host)
  const { misplacement } = message
  const { host } = misplacement
  const earlier = hosts.get(host)
  if (earlier !== undefined) context.cancel(earlier.timer)
  else if (hosts.size >= turnedAwayMax) return false
  hosts.set(host, { misplacement, timer: context.after(knockLeaseMs, { kind: 'knock-over', host }) })
  return JSON.stringify(misplacement) !== JSON.stringify(earlier?.misplacement)
}

/** The part of a `RingView` that lists them. */
export function turnedAwayOf(hosts: TurnedAway): { readonly turnedAway?: readonly Misplacement[] } {
  return hosts.size === 0 ? {} : { turnedAway: [...hosts.values()].map(({ misplacement }) => misplacement) }
}
