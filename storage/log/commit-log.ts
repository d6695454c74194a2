import { performance } from 'node:perf_hooks'
import { assert } from '../../model/assertion.ts'
import type { CommitLogOptions, CommitLogOwner, SealedSegment } from './commit-log-owner.ts'
import type { FileOperations } from '../file-operations.ts'
import { Batch, settle, settleCommitted, undoUnsettled } from './log-batch.ts'
import { canWriteDirectly, LogFile } from './log-file.ts'
import { batchHeaderBytes, entryBytes, sealBatch, segmentHeaderBytes, seriesSegments, startsSeries } from './log-segment.ts'
import type { Entry, Section } from '../memory-table.ts'
import { SegmentHandOver } from './segment-hand-over.ts'
import { storageFault } from '../storage-fault.ts'

interface Failure {
  readonly error: unknown
  readonly doing: string
  /** The content of the file is unknown. */
  readonly inFlush: boolean
}

const bufferBytesMin = 64 * 1024
const buffersKept = 4
/** How often the log checks that its open segment still has a name. Writes to a removed file would not survive a crash. */
const nameCheckMs = 100
/** Each step by which a seal is postponed, as a share of `sealAfterMs`. More steps: deleted values leave the table later. */
const postponed = Object.freeze({ stepShare: 1 / 5, stepsMax: 25 })

/**
 * Append-only log of one data thread with group commit: while one batch is written and flushed, the next gathers.
 * If the disk fails, all unsettled writes are refused and removed from the memory table, since later ones may build on earlier
 * ones. The log is then truncated after its last good batch, or continues in a new segment.
 *
 * Invariants:
 * - Batches are written one at a time, in order, each to the open segment.
 * - Each batch says how far its file was flushed. A power cut can leave holes only beyond that. Recovery stops at the first, and so
 *   finds a prefix of the writes.
 * - One flush runs at a time, and acknowledges only batches that were written before it began.
 * - A write that flushes itself follows only durable ones, so nothing is acknowledged as flushed before its predecessors are.
 * - A segment is sealed with all its writes flushed, before the next one is opened. If it has no end mark, a new series follows.
 * - Segments are numbered without gaps, except before a new series. Recovery takes any other gap for a missing file.
 * - A failure is handled only when no write or flush is in flight.
 * @see Gray and Reuter, Transaction Processing (1993), section 9.4, group commit
 */
export class CommitLog {
  readonly #options: CommitLogOptions
  readonly #owner: CommitLogOwner
  readonly #files: FileOperations
  readonly #buffers: Buffer[] = []
  readonly #spares: string[] = []
  readonly #handOver: SegmentHandOver
  /** Full batches, oldest first; `#gathering` comes after them. */
  readonly #queue: Batch[] = []
  #gathering: Batch
  /** Segment for new entries; `#segment` is the one being written, the same or an older one. */
  #planned: LogFile
  #segment: LogFile | undefined
  #writing: Batch | undefined
  #writingDirect = false
  #writtenBytes = 0
  /** Written batches with entries that wait for the flush. */
  #unflushed: Batch[] = []
  /** What the running flush covers: a number of those batches, and bytes of the file. */
  #flushCovers = 0
  #flushCoversBytes = 0
  #flushing = false
  /** A file operation is in progress, and no other may start. */
  #busy = false
  #scheduled = false
  #failure: Failure | undefined
  #lazyFlush: NodeJS.Timeout | undefined
  /** Starts over with each flush. */
  readonly #idleTimer: NodeJS.Timeout
  #sealTimer: NodeJS.Timeout | undefined
  #nameTimer: NodeJS.Timeout | undefined
  #closed: ((left: readonly SealedSegment[]) => void) | undefined
  /** Numbers of the segments that were planned and opened last. */
  #numbers: number
  #opened: number
  flushes = 0

