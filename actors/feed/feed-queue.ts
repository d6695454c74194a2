import { counterMarkOf, FeedMarks, idOf, type Mark, marksOf, numbersOf, type PlaceMark } from '../../model/feed-marks.ts'
import {
  encodePosition,
  type FeedPosition,
  fingerprintOf,
  type SnapshotPlace,
  withFingerprint
} from '../../model/feed-position.ts'
import { mix32 } from '../../model/hash.ts'
import { limits } from '../../model/limits.ts'
import { undonePlace } from '../vnode/changes/list-head.ts'
import type { Change, ChangesPulled } from './feed-protocol.ts'

/** A change or the end of a snapshot, and how the position moves once the consumer has it. */
interface Step {
  change: Change | undefined
  /** See `stateOf`. */
  readonly state: number
  /** Only the last mark of a list counts. */
  marks: Mark[] | undefined
  snapshot: SnapshotPlace | undefined
  /** Set if the marks of all other ids are no longer needed. */
  retained: ReadonlySet<number> | undefined
}

/** What a position says besides its marks. */
export interface PositionTerms {
  /** Whether each change needs a position. */
  readonly isForEach: boolean
  /** Whether all hosts can read `FeedPosition.recent`. */
  readonly hasRecent: boolean
  /** The highest delivered counter of a vnode id; 0 if there is none. */
  readonly highest: (vnode: number) => number
  /** Vnode ids that need a mark for that counter. */
  readonly minters: readonly number[]
}

const changeOverheadBytes = 64
/** Most characters of the positions in one reply. If they are long, only some changes get one. */
const positionCharactersMax = 96 * 1024

/** Changes that are waiting for their consumer. The feed stops reading while the queue is full. */
export class FeedQueue {
  readonly #place: string
  readonly #steps: Step[] = []
  #bytes = 0
  /** Why the feed starts over; undefined once the consumer was told. */
  #gap: string | undefined
  /** The consumer's position after the last reply. */
  readonly #marks: FeedMarks
  #snapshot: SnapshotPlace | undefined
  #recent: readonly number[]
  #hash: number

  /** @param place the cluster and bucket that positions belong to: see `encodePosition` */
  constructor(place: string, { marks, snapshot, recent = [] }: FeedPosition, gap?: string) {
    this.#place = place
    this.#gap = gap
    this.#snapshot = snapshot
    this.#recent = recent
    this.#marks = marksOf(marks)
    this.#hash = this.#marks.hash >>> 0
  }

  get isEmpty(): boolean {
    return this.#steps.length === 0 && this.#gap === undefined
  }

  get isFull(): boolean {
    return this.#bytes >= limits.feedWaitingBytes
  }

  add(change: Change, state: number): void {
    this.#steps.push({ change, state, marks: undefined, snapshot: this.#lastSnapshot, retained: undefined })
    this.#bytes += sizeOf(change)
  }

  /** Moves the position after the changes that were added so far. */
  mark(mark: Mark): void {
    const last = this.#steps.at(-1)
    if (last === undefined) return this.#marks.set(mark)
    const id = idOf(mark)
    const at = (last.marks ??= []).findIndex(each => idOf(each) === id)
    last.marks[at < 0 ? last.marks.length : at] = mark
  }

  /** As `mark`: forgets the marks of all other ids. */
  retain(ids: ReadonlySet<number>): void {
    const last = this.#steps.at(-1)
    if (last === undefined) this.#marks.retain(ids)
    else last.retained = new Set([...ids, ...(last.marks ?? []).map(idOf)])
  }

  /** As `mark`, for the place in the snapshot. @param place undefined: it is complete */
  scanned(place: SnapshotPlace | undefined): void {
    const last = this.#steps.at(-1)
    if (place === undefined)
      this.#steps.push({ change: undefined, state: 0, marks: undefined, snapshot: place, retained: undefined })
    else if (last === undefined) this.#snapshot = place
    else last.snapshot = place
  }

