import {
  type BigIntStats,
  closeSync,
  existsSync,
  fstatSync,
  fsyncSync,
  linkSync,
  mkdirSync,
  openSync,
  readFileSync,
  readlinkSync,
  renameSync,
  statSync,
  unlinkSync,
  utimes,
  writeFileSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import { threadId } from 'node:worker_threads'
import { hasReliableLocks, lockFile } from './kernel-lock.ts'
import { isShortage } from '../../model/descriptor-shortage.ts'
import { HeldDirectory } from './held-directory.ts'
import { failureOf, PinnedFiles } from './pinned-files.ts'

/** Tells a process from all others, also from later ones. */
export interface ProcessName {
  readonly pid: number
  /** Start time of the process, in the kernel's ticks since boot. It is needed because process ids are reused. */
  readonly started: string
  readonly boot: string
  /** The PID namespace of `pid`. */
  readonly namespace: string
}

interface Holder extends ProcessName {
  /** The process had the kernel's lock when it wrote this. */
  readonly isHeldByKernel?: boolean
  /** Device and inode of the directory, which a copy does not share. Earlier releases write none of the following members. */
  readonly directory?: string
  /** Device and inode of the file that the kernel has locked. */
  readonly lockedFile?: string
  /** The holder's thread, as a path in /proc. A worker may be terminated while its process goes on. */
  readonly thread?: string
}

const beatMs = 5_000
/**
 * How long a holder may be silent if its process cannot be looked up (in another container or on another machine, or from before
 * a reboot). After that it counts as dead.
 */
export const holderSilentMsMax = 20_000

export class DirectoryInUse extends Error {
  /** Set if the holder cannot be looked up: when it last touched its lock. If that time stays, the holder has ended. */
  readonly touchedMs: number | undefined
  /** The process that uses the directory, in words. */
  readonly holder: string

  constructor(directory: string, holder: ProcessName | undefined, touchedMs?: number) {
    super(`${directory} is in use by ${nameOf(holder)}: stop that host first, or give this one a directory of its own`)
    this.touchedMs = touchedMs
    this.holder = nameOf(holder)
  }
}

/**
 * Prevents two hosts from opening the same data directory. The kernel's lock on `lock.held` comes first. The holder also names
 * itself in `lock`, which excludes processes that do not see that lock: earlier releases, systems without it, file systems that
 * grant it twice, and other machines.
 */
export class DirectoryLock {
  readonly held: HeldDirectory
  readonly #path: string
  readonly #self: Holder
  readonly #fd: number | undefined
  readonly #beat: NodeJS.Timeout
  #isReleased = false

  private constructor(path: string, self: Holder, fd: number | undefined) {
    this.#path = path
    this.#self = self
    this.#fd = fd
    this.held = new HeldDirectory(dirname(path))
    const pinned = new PinnedFiles([dirname(path)])
    this.#beat = setInterval(() => {
      if (failureOf(() => pinned.check()) !== undefined) return
      const now = new Date()
      utimes(this.#path, now, now, () => {})
    }, beatMs)
    this.#beat.unref()
  }

  /**
   * @param staleTouchMs a `touchedMs` that the caller has seen unchanged for `holderSilentMsMax`
   * @throws {DirectoryInUse} if a live process holds the directory; the message names it
   */
  static take(directory: string, staleTouchMs?: number): DirectoryLock {
    mkdirSync(directory, { recursive: true })
    const path = join(directory, 'lock')
    const locked = lockFile(`${path}.held`)
    if (locked === 'busy') throw new DirectoryInUse(directory, holderOf(read(path)?.text ?? ''))
    const fd = locked === 'unsupported' ? undefined : locked
    try {
      const self: Holder = {
        ...thisProcess(),
        isHeldByKernel: fd !== undefined,
        directory: inodeOf(statSync(directory, { bigint: true })),
        lockedFile: fd === undefined ? '' : inodeOf(fstatSync(fd, { bigint: true })),
        thread: linkTarget('/proc/thread-self')
      }
      nameHolder(directory, path, self, staleTouchMs)
      return new DirectoryLock(path, self, fd)
    } catch (error) {
      if (fd !== undefined) closeSync(fd)
      throw error
    }
  }

  get isHeldByKernel(): boolean {
    return this.#fd !== undefined
  }

  /** Idempotent. */
  release(): void {
    if (this.#isReleased) return
    this.#isReleased = true
    clearInterval(this.#beat)
    this.held.release()
    try {
      if (read(this.#path)?.text === JSON.stringify(this.#self)) unlinkSync(this.#path)
    } catch (error) {
      // The file stays, as after a crash.
      if (!isShortage(error)) throw error
    } finally {
      if (this.#fd !== undefined) closeSync(this.#fd)
    }
  }
}

/** Makes `path` name this process. @throws {DirectoryInUse} if it names another that is alive */
function nameHolder(directory: string, path: string, self: Holder, staleTouchMs: number | undefined): void {
  const mine = `${path}.${self.pid}-${self.started}-${threadId}`
  writeWhole(mine, JSON.stringify(self))
  try {
    for (let attempt = 0; attempt < 10; attempt++) {
      if (linked(mine, path)) return
      const held = read(path)
      if (held === undefined) continue
      const holder = holderOf(held.text)
      const state = holder === undefined ? 'gone' : stateOf(holder, self, directory)
      if (state === 'holding') throw new DirectoryInUse(directory, holder)
      const isSilent = held.touchedMs === staleTouchMs || Date.now() - held.touchedMs >= holderSilentMsMax
      if (state === 'unknown' && !isSilent) throw new DirectoryInUse(directory, holder, held.touchedMs)
      putAside(path, held.text)
    }
    throw new Error(`${path} could not be locked: other processes are competing for it`)
  } finally {
    unlinkSync(mine)
  }
}

function inodeOf({ dev, ino }: BigIntStats): string {
  return `${dev}:${ino}`
}

function nameOf(holder: ProcessName | undefined): string {
  if (holder === undefined) return 'another process'
  const self = thisProcess()
  if (holder.namespace !== self.namespace) return `process ${holder.pid} of another container`
  return holder.pid === self.pid && holder.started === self.started ? 'the current process' : `process ${holder.pid}`
}

function writeWhole(path: string, content: string): void {
  const fd = openSync(path, 'w')
  writeFileSync(fd, content)
  fsyncSync(fd)
  closeSync(fd)
}

function linked(from: string, to: string): boolean {
  try {
    linkSync(from, to)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false
    throw error
  }
}

function read(path: string): { readonly text: string; readonly touchedMs: number } | undefined {
  try {
    return { text: readFileSync(path, 'utf8'), touchedMs: statSync(path).mtimeMs }
  } catch (error) {
    if (isShortage(error)) throw error
    return undefined
  }
}

/** Removes a dead holder's lock. If another process has replaced it with a live one in the meantime, puts that back. */
function putAside(path: string, dead: string): void {
  const aside = `${path}.dead-${process.pid}-${threadId}`
  try {
    renameSync(path, aside)
  } catch {
    return
  }
  if (read(aside)?.text !== dead) linked(aside, path)
  unlinkSync(aside)
}

function holderOf(text: string): Holder | undefined {
  try {
    const holder = JSON.parse(text) as Partial<Holder> | null
    return typeof holder?.pid === 'number' ? (holder as Holder) : undefined
  } catch {
    return undefined
  }
}

/** Whether the holder that `lock` names still has this directory. If that is unknown, only its touches can tell. */
function stateOf(holder: Holder, self: Holder, directory: string): 'holding' | 'gone' | 'unknown' {
  if (holder.boot !== self.boot) return 'unknown'
  const isSameDirectory = holder.directory === self.directory
  const haveBothLocked = holder.isHeldByKernel === true && self.isHeldByKernel === true
  // Either this directory is a copy, or the kernel has given the holder's own lock to this process.
  if (haveBothLocked && hasReliableLocks(directory) && (!isSameDirectory || holder.lockedFile === self.lockedFile)) return 'gone'
  if (holder.namespace !== self.namespace) return 'unknown'
  if (!isRunning(holder) || (holder.thread && !existsSync(`/proc/${holder.thread}`))) return 'gone'
  // Without reliable locks, another inode may be a copy, or the same directory through another mount.
  return haveBothLocked && !isSameDirectory ? 'unknown' : 'holding'
}

/** Only for a process of this container. */
function isRunning(holder: ProcessName): boolean {
  try {
    process.kill(holder.pid, 0)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EPERM') return false
  }
  return startOf(holder.pid) === holder.started && !hasEnded(holder.pid)
}

/** Whether the process is a zombie: killed, but not yet reaped by its parent. It holds nothing. */
function hasEnded(pid: number): boolean {
  const stat = line(`/proc/${pid}/stat`)
  return /^[ZX]/.test(stat.slice(stat.lastIndexOf(')') + 2))
}

/** False only if a process of this machine has certainly ended. That cannot be known of one in another container. */
export function mayBeRunning(name: ProcessName): boolean {
  const self = thisProcess()
  return name.boot === self.boot && (name.namespace !== self.namespace || isRunning(name))
}

export function thisProcess(): ProcessName {
  return {
    pid: process.pid,
    started: startOf(process.pid),
    boot: line('/proc/sys/kernel/random/boot_id'),
    namespace: linkTarget('/proc/self/ns/pid')
  }
}

/** Field 22 of /proc/PID/stat; empty if there is no /proc. */
function startOf(pid: number): string {
  const stat = line(`/proc/${pid}/stat`)
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19] ?? ''
}

function line(path: string): string {
  try {
    return readFileSync(path, 'utf8').trim()
  } catch (error) {
    // A process that cannot be looked up for now must not count as ended.
    if (isShortage(error)) throw error
    return ''
  }
}

function linkTarget(path: string): string {
  try {
    return readlinkSync(path)
  } catch {
    return ''
  }
}
