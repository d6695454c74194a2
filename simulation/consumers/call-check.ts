import { leaseMs } from '../../actors/feed/feed-protocol.ts'
import { heldIn } from '../../model/consistent/held.ts'
import { keyOfText } from '../../model/key.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { recordOn } from '../checks/stored-record.ts'
import { type ConsumerWorld, followedBucket, promised, reconnectMs } from './consumer-world.ts'
import type { Call, Follower } from './follower.ts'
import type { WriteLedger } from './write-ledger.ts'

/** A host's time for a call begins a little before the handler does. */
const transitMs = 100
/** Times that a consumer may handle a value without any failure: the snapshot and the list can both have it. */
const timesUsual = 2

export function callText({ process, change, versions, begunMs }: Call): string {
  return `${process.name} began ${change.op} ${change.key} [${versions.join()}] at ${(begunMs / 1000).toFixed(3)}`
}

/** Checks each call of a follower as it begins, against the earlier calls for its key. */
export class CallCheck {
  readonly #world: ConsumerWorld
  readonly #ledger: WriteLedger
  readonly #follower: Follower
  /** Repeated calls for old keys that no write has changed. */
  #oldRepeated = 0
  /** Calls of a single feed while some keys may have had no quorum. Its position waits at the first of those. */
  readonly #withoutQuorum = new Set<Call>()
  /** In a consistent bucket: the round in which each key had been decided when the feed began. */
  readonly #rounds: ReadonlyMap<string, number>

  constructor(world: ConsumerWorld, ledger: WriteLedger, follower: Follower) {
    this.#world = world
    this.#ledger = ledger
    this.#follower = follower
    this.#rounds = new Map(
      world.scenario.kind === 'consistent' ? [...ledger.keys.keys()].map(key => [key, this.#roundOf(key)]) : []
    )
  }

  begun(call: Call): void {
    const earlier = this.#follower.calls.get(call.change.key)!.slice(0, -1)
    const same = earlier.filter(({ change }) => change.op === 'put' && isSame(change, call.change))
    const { scenario, calmSinceMs } = this.#world
    if (!this.#follower.plan.isGroup && scenario.n < 3 && call.begunMs < calmSinceMs) this.#withoutQuorum.add(call)
    this.#checkAlone(call, earlier)
    this.#checkOrder(
      call,
      earlier.filter(each => !this.#diedWith(each))
    )
    this.#checkRepetition(call, same)
    this.#checkRemoval(call, earlier.at(-1))
    this.#checkOldKey(call, earlier)
    this.#checkAttempt(call, earlier.at(-1))
  }

  #report(invariant: string, call: Call, text: string): void {
    const { key } = call.change
    this.#world.report(invariant, key, `${callText(call)}${text}; ${this.#ledger.textOf(key)}`)
  }

  /** Whether a consumer of a group died before a host had certainly heard of this call. Its whole reply then comes again. */
  #diedWith({ process, begunMs }: Call): boolean {
    return this.#follower.plan.isGroup && process.hasDied && process.core.feedAnsweredMs < begunMs
  }

