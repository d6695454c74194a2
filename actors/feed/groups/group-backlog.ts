import { backoffMs } from '../../../model/backoff.ts'
import { assert } from '../../../model/assertion.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import type { Change } from '../feed-protocol.ts'
import type { GroupProgress, Part } from './group-progress.ts'
import type { Failure, PendingKey } from './group-records.ts'
import { fingerprintOf, lastingFingerprintOf } from './handled-changes.ts'
import { TurnQueue } from './turn-queue.ts'

/** The first repetition of a failed change comes at once. The pause before later ones doubles, from the first to the second. */
const pauseMsMin = 1_000
const pauseMsMax = 60_000
/** Most changes of one key that wait, and their bytes. Older ones are skipped, so that a slow key does not stop the group. */
const waitingMax = 1_000
const waitingBytesMax = 1024 * 1024
/** Room in the group's record: failing keys may fill the first amount, and keys that were handled too late the second. */
const failingBytesMax = 128 * 1024
const pendingBytesMax = 192 * 1024
const pendingOverheadBytes = 160
const closedMax = 1_024
/** Added to the turn of a key that came back from a member, which puts it before all others. */
const returnedTurns = Number.MIN_SAFE_INTEGER

/** One change that the group has to deliver, or that a member holds. */
export interface Delivery {
  readonly key: Key
  /** Undefined if another host has lent it. */
  readonly change: Change | undefined
  /** Rises in the order in which the changes have arrived; 0 if another host has lent it. */
  readonly turn: number
  /** The part whose position waits for it, if there is one. */
  part: Part | undefined
  isRepeated: boolean
  /** Whether it has to undo what a late member did, so that a member that got the change before cannot confirm it. */
  isRepair: boolean
  /** Whether it was confirmed or skipped while a member held it. */
  isDone: boolean
}

/** What is unconfirmed of one key. It exists while it has a delivery, or `reading` is set. */
interface Line {
  readonly key: Key
  /** Oldest first. All that are lent are older than all that wait, and none is lent while others are. */
  waiting: Delivery[]
  lent: Delivery[]
  /** Set while the key's latest change is read again. That change is dropped if it has the fingerprint `unless`. */
  reading: { readonly unless: string | undefined } | undefined
  failure: Failure | undefined
  /** When a failing key may be lent again, by the wall clock. */
  dueMs: number
  /** Whether a member died with it. It is then lent alone, so that another death shows which change is at fault. */
  isSuspect: boolean
}

export interface BacklogPorts {
  wallMs(): number
  /** Has the feed deliver the latest change of each key again. */
  again(keys: readonly Key[]): void
  /** Whether every host that may serve the group next would deliver the pending keys of its record. */
  keepsPending(): boolean
  /** Called for each failed attempt. @param isStored whether the group's record has room for the key */
  failed(failure: Failure, isStored: boolean): void
}

/** The unconfirmed changes of a group, by key. A key is lent to one member at a time, and its later changes wait behind it. */
export class GroupBacklog {
  readonly #progress: GroupProgress
  readonly #ports: BacklogPorts
  readonly #lines = new Map<Key, Line>()
  /** Lines that can be lent: see `#turnOf`. Those in `#pausing` wait for their `dueMs`. */
  readonly #ready = new TurnQueue<Line>()
  #turns = 0
  readonly #pausing = new Set<Line>()
  readonly #failing = new Set<Line>()
  /** Lines that the group's record names, until they are empty. Only their changes may lack a part. */
  readonly #pending = new Set<Line>()
  #pendingBytes = 0
  /** Changes of pending keys that are confirmed or skipped, and that the feed may still deliver. The oldest comes first. */
  readonly #closed = new Map<Key, { readonly fingerprint: string; readonly isSkipped: boolean }>()

  constructor(progress: GroupProgress, ports: BacklogPorts) {
    this.#progress = progress
    this.#ports = ports
  }

  get isEmpty(): boolean {
    return this.#lines.size === 0
  }

  /** Number of keys that can be lent now. */
  get lendable(): number {
    return this.#ready.size
  }

  get failingCount(): number {
    return this.#failing.size
  }

  has(key: Key): boolean {
    return this.#lines.has(key)
  }

