import { encodePosition, type FeedPosition, type SnapshotPlace } from '../../model/feed-position.ts'
import { limits } from '../../model/limits.ts'
import { uidOf } from '../../model/versions/version-vector.ts'
import type { Change, ChangesPulled } from './feed-protocol.ts'

/** The consumer's position in one thread's changes: see `FeedPosition.marks`. */
export type Mark = readonly [vnode: number, from: number, to: number]

/** Changes that are delivered together, and the consumer's position after them. */
export interface Batch {
  readonly changes: readonly Change[]
  /** Why the feed starts over with these changes; undefined if it does not. */
  readonly gap: string | undefined
  /** Whether a snapshot ends with these changes. */
  readonly isCurrent: boolean
  readonly marks: readonly Mark[]
  readonly snapshot: SnapshotPlace | undefined
}

const changeOverheadBytes = 64
/**
 * Distinguishes a position within a reply from the one at its end. Their marks may be equal, and the host would then mistake a
 * consumer that has only some of the changes for one that has all. No thread has this vnode id.
 */
const withinMark: Mark = [0, 0, 1]

/** Changes that are waiting for their consumer. The feed stops reading while the queue is full. */
export class FeedQueue {
  readonly #place: string
  #batches: Batch[] = []
  #bytes = 0
  /** The consumer's position after the last reply. */
  readonly #marks = new Map<number, Mark>()
  #snapshot: SnapshotPlace | undefined

  /** @param place the cluster and bucket that positions belong to: see `encodePosition` */
  constructor(place: string, { marks, snapshot }: FeedPosition) {
    this.#place = place
    this.#snapshot = snapshot
    for (let at = 0; at < marks.length; at += 3)
      if (marks[at] !== withinMark[0]) this.#marks.set(marks[at]!, [marks[at]!, marks[at + 1]!, marks[at + 2]!])
  }

  get isEmpty(): boolean {
    return this.#batches.length === 0
  }

  get isFull(): boolean {
    return this.#bytes >= limits.feedWaitingBytes
  }

  /** Splits the batch if it is too large for one message. Its marks count once the last part is delivered. */
  add(batch: Batch): void {
    const { changes, isCurrent, marks, snapshot } = batch
    let { gap } = batch
    if (changes.length === 0 && gap === undefined && !isCurrent) return this.#advanceMarks(marks)
    let from = 0
    let bytes = 0
    for (const [at, change] of changes.entries()) {
      const size = sizeOf(change)
      if (bytes > 0 && bytes + size > limits.feedPageBytes) {
        const before = gap === undefined ? (this.#batches.at(-1)?.snapshot ?? this.#snapshot) : snapshot
        this.#push({ changes: changes.slice(from, at), gap, isCurrent: false, marks: [], snapshot: before })
        gap = undefined
        from = at
        bytes = 0
      }
      bytes += size
    }
    this.#push({ changes: from === 0 ? changes : changes.slice(from), gap, isCurrent, marks, snapshot })
  }

  /** Gives the consumer's own place new numbers. Nothing of that thread may be waiting. */
  move(vnode: number, mark: Mark): void {
    this.#marks.delete(vnode)
    this.#marks.set(mark[0], mark)
  }

  /** Forgets the marks of vnode ids that the host with this uid no longer uses. */
  retain(uid: number, vnodes: ReadonlySet<number>): void {
    for (const vnode of this.#marks.keys()) if (uidOf(vnode) === uid && !vnodes.has(vnode)) this.#marks.delete(vnode)
  }

  /**
   * The next changes for the consumer. A gap comes first in a reply, and the end of a snapshot last.
   * @param highest returns the highest delivered counter of a vnode id; that version may have come from another replica
   * @param delivered vnode ids with delivered versions. Some have no mark yet, because their versions came from other replicas
   */
  take(highest: (vnode: number) => number, delivered: readonly number[] = []): ChangesPulled {
    const changes: Change[] = []
    const before = new Map(this.#marks)
    const snapshotBefore = this.#snapshot
    let gap: string | undefined
    let isCurrent = false
    let bytes = 0
    while (!isCurrent) {
      const [batch] = this.#batches
      if (batch === undefined || (bytes > 0 && (batch.gap !== undefined || bytes + bytesOf(batch) > limits.feedPageBytes))) break
      this.#batches.shift()
      const size = bytesOf(batch)
      this.#bytes -= size
      bytes += size
      gap ??= batch.gap
      for (const change of batch.changes) changes.push(change)
      for (const mark of batch.marks) this.#marks.set(mark[0], mark)
      this.#snapshot = batch.snapshot
      ;({ isCurrent } = batch)
    }
    const unmarked = delivered.filter(vnode => !this.#marks.has(vnode)).map((vnode): Mark => [vnode, 0, 0])
    const marks = [...this.#marks.values(), ...unmarked]
      .map(([vnode, from, to]): Mark => [vnode, from, Math.max(to, highest(vnode))])
      .sort(([a], [b]) => a - b)
    const position = encodePosition({ marks: marks.flat(), snapshot: this.#snapshot }, this.#place)
    if (changes.length < 2) return { kind: 'changes-pulled', gap, changes, isCurrent, position, positionWithin: position }
    // A consumer that has only some of the changes gets all of them again, marked as repeated.
    const marksWithin = [withinMark, ...marks].flatMap(([vnode, from, to]) => {
      const old = before.get(vnode)
      return [vnode, Math.min(old?.[1] ?? 0, from), to]
    })
    const snapshot = gap === undefined ? snapshotBefore : { partition: 0, after: undefined }
    const positionWithin = encodePosition({ marks: marksWithin, snapshot }, this.#place)
    return { kind: 'changes-pulled', gap, changes, isCurrent, position, positionWithin }
  }

  /** Advances the marks when the feed has read further without finding a change. */
  #advanceMarks(marks: readonly Mark[]): void {
    const last = this.#batches.at(-1)
    if (last === undefined) for (const mark of marks) this.#marks.set(mark[0], mark)
    else this.#batches[this.#batches.length - 1] = { ...last, marks: [...last.marks, ...marks] }
  }

  #push(batch: Batch): void {
    this.#batches.push(batch)
    this.#bytes += bytesOf(batch)
  }
}

function bytesOf({ changes }: Batch): number {
  let bytes = changeOverheadBytes
  for (const change of changes) bytes += sizeOf(change)
  return bytes
}

function sizeOf({ key, siblings }: Change): number {
  return changeOverheadBytes + key.length + siblings.length
}
