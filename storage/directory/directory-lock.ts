import {
  closeSync,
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
import { join } from 'node:path'
import { threadId } from 'node:worker_threads'
import { lockFile } from './kernel-lock.ts'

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
}

const beatMs = 5_000
/**
 * How long a holder may be silent if its process cannot be looked up (in another container or on another machine, or from before
 * a reboot). After that it counts as dead.
 */
const silentMs = 20_000

/**
 * Prevents two hosts from opening the same data directory. The kernel's lock on `lock.held` decides. The holder also names itself
 * in `lock`, which excludes processes that do not see that lock: earlier releases, systems without it, and other machines.
 */
export class DirectoryLock {
  readonly #path: string
  readonly #self: Holder
  readonly #fd: number | undefined
  readonly #beat: NodeJS.Timeout
  #isReleased = false

  private constructor(path: string, self: Holder, fd: number | undefined) {
    this.#path = path
    this.#self = self
    this.#fd = fd
    this.#beat = setInterval(() => {
      const now = new Date()
      utimes(this.#path, now, now, () => {})
    }, beatMs)
    this.#beat.unref()
  }

  /** @throws {Error} if a live process holds the directory; the message names it */
  static take(directory: string): DirectoryLock {
    mkdirSync(directory, { recursive: true })
    const path = join(directory, 'lock')
    const locked = lockFile(`${path}.held`)
    if (locked === 'busy') throw inUse(directory, holderOf(read(path)?.text ?? ''))
    const fd = locked === 'unsupported' ? undefined : locked
    const self = { ...thisProcess(), isHeldByKernel: fd !== undefined }
    try {
      nameHolder(directory, path, self)
    } catch (error) {
      if (fd !== undefined) closeSync(fd)
      throw error
    }
    return new DirectoryLock(path, self, fd)
  }

  get isHeldByKernel(): boolean {
    return this.#fd !== undefined
  }

  /** Idempotent. */
  release(): void {
    if (this.#isReleased) return
    this.#isReleased = true
    clearInterval(this.#beat)
    try {
      if (read(this.#path)?.text === JSON.stringify(this.#self)) unlinkSync(this.#path)
    } finally {
      if (this.#fd !== undefined) closeSync(this.#fd)
    }
  }
}

/** Makes `path` name this process. @throws {Error} if it names another that is alive */
function nameHolder(directory: string, path: string, self: Holder): void {
  const mine = `${path}.${self.pid}-${self.started}-${threadId}`
  writeWhole(mine, JSON.stringify(self))
  try {
    for (let attempt = 0; attempt < 10; attempt++) {
      if (linked(mine, path)) return
      const held = read(path)
      if (held === undefined) continue
      const holder = holderOf(held.text)
      if (holder !== undefined && isAlive(holder, self, held.ageMs)) throw inUse(directory, holder)
      putAside(path, held.text)
    }
    throw new Error(`${path} could not be taken: other processes are trying too`)
  } finally {
    unlinkSync(mine)
  }
}

function inUse(directory: string, holder: Holder | undefined): Error {
  return new Error(`${directory} is in use by ${nameOf(holder)}: stop that host first, or give this one a directory of its own`)
}

function nameOf(holder: Holder | undefined): string {
  if (holder === undefined) return 'another process'
  const self = thisProcess()
  if (holder.namespace !== self.namespace) return `process ${holder.pid} of another container`
  return holder.pid === self.pid && holder.started === self.started ? 'this very process' : `process ${holder.pid}`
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

function read(path: string): { readonly text: string; readonly ageMs: number } | undefined {
  try {
    return { text: readFileSync(path, 'utf8'), ageMs: Date.now() - statSync(path).mtimeMs }
  } catch {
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

function isAlive(holder: Holder, self: Holder, ageMs: number): boolean {
  // The same kernel has now given its lock to this process, so the holder has ended, or this directory is a copy.
  if (holder.isHeldByKernel === true && self.isHeldByKernel === true && holder.boot === self.boot) return false
  if (holder.boot !== self.boot || holder.namespace !== self.namespace) return ageMs < silentMs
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
  return name.boot === self.boot && isAlive(name, self, 0)
}

export function thisProcess(): ProcessName {
  return {
    pid: process.pid,
    started: startOf(process.pid),
    boot: line('/proc/sys/kernel/random/boot_id'),
    namespace: namespaceOfThis()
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
  } catch {
    return ''
  }
}

function namespaceOfThis(): string {
  try {
    return readlinkSync('/proc/self/ns/pid')
  } catch {
    return ''
  }
}
