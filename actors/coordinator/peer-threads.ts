import { type Address, hostOf } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'
import { RetryBudget } from '../../model/load/retry-budget.ts'
import { SlowStart } from '../../model/load/slow-start.ts'
import type { Counter, Metrics } from '../../runtime/metrics/metrics.ts'
import type { Replica } from '../ring/ring-index.ts'
import { newlyServing, type RingView } from '../ring/ring-view.ts'
import type { ReplicaSlots } from './replica-slots.ts'
import { fallbackAtOf } from './reply-times.ts'

/** A data thread, named by its list server. */
type Thread = Replica['lists']
/** A thread whose disk hangs still answers reads, so each kind has its own progress. */
type Step = 'read' | 'write'

const quickStep = 1.1
/** A thread is silent only after this many times as long as a quick answer takes. */
const silentFactor = 8

/** What late requests have in common. */
interface Wait {
  readonly step: Step
  readonly nowMs: number
  readonly startedMs: number
  readonly deadlineMs: number
  /** The shortest time after which a thread counts as silent. */
  readonly leastMs: number
}

/** When a thread last answered, and when the newest question that it has answered was asked. */
interface Progress {
  heardMs: number
  reachedMs: number
}

/**
 * What a coordinator knows of the threads that hold replicas: whom to ask, and whom to pass by.
 * @see docs/decisions/0012-overload.md
 */
export class PeerThreads {
  readonly #progress: Record<Step, Map<Address, Progress>> = { read: new Map(), write: new Map() }
  /** How long the quickest quarter of answers take. Single slow hosts do not move that, but a busy cluster does. */
  readonly #quickMs: Record<Step, number> = { read: 1, write: 1 }
  /** Threads whose latest answer to a read was late. Reads that ask all owners find out at no cost when one is quick again. */
  readonly #late = new Set<Address>()
  /** By host. */
  readonly #starts = new Map<string, SlowStart>()
  readonly #budget = new RetryBudget(limits.repeatsPerSuccess, limits.repeatsSavedMax)
  readonly #withheld: Counter

  constructor(metrics: Metrics) {
    this.#withheld = withheldRepeats(metrics)
  }

  takeRing(before: RingView | undefined, view: RingView): void {
    for (const name of newlyServing(before, view)) this.#starts.set(name, new SlowStart())
    const names = new Set(view.hosts.map(({ name }) => name))
    for (const name of this.#starts.keys()) if (!names.has(name)) this.#starts.delete(name)
    for (const known of [this.#progress.read, this.#progress.write, this.#late])
      for (const address of known.keys()) if (!names.has(hostOf(address))) known.delete(address)
  }

  heard(thread: Thread, step: Step, askedMs: number, nowMs: number): void {
    this.#noteProgress(thread, step, askedMs, nowMs)
    const quickMs = this.#quickMs[step]
    this.#quickMs[step] = nowMs - askedMs > quickMs ? quickMs * quickStep : Math.max(1, quickMs / quickStep ** 3)
  }

  /** The same for a replica of an operation. This host's own says nothing about the others. */
  heardIn(slots: ReplicaSlots, slot: number, step: Step, nowMs: number): void {
    const { lists, isSelf } = slots.replicaAt(slot)!
    const askedMs = slots.startedMs + slots.askedMsOf(slot)
    if (isSelf) this.#noteProgress(lists, step, askedMs, nowMs)
    else this.heard(lists, step, askedMs, nowMs)
  }

  #noteProgress({ address }: Thread, step: Step, askedMs: number, nowMs: number): void {
    const progress = this.#progress[step].get(address)
    if (progress === undefined) return void this.#progress[step].set(address, { heardMs: nowMs, reachedMs: askedMs })
    progress.heardMs = nowMs
    if (askedMs > progress.reachedMs) progress.reachedMs = askedMs
  }

  succeeded(): void {
    this.#budget.succeeded()
  }

  /**
   * Whether requests may ask other hosts in place of late ones. They always may if one of these is silent, or has answered
   * much later questions: theirs is then lost, or waits for a disk. Otherwise all are only busy, and so probably are the others.
   */
  mayPassBy(late: readonly Thread[], { step, nowMs, startedMs, deadlineMs, leastMs }: Wait, requests = 1): boolean {
    const patienceMs = Math.max(leastMs, Math.min((deadlineMs - startedMs) / 2, silentFactor * this.#quickMs[step]))
    const muchLaterMs = Math.max(startedMs + patienceMs, fallbackAtOf(startedMs, deadlineMs))
    const isBusy = ({ address }: Thread): boolean => {
      const progress = this.#progress[step].get(address)
      return progress !== undefined && progress.heardMs > nowMs - patienceMs && progress.reachedMs < muchLaterMs
    }
    return !late.every(isBusy) || this.mayRepeat(requests)
  }

  /** Whether the budget allows extra work because of a busy host. */
  mayRepeat(requests = 1): boolean {
    if (this.#budget.take(requests)) return true
    this.#withheld.add()
    return false
  }

  noteLate({ address }: Thread, isLate: boolean): void {
    if (isLate) this.#late.add(address)
    else if (this.#late.size > 0) this.#late.delete(address)
  }

  /** Decides whether the replica gets a read that others could answer. If so, the read is counted. */
  admitRead(replica: Replica, nowMs: number): boolean {
    const isLate = this.#late.size > 0 && this.#late.has(replica.lists.address)
    return replica.host.isAside !== true && !isLate && this.admitMore(replica, nowMs)
  }

  /** Counts a request. @returns false if the replica's host has only just begun to serve, and has had its share for now */
  admitMore({ host }: Replica, nowMs: number): boolean {
    const start = this.#starts.size === 0 ? undefined : this.#starts.get(host.name)
    if (start?.isOver(nowMs) === true) this.#starts.delete(host.name)
    return start?.admit(nowMs) ?? true
  }
}

export function withheldRepeats(metrics: Metrics): Counter {
  return metrics.counter('repeats_withheld_total', 'Times that a hedge, hint or retry was withheld, because hosts were busy')
}
