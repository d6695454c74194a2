import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { epochOf, fallbackEpochs, uidOf, vnodeIdOf } from '../../model/versions/version-vector.ts'
import { type Epoch, reservedCounters, resumedCounterMax } from '../dot-clock.ts'
import { replaceFile } from './durable-file.ts'
import { stateFile } from './state-files.ts'

export interface IdentityTerms {
  readonly cluster: string
  readonly name: string
  /** Uniform in 0 … 2^32 - 1, from a source that no two runs share. */
  readonly randomUint32: () => number
  /** Draws a uid; default `randomUint32`. */
  readonly newUid?: () => number
  readonly wallMs: () => number
  /**
   * Identifies the files of the store, such as by the time of their creation. A copy of the directory has another origin, and
   * continues no epoch.
   */
  readonly origin?: () => string
  /**
   * The store was found empty. An existing host has lost its data and gets a new identity. Under the old one, it would be asked
   * for data that it no longer has.
   */
  readonly storeIsEmpty?: boolean
  /**
   * The other hosts that may hold versions of this one. Default `members`: those that the directory lists. It is `unknown` if the
   * directory lists none, but may be an old copy from before they joined.
   */
  readonly peers?: 'none' | 'members' | 'unknown'
  /** Number of data threads in this run; default 1. */
  readonly threads?: number
}

interface ThreadEpoch {
  readonly epoch: number
  readonly counter: number
}

/** An epoch that a later run may continue, however this one ends. No dot of it is above `counter`. */
interface KeptEpoch extends ThreadEpoch {
  readonly thread: number
  /** The wall-clock time that its counter 0 stands for. */
  readonly zeroMs: number
  /** The last run that may have used it. */
  readonly generation: number
  /** Since that run, every owner was found to have all its versions. */
  readonly isSettled: boolean
}

/** Content of `identity.json` in the data directory. Earlier releases leave out the optional members. */
export interface IdentityFile {
  readonly version: 1
  readonly uid: number
  readonly cluster: string
  readonly name: string
  /** Number of times the host was started. */
  readonly generation: number
  /** The host was stopped cleanly; never true while it runs. */
  readonly clean: boolean
  /** All epochs below this one are used. */
  readonly nextEpoch: number
  /** Further epochs that are used. */
  readonly drawn?: readonly number[]
  /** Epochs that can be resumed, by thread; empty unless `clean`. */
  readonly epochs: Readonly<Record<string, ThreadEpoch>>
  /** Earlier releases drop this list, so it never outlives a run that it does not know of. */
  readonly kept?: readonly KeptEpoch[]
  /** See `HostIdentity.listEra`. Earlier releases drop this, too. */
  readonly lists?: { readonly era: number; readonly threads: number }
  /** Wall-clock time of the clean stop. */
  readonly stoppedMs?: number
  /** `IdentityTerms.origin` when the file was written. */
  readonly origin?: string | undefined
}

/** Epochs are drawn from here on. The lower ones are counted, by the run that drew the uid and by earlier releases. */
const drawnEpochMin = 2 ** 15
/** Draws stop when half of their range is used, so that a free epoch is found at once. */
const drawnMax = (fallbackEpochs - drawnEpochMin) / 2
/** A drawn epoch starts at a random counter below this, so that dots differ even if two runs draw the same epoch. */
const firstCounters = 2 ** 20
/** A resumed epoch starts at a counter that follows the clock. No run mints this fast, so it is above those of forgotten runs. */
const countersPerMs = 2 ** 15
/** It also skips a random number below this, in case the clock went back as well. That is two seconds of the clock. */
const skippedCounters = 2 ** 26
/** Epochs kept for each thread. Once settled, they last for as many crashes in a row. */
const keptEpochsMax = 16
/** An epoch is settled only this many runs after its last use, when no message of that run is in flight any more. */
const restingRuns = 3

/**
 * The host's identity, and the epochs in which its data threads mint dots. A dot names one value for ever, and the directory may
 * be an old copy that knows nothing of later runs. So a thread starts in a random epoch, which is made durable before it is used.
 * An earlier epoch is offered beside it, if the store has all its versions: see `DotClock.resume`.
 * @see docs/decisions/0036-old-directories.md
 * @see docs/decisions/0046-epochs-are-used-again.md
 */