  /** The next changes for the consumer. A gap comes first in a reply, and the end of a snapshot last. */
  take(terms: PositionTerms): ChangesPulled {
    const steps = this.#takeSteps()
    const changes: Change[] = []
    const positions: string[] = []
    let stride = 1
    for (const step of steps) {
      this.#apply(step)
      if (step.change === undefined) continue
      const at = changes.push(step.change) - 1
      if (!terms.isForEach || steps.length === 1) continue
      if (at === 0) stride = Math.ceil((steps.length * this.#position(terms).length) / positionCharactersMax)
      // The last change before the end of a snapshot must not get the position after that.
      const sharedEnd = steps.length - 2
      if (at % stride !== 0 && at < sharedEnd) positions.push('')
      else positions.push(this.#position(terms, steps.slice(at + 1, Math.min(at + stride, sharedEnd))))
    }
    const gap = this.#gap
    this.#gap = undefined
    const position = this.#position(terms)
    const isCurrent = steps.length > changes.length
    if (positions.length === 0) return { kind: 'changes-pulled', gap, changes, isCurrent, position, positionWithin: position }
    if (!isCurrent) positions[positions.length - 1] = position
    return { kind: 'changes-pulled', gap, changes, isCurrent, position, positionWithin: positions[0]!, positions }
  }

  get #lastSnapshot(): SnapshotPlace | undefined {
    return this.#steps.length === 0 ? this.#snapshot : this.#steps.at(-1)!.snapshot
  }

  #takeSteps(): Step[] {
    let [count, bytes] = [0, 0]
    for (const { change } of this.#steps) {
      if (change !== undefined && bytes > 0 && bytes + sizeOf(change) > limits.feedPageBytes) break
      count++
      if (change === undefined) break
      bytes += sizeOf(change)
    }
    this.#bytes -= bytes
    return this.#steps.splice(0, count)
  }

  #apply({ change, state, marks, snapshot, retained }: Step): void {
    if (retained !== undefined) this.#marks.retain(retained)
    for (const mark of marks ?? []) this.#marks.set(mark)
    this.#snapshot = snapshot
    if (change === undefined) return
    const fingerprint = fingerprintOf(change.key, state)
    this.#recent = withFingerprint(this.#recent, fingerprint)
    this.#hash = mix32(this.#hash, mix32(fingerprint >>> 0, Math.floor(fingerprint / 2 ** 32)))
  }

  /** @param sharers the next steps, if their changes get this position too: its consumer may then have them */
  #position({ highest, minters, hasRecent }: PositionTerms, sharers: readonly Step[] = []): string {
    const marks = sharers.length === 0 ? this.#marks : new FeedMarks(this.#marks.all())
    // A lost lead is evidence, so no later number may replace it.
    for (const mark of sharers.flatMap(step => step.marks ?? []))
      if (mark.kind !== 'place' || mark.has !== undonePlace) marks.setAhead(mark)
    marks.set({ kind: 'hash', hash: this.#hash })
    const raised = marks.all().map(mark => (mark.kind === 'place' ? withCounter(mark, highest(mark.list)) : mark))
    const added = minters.filter(vnode => marks.counterOf(vnode) === undefined).map(vnode => counterMarkOf(vnode, highest(vnode)))
    const sorted = [...raised, ...added].sort((a, b) => idOf(a) - idOf(b))
    const recent = hasRecent ? this.#recent : undefined
    return encodePosition({ marks: numbersOf(sorted), snapshot: this.#snapshot, recent }, this.#place)
  }
}

/** See `counterMarkOf`. */
function withCounter(mark: PlaceMark, counter: number): PlaceMark {
  return counter > mark.after ? { ...mark, after: counter } : mark
}

function sizeOf({ key, siblings }: Change): number {
  return changeOverheadBytes + key.length + siblings.length
}
