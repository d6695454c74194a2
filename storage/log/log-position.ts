import { existsSync, readdirSync } from 'node:fs'
import { rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { flushFolder } from '../directory/durable-file.ts'
import { hasTableFlag } from '../directory/table-flags.ts'
import {
  bySegment,
  logExtension,
  segmentFile,
  type SegmentName,
  segmentNameOf,
  spareExtension,
  startsSeries
} from './log-segment.ts'
import { readSegment, type SegmentContent } from './segment-reader.ts'
import { summariesStart, type TableChange } from '../table/table-summaries.ts'
import { hasParts, logDirectory, rootFile, type Table } from '../table/table.ts'
import { logFolderCheck } from './log-folder.ts'

/** How much of the log the table holds. */
interface Position {
  /** Rises with each segment that is completely in the table, and with each recovery. */
  readonly step: number
  /** The run whose segments come next. */
  readonly generation?: number | undefined
  /** By thread: the number of the last segment that was begun. */
  readonly numbers: Readonly<Record<number, number>>
  /** By thread: the number of the last segment that is completely in the table, and follows no loss. Since 0.6.0. */
  readonly done?: Readonly<Record<number, number>> | undefined
  /** The segment that was begun last. */
  readonly last?: { readonly name: SegmentName; readonly entries: number; readonly isDone: boolean }
  /** The first segment that has lost writes in the log that is being recovered. */
  readonly loss?: SegmentName | undefined
}

const firstPosition: Position = { step: 1, numbers: {} }
/** The keys of all summaries are longer. */
const positionKey = summariesStart
/**
 * Precedes the position's JSON in a table that may have packed records. 0.4.0 would erase those as damaged, and the version in
 * `cluster.json` keeps it out only while that file is there. It fails to parse this, and quotes ten characters in its error.
 */
const packedNotice = 'needs >0.4'
/** The same for a table with parts, which releases up to 0.6.0 would take for empty. */
const dividedNotice = 'needs >0.6'
/** The thread in the names of the step files. No host has that many. */
const stepFileThread = 65_534
/** The step file with this number says that there is another one. A copy may miss that one while it is renamed. */
const witnessStep = 0

/**
 * Whether a file of the log's folder is a step file: an empty file whose number is the table's step. It is named like a spare
 * segment. Releases that keep no position delete those before they write to the table, and so turn the check off.
 */
export function isStepFile(file: string): boolean {
  return file.endsWith(spareExtension) && segmentNameOf(file)?.thread === stepFileThread
}

/** The segments in a data directory, in the order in which they must be applied. */
export function segmentsIn(directory: string): SegmentName[] {
  const files = readdirSync(logDirectory(directory)).filter(file => file.endsWith(logExtension))
  return files.flatMap(file => segmentNameOf(file) ?? []).sort(bySegment)
}

/**
 * Unlike `LogPosition`, this also works on directories of earlier releases.
 * @param generation of the last run, according to the host's identity
 * @throws {Error} if the log has a segment of a later run
 */
export function checkGeneration(directory: string, generation: number | undefined): void {
  const last = existsSync(logDirectory(directory)) ? segmentsIn(directory).at(-1) : undefined
  if (last !== undefined && generation !== undefined && last.generation > generation)
    throw new Error(mixedFiles(directory, `${segmentFile(last)} is newer than the identity file`))
}

/**
 * Call it before a table is created.
 * @param isAlone no other host can refill this one
 * @returns a warning if the directory has had a table
 * @throws {Error} if the new table would use up the only copy of writes that the old one lacks
 */
export function checkMissingTable(directory: string, isAlone: boolean): string | undefined {
  const log = logDirectory(directory)
  if (!existsSync(log)) return undefined
  const missing = `${rootFile(directory).data} is missing`
  if (isAlone && segmentsIn(directory).length > 0)
    throw new Error(
      `${missing}, but the commit log contains writes for this table: put the table back, or move ${log} elsewhere to start without data`
    )
  if (!readdirSync(log).some(isStepFile)) return undefined
  return `${missing}, so the host starts with an empty table: see docs/storage.md#files-that-change-while-in-use`
}

/** @returns undefined if the table has none, or it is damaged */
function positionIn(table: Table): Position | undefined {
  const bytes = table.getBinary(positionKey)
  if (bytes === undefined || bytes.length <= 4 || bytes.readUInt32LE(0) !== crc32(bytes.subarray(4))) return undefined
  return JSON.parse(bytes.toString('utf8', 4).replace(packedNotice, '').replace(dividedNotice, '')) as Position
}

/** The number after which a new thread continues. No name is used twice, so a file that returns cannot pass for a new one. */
export function lastSegmentOf(table: Table, { generation, thread }: Omit<SegmentName, 'number'>): number {
  table.resetReadTxn()
  const position = positionIn(table)
  return position?.generation === generation ? (position.numbers[thread] ?? 0) : 0
}

/** Why a directory is refused, with the ways back. */
function mixedFiles(directory: string, evidence: string): string {
  return `the files in ${directory} come from different times (${evidence}). This happens if files are copied over a used directory, or copied from a running host. Empty the directory. Then restore a copy that was taken while the host was stopped, let the host join its cluster again, or restore a backup. If this is the only copy, move ${logDirectory(directory)} elsewhere to open the table without its log; some writes may then be missing. See docs/recovery.md#open-the-only-copy`
}

/**
 * Ties the table and the log's folder together, so that files from different times are noticed. Each of these is durable before
 * the next: a segment; its records, led by a note that it was begun; the next step in the table; that step in the name of the
 * step file; the removal of the segment. So after a crash the step file is at most one step behind, and the segments continue the
 * table.
 */
export class LogPosition {
  readonly #directory: string
  readonly #checkFolder: () => void
  readonly #commit: (change: TableChange) => Promise<void>
  /** As in the table; undefined if an earlier release wrote that, or the entry is damaged. */
  #position: Position | undefined
  readonly #isDamaged: boolean
  /** The step in the name of the step file; undefined while the folder has none that can be trusted. */
  #filedStep: number | undefined

  /** @param commit resolves once the change is durable */
  constructor(directory: string, table: Table, commit: (change: TableChange) => Promise<void>) {
    this.#directory = directory
    this.#commit = commit
    this.#checkFolder = logFolderCheck(directory)
    this.#position = positionIn(table)
    this.#isDamaged = this.#position === undefined && table.getBinary(positionKey) !== undefined
  }

  /** Call it before the first recovery, unless the table is new. @throws {Error} if no crash can have left these files */
  async check(): Promise<void> {
    const [first, ...steps] = this.#filedSteps()
    if (first !== witnessStep || this.#isDamaged) return
    const evidence = await this.#mismatch(steps, segmentsIn(this.#directory))
    if (evidence !== undefined) throw new Error(mixedFiles(this.#directory, evidence))
    this.#filedStep = this.#position && steps.findLast(step => step <= this.#position!.step)
  }

  /** Whether the table has all of a segment. Its file may have been away and come back, and would then undo later writes. */
  holds(name: SegmentName): boolean {
    return this.#filedStep !== undefined && isDone(name, this.#position ?? firstPosition)
  }

  /** Reads a segment whose thread has ended. @param next the one after it in `segmentsIn` */
  async readLeftover(name: SegmentName, next: SegmentName | undefined): Promise<SegmentContent> {
    const isEnded = next !== undefined && isBefore(name, next) && !startsSeries(next)
    const path = join(logDirectory(this.#directory), segmentFile(name))
    // A floor must not reach a part that has lost the records below it.
    const followsLoss = this.#lossBefore(name) !== undefined || hasTableFlag(this.#directory, 'accept-loss')
    return await readSegment(path, name, { isEnded, followsLoss })
  }

  #lossBefore(name: SegmentName): SegmentName | undefined {
    const loss = this.#position?.loss
    return loss !== undefined && isBefore(loss, name) ? loss : undefined
  }

  /** Moves a durable segment to the table. Its file may be removed afterwards. @param apply commits its records */
  async advance(name: SegmentName, { entries, damage }: SegmentContent, apply: () => Promise<void>): Promise<void> {
    await this.#moveStepFile()
    // A failed segment that this one replaces must not come back after a power loss.
    if (startsSeries(name)) await flushFolder(logDirectory(this.#directory))
    const before = this.#position ?? firstPosition
    const loss = this.#lossBefore(name) ?? (damage.length > 0 ? name : undefined)
    const begun = { ...before, loss, numbers: { ...before.numbers, [name.thread]: name.number } }
    // In a single file, the note shares the commit of the first records. A retry must not start before both have ended.
    const commits = [this.#save({ ...begun, last: { name, entries, isDone: false } }), apply()]
    await Promise.allSettled(commits)
    await Promise.all(commits)
    const done = loss === undefined ? { ...before.done, [name.thread]: name.number } : before.done
    await this.#save({ ...begun, done, step: begun.step + 1, last: { name, entries, isDone: true } })
    await this.#moveStepFile()
  }

  /**
   * A recovery is complete. A new run numbers its segments from 1, and a new thread continues those of the former.
   * @param thread undefined: all threads
   */
  async restart(generation: number | undefined, thread: number | undefined): Promise<void> {
    const { step, numbers, done, generation: before } = this.#position ?? firstPosition
    const last = (thread: number): number => (generation !== undefined && generation === before ? (numbers[thread] ?? 0) : 0)
    const reset = (byThread: Position['done']): Position['numbers'] =>
      thread === undefined ? {} : { ...byThread, [thread]: last(thread) }
    try {
      await this.#moveStepFile()
      await this.#save({ step: step + 1, generation, numbers: reset(numbers), done: reset(generation === before ? done : {}) })
      this.#filedStep ??= step + 1
      await this.#moveStepFile()
    } catch {
      // A host must start on a full disk too. Its files are then not checked at the next start.
      this.#filedStep = undefined
      await this.#moveStepFile()
    }
  }

  /** Adds or removes a notice, as the next segment would. Call it between segments. */
  async restate(): Promise<void> {
    if (this.#position !== undefined) await this.#save(this.#position)
  }

  /** Updates the step files, which another program may have removed or put back. Call it between segments. */
  async repairStepFiles(): Promise<void> {
    if (this.#filedStep !== undefined) await this.#moveStepFile()
  }

  /** @param steps those of the step files */
  async #mismatch(steps: readonly number[], segments: readonly SegmentName[]): Promise<string | undefined> {
    if (this.#position === undefined) return segments.length === 0 ? undefined : 'the table is older than the log'
    const { step, last } = this.#position
    const hasLast = last !== undefined && segments.some(name => bySegment(name, last.name) === 0)
    const mayLag = last === undefined || (last.isDone && hasLast)
    const pending = segments.filter(name => !isDone(name, this.#position!))
    // Further step files do no harm without segments: a copy was laid over a host that had stopped cleanly.
    const fits = steps.includes(step) || (mayLag && steps.includes(step - 1))
    if (!fits || (steps.length > 1 && pending.length > 0))
      return `the table is at checkpoint ${step}, but the commit log records ${steps.join(' and ') || 'no checkpoint'}`
    if (hasLast && !isDone(last.name, this.#position)) {
      const file = segmentFile(last.name)
      const { entries, isCopy, damage } = await readSegment(join(logDirectory(this.#directory), file), last.name)
      // A copy from memory is whole, but has each key only once.
      if (entries < last.entries && !isCopy && damage.length === 0) return `${file} is older than the table`
    } else if (last?.isDone === false) return `the table holds only a part of ${segmentFile(last.name)}, which is missing`
    return gapIn(pending, this.#position)
  }

  async #save(position: Position): Promise<void> {
    const notice = hasParts(this.#directory) ? dividedNotice : hasTableFlag(this.#directory, 'packed') ? packedNotice : ''
    const bytes = Buffer.concat([Buffer.alloc(4), Buffer.from(notice + JSON.stringify(position))])
    bytes.writeUInt32LE(crc32(bytes.subarray(4)))
    await this.#commit([positionKey, bytes])
    this.#position = position
  }

  /** Brings the step files to the table's step, or removes them if they cannot be trusted. It also succeeds on a full disk. */
  async #moveStepFile(): Promise<void> {
    const { step } = this.#position ?? firstPosition
    this.#checkFolder()
    const filed = this.#filedSteps()
    if (this.#filedStep === undefined) return await this.#removeStepFiles(filed)
    const own = [step, this.#filedStep].find(number => filed.includes(number))
    await this.#removeStepFiles(filed.filter(number => number !== own && number !== witnessStep))
    if (own !== undefined && this.#filedStep !== step) {
      await rename(this.#pathOf(own), this.#pathOf(step))
      await flushFolder(logDirectory(this.#directory))
    }
    this.#filedStep = step
    try {
      if (own === undefined) await this.#writeStepFile(step)
      if (!filed.includes(witnessStep)) await this.#writeStepFile(witnessStep)
    } catch {
      // With only one of them, the next start would be refused.
      await this.#removeStepFiles(this.#filedSteps())
    }
  }

  async #writeStepFile(number: number): Promise<void> {
    this.#checkFolder()
    await writeFile(this.#pathOf(number), '')
    await flushFolder(logDirectory(this.#directory))
  }

  async #removeStepFiles(filed: readonly number[]): Promise<void> {
    for (const number of filed) {
      this.#checkFolder()
      await rm(this.#pathOf(number), { force: true })
      await flushFolder(logDirectory(this.#directory))
    }
  }

  /** The numbers of the step files, ascending. */
  #filedSteps(): number[] {
    const files = readdirSync(logDirectory(this.#directory)).filter(isStepFile)
    return files.sort().map(file => segmentNameOf(file)!.number)
  }

  #pathOf(step: number): string {
    const file = segmentFile({ generation: 0, thread: stepFileThread, number: step })
    return join(logDirectory(this.#directory), file.replace(logExtension, spareExtension))
  }
}

function isDone(name: SegmentName, { generation, done }: Position): boolean {
  return name.generation === generation && name.number <= (done?.[name.thread] ?? 0)
}

/** Whether `a` comes before `b` in the log of one thread. */
function isBefore(a: SegmentName, b: SegmentName): boolean {
  return a.generation === b.generation && a.thread === b.thread && a.number < b.number
}

/** @returns why the segments do not continue the table; undefined if they do */
function gapIn(segments: readonly SegmentName[], { generation, numbers, last }: Position): string | undefined {
  const reached = { ...numbers }
  for (const name of segments) {
    if (last !== undefined && bySegment(name, last.name) === 0) continue
    const before = reached[name.thread] ?? 0
    if (generation !== undefined && name.generation !== generation)
      return `${segmentFile(name)} and the table were written during different runs of the host`
    if (name.number <= before) return `${segmentFile(name)} is older than the table`
    if (name.number > before + 1 && !startsSeries(name)) return `the segment before ${segmentFile(name)} is missing`
    reached[name.thread] = name.number
  }
  return undefined
}