  /** What the group's record has to name, if it is stored with the present position. */
  pending(): PendingKey[] {
    return [...this.#pending].map(({ key, failure }) => ({
      key: key.slice(key.indexOf('\0') + 1),
      failure,
      skipped: this.#closed.get(key)?.isSkipped === true ? this.#closed.get(key)!.fingerprint : undefined
    }))
  }

  /** Takes over the pending keys of a record. */
  restore(bucket: string, pending: readonly PendingKey[]): void {
    for (const { key, failure, skipped } of pending) {
      const line = this.#lineOf(`${bucket}\0${key}` as Key)
      this.#setFailure(line, failure)
      if (skipped !== undefined) this.#close(line.key, skipped, true)
      this.#store(line, Number.POSITIVE_INFINITY)
      line.reading = { unless: undefined }
    }
  }

  /** Has the feed read the pending keys, when it starts and after a gap. Their changes may be outdated, and no read is in flight. */
  readPending(): void {
    const lines = [...this.#lines.values()].filter(line => this.#pending.has(line) || line.reading !== undefined)
    for (const line of lines) line.reading = { unless: undefined }
    if (lines.length > 0) this.#ports.again(lines.map(({ key }) => key))
  }

  /** After a gap, members need every key. */
  forgetClosed(): void {
    this.#closed.clear()
  }

  add(change: Change, part: Part): void {
    const { key } = change
    const isHandled = this.#progress.recognize(change) && !this.#lines.has(key)
    const line = this.#lineOf(key)
    const last = line.waiting.at(-1) ?? line.lent.at(-1)
    const { reading } = line
    line.reading = undefined
    if (isHandled || this.#isClosed(change) || isChange(reading?.unless, change)) this.#progress.settle(part, change)
    else if (
      reading === undefined &&
      this.#pending.has(line) &&
      last?.change !== undefined &&
      !last.isDone &&
      isSame(last.change, change)
    ) {
      // A pending key comes twice if the position has not passed it.
      this.#detach(last)
      last.part = part
    } else
      line.waiting.push({ key, change, turn: ++this.#turns, part, isRepeated: change.isRepeated, isRepair: false, isDone: false })
    const keptMax = Math.max(1, Math.min(waitingMax, waitingBytesMax / change.siblings.length))
    while (line.waiting.length > keptMax) this.#detach(line.waiting.shift()!)
    this.#place(line)
  }

  /** Lends the changes of the keys that are next. They have to come back through `confirm`, `giveBack` or `fail`. */
  lend(countMax: number, keysMax: number): Delivery[] {
    const lent: Delivery[] = []
    let bytes = 0
    let keys = 0
    for (let line = this.#ready.first; line !== undefined; line = this.#ready.first) {
      assert(line.lent.length === 0, 'a key is with one member at a time')
      const isAlone = line.isSuspect || failuresOf(line) > 1
      if (isAlone && lent.length > 0) return lent
      for (const delivery of line.waiting) {
        bytes += delivery.key.length + delivery.change!.siblings.length
        if (lent.length >= countMax || (lent.length > 0 && bytes > limits.feedPageBytes)) break
        line.lent.push(delivery)
        lent.push(delivery)
      }
      if (line.lent.length === 0) return lent
      line.waiting.splice(0, line.lent.length)
      this.#ready.delete(line)
      if (isAlone || ++keys >= keysMax) return lent
    }
    return lent
  }

  /** A delivery as its member gets it. */
  changeOf({ key, change, isRepeated }: Delivery): Change {
    assert(change !== undefined, 'a host lends only changes that it has')
    const failure = this.#failing.size === 0 ? undefined : this.#lines.get(key)?.failure
    if (failure !== undefined && isOf(failure, change)) return { attempt: failure.attempts + 1, ...change, isRepeated: true }
    return isRepeated === change.isRepeated ? change : { ...change, isRepeated }
  }

  /** Holds a key for a member that got it from another host. It comes back like one that was lent here. */
  hold(key: Key): Delivery {
    const line = this.#lineOf(key)
    const delivery = lentByOtherHost(key)
    line.lent.push(delivery)
    this.#place(line)
    return delivery
  }

  confirm(delivery: Delivery): void {
    const line = this.#release(delivery)
    if (delivery.change !== undefined) {
      this.#finish(delivery)
      const isLast = line.lent.length + line.waiting.length === 0 && line.reading === undefined
      if (isLast && this.#pending.has(line)) this.#close(line.key, fingerprintOf(delivery.change), false)
      this.#setFailure(line, undefined)
      line.isSuspect = false
    }
    this.#place(line)
  }

  /** Takes back changes without counting an attempt. @param isSuspect whether their member may have died of one of them */
  giveBack(deliveries: readonly Delivery[], isSuspect: boolean): void {
    const lines = deliveries.toReversed().map(delivery => this.#takeBack(delivery))
    for (const line of new Set(lines.reverse())) {
      line.isSuspect ||= isSuspect
      // The member may have handled a later change of the key, which an earlier one would then undo.
      if (isSuspect) this.#dropReplaced(line)
      this.#place(line, true)
    }
  }

  /** Takes back changes, and counts an attempt at the first. */
  fail(deliveries: readonly Delivery[], isSuspect: boolean): void {
    const [first] = deliveries
    if (first !== undefined && !first.isDone) {
      const line = this.#lines.get(first.key)!
      const failure = failureAfter(line.failure, first.change, Math.floor(this.#ports.wallMs()))
      this.#setFailure(line, failure)
      this.#ports.failed(failure, this.#store(line, failingBytesMax))
      if (first.change === undefined) this.repair(first.key)
    }
    this.giveBack(deliveries, isSuspect)
  }

  /** A member has handled a change after its lease had ended. That confirms it, unless the key has changed since. */
  confirmLate(late: Delivery): void {
    const { key, change } = late
    if (change === undefined) return this.repair(key)
    const fingerprint = fingerprintOf(change)
    const line = this.#lines.get(key)
    const last = line?.waiting.at(-1) ?? line?.lent.at(-1)
    if (line?.failure?.fingerprint === lastingFingerprintOf(change)) this.#setFailure(line, undefined)
    if (last?.change === undefined || !isSame(last.change, change)) this.repair(key, fingerprint)
    else if ((last === late || !last.isRepair) && line!.lent.every(each => each === last)) {
      for (const delivery of line!.waiting.splice(0)) this.#detach(delivery)
      last.isDone = true
      this.#detach(last)
    }
    if (line !== undefined) this.#place(line)
  }

  /**
   * A member has worked on a key that it did not hold, and may have overwritten newer work. So the key's latest change is
   * delivered once more, after any that is lent now.
   * @param unless fingerprint of the change that the member has handled; if that is the latest, nothing is delivered
   */
  repair(key: Key, unless?: string): void {
    if (this.#closed.get(key)?.isSkipped === false) this.#closed.delete(key)
    const line = this.#lineOf(key)
    const last = line.waiting.pop()
    if (last !== undefined) return void line.waiting.push({ ...last, isRepair: true })
    const { reading } = line
    line.reading = { unless: reading === undefined || reading.unless === unless ? unless : undefined }
    this.#store(line, pendingBytesMax)
    if (reading === undefined) this.#ports.again([key])
  }

  /** Gives up on the failing change of a key. A newer change is still delivered. @returns whether the key was failing */
  skip(key: Key): boolean {
    const line = this.#lines.get(key)
    const failure = line?.failure
    if (line === undefined || failure === undefined) return false
    for (const delivery of [...line.lent, ...line.waiting])
      if (delivery.change === undefined || isOf(failure, delivery.change)) this.#finish(delivery)
    line.waiting = line.waiting.filter(({ isDone }) => !isDone)
    this.#close(key, failure.fingerprint, true)
    this.#setFailure(line, undefined)
    this.#place(line)
    return true
  }

  /** Ends the pauses that are over. */
  tick(): void {
    const wallMs = this.#ports.wallMs()
    for (const line of this.#pausing) if (!isPausing(line, wallMs)) this.#place(line)
  }

  #lineOf(key: Key): Line {
    let line = this.#lines.get(key)
    if (line === undefined) {
      line = { key, waiting: [], lent: [], reading: undefined, failure: undefined, dueMs: 0, isSuspect: false }
      this.#lines.set(key, line)
    }
    return line
  }

  #close(key: Key, fingerprint: string, isSkipped: boolean): void {
    if (this.#closed.size >= closedMax) this.#closed.delete(this.#closed.keys().next().value!)
    this.#closed.set(key, { fingerprint, isSkipped })
  }

  /** Only a key's next change counts: after any other, members need this one again. */
  #isClosed(change: Change): boolean {
    if (this.#closed.size === 0) return false
    const closed = this.#closed.get(change.key)
    if (closed !== undefined && closed.fingerprint === (closed.isSkipped ? lastingFingerprintOf : fingerprintOf)(change))
      return true
    this.#closed.delete(change.key)
    return false
  }

  #release(delivery: Delivery): Line {
    const line = this.#lines.get(delivery.key)
    const at = line?.lent.indexOf(delivery) ?? -1
    assert(line !== undefined && at >= 0, 'only a change that is lent comes back')
    line.lent.splice(at, 1)
    return line
  }

  #takeBack(delivery: Delivery): Line {
    const line = this.#release(delivery)
    delivery.isRepeated = true
    if (delivery.change !== undefined && !delivery.isDone) line.waiting.unshift(delivery)
    return line
  }

  #finish(delivery: Delivery): void {
    delivery.isDone = true
    this.#detach(delivery, delivery.change)
  }

  #detach(delivery: Delivery, handled?: Change): void {
    if (delivery.part !== undefined) this.#progress.settle(delivery.part, handled)
    delivery.part = undefined
  }

  #setFailure(line: Line, failure: Failure | undefined): void {
    if (failure !== undefined) this.#failing.add(line)
    else if (line.failure !== undefined) this.#failing.delete(line)
    line.failure = failure
  }

  /** @returns whether the record names the key */
  #store(line: Line, bytesMax: number): boolean {
    if (this.#pending.has(line)) return true
    if (this.#pendingBytes + pendingBytesOf(line) > bytesMax) return false
    this.#pendingBytes += pendingBytesOf(line)
    this.#pending.add(line)
    return true
  }

  /**
   * Lines that came back from a member go first. The others follow by their oldest change, since the position waits for that. A
   * failing one goes last after its pause, so that many of them cannot hold up the rest.
   */
  #turnOf({ failure, waiting }: Line, isReturned: boolean): number {
    if (isReturned) return returnedTurns + ++this.#turns
    return failure === undefined ? waiting[0]!.turn : ++this.#turns
  }

  /** Puts a line where its state says, after any change of it. */
  #place(line: Line, isReturned = false): void {
    const canLend = line.lent.length === 0 && line.waiting.length > 0
    if (canLend && line.failure !== undefined) this.#keepLatest(line, line.failure)
    if (canLend && (line.failure === undefined || !isPausing(line, this.#ports.wallMs()))) {
      this.#pausing.delete(line)
      return this.#ready.add(line, this.#turnOf(line, isReturned))
    }
    this.#ready.delete(line)
    if (canLend) return void this.#pausing.add(line)
    this.#pausing.delete(line)
    if (line.lent.length > 0 || line.reading !== undefined) return
    this.#lines.delete(line.key)
    this.#setFailure(line, undefined)
    if (this.#pending.delete(line)) this.#pendingBytes -= pendingBytesOf(line)
  }

  #dropReplaced({ waiting }: Line): void {
    for (const replaced of waiting.splice(0, waiting.length - 1)) this.#detach(replaced)
  }

  /** Replaces a failing change by the newest of its key, and sets the pause before the next attempt. */
  #keepLatest(line: Line, failure: Failure): void {
    this.#dropReplaced(line)
    const latest = line.waiting[0]!
    // A new value may well be the fix, so it waits only if the values before it have failed, too.
    const failures = failure.replaced + (isOf(failure, latest.change!) ? failure.attempts : 1)
    line.dueMs = failures < 2 ? 0 : failure.lastMs + backoffMs(failures - 2, pauseMsMin, pauseMsMax)
    // A single failure is often only a `break`. The position and the end of a snapshot wait for its repetition.
    if (failuresOf(line) > 1 && this.#store(line, failingBytesMax) && this.#ports.keepsPending()) this.#detach(latest)
  }
}

/** Stands for a change of which this host knows only the key. */
export function lentByOtherHost(key: Key): Delivery {
  return { key, change: undefined, turn: 0, part: undefined, isRepeated: true, isRepair: false, isDone: false }
}

function failuresOf({ failure }: Line): number {
  return failure === undefined ? 0 : failure.attempts + failure.replaced
}

/** A pause also ends if the wall clock was set back by more than its longest duration. */
function isPausing({ dueMs }: Line, wallMs: number): boolean {
  return dueMs > wallMs && dueMs - wallMs <= pauseMsMax
}

function isChange(fingerprint: string | undefined, change: Change): boolean {
  return fingerprint !== undefined && fingerprint === fingerprintOf(change)
}

function isSame(one: Change, other: Change): boolean {
  return fingerprintOf(one) === fingerprintOf(other)
}

function isOf({ fingerprint }: Failure, change: Change): boolean {
  return fingerprint === '' || fingerprint === lastingFingerprintOf(change)
}

function failureAfter(before: Failure | undefined, change: Change | undefined, lastMs: number): Failure {
  const fingerprint = change === undefined ? (before?.fingerprint ?? '') : lastingFingerprintOf(change)
  if (before === undefined) return { fingerprint, attempts: 1, replaced: 0, firstMs: lastMs, lastMs }
  if (change === undefined || isOf(before, change)) return { ...before, fingerprint, attempts: before.attempts + 1, lastMs }
  return { ...before, fingerprint, attempts: 1, replaced: before.replaced + 1, lastMs }
}

function pendingBytesOf({ key }: Line): number {
  return Buffer.byteLength(JSON.stringify(key)) + pendingOverheadBytes
}
