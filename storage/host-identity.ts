import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { standInEpochs, vnodeIdOf } from '../model/version-vector.ts'
import type { Epoch } from './dot-clock.ts'
import { replaceFile } from './durable-file.ts'

export interface IdentityOptions {
  /** The host's data directory; created if absent. */
  readonly directory: string
  readonly cluster: string
  readonly name: string
  /** Uniform in 0 … 2^32 - 1, from a source that no two hosts share. */
  readonly randomUint32: () => number
  /**
   * The directory was restored from a backup or snapshot. The host gets a new identity, because the old one may have continued
   * after the backup.
   */
  readonly restored?: boolean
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

/** Content of `identity.json` in the data directory. */
interface IdentityFile {
  readonly version: 1
  readonly uid: number
  readonly cluster: string
  readonly name: string
  /** Number of times the host was started. */
  readonly generation: number
  /** The host was stopped cleanly; never true while it runs. */
  readonly clean: boolean
  /** The lowest epoch that was never used. */
  readonly nextEpoch: number
  /** Epochs that can be resumed, by thread; empty unless `clean`. */
  readonly epochs: Readonly<Record<string, ThreadEpoch>>
}

/**
 * The host's identity, and the epochs in which its data threads mint dots. A dot names one value for ever. So an epoch is resumed
 * only after a clean stop, when its last counter is known. Otherwise a new one starts, which is made durable before it is used.
 */
export class HostIdentity {
  readonly #path: string
  #file: IdentityFile
  /** Epochs of the last clean stop that have not been resumed yet. */
  readonly #resumable: Map<number, ThreadEpoch>
  readonly #current = new Map<number, number>()
  /** Whether the previous run ended cleanly; true for a new host. */
  readonly wasClean: boolean
  readonly isNew: boolean

  /** Use `openIdentity` instead. */
  constructor(path: string, file: IdentityFile, resumable: Map<number, ThreadEpoch>, wasClean: boolean, isNew: boolean) {
    this.#path = path
    this.#file = file
    this.#resumable = resumable
    this.wasClean = wasClean
    this.isNew = isNew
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
   * @throws {RangeError} if all 2^19 epochs of this uid have been used; the upper half is reserved for stand-ins
   */
  takeEpoch(thread: number): Epoch {
    const resumed = this.#resumable.get(thread)
    if (resumed !== undefined) {
      this.#resumable.delete(thread)
      this.#current.set(thread, resumed.epoch)
      return { vnode: vnodeIdOf(this.uid, resumed.epoch), counter: resumed.counter }
    }
    const epoch = this.#file.nextEpoch
    if (epoch >= standInEpochs)
      throw new RangeError(`all ${standInEpochs} epochs of this host are used up: let it join again with an empty directory`)
    const vnode = vnodeIdOf(this.uid, epoch)
    this.#write({ ...this.#file, nextEpoch: epoch + 1 })
    this.#current.set(thread, epoch)
    return { vnode, counter: 0 }
  }

  /** @see closeIdentity */
  close(counters: ReadonlyMap<number, number>): void {
    const epochs: Record<string, ThreadEpoch> = {}
    for (const [thread, left] of this.#resumable) epochs[thread] = left
    for (const [thread, counter] of counters) {
      const epoch = this.#current.get(thread)
      if (epoch === undefined) throw new Error(`thread ${thread} has no epoch`)
      epochs[thread] = { epoch, counter }
    }
    this.#write({ ...this.#file, clean: true, epochs })
  }

  #write(file: IdentityFile): void {
    replaceFile(this.#path, `${JSON.stringify(file, undefined, 2)}\n`)
    this.#file = file
  }
}

/**
 * Reads the host's identity or creates one, and marks it as not cleanly stopped.
 * @throws {Error} if the directory belongs to another host or cluster, or the identity cannot be read
 */
export function openIdentity(options: IdentityOptions): HostIdentity {
  mkdirSync(options.directory, { recursive: true })
  const path = join(options.directory, 'identity.json')
  const before = existsSync(path) ? readIdentity(path) : undefined
  if (before !== undefined && (before.cluster !== options.cluster || before.name !== options.name)) {
    const found = `host ${before.name} of cluster ${before.cluster}`
    const wanted = `${options.name} of ${options.cluster}`
    throw new Error(`${options.directory} holds the data of ${found}, not of ${wanted}: give each host a directory of its own`)
  }
  const needsNewUid = before !== undefined && (options.restored === true || options.storeIsEmpty === true)
  const resumes = before?.clean === true && !needsNewUid
  const resumable = new Map<number, ThreadEpoch>()
  if (resumes) for (const [thread, epoch] of Object.entries(before.epochs)) resumable.set(Number(thread), epoch)
  const file: IdentityFile = {
    version: 1,
    uid: before === undefined || needsNewUid ? options.randomUint32() >>> 0 : before.uid,
    cluster: options.cluster,
    name: options.name,
    generation: (before?.generation ?? 0) + 1,
    clean: false,
    nextEpoch: before === undefined || needsNewUid ? 0 : before.nextEpoch,
    epochs: {}
  }
  replaceFile(path, `${JSON.stringify(file, undefined, 2)}\n`)
  return new HostIdentity(path, file, resumable, before?.clean ?? true, before === undefined)
}

/**
 * Records a clean stop. Call it after all stores are closed and no thread mints dots.
 * @param counters the last counter of each thread that ended cleanly
 */
export function closeIdentity(identity: HostIdentity, counters: ReadonlyMap<number, number>): void {
  identity.close(counters)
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
  const numbers = [read?.uid, read?.generation, read?.nextEpoch]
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

const whatToDo = 'restore it from a backup with restored: true, or empty the directory and let the host join again'
