import type { Random } from '../../runtime/random.ts'
import type { PlannedFault } from '../faults/fault-plan.ts'

/** The client that takes long locks. */
export const lockerName = 'locker'

/** Mean time between two hold-ups. */
const everyMs = 400

/**
 * Requests wait for about as long as their timeout, and then arrive: at a frozen host, or behind a cut that holds them back. The cut
 * is between hosts, or on the links of the clients. A thread may restart meanwhile, so that they meet another clock.
 */
export function drawHoldUps(
  dice: Random,
  hosts: readonly string[],
  clients: readonly string[],
  { loadMs, requestMs }: { readonly loadMs: number; readonly requestMs: number }
): PlannedFault[] {
  const restartShare = dice.next() < 0.3 ? 0.5 : 0
  return Array.from({ length: Math.floor(loadMs / everyMs) }, (_, at): PlannedFault[] => {
    const host = hosts[dice.below(hosts.length)]!
    // The first may catch the first request of a client, whose clock no host knows yet.
    const atMs = at * everyMs + (at === 0 ? 0 : dice.below(everyMs / 2))
    const lastsMs = Math.min(loadMs - atMs, Math.max(requestMs, 100) * (0.5 + 2 * dice.next()))
    const peers = hosts.filter(name => name !== host)
    const others = [[], peers, clients, [...peers, ...clients]][dice.below(4)]!
    if (others.length === 0) return [{ kind: 'pause', host, atMs, lastsMs }]
    const cut = (from: string, to: string): PlannedFault => ({ kind: 'cut', from, to, holds: true, atMs, lastsMs })
    const ways = dice.below(4)
    return [
      ...(ways === 0 ? [] : others.map(other => cut(other, host))),
      ...(ways > 1 ? [] : others.map(other => cut(host, other))),
      ...(dice.next() < restartShare
        ? [{ kind: 'thread', host, thread: 'data-0', atMs: atMs + lastsMs / 2, lastsMs: 0 } as const]
        : [])
    ]
  }).flat()
}