  #checkAlone(call: Call, earlier: readonly Call[]): void {
    const { plan, disconnectedUntilMs } = this.#follower
    // Whatever happens to the hosts, a member keeps its keys for as long as its lease lasts.
    const isHeld = ({ process, begunMs }: Call): boolean =>
      begunMs > disconnectedUntilMs || (plan.isGroup && call.begunMs < process.core.feedHeldMs + leaseMs)
    const holder = earlier.find(
      each => each.end === undefined && isHeld(each) && call.begunMs - each.begunMs < plan.handlerTimeoutMs - transitMs
    )
    if (holder !== undefined)
      this.#report(promised.order, call, `, while another call that has not timed out is running: ${callText(holder)}`)
  }

  /** A group keeps the order of a key even while its consumers are cut off. */
  #isExcused({ begunMs }: Call): boolean {
    return !this.#follower.plan.isGroup && begunMs <= this.#follower.disconnectedUntilMs
  }

  #checkOrder(call: Call, earlier: readonly Call[]): void {
    const { key } = call.change
    const ledger = this.#ledger
    if (this.#isExcused(call)) return
    const version = call.versions.at(-1)
    if (version !== undefined && !ledger.isStrong(key, version)) return
    const newer = earlier.findLast(({ versions }) => {
      const before = versions.at(-1)
      if (before === undefined || !ledger.isStrong(key, before)) return false
      return version === undefined ? !ledger.mayHaveGone(key, before) : version < before
    })
    if (newer !== undefined) return this.#report(promised.order, call, `, which is older than what ${callText(newer)}`)
    // A value that was seen, and then seen to go, must not come back. Deletes carry no version, so the value has to be the same.
    const seenAt = earlier.findIndex(({ versions }) => version !== undefined && versions.at(-1) === version)
    const gone = seenAt < 0 ? undefined : earlier.slice(seenAt).find(({ versions }) => versions.length === 0)
    if (gone !== undefined && !this.#isExcused(gone))
      this.#report(promised.order, call, `, which had gone when ${callText(gone)}`)
  }

  #checkRepetition(call: Call, same: readonly Call[]): void {
    const handled = same.filter(({ end }) => end?.how === 'handled')
    const last = handled.at(-1)
    if (last === undefined) return
    this.#checkMark(call, last)
    const { deaths, gaps, plan, calls } = this.#follower
    const late = calls.get(call.change.key)!.filter(({ begunMs, end }) => (end?.atMs ?? 0) - begunMs > plan.handlerTimeoutMs)
    // Each failure may repeat a change once, and a host both ends and returns.
    const byFailures = 2 * this.#world.hostEvents + deaths + gaps + 2 * late.length
    // A single feed that resumes may get the latest value once for each owner's note of each write.
    const notes = plan.isGroup ? 0 : this.#world.scenario.n * this.#ledger.keys.get(call.change.key)!.length
    const allowed = timesUsual + byFailures + notes + handled.filter(each => this.#withoutQuorum.has(each)).length
    if (handled.length === allowed) this.#report(promised.repetition, call, `, which was handled ${allowed} times before`)
  }

  /** Deletes and expiries carry no version. A second one is a repetition if only one write can have removed the key. */
  #checkRemoval(call: Call, last: Call | undefined): void {
    if (call.change.op === 'put' || last?.end?.how !== 'handled' || !isSame(last.change, call.change)) return
    const writes = this.#ledger.keys.get(call.change.key)!
    const removals = writes.filter(({ op, fate }) => op !== 'set' && fate !== 'refused')
    if (removals.length === 1 && writes.every(({ fate }) => fate === 'strong')) this.#checkMark(call, last)
  }

  #checkMark(call: Call, last: Call): void {
    if (call.change.repeated) return
    this.#report(promised.repetition, call, ` without the mark \`repeated\`, after ${callText(last)}`)
  }

  /** Without a gap, a key that has not changed since the feed began is delivered only by `first`. */
  #checkOldKey(call: Call, earlier: readonly Call[]): void {
    const { key } = call.change
    const { plan, gaps } = this.#follower
    if (gaps > 0 || !key.startsWith('old') || this.#ledger.keys.get(key)!.length > 1) return
    // A read that finds the owners to differ has them vote on the value again. To a replica, that is a write.
    if (this.#rounds.has(key) && this.#roundOf(key) > this.#rounds.get(key)!) return
    if (plan.start === 'now') return this.#report(promised.repetition, call, ', which has not changed since the feed began')
    if (!earlier.some(({ end }) => end?.how === 'handled')) return
    // A failure during the snapshot repeats a part of it. That adds up to less than the bucket for each failure.
    const { hostEvents, scenario } = this.#world
    const allowed = scenario.oldKeys * Math.min(2, 0.5 + hostEvents + this.#follower.deaths)
    if (this.#oldRepeated++ === allowed)
      this.#report(promised.repetition, call, `, after ${allowed} other unchanged keys came again`)
  }

  #roundOf(name: string): number {
    const key = keyOfText(followedBucket, name)
    const records = this.#world.cluster.machines.flatMap(({ disk }) => recordOn(disk, key) ?? [])
    return Math.max(0, ...records.map(record => heldIn(decodeSiblings(record)).ballot.round))
  }

  /** After a handler has thrown, the same change comes with a higher `attempt`, unless hosts have come or gone. */
  #checkAttempt(call: Call, last: Call | undefined): void {
    if (!this.#follower.plan.isGroup || last?.end?.how !== 'threw' || last.begunMs < this.#world.calmSinceMs + reconnectMs) return
    const [before, now] = [last.change.attempt, call.change.attempt]
    if (last.gaps !== call.gaps || !isSame(last.change, call.change)) return
    if (call.change.op === 'put' && now <= before)
      this.#report(promised.repetition, call, ` as attempt ${now}, after attempt ${before} threw`)
  }
}

function isSame(a: Call['change'], b: Call['change']): boolean {
  return a.op === b.op && a.context === b.context && a.siblings.length === b.siblings.length
}
