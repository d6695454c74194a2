import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { epochOf, standInEpochs, uidOf, vnodeIdOf } from '../model/version-vector.ts'
import type { Epoch } from './dot-clock.ts'
import { replaceFile } from './durable-file.ts'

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
}

interface ThreadEpoch {
  readonly epoch: number
  readonly counter: number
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
  /** Wall-clock time of the clean stop, and `IdentityTerms.origin` at that time. */
  readonly stoppedMs?: number
  readonly origin?: string | undefined
}

/** Epochs are drawn from here on. The lower ones are counted, by the run that drew the uid and by earlier releases. */
const drawnEpochMin = 2 ** 15
/** Draws stop when half of their range is used, so that a free epoch is found at once. */
const drawnMax = (standInEpochs - drawnEpochMin) / 2
/** A drawn epoch starts at a random counter below this, so that dots differ even if two runs draw the same epoch. */
const firstCounters = 2 ** 20
/** A resumed epoch skips this many counters for each millisecond since its stop: more than any run could have used meanwhile. */
const countersPerMs = 1_024
/** It also skips a random number below this, in case the clock went back as well. */
const skippedCounters = 2 ** 28
const resumedCounterMax = 2 ** 52

/**
 * The host's identity, and the epochs in which its data threads mint dots. A dot names one value for ever, and the directory may
 * be an old copy that knows nothing of later runs. So a thread starts in a random epoch, which is made durable before it is used.
 * The epoch of a clean stop is only offered: see `DotClock.resume`.
 * @see docs/decisions/0036-old-directories.md
 */
export class HostIdentity {
  readonly #terms: IdentityTerms
  readonly #save: (file: IdentityFile) => void
  #file: IdentityFile
  /** Whether this run drew the uid, so that no other run has used it yet. */
  #isUidNew: boolean
  /** Epochs of the last clean stop that have not been offered yet, by thread. */
  readonly #resumable = new Map<number, Epoch>()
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
    const kept = terms.storeIsEmpty === true ? undefined : before
    this.#isUidNew = kept === undefined
    const { uid, nextEpoch, drawn = [] } = kept ?? this.#newSelf()
    const generation = (before?.generation ?? 0) + 1
    this.#file = { version: 1, uid, cluster, name, generation, clean: false, nextEpoch, drawn, epochs: {} }
    save(this.#file)
    this.isContinued = kept?.clean === true && (kept.origin === undefined || kept.origin === terms.origin?.())
    if (kept === undefined || !this.isContinued) return
    const stoppedForMs = Math.max(0, Math.floor(terms.wallMs() - (kept.stoppedMs ?? terms.wallMs())))
    for (const [thread, last] of Object.entries(kept.epochs)) {
      const counter = last.counter + stoppedForMs * countersPerMs + (terms.randomUint32() % skippedCounters)
      if (counter < resumedCounterMax) this.#resumable.set(Number(thread), { vnode: vnodeIdOf(uid, last.epoch), counter })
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
   * The epoch for a starting data thread. Call it again for each thread that replaces a dead one. On return, the epoch is durably
   * marked as used.
   * @throws {RangeError} if the epochs of this uid are used up
   */
  takeEpoch(thread: number): Epoch {
    const epoch = this.#isUidNew && this.#file.nextEpoch < drawnEpochMin ? this.#countEpoch() : this.#drawEpoch()
    const resumable = this.#resumable.get(thread)
    this.#resumable.delete(thread)
    return resumable === undefined ? epoch : { ...epoch, resumable }
  }

  /** Takes a new uid, because the directory has turned out to be an old copy. All threads must then start over. */
  renew(): void {
    this.#write({ ...this.#file, ...this.#newSelf() })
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
    this.#write({ ...this.#file, clean: true, epochs, stoppedMs: this.#terms.wallMs(), origin: this.#terms.origin?.() })
  }

  #newSelf(): Pick<IdentityFile, 'uid' | 'nextEpoch' | 'drawn'> {
    return { uid: (this.#terms.newUid ?? this.#terms.randomUint32)() >>> 0, nextEpoch: 0, drawn: [] }
  }

  #countEpoch(): Epoch {
    const epoch = this.#file.nextEpoch
    this.#write({ ...this.#file, nextEpoch: epoch + 1 })
    return { vnode: vnodeIdOf(this.uid, epoch), counter: 0 }
  }

  #drawEpoch(): Epoch {
    const { nextEpoch, drawn = [] } = this.#file
    const least = Math.max(nextEpoch, drawnEpochMin)
    if (drawn.length + least - drawnEpochMin >= drawnMax)
      throw new RangeError(`the ${drawnMax} epochs of this host are used up: let it join again with an empty directory`)
    let epoch: number
    do epoch = least + (this.#terms.randomUint32() % (standInEpochs - least))
    while (drawn.includes(epoch))
    this.#write({ ...this.#file, drawn: [...drawn, epoch] })
    return { vnode: vnodeIdOf(this.uid, epoch), counter: this.#terms.randomUint32() % firstCounters }
  }

  #write(file: IdentityFile): void {
    this.#save(file)
    this.#file = file
  }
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
  return new HostIdentity(
    before,
    file =>
      replaceFile(
        join(directory, fileName),
        `${JSON.stringify(file)}
`
      ),
    terms
  )
}

/** Why a directory with this identity cannot be used by that host; undefined if it can. */
export function otherHostOf(
  directory: string,
  found: IdentityFile,
  { name, cluster }: Pick<IdentityTerms, 'name' | 'cluster'>
): string | undefined {
  if (found.name === name && found.cluster === cluster) return undefined
  const what = `${directory} holds the data of host ${found.name} of cluster ${found.cluster}, not of ${name} of ${cluster}`
  return `${what}: to continue that host, set name to ${found.name} and cluster to ${found.cluster}; otherwise give each host a directory of its own`
}

const fileName = 'identity.json'

/** @returns undefined if no host has run in the directory @throws {Error} if the identity cannot be read */
export function identityIn(directory: string): IdentityFile | undefined {
  const path = join(directory, fileName)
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
    Object.values(read.epochs).every(({ epoch, counter }) => Number.isSafeInteger(epoch) && Number.isSafeInteger(counter))
  if (!intact) throw new Error(`${path} is not an identity file of a known version; ${whatToDo}`)
  return read as IdentityFile
}

const whatToDo = 'put a copy of the whole directory back, or empty it and let the host join again'
