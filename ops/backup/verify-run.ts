import { availableParallelism } from 'node:os'
import { ownLaunch } from '../../model/node-launch.ts'
import { JobPool } from '../../runtime/threads/job-pool.ts'
import { WorkFailure } from '../work-failure.ts'
import type { BackupDirectory } from './backup-directory.ts'
import { BadManifest, type Manifest } from './manifest.ts'
import type { CutOfPart, Damage, PartCheck, PartChecked } from './part-check.ts'
import { classesOfCut } from './record-trees.ts'

export interface VerifyFigures {
  partitions: number
  /** How many of `partitions` have been checked. */
  done: number
  segments: number
  records: number
  bytes: number
}

/** More threads than this would only wait for the disk. */
const threadsMax = 16
/** Starting a thread takes about as long as checking this many bytes. */
const bytesOfThread = 16 * 1024 * 1024

/**
 * Reads cuts as a restore would, and checks every file against its name, every record against its checksum, and every root
 * against its records. Partitions are checked in parallel, on as many threads as there are cores.
 */
export class VerifyRun {
  readonly damages: Damage[] = []
  readonly figures: VerifyFigures = { partitions: 0, done: 0, segments: 0, records: 0, bytes: 0 }
  readonly #directory: BackupDirectory
  readonly #onDamage: (damage: Damage) => void
  readonly #seen = new Set<string>()

  constructor(directory: BackupDirectory, onDamage: (damage: Damage) => void) {
    this.#directory = directory
    this.#onDamage = onDamage
  }

  /** Number of segments that no checked cut uses. */
  async unused(): Promise<number> {
    return (await this.#directory.segmentHashes()).filter(hash => !this.#seen.has(hash)).length
  }

  /**
   * @throws {WorkFailure} a file cannot be read for a reason unrelated to the backup, or a thread crashed; the error names the
   * partition
   */
  async verify(ids: readonly string[], signal: AbortSignal): Promise<void> {
    const cuts: Manifest[] = []
    for (const id of ids) {
      try {
        cuts.push(await this.#directory.manifest(id))
      } catch (error) {
        if (!(error instanceof BadManifest)) throw error
        this.#found({ cut: id, partition: null, file: this.#directory.cutPath(id), what: error.message })
      }
    }
    this.figures.partitions = cuts.reduce((sum, { parts }) => sum + parts.length, 0)
    const pool = new JobPool({ threadsMax: threadsFor(cuts), queueMax: 0, launch: ownLaunch(process) })
    try {
      await pool.runEach<PartCheck, PartChecked>(new URL('./part-check.js', import.meta.url), 'checkPart', this.#checks(cuts), {
        timeoutMs: Number.POSITIVE_INFINITY,
        stop: signal,
        take: (result, { cuts: checked }) => {
          if (!result.ok)
            throw new WorkFailure(`partition ${checked[0]?.part.partition} could not be checked: ${result.error.message}`)
          this.#add(result.value)
          this.figures.done += checked.length
        }
      })
    } finally {
      await pool.close()
    }
  }

  *#checks(cuts: readonly Manifest[]): Generator<PartCheck> {
    const classes = cuts.map(classesOfCut)
    const partitions = Math.max(0, ...cuts.map(({ parts }) => parts.length))
    for (let partition = 0; partition < partitions; partition++) {
      const cutsOfPart = cuts.flatMap((cut, index): CutOfPart[] => {
        const part = cut.parts[partition]
        return part === undefined ? [] : [{ id: cut.id, partitions: cut.partitions, classes: classes[index]!, part }]
      })
      yield { path: this.#directory.path, cuts: cutsOfPart }
    }
  }

  #add({ damages, seen, records, bytes }: PartChecked): void {
    for (const hash of seen) this.#seen.add(hash)
    this.figures.segments += seen.length
    this.figures.records += records
    this.figures.bytes += bytes
    for (const damage of damages) this.#found(damage)
  }

  #found(damage: Damage): void {
    this.damages.push(damage)
    this.#onDamage(damage)
  }
}

function threadsFor(cuts: readonly Manifest[]): number {
  const bytes = cuts.reduce((sum, { parts }) => sum + parts.reduce((total, part) => total + part.bytes, 0), 0)
  return Math.min(threadsMax, availableParallelism(), Math.max(1, Math.ceil(bytes / bytesOfThread)))
}
