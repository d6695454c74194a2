import type { RingView } from '../../actors/ring/ring-view.ts'
import type { FaultKind, PlannedFault } from '../faults/fault-plan.ts'

/** How long a change may take to reach every coordinator, in milliseconds. */
const spreadMs = 1_000
/** These faults do not change which owner decides. */
const harmless: readonly FaultKind[] = ['skew', 'duplication']

/** Periods in which every host could reach every other, and all agreed on the owners. */
export class SteadyTimes {
  /** Start and end of each disturbance. */
  readonly #disturbances: [number, number][] = []
  /** For each host, the time since which its view shows a host that is not up, or a changing ring. */
  readonly #unsettled = new Map<string, number>()
  readonly #views = new Map<string, string>()

  /** @param lossUntilMs time until which messages are lost randomly; 0 if none are */
  constructor(faults: readonly PlannedFault[], lossUntilMs: number) {
    if (lossUntilMs > 0) this.#disturbances.push([0, lossUntilMs])
    for (const { kind, atMs, lastsMs } of faults) if (!harmless.includes(kind)) this.#disturbances.push([atMs, atMs + lastsMs])
  }

  /** Records a host's view of the cluster. */
  saw(host: string, view: RingView, nowMs: number): void {
    const text = textOf(view)
    if (this.#views.get(host) === text) return
    this.#views.set(host, text)
    this.#disturbances.push([this.#unsettled.get(host) ?? nowMs, nowMs])
    if (isSettled(view)) this.#unsettled.delete(host)
    else this.#unsettled.set(host, nowMs)
  }

  /** Removes hosts that are gone, since their last views do not matter any more. */
  forget(hosts: readonly string[]): void {
    for (const host of hosts) this.#unsettled.delete(host)
  }

  /** Whether nothing changed between the two times, nor shortly before. */
  holds(fromMs: number, toMs: number): boolean {
    const isApart = (startMs: number, endMs: number): boolean => endMs + spreadMs < fromMs || startMs - spreadMs > toMs
    return (
      this.#disturbances.every(([startMs, endMs]) => isApart(startMs, endMs)) &&
      [...this.#unsettled.values()].every(sinceMs => isApart(sinceMs, Number.POSITIVE_INFINITY))
    )
  }
}

function isSettled({ hosts, moving }: RingView): boolean {
  return moving === 0 && hosts.every(({ state, isDirect, isWaiting }) => (state === 'up' && isDirect) || isWaiting === true)
}

/** The parts of a view by which coordinators choose owners. */
function textOf({ epoch, hosts, moving }: RingView): string {
  const states = hosts.map(({ uid, incarnation, state, isDirect }) => `${uid}.${incarnation} ${state} ${isDirect}`)
  return `${epoch} ${moving} ${states.join()}`
}
