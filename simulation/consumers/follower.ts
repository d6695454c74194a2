import type { StoreChange } from '../../api/client/feeds/change-feed.ts'
import type { ClientProcess } from '../programs/client-process.ts'
import type { FollowerPlan } from './consumer-scenario.ts'
import type { Value } from './write-ledger.ts'

export type Change = StoreChange<Value, string>

/** One call of a handler. */
export interface Call {
  readonly process: ClientProcess
  readonly change: Change
  /** The versions of the change's values, in rising order; empty for a delete or an expiry. */
  readonly versions: readonly number[]
  readonly begunMs: number
  /** The number of gaps before it began. */
  readonly gaps: number
  /** Omitted while it runs. */
  end?: { readonly atMs: number; readonly how: 'handled' | 'threw' | 'died' }
}

export function versionsOf(siblings: readonly { readonly value: Value }[]): number[] {
  return siblings.map(({ value }) => value.version).sort((a, b) => a - b)
}

/** What the consumers of a single feed or a group share, as if in a database: their copy of the bucket, and their calls. */
export class Follower {
  readonly plan: FollowerPlan
  /** The versions of each key that exists. */
  readonly copy = new Map<string, readonly number[]>()
  /** All calls, by key, in the order in which they began. */
  readonly calls = new Map<string, Call[]>()
  /** The live processes, each with its calls. */
  readonly processes = new Map<ClientProcess, Call[]>()
  /** The saved position of a single feed. */
  position = ''
  hasBegun = false
  gaps = 0
  /** Number of consumers that have died. */
  deaths = 0
  /** When a consumer last died, or ended a short run. */
  interruptedMs = Number.NEGATIVE_INFINITY
  lastCallMs = 0
  /** Until when the consumers do not count as connected: see `ClusterActs`. */
  disconnectedUntilMs = Number.NEGATIVE_INFINITY
  /** Keys whose newer change a late call has overwritten in the copy, with that call. */
  readonly overwritten = new Map<string, Call>()
  /** Between a gap and `current`: the keys of the copy that have not arrived since the gap. */
  #unseen: Set<string> | undefined

  constructor(plan: FollowerPlan) {
    this.plan = plan
  }

  get startsOver(): boolean {
    return this.#unseen !== undefined
  }

  begin(process: ClientProcess, change: Change): Call {
    const call: Call = { process, change, versions: versionsOf(change.siblings), begunMs: process.clock.now(), gaps: this.gaps }
    this.calls.set(change.key, [...(this.calls.get(change.key) ?? []), call])
    this.processes.get(process)!.push(call)
    this.lastCallMs = call.begunMs
    return call
  }

  /** Ends a call. If it was handled, this is the moment at which it takes effect. */
  end(call: Call, how: 'handled' | 'threw' | 'died'): void {
    const { key, op } = call.change
    this.lastCallMs = call.process.clock.now()
    call.end = { atMs: this.lastCallMs, how }
    if (how !== 'handled') return
    if (op === 'put') this.copy.set(key, call.versions)
    else this.copy.delete(key)
    if (call.gaps === this.gaps) this.#unseen?.delete(key)
    else if (op === 'put' && !this.#hasArrived(key)) this.#unseen?.add(key)
    if (this.calls.get(key)!.findLast(({ end }) => end?.how === 'handled') === call) this.overwritten.delete(key)
    else this.overwritten.set(key, call)
  }

  gap(): void {
    this.gaps++
    this.#unseen = new Set(this.copy.keys())
  }

  /** Sweeps the keys that have not arrived since the gap. Without a gap, it does nothing. */
  current(): void {
    for (const key of this.#unseen ?? []) this.copy.delete(key)
    this.#unseen = undefined
  }

  #hasArrived(key: string): boolean {
    return this.calls.get(key)!.some(({ gaps, end }) => gaps === this.gaps && end?.how === 'handled')
  }
}