  constructor(options: CommitLogOptions, owner: CommitLogOwner) {
    this.#options = options
    this.#owner = owner
    this.#numbers = this.#opened = options.lastSegment
    this.#files = options.files
    this.#handOver = new SegmentHandOver(options.files, options.lazyFlushMs, segment => owner.sealed(this.#asSealed(segment)))
    this.#idleTimer = setTimeout(this.#markIdle, options.lazyFlushMs).unref()
    this.#planned = this.#plan()
    this.#gathering = this.#newBatch()
  }

  /** Size of everything that is not in a sealed segment yet. */
  get bytes(): number {
    return (
      this.#handOver.bytes +
      this.#planned.plannedBytes +
      (this.#segment === undefined || this.#segment === this.#planned ? 0 : this.#segment.plannedBytes)
    )
  }

  /** Adds the entry to the next batch. It is settled later, never within this call. */
  append(entry: Entry): void {
    const bytes = entryBytes(entry.key, entry.record, this.#options.format)
    let batch = this.#gathering
    if (batch.entries.length > 0) {
      if (this.#planned.plannedBytes + bytes > this.#owner.segmentBytes) batch = this.#nextSegment()
      else if (batch.isFull(bytes, this.#options.batchBytesMax)) batch = this.#nextBatch()
    } else if (
      this.#planned.plannedBytes > segmentHeaderBytes + batchHeaderBytes &&
      this.#planned.plannedBytes + bytes > this.#owner.segmentBytes
    ) {
      batch = this.#nextSegment()
    }
    batch.add(entry, bytes, this.#options.format)
    if (entry.flushed) batch.flushed++
    else batch.committed++
    batch.segment.memory.put(entry)
    this.#wake()
  }

  /** Offers a file for reuse: its segment is in the table. */
  recycle(path: string): void {
    this.#spares.push(path)
  }

  get spares(): number {
    return this.#spares.length
  }

  /** Deletes files that are kept for reuse, until only `keep` are left. */
  dropSpares(keep: number): void {
    for (const spare of this.#spares.splice(keep)) this.#files.unlink(spare, ignore)
  }

  /** Writes and flushes everything, hands over the last segment and closes the files. Nothing may be appended after that. */
  close(done: (left: readonly SealedSegment[]) => void): void {
    this.#closed = done
    this.#nextSegment()
    this.#wake()
  }

  #wake(): void {
    if (this.#scheduled || this.#busy) return
    this.#scheduled = true
    // The first hop follows the running turn of the actors, so the batch has all its writes. The second follows the microtask in
    // which `LinkOutput` writes that turn's messages to the sockets. That is queued later than the first hop, and should go first
    // because other hosts have further to go. Only latency depends on this order.
    void Promise.resolve().then(ignore).then(this.#woken)
  }

  readonly #woken = (): void => {
    this.#scheduled = false
    this.#advance()
  }

  /** Starts the next step if possible; called whenever one has ended. */
  #advance(): void {
    if (this.#busy) return
    if (this.#failure !== undefined) return this.#advanceFailure(this.#failure)
    const batch = this.#queue[0] ?? (this.#gathering.entries.length > 0 ? this.#gathering : undefined)
    const segment = this.#segment
    if (segment !== undefined && (batch === undefined ? segment !== this.#planned : batch.segment !== segment)) {
      if (this.#flushing) return
      if (segment.dirty) return this.#flush()
      return this.#seal(segment)
    }
    if (batch === undefined) return this.#advanceClose()
    if (segment === undefined) return this.#open(batch.segment)
    if (this.#flushing && batch.committed === 0) return
    this.#write(batch)
  }

  #advanceClose(): void {
    if (this.#closed === undefined || this.#flushing) return
    clearTimeout(this.#lazyFlush)
    clearTimeout(this.#sealTimer)
    clearTimeout(this.#idleTimer)
    clearTimeout(this.#nameTimer)
    this.dropSpares(0)
    const left = this.#handOver.stop().map(segment => this.#asSealed(segment))
    const done = this.#closed
    this.#closed = undefined
    done(left)
  }

  #asSealed(segment: LogFile): SealedSegment {
    const { path, name, bytes } = segment
    return { path, number: name.number, bytes, copy: () => segment.copy(this.#options.format) }
  }

  // ---- gathering

  #plan(memory?: Section): LogFile {
    const { directory, generation, thread } = this.#options
    const number = ++this.#numbers
    return new LogFile(directory, { generation, thread, number }, memory ?? this.#owner.begun(number))
  }

  #newBatch(): Batch {
    this.#planned.plannedBytes += batchHeaderBytes
    return new Batch(this.#planned, this.#buffers.pop() ?? Buffer.allocUnsafeSlow(bufferBytesMin))
  }

  #nextBatch(): Batch {
    if (this.#gathering.entries.length > 0) this.#queue.push(this.#gathering)
    this.#gathering = this.#newBatch()
    return this.#gathering
  }

  #nextSegment(): Batch {
    if (this.#gathering.entries.length > 0) this.#queue.push(this.#gathering)
    this.#planned = this.#plan()
    this.#gathering = this.#newBatch()
    return this.#gathering
  }

  // ---- files

  #open(segment: LogFile): void {
    const { name } = segment
    const follows = name.number === this.#opened + 1 || (name.number > this.#opened && startsSeries(name))
    assert(follows, 'a segment follows the one before it, or starts a series')
    this.#opened = name.number
    this.#busy = true
    const spare = this.#spares.pop()
    segment.open(this.#files, spare, error => {
      this.#busy = false
      this.#segment = segment
      if (error === null) {
        this.#armSeal()
        this.#watchName(segment)
      } else {
        if (spare !== undefined) segment.replaces.push(spare)
        this.#failure = { error, doing: `opening log segment ${segment.path}`, inFlush: true }
      }
      this.#advance()
    })
  }

  /** Seals the segment early if its file is gone, replaced or emptied. The table writer then gets the records from memory. */
  #watchName(segment: LogFile): void {
    const checked = (isInPlace: boolean): void => {
      if (this.#segment !== segment) return
      if (!isInPlace) this.sealPlanned()
      this.#watchName(segment)
    }
    clearTimeout(this.#nameTimer)
    // The thread's other checks are due at the same times, and so share the wake-up.
    const delayMs = Math.ceil(nameCheckMs - (performance.now() % nameCheckMs))
    this.#nameTimer = setTimeout(() => this.#segment === segment && segment.checkInPlace(checked), delayMs).unref()
  }

  /** A seal is postponed in short steps, and only while writes keep coming. */
  #armSeal(steps = 0): void {
    const { sealAfterMs } = this.#options
    const { plannedBytes } = this.#planned
    const due = (): void => {
      const waits = steps < postponed.stepsMax && this.#planned.plannedBytes > plannedBytes && this.#owner.postponesSeal()
      return waits ? this.#armSeal(steps + 1) : this.sealPlanned()
    }
    clearTimeout(this.#sealTimer)
    this.#sealTimer = setTimeout(due, steps === 0 ? sealAfterMs : sealAfterMs * postponed.stepShare).unref()
  }

  /** Ends the current segment, unless an earlier one is still being written. */
  readonly sealPlanned = (): void => {
    if (this.#segment === undefined || this.#segment !== this.#planned) return
    this.#nextSegment()
    this.#wake()
  }

  #seal(segment: LogFile): void {
    assert(this.#writing === undefined && this.#unflushed.length === 0, 'a segment is sealed with all its writes settled')
    this.#segment = undefined
    clearTimeout(this.#lazyFlush)
    this.#lazyFlush = undefined
    this.#busy = true
    segment.markEnd(this.#files, error => {
      this.#busy = false
      segment.close(this.#files)
      if (error) {
        // This starts a new series, so that recovery does not take the missing mark for lost writes.
        this.#refuse({ error, doing: `sealing log segment ${segment.path}`, inFlush: false })
        this.#owner.abandoned(segment.name.number + 1)
        this.#planned = this.#plan()
        this.#gathering = this.#newBatch()
      }
      this.#handOver.add(segment)
      this.#advance()
    })
  }

  /** No batch has followed the last flush, so an end mark records it. If that fails, the next batch or the seal does. */
  readonly #markIdle = (): void => {
    const segment = this.#segment
    if (segment === undefined || this.#busy || this.#flushing || this.#failure !== undefined) return
    if (segment.dirty) return this.#flush()
    this.#busy = true
    segment.markEnd(this.#files, () => {
      this.#busy = false
      this.#advance()
    })
  }

  // ---- writing

  #write(batch: Batch): void {
    assert(this.#writing === undefined && batch.segment === this.#segment, 'one batch is written at a time, to the open segment')
    assert(batch.entries.length > 0, 'only the end mark is an empty batch')
    if (batch === this.#gathering) this.#gathering = this.#newBatch()
    else this.#queue.shift()
    const segment = batch.segment
    sealBatch(batch.buffer, batch.end, segment.seed, segment.flushedBytes)
    this.#busy = true
    this.#writing = batch
    this.#writtenBytes = 0
    // Earlier batches must be durable too, so one O_DSYNC write is enough only if nothing waits for a flush.
    this.#writingDirect = batch.committed === 0 && !segment.dirty && canWriteDirectly
    assert(!this.#writingDirect || (!this.#flushing && this.#unflushed.length === 0), 'a direct write follows only durable ones')
    this.#writeRest(batch)
  }

  #writeRest(batch: Batch): void {
    const segment = batch.segment
    const from = this.#writtenBytes
    const fd = this.#writingDirect ? segment.directFd : segment.fd
    this.#files.write(fd, batch.buffer, from, batch.end - from, segment.bytes + from, this.#written)
  }

  readonly #written = (error: NodeJS.ErrnoException | null, bytes: number): void => {
    const batch = this.#writing!
    if (error === null) {
      this.#writtenBytes += bytes
      if (this.#writtenBytes < batch.end) return this.#writeRest(batch)
    }
    this.#busy = false
    if (error !== null) {
      this.#failure ??= { error, doing: 'writing to the commit log', inFlush: false }
      return this.#advance()
    }
    this.#writing = undefined
    batch.segment.bytes += batch.end
    if (this.#buffers.length < buffersKept) this.#buffers.push(batch.buffer)
    if (this.#writingDirect) {
      this.flushes++
      this.#flushedTo(batch.segment.bytes)
      this.#durable(batch)
    } else {
      batch.segment.dirty = true
      if (batch.flushed > 0) {
        this.#unflushed.push(batch)
        if (!this.#flushing && this.#failure === undefined) this.#flush()
      } else if (this.#lazyFlush === undefined) {
        this.#lazyFlush = setTimeout(this.#flushLazily, this.#options.lazyFlushMs)
        this.#lazyFlush.unref()
      }
      if (batch.committed > 0) settleCommitted(batch.entries)
    }
    this.#advance()
  }

  // ---- flushing

  readonly #flushLazily = (): void => {
    this.#lazyFlush = undefined
    if (this.#segment?.dirty === true && !this.#flushing && this.#failure === undefined) this.#flush()
  }

  #flush(): void {
    assert(!this.#flushing, 'one flush runs at a time')
    const segment = this.#segment!
    this.#flushing = true
    this.#flushCovers = this.#unflushed.length
    this.#flushCoversBytes = segment.bytes
    // If a batch is being written meanwhile, its end marks the segment as dirty again.
    segment.dirty = false
    this.#files.fdatasync(segment.fd, this.#flushed)
  }

  readonly #flushed = (error: NodeJS.ErrnoException | null): void => {
    this.#flushing = false
    this.flushes++
    const segment = this.#segment!
    if (error !== null) {
      segment.dirty = true
      this.#failure = { error, doing: 'flushing the commit log', inFlush: true }
      return this.#advance()
    }
    this.#flushedTo(this.#flushCoversBytes)
    const batches = this.#unflushed.splice(0, this.#flushCovers)
    if (this.#unflushed.length > 0) this.#flush()
    for (const batch of batches) this.#durable(batch)
    this.#advance()
  }

  #flushedTo(bytes: number): void {
    this.#segment!.flushedBytes = bytes
    this.#idleTimer.refresh()
  }

  #durable(batch: Batch): void {
    const segment = batch.segment
    if (batch.carries && --segment.carrying === 0) segment.removeReplaced(this.#files)
    settle(batch.entries, undefined)
  }

  // ---- failing

  #advanceFailure(failure: Failure): void {
    if (this.#flushing) return
    // Try to flush what is written: then it need not be refused.
    if (!failure.inFlush && this.#unflushed.length > 0) return this.#flush()
    const segment = this.#segment!
    if (failure.inFlush || segment.carrying > 0) return this.#abandon(segment, failure)
    this.#busy = true
    this.#files.ftruncate(segment.fd, segment.bytes, error => {
      this.#busy = false
      if (error) return this.#abandon(segment, failure)
      this.#failure = undefined
      this.#refuse(failure)
      this.#owner.abandoned(segment.name.number + 1)
      this.#planned = segment
      segment.plannedBytes = segment.bytes
      this.#armSeal()
      this.#gathering = this.#newBatch()
      this.#advance()
    })
  }

  /**
   * The segment's file cannot be trusted: after a failed flush the kernel may have dropped the data.
   * Its settled entries are still in the memory table. They go to a new segment, and the file is deleted once that is flushed.
   * @see Rebello et al., Can Applications Recover from fsync Failures? (USENIX ATC 2020)
   */
  #abandon(segment: LogFile, failure: Failure): void {
    this.#failure = undefined
    segment.close(this.#files)
    this.#segment = undefined
    this.#refuse(failure)
    this.#owner.abandoned(segment.name.number + 1)
    this.#planned = this.#plan(segment.memory)
    segment.memory.number = this.#planned.name.number
    this.#planned.replaces.push(...segment.replaces, segment.path)
    this.#gathering = this.#newBatch()
    if (segment.memory.pairs === 0) {
      this.#planned.removeReplaced(this.#files)
      return this.#advance()
    }
    // While closing, the file stays as it is: the next start recovers it.
    if (this.#closed !== undefined) return this.#advance()
    this.#carry(segment.memory)
    const retry = setTimeout(() => this.#advance(), this.#options.lazyFlushMs)
    retry.unref()
  }

  /** Rewrites the section's entries, which are all settled. */
  #carry(memory: Section): void {
    for (const pairs of memory.partitions) {
      for (const entry of pairs?.values() ?? []) {
        const bytes = entryBytes(entry.key, entry.record, this.#options.format)
        const full = this.#gathering.entries.length > 0 && this.#gathering.isFull(bytes, this.#options.batchBytesMax)
        const batch = full ? this.#nextBatch() : this.#gathering
        if (!batch.carries) {
          batch.carries = true
          this.#planned.carrying++
        }
        batch.add(entry, bytes, this.#options.format)
        batch.flushed++
      }
    }
  }

  /**
   * Refuses all unsettled entries, newest first, which restores the memory table. A batch that was passed to the disk may be
   * intact there despite the error, so its outcome is indeterminate. The file is truncated, but a power loss may bring the batch
   * back until it is overwritten.
   */
  #refuse({ error, doing }: Failure): void {
    assert(!this.#busy && !this.#flushing, 'writes are refused only when none is in flight')
    // Planned segments are given up, and the open one may be deleted.
    this.#numbers = Math.ceil(this.#numbers / seriesSegments) * seriesSegments
    const refused = storageFault(error, doing, false)
    this.#owner.failed(refused)
    const batches = this.#unflushed.splice(0)
    if (this.#writing !== undefined) batches.push(this.#writing)
    this.#writing = undefined
    const submitted = batches.length
    batches.push(...this.#queue.splice(0), this.#gathering)
    undoUnsettled(batches)
    // Settled in a later turn, when the log is usable again, because a completion may write at once.
    setImmediate(() => {
      const indeterminate = storageFault(error, doing, true)
      for (const [at, batch] of batches.entries()) settle(batch.entries, at < submitted ? indeterminate : refused)
    })
  }
}

function ignore(): void {}