export class HostIdentity {
  readonly #terms: IdentityTerms
  readonly #save: (file: IdentityFile) => void
  #file: IdentityFile
  /** Whether this run drew the uid, so that no other run has used it yet. */
  #isUidNew: boolean
  /** Earlier epochs that have not been offered yet, by thread. */
  readonly #resumable = new Map<number, KeptEpoch>()
  /** Whether the previous run ended cleanly; true for a new host. */
  readonly wasClean: boolean
  /** Whether the store is the one that the previous run closed cleanly, and not a copy. */
  readonly isContinued: boolean
  readonly isNew: boolean

  /**
   * Begins a run, and marks the identity as not cleanly stopped.
   * @param before what the directory holds
   * @param save makes the file durable before it returns
   */
  constructor(before: IdentityFile | undefined, save: (file: IdentityFile) => void, terms: IdentityTerms) {
    const { cluster, name } = terms
    this.#terms = terms
    this.#save = save
    this.wasClean = before?.clean ?? true
    this.isNew = before === undefined
    const own = terms.storeIsEmpty === true ? undefined : before
    this.#isUidNew = own === undefined
    const { uid, nextEpoch, drawn = [] } = own ?? this.#newSelf()
    const generation = (before?.generation ?? 0) + 1
    const isOriginal = own !== undefined && (own.origin === undefined || own.origin === terms.origin?.())
    const kept = isOriginal ? (own.kept ?? []).filter(each => this.#hasCountersLeft(each)) : []
    const { threads = 1 } = terms
    const lists = own?.lists ?? { era: generation, threads }
    this.#file = { version: 1, uid, cluster, name, generation, clean: false, nextEpoch, drawn, epochs: {}, kept, lists }
    this.#write(this.#file)
    this.isContinued = isOriginal && own.clean
    const { peers = 'members' } = terms
    for (const each of kept)
      if (peers === 'none' || (peers === 'members' && each.isSettled)) this.#resumable.set(each.thread, each)
    if (own === undefined || !this.isContinued) return
    for (const [thread, { epoch, counter }] of Object.entries(own.epochs)) {
      const zeroMs = kept.find(each => each.epoch === epoch)?.zeroMs ?? zeroMsOf(counter, own.stoppedMs ?? terms.wallMs())
      const last = { thread: Number(thread), epoch, counter, zeroMs, generation, isSettled: false }
      if (this.#hasCountersLeft(last)) this.#resumable.set(last.thread, last)
    }
  }

  /** 0 ≤ uid < 2^32 */
  get uid(): number {
    return this.#file.uid
  }

  get cluster(): string {
    return this.#file.cluster
  }

  get name(): string {
    return this.#file.name
  }

  /** 1 at the first start, and one more at each further start. It orders the log segments of different runs. */
  get generation(): number {
    return this.#file.generation
  }

  /**
   * The generation since which all runs have kept lists of changes, on the same number of threads. An era that began with a damaged
   * log has a negative number instead, since it may begin within a run.
   */
  get listEra(): number {
    return this.formerLists === undefined ? this.#file.lists!.era : this.generation
  }

  /** Set if the lists were kept on another number of threads. They stay valid until they are divided, or a thread takes an epoch. */
  get formerLists(): IdentityFile['lists'] {
    const { lists } = this.#file
    return lists!.threads === (this.#terms.threads ?? 1) ? undefined : lists
  }

  /** Makes `listEra` durable. */
  endFormerLists(): void {
    if (this.formerLists !== undefined)
      this.#write({ ...this.#file, lists: { era: this.listEra, threads: this.#terms.threads ?? 1 } })
  }

  /**
   * The epoch for a starting data thread. Call it again for each thread that replaces a dead one. On return, the epoch is durably
   * marked as used.
   * @throws {RangeError} if the epochs of this uid are used up
   */
  takeEpoch(thread: number): Epoch {
    this.endFormerLists()
    const earlier = this.#resumable.get(thread)
    this.#resumable.delete(thread)
    if (earlier === undefined) {
      const [epoch, file] = this.#newEpoch()
      this.#keep(file, thread, epoch, zeroMsOf(epoch.counter, this.#terms.wallMs()))
      return epoch
    }
    const counter = this.#counterNow(earlier) + (this.#terms.randomUint32() % skippedCounters)
    const resumable = { vnode: vnodeIdOf(this.uid, earlier.epoch), counter }
    // Without peers there is no confirmation to wait for, so no epoch is spent on the wait.
    const [epoch, file] = this.#terms.peers === 'none' ? [resumable, this.#file] : this.#newEpoch()
    this.#keep(file, thread, resumable, earlier.zeroMs)
    return { ...epoch, resumable }
  }

  /** A thread has reached this counter: see `DotClockOptions.reserve`. */
  reserve({ vnode, counter }: Epoch): void {
    const used = this.#file.kept?.find(({ epoch }) => vnodeIdOf(this.uid, epoch) === vnode)
    if (used !== undefined) this.#keep(this.#file, used.thread, { vnode, counter }, used.zeroMs)
  }

  /** The vnode ids of earlier runs that could be continued, if every owner had all their versions. */
  get unsettled(): number[] {
    return (this.#file.kept ?? []).filter(each => this.#isDue(each)).map(({ epoch }) => vnodeIdOf(this.uid, epoch))
  }

  /** Every owner has all versions of the ids in `unsettled`. That list never grows during a run. */
  settle(): void {
    const kept = (this.#file.kept ?? []).map(each => (this.#isDue(each) ? { ...each, isSettled: true } : each))
    this.#write({ ...this.#file, kept })
  }

  /**
   * Takes a new uid, because the directory has lost writes. All threads must then start over.
   * @param why an old copy keeps its lists of changes. After a damaged log they may lack changes of records that were kept
   */
  renew(why: 'old-copy' | 'damaged-log' = 'old-copy'): void {
    const self = this.#newSelf()
    const lists = this.#file.lists!
    this.#write({ ...this.#file, ...self, lists: why === 'old-copy' ? lists : { ...lists, era: -1 - self.uid } })
    this.#isUidNew = true
    this.#resumable.clear()
  }

  /**
   * Records a clean stop. Call it after all stores are closed and no thread mints dots.
   * @param lasts the last epoch and counter of each thread that ended cleanly
   */
  close(lasts: ReadonlyMap<number, Epoch>): void {
    const epochs: Record<string, ThreadEpoch> = {}
    for (const [thread, { vnode, counter }] of lasts)
      if (uidOf(vnode) === this.uid) epochs[thread] = { epoch: epochOf(vnode), counter }
    this.#write({ ...this.#file, clean: true, epochs, stoppedMs: this.#terms.wallMs() })
  }

  #newSelf(): Pick<IdentityFile, 'uid' | 'nextEpoch' | 'drawn' | 'kept'> {
    return { uid: (this.#terms.newUid ?? this.#terms.randomUint32)() >>> 0, nextEpoch: 0, drawn: [], kept: [] }
  }

  #isDue({ isSettled, generation }: KeptEpoch): boolean {
    return !isSettled && generation + restingRuns <= this.generation
  }

  #counterNow({ counter, zeroMs }: KeptEpoch): number {
    return Math.max(counter, Math.floor(this.#terms.wallMs() - zeroMs) * countersPerMs)
  }

  #hasCountersLeft(epoch: KeptEpoch): boolean {
    return this.#counterNow(epoch) < resumedCounterMax
  }

  /** Saves `file`, with the epoch marked as in use by this run. */
  #keep(file: IdentityFile, thread: number, { vnode, counter }: Epoch, zeroMs: number): void {
    const { generation, kept = [] } = file
    const used = { thread, epoch: epochOf(vnode), counter: counter + reservedCounters, zeroMs, generation, isSettled: false }
    this.#write({ ...file, kept: withEpoch(kept, used) })
  }

  /** @returns an unused epoch, and the file that has to be saved before it is used */
  #newEpoch(): [Epoch, IdentityFile] {
    const { nextEpoch, drawn = [] } = this.#file
    if (this.#isUidNew && nextEpoch < drawnEpochMin)
      return [
        { vnode: vnodeIdOf(this.uid, nextEpoch), counter: 0 },
        { ...this.#file, nextEpoch: nextEpoch + 1 }
      ]
    const least = Math.max(nextEpoch, drawnEpochMin)
    if (drawn.length + least - drawnEpochMin >= drawnMax)
      throw new RangeError(
        `this host has used all of its ${drawnMax} epochs: restart it with an empty data directory, so that it joins the cluster again`
      )
    let epoch: number
    do epoch = least + (this.#terms.randomUint32() % (fallbackEpochs - least))
    while (drawn.includes(epoch))
    const counter = this.#terms.randomUint32() % firstCounters
    return [
      { vnode: vnodeIdOf(this.uid, epoch), counter },
      { ...this.#file, drawn: [...drawn, epoch] }
    ]
  }

  #write(file: IdentityFile): void {
    this.#save({ ...file, origin: this.#terms.origin?.() })
    this.#file = file
  }
}

function zeroMsOf(counter: number, wallMs: number): number {
  return Math.floor(wallMs - counter / countersPerMs)
}

/** Replaces the entry of the same epoch, or adds one if its thread has room. */
function withEpoch(kept: readonly KeptEpoch[], used: KeptEpoch): readonly KeptEpoch[] {
  if (kept.some(({ epoch }) => epoch === used.epoch)) return kept.map(each => (each.epoch === used.epoch ? used : each))
  return kept.filter(({ thread }) => thread === used.thread).length < keptEpochsMax ? [...kept, used] : kept
}

/**
 * Reads the identity in a data directory or creates both, and begins a run.
 * @throws {Error} if the directory belongs to another host or cluster, or the identity cannot be read
 */
export function openIdentity(directory: string, terms: IdentityTerms): HostIdentity {
  mkdirSync(directory, { recursive: true })
  const before = identityIn(directory)
  const refusal = before && otherHostOf(directory, before, terms)
  if (refusal !== undefined) throw new Error(refusal)
  const path = stateFile(directory, 'identity')
  return new HostIdentity(before, file => replaceFile(path, `${JSON.stringify(file)}\n`), terms)
}

/** Why a directory with this identity cannot be used by that host; undefined if it can. */
export function otherHostOf(
  directory: string,
  found: IdentityFile,
  { name, cluster }: Pick<IdentityTerms, 'name' | 'cluster'>
): string | undefined {
  if (found.name === name && found.cluster === cluster) return undefined
  const what = `${directory} holds the data of host ${found.name} of cluster ${found.cluster}, not of ${name} of ${cluster}`
  return `${what}: to run as that host, set name to ${found.name} and cluster to ${found.cluster}; otherwise give each host a directory of its own`
}

/** @returns undefined if no host has run in the directory @throws {Error} if the identity cannot be read */
export function identityIn(directory: string): IdentityFile | undefined {
  const path = stateFile(directory, 'identity')
  return existsSync(path) ? readIdentity(path) : undefined
}

function readIdentity(path: string): IdentityFile {
  let read: Partial<IdentityFile> | null
  try {
    read = JSON.parse(readFileSync(path, 'utf8')) as Partial<IdentityFile> | null
  } catch (error) {
    throw new Error(`${path} cannot be read: ${error instanceof Error ? error.message : String(error)}; ${whatToDo}`, {
      cause: error
    })
  }
  const numbers = [read?.uid, read?.generation, read?.nextEpoch, read?.drawn ?? []].flat()
  const intact =
    read?.version === 1 &&
    numbers.every(number => Number.isSafeInteger(number) && number! >= 0) &&
    typeof read.cluster === 'string' &&
    typeof read.name === 'string' &&
    typeof read.clean === 'boolean' &&
    typeof read.epochs === 'object' &&
    read.epochs !== null &&
    Array.isArray(read.kept ?? []) &&
    [...Object.values(read.epochs), ...(read.kept ?? [])].every(
      ({ epoch, counter }) => Number.isSafeInteger(epoch) && Number.isSafeInteger(counter)
    )
  if (!intact) throw new Error(`${path} is not an identity file of a known version; ${whatToDo}`)
  return read as IdentityFile
}

const whatToDo = 'restore a copy of the whole directory, or empty it and let the host join again'
