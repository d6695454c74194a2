import { type Fault, isFault } from '../../model/fault.ts'
import { bucketOf, type Key, partitionOf, positionOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import { digestOf } from '../../model/versions/siblings-codec.ts'
import { uidOf } from '../../model/versions/version-vector.ts'
import { isReachable } from '../ring/ring-view.ts'
import { stateOf } from '../vnode/changes/change-note.ts'
import { type DeliveredChanges, type Shown, shownAt } from './delivered-changes.ts'
import type { FeedPorts } from './feed-ports.ts'
import { type FeedReads, type KeyRead, retryMsAfter } from './feed-reads.ts'
import type { OpenNote } from './feed-source.ts'

/** Where the results go. */
export interface KeySink {
  /** @param changedMs when the key changed, as far as is known */
  deliver(key: Key, shown: Shown, isRepeated: boolean, changedMs: number): void
  /** Called after the delivery that makes a note done. */
  done(note: OpenNote): void
  /** See `FeedLeads.cover`. */
  cover(partition: number, covered: () => void): void
  /** See `SnapshotSink.expiredToMs`. */
  expiredToMs(): number
  /** Called at the end of a turn in which reads or timers have made progress. */
  proceed(): void
  fail(why: Fault): void
}

/** A key with notes that are not done. */
interface ChangedKey {
  readonly key: Key
  notes: OpenNote[]
  /** Whether it has to be delivered even if the consumer has its state. */
  isAgain: boolean
  /** Set while a read is in flight, or a pause before the next attempt lasts. */
  isReading: boolean
  attempt: number
}

interface Read {
  readonly changed: ChangedKey
  /** The notes that had arrived when the read began, and whose changes it sees. */
  readonly notes: readonly OpenNote[]
  readonly isAgain: boolean
  /** `DeliveredChanges.count` when it began. */
  readonly count: number
  outcome: KeyRead | 'failed' | undefined
}

/** How long the note of a copy waits for the record from the thread that minted it, which spares a read. */
const copyHoldMs = 200

/**
 * Turns the notes of one feed into changes. A note is done if the consumer has its change already, if it brings a record that
 * follows what the consumer has, or else after a read of its key. Reads are delivered in the order in which they began, so that
 * the position moves with each change.
 */
export class ChangedKeys {
  readonly #ports: FeedPorts
  readonly #reader: FeedReads
  readonly #delivered: DeliveredChanges
  readonly #sink: KeySink
  readonly #keys = new Map<Key, ChangedKey>()
  /** Notes of copies that wait for their record, in the order of their arrival. */
  readonly #held: { readonly note: OpenNote; readonly untilMs: number }[] = []
  /** Reads that are in flight, or wait for an earlier one. */
  readonly #reads: Read[] = []
  #isProceeding = false
  #hasEnded = false

  constructor(ports: FeedPorts, reader: FeedReads, delivered: DeliveredChanges, sink: KeySink) {
    this.#ports = ports
    this.#reader = reader
    this.#delivered = delivered
    this.#sink = sink
  }

  get isFull(): boolean {
    return this.#reads.length >= limits.feedReadsMax
  }

  end(): void {
    this.#hasEnded = true
  }

  add(note: OpenNote): void {
    const { noted, record } = note
    note.record = undefined
    if (this.#isDelivered(noted) || (record !== undefined && this.#takeRecord(note, record))) return this.#sink.done(note)
    const changed = this.#changedOf(noted.key)
    changed.notes.push(note)
    if (!this.#isHeld(note)) return this.#read(changed)
    const untilMs = Math.min(note.changedMs, this.#ports.now()) + copyHoldMs
    if (this.#held.push({ note, untilMs }) === 1) this.#releaseLater()
  }

  /** Delivers the present state of the key, whatever the consumer has. */
  again(key: Key): void {
    const changed = this.#changedOf(key)
    changed.isAgain = true
    this.#read(changed)
  }

  /** A read in flight may still deliver an older record of a key that is not remembered. The note then has to correct that. */
  #isDelivered(noted: OpenNote['noted']): boolean {
    const delivered = this.#delivered
    return delivered.has(noted) && (delivered.remembers(noted.key) || this.#keys.get(noted.key)?.isReading !== true)
  }

  /** @returns false if the record may be older than what the consumer has, or may lack some of it */
  #takeRecord({ noted: { key }, changedMs, mintedAfterMs, wallMs }: OpenNote, record: Uint8Array): boolean {
    if (mintedAfterMs < this.#delivered.sinceMs) return false
    const shown = shownAt(record, Math.max(wallMs, this.#ports.wallMs()))
    const relation = this.#delivered.relationOf(key, shown)
    if (relation === 'concurrent') return false
    if (relation === 'unknown' || relation === 'newer') {
      this.#sink.deliver(key, shown, false, changedMs)
      const changed = this.#keys.get(key)
      if (changed !== undefined) this.#settle(changed, [])
    }
    return true
  }

  #changedOf(key: Key): ChangedKey {
    let changed = this.#keys.get(key)
    if (changed === undefined) this.#keys.set(key, (changed = { key, notes: [], isAgain: false, isReading: false, attempt: 1 }))
    return changed
  }

  #isHeld({ noted: { kind, vnode }, changedMs }: OpenNote): boolean {
    if (kind !== 'copied' || this.#ports.now() - changedMs >= copyHoldMs) return false
    return vnode === 0 || this.#ports.view().hosts.some(host => host.uid === uidOf(vnode) && isReachable(host))
  }

  #releaseLater(): void {
    this.#ports.after(Math.max(1, this.#held[0]!.untilMs - this.#ports.now()), () => {
      if (this.#hasEnded) return
      const nowMs = this.#ports.now()
      const waiting = this.#held.findIndex(({ note, untilMs }) => !note.isDone && untilMs > nowMs)
      const released = this.#held.splice(0, waiting < 0 ? this.#held.length : waiting)
      if (this.#held.length > 0) this.#releaseLater()
      for (const { note } of released) if (!note.isDone) this.#read(this.#keys.get(note.noted.key)!)
    })
  }

  #read(changed: ChangedKey): void {
    if (changed.isReading) return
    const { key, notes, isAgain, attempt } = changed
    const host = notes[0]?.source.host.name ?? ''
    // A read through one host includes its replica, but maybe not that of another. A vote has no such exception.
    const seen = this.#isVoted(key) ? [...notes] : notes.filter(({ source }) => source.host.name === host)
    const read: Read = { changed, notes: seen, isAgain, count: this.#delivered.count, outcome: undefined }
    changed.isReading = true
    changed.isAgain = false
    this.#reads.push(read)
    this.#reader.key(key, host, attempt, outcome => {
      if (this.#hasEnded) return
      if (isFault(outcome)) return this.#sink.fail(outcome)
      if (outcome === undefined || isNoted(outcome.record, notes)) this.#ended(read, outcome ?? 'failed')
      else this.#sink.cover(partitionOf(positionOf(key), this.#ports.view().partitions), () => this.#ended(read, outcome))
    })
  }

  #ended(read: Read, outcome: Read['outcome']): void {
    read.outcome = outcome
    if (this.#reads[0] !== read) return
    while (this.#reads[0]?.outcome !== undefined) this.#finish(this.#reads.shift()!)
    this.#proceedSoon()
  }

  /** Replies arrive in bursts. One step after all of them makes one position, and sends the next reads together. */
  #proceedSoon(): void {
    if (this.#reads.length === 0) return this.#sink.proceed()
    if (this.#isProceeding) return
    this.#isProceeding = true
    this.#ports.after(0, () => {
      this.#isProceeding = false
      if (!this.#hasEnded) this.#sink.proceed()
    })
  }

  #finish(read: Read): void {
    const { changed, outcome } = read
    const result = outcome === 'failed' ? 'failed' : this.#takeRead(read, outcome!)
    if (result !== 'done') changed.isAgain ||= read.isAgain
    const next = (): void => {
      changed.isReading = false
      if (!this.#hasEnded) this.#settle(changed, result === 'done' ? read.notes : [])
    }
    if (result !== 'failed') {
      changed.attempt = 1
      return next()
    }
    this.#ports.after(retryMsAfter(changed.attempt++), () => {
      next()
      if (!this.#hasEnded) this.#sink.proceed()
    })
  }

  /** @returns `overtaken` if the consumer may have got something newer while the read was in flight */
  #takeRead({ changed, count, isAgain }: Read, { record, isWeak }: KeyRead): 'done' | 'overtaken' | 'failed' {
    const { key, notes } = changed
    const delivered = this.#delivered
    if (delivered.hasForgottenSince(count)) return 'overtaken'
    const ownMs = isAgain ? this.#sink.expiredToMs() : this.#ports.wallMs()
    const wallMs = notes.reduce((latest, each) => Math.max(latest, wallMsFor(each, record)), ownMs)
    const shown = shownAt(record, wallMs, notes.at(-1)?.noted.expires)
    const relation = delivered.relationOf(key, shown)
    const isOvertaken = delivered.hasChangedSince(key, count)
    if (isOvertaken && (relation === 'concurrent' || (relation === 'older' && isAgain))) return 'overtaken'
    // The serials of a voted key follow the clock, and may start lower after a purge.
    const isKnown = relation === 'same' || (relation === 'older' && (isOvertaken || !this.#isVoted(key)))
    if (isKnown && !isAgain) return 'done'
    const changedMs = notes[0]?.changedMs ?? Number.NEGATIVE_INFINITY
    const isRepeated = isAgain || delivered.mayRepeat(key, shown, changedMs)
    // A single replica may lack what the consumer has.
    if (isWeak && (isRepeated || record.length === 0)) return 'failed'
    this.#sink.deliver(key, shown, isRepeated, changedMs)
    return 'done'
  }

  /** Ends the notes whose changes the consumer has, and reads the key if others need that. @param read these are done, too */
  #settle(changed: ChangedKey, read: readonly OpenNote[]): void {
    for (const note of read) if (!note.isDone) this.#sink.done(note)
    for (const note of changed.notes) if (!note.isDone && this.#delivered.has(note.noted)) this.#sink.done(note)
    changed.notes = changed.notes.filter(({ isDone }) => !isDone)
    if (changed.isReading) return
    if (changed.isAgain || changed.notes.some(note => !this.#isHeld(note))) this.#read(changed)
    else if (changed.notes.length === 0) this.#keys.delete(changed.key)
  }

  #isVoted(key: Key): boolean {
    return this.#ports.propertiesOf(bucketOf(key)).type === 'consistent'
  }
}

/** The time on the note's host. A record that it has found expired stays expired, even if its clock has been set back since. */
function wallMsFor({ noted, wallMs }: OpenNote, record: Uint8Array): number {
  const isItsExpiry = noted.kind === 'expired' && record.length > 0 && noted.state === stateOf(digestOf(record), true)
  return isItsExpiry ? Math.max(wallMs, noted.wallMs) : wallMs
}

/** Whether all notes are about this record. Otherwise, the feed may have yet to read most notes of its change. */
function isNoted(record: Uint8Array, notes: readonly OpenNote[]): boolean {
  const digest = record.length === 0 ? undefined : digestOf(record)
  return notes.length > 0 && notes.every(({ noted }) => noted.state === digest)
}
