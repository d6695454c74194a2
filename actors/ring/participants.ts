import { type HostView, hostsOfAll, type RingView } from './ring-view.ts'

/*
 * Which hosts count. Each answer follows from a host's standing, so a host that is down counts like one that is up.
 *
 *                  takesPart   holdsWrites   isOnRing
 *     spare
 *     joining          x
 *     up, leaving      x            x            x
 *     drained          x            x
 */

/** Whether work that needs all hosts waits for this one. A spare does nothing until a plan or a healing lets it join. */
export function takesPart({ isWaiting }: HostView): boolean {
  return isWaiting !== true
}

/** Whether its records or hints may be among the w copies of a write. Those of a host that joins are additional. */
export function holdsWrites({ standing }: HostView): boolean {
  return standing !== 'joining'
}

/** Whether it has a place on the present ring. */
export function isOnRing({ standing }: HostView): boolean {
  return standing === 'up' || standing === 'leaving'
}

/** The hosts of all datacenters that take part. */
export function participantsOf(view: Pick<RingView, 'hosts' | 'others'>): HostView[] {
  return hostsOfAll(view).filter(takesPart)
}

/** Names of the participants that are down. While there is one, no host erases expired values or purges tombstones. */
export function downNamesOf(view: Pick<RingView, 'hosts' | 'others'>): string[] {
  return participantsOf(view).flatMap(({ name, state }) => (state === 'down' ? name : []))
}

/** The participants that do not answer, or are joining or leaving. */
export function awayOf(view: RingView): HostView[] {
  return participantsOf(view).filter(({ state }) => state !== 'up')
}
