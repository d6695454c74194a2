import { type FileHandle, open, stat } from 'node:fs/promises'
import { performance } from 'node:perf_hooks'
import { type DiskBudget, requestBytes } from './disk-budget.ts'

export const sweepPieceBytes = 256 * 1024
/** A part counts as cached until no scan has asked for it for this long. */
const keptMs = 10_000
/** It makes room for another one already after this time, since its scan has probably ended. */
const busyMs = 500
/** The unit of `fsRead`. */
const sectorBytes = 512

/** Reads a piece of a file into the page cache, and charges the budget for what came from the disk. */
export async function sweepPiece(file: FileHandle, piece: Buffer, position: number, budget: DiskBudget): Promise<void> {
  const sectors = process.resourceUsage().fsRead
  await file.read(piece, 0, piece.length, position)
  budget.spend(Math.floor(((process.resourceUsage().fsRead - sectors) * sectorBytes) / requestBytes))
}

interface Swept {
  readonly bytes: number
  readonly done: Promise<void>
  askedMs: number
  isDone: boolean
}

/**
 * Reads parts of the table in the order of their files, one after another, so that a long scan then finds its pages in the page
 * cache. Leaf by leaf, the same pages would take sixty times as many requests.
 */
export class PartSweeper {
  readonly #budget: DiskBudget
  readonly #bytesMax: number
  /** By path, the one that was asked for longest ago first. */
  readonly #swept = new Map<string, Swept>()
  #tail: Promise<void> = Promise.resolve()
  #isClosed = false
  sweeps = 0

  /** @param bytesMax what swept parts may take of the page cache together */
  constructor(budget: DiskBudget, bytesMax: number) {
    this.#budget = budget
    this.#bytesMax = bytesMax
  }

  /** Call it for each page of the scan. It never fails. @returns true once the file is read; false at once if it does not fit */
  async sweep(path: string): Promise<boolean> {
    const bytes = this.#isKept(path) ? 0 : ((await stat(path).catch(() => undefined))?.size ?? Number.POSITIVE_INFINITY)
    const swept = this.#isKept(path) ? this.#swept.get(path) : this.#admit(path, bytes)
    if (swept === undefined) return false
    swept.askedMs = performance.now()
    this.#swept.delete(path)
    this.#swept.set(path, swept)
    await swept.done
    return true
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#tail
  }

  #isKept(path: string): boolean {
    const swept = this.#swept.get(path)
    return swept !== undefined && (!swept.isDone || performance.now() - swept.askedMs < keptMs)
  }

  #admit(path: string, bytes: number): Swept | undefined {
    this.#swept.delete(path)
    if (bytes > this.#bytesMax) return undefined
    let total = [...this.#swept.values()].reduce((sum, each) => sum + each.bytes, bytes)
    for (const [other, each] of this.#swept) {
      if (total <= this.#bytesMax || !each.isDone || performance.now() - each.askedMs < busyMs) continue
      this.#swept.delete(other)
      total -= each.bytes
    }
    // A backup enters the next part while it reads the end of the last, so a second one is always admitted.
    if (total > this.#bytesMax && this.#swept.size > 1) return undefined
    // After a failure, the scan meets the same fault, and reports it.
    const read = (): Promise<void> => this.#read(path, bytes).catch(() => {})
    this.#tail = this.#tail.then(read).then(() => void Object.assign(swept, { isDone: true, askedMs: performance.now() }))
    const swept = { bytes, done: this.#tail, askedMs: 0, isDone: false }
    return swept
  }

  async #read(path: string, bytes: number): Promise<void> {
    const piece = Buffer.allocUnsafeSlow(sweepPieceBytes)
    const file = await open(path, 'r')
    try {
      for (let position = 0; position < bytes && !this.#isClosed; position += sweepPieceBytes) {
        await this.#budget.turn(() => this.#isClosed)
        await sweepPiece(file, piece, position, this.#budget)
      }
      this.sweeps++
    } finally {
      await file.close()
    }
  }
}
