import fs from 'node:fs'
import promises from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { dirname } from 'node:path'
import { callbackify, promisify } from 'node:util'
import type { Test } from 'tap'

export interface FileCall {
  /** `name`: the file is created, or renamed to `path`. `remove`: it is deleted, or renamed from `path`. */
  readonly kind: 'write' | 'flush' | 'name' | 'remove'
  readonly path: string
  readonly bytes?: Buffer
  /** The write is durable when it ends. */
  readonly isDirect?: boolean
  /** Steps of one counter. A call that is in flight or has failed never ends. */
  readonly began: number
  ended: number
}

/** Records the storage's calls to the real file system during a test, and tells which of them a power cut could still undo. */
export class FileCalls {
  readonly all: FileCall[] = []
  /** A flush ends only after this, and fails if this does. */
  afterFlush: (path: string) => Promise<void> | undefined = () => undefined
  #step = 0

  constructor(t: Test) {
    replace(t, fs, this.#callbacks())
    replace(t, promises, this.#promises())
  }

  /** A flush covers only calls that ended before it began. Names need a flush of their folder. @param step default: now */
  isDurable({ kind, path, isDirect, ended }: FileCall, step = this.#step): boolean {
    if (isDirect === true) return ended <= step
    const flushed = kind === 'write' ? path : dirname(path)
    return this.of('flush').some(flush => flush.path === flushed && flush.began > ended && flush.ended <= step)
  }

  of(kind: FileCall['kind'], extension = ''): FileCall[] {
    return this.all.filter(call => call.kind === kind && call.path.endsWith(extension))
  }

  async #record<T>(what: Omit<FileCall, 'began' | 'ended'>, work: () => Promise<T>): Promise<T> {
    const call = { began: ++this.#step, ended: Number.POSITIVE_INFINITY, ...what }
    this.all.push(call)
    const result = await work()
    if (call.kind === 'flush') await this.afterFlush(call.path)
    call.ended = ++this.#step
    return result
  }

  /** The functions that the commit log uses. */
  #callbacks(): object {
    const { open, write, fsync, rename } = fs
    const opened = new Map<number, { path: string; readonly isDirect: boolean }>()
    const flush = callbackify((fd: number) =>
      this.#record({ kind: 'flush', path: opened.get(fd)!.path }, () => promisify(fsync)(fd))
    )
    return {
      fsync: flush,
      fdatasync: flush,
      open: callbackify(async (path: string, flags: number) => {
        const work = () => promisify(open)(path, flags)
        const fd = await (fs.existsSync(path) ? work() : this.#record({ kind: 'name', path }, work))
        opened.set(fd, { path, isDirect: (flags & fs.constants.O_DSYNC) !== 0 })
        return fd
      }),
      write: callbackify(async (fd: number, buffer: Buffer, offset: number, length: number, position: number) => {
        const bytes = Buffer.from(buffer.subarray(offset, offset + length))
        const work = () => promisify(write)(fd, buffer, offset, length, position)
        return (await this.#record({ kind: 'write', bytes, ...opened.get(fd)! }, work)).bytesWritten
      }),
      rename: callbackify(async (from: string, path: string) => {
        await this.#rename(from, path, promisify(rename))
        for (const file of opened.values()) if (file.path === from) file.path = path
      })
    }
  }

  /** The functions that the table writer uses. */
  #promises(): object {
    const { open, rename, unlink } = promises
    return {
      open: async (path: string, flags: string) => {
        const file = await open(path, flags)
        const sync = file.sync.bind(file)
        file.sync = file.datasync = () => this.#record({ kind: 'flush', path }, sync)
        return file
      },
      rename: (from: string, to: string) => this.#rename(from, to, rename),
      unlink: (path: string) => this.#record({ kind: 'remove', path }, () => unlink(path))
    }
  }

  #rename(from: string, to: string, rename: (from: string, to: string) => Promise<void>): Promise<void> {
    return this.#record({ kind: 'remove', path: from }, () => this.#record({ kind: 'name', path: to }, () => rename(from, to)))
  }
}

function replace(t: Test, module: object, functions: object): void {
  const originals = Object.fromEntries(Object.keys(functions).map(name => [name, Reflect.get(module, name)]))
  const use = (chosen: object): void => {
    Object.assign(module, chosen)
    syncBuiltinESMExports()
  }
  use(functions)
  t.teardown(() => use(originals))
}
