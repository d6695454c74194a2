import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { execFile } from 'node:child_process'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { carillonPath } from '../../deploy/host-process.ts'
import { openStore } from '../../deploy/embedded/open-store.ts'
import { keyOfText, partitionOf, positionOf } from '../../model/key.ts'
import { decodeSiblings, encodeSiblings } from '../../model/versions/siblings-codec.ts'
import { valuesOf } from '../peers/workload.ts'
import { openStore as openRecordStore } from '../storage/open-store.ts'
import { writeAll } from '../targets/pairs.ts'
import { say } from '../targets/setting.ts'
import { dataIn, storeOptions } from './measured-store.ts'

/** One file; divided by this build; divided by another build. */
export const layouts = ['single', 'divided', 'other'] as const
export type Layout = (typeof layouts)[number]

export interface TableShape {
  readonly valueBytes: number
  readonly pairs: number
}

export const bucketName = 'bench'
const pageBytes = 4_096
/** What an entry of the table takes apart from its value. */
const entryBytes = 80
const run = promisify(execFile)

export function keyOf(number: number): string {
  return `key-${String(number).padStart(10, '0')}`
}

/** About how many pairs make a table of this size. A leaf that splits keeps one entry fewer than would fit. */
export function pairsIn(tableBytes: number, valueBytes: number): number {
  const pages = (valueBytes + entryBytes) / pageBytes
  return Math.ceil(tableBytes / pageBytes / (pages < 0.5 ? 1 / (Math.floor(1 / pages) - 1) : Math.ceil(pages)))
}

/** A folder of closed stores. Each is made when it is first needed. */
export class PreparedTables {
  readonly #folder: string
  readonly #other: string | undefined

  /** @param other `deploy/carillon.js` of another build */
  constructor(folder: string, other: string | undefined) {
    this.#folder = folder
    this.#other = other
  }

  remove(layout: Layout): void {
    rmSync(join(this.#folder, layout), { recursive: true, force: true })
  }

  /** The copy is flushed, so that a measurement does not pay for that. */
  async copy(shape: TableShape, layout: Layout, target: string): Promise<void> {
    mkdirSync(dirname(target), { recursive: true })
    await run('cp', ['-a', '--reflink=never', await this.prepare(shape, layout), target])
    await run('sync', ['-f', target])
  }

  /** @returns the store's folder */
  async prepare(shape: TableShape, layout: Layout): Promise<string> {
    const folder = join(this.#folder, layout, `${shape.pairs}-of-${shape.valueBytes}`)
    if (existsSync(folder)) return folder
    say(`preparing ${folder}`)
    const draft = `${folder}.new`
    rmSync(draft, { recursive: true, force: true })
    if (layout === 'single') await fill(dataIn(draft), shape)
    else {
      const program = layout === 'divided' ? carillonPath : this.#other
      if (program === undefined) throw new Error('the layout other needs a build that divides it: name one with --other')
      await this.copy(shape, 'single', draft)
      await run(process.execPath, [program, 'compact', '--divide', '--data', dataIn(draft)])
    }
    renameSync(draft, folder)
    return folder
  }
}

/**
 * Sets one key, and writes records like its own straight to the storage, which is many times faster. The keys ascend, so the pages
 * are as full as after a division.
 */
async function fill(data: string, { pairs, valueBytes }: TableShape): Promise<void> {
  const value = valuesOf(valueBytes, Math.random)
  const embedded = await openStore({ data, ...storeOptions })
  await embedded.bucket(bucketName).set(keyOf(0), value())
  const { partitions } = (await embedded.admin('cluster')).hosts[0]!
  await embedded.close()

  const placeOf = (number: number) => {
    const key = keyOfText(bucketName, keyOf(number))
    return [partitionOf(positionOf(key), partitions), key] as const
  }
  const opened = await openRecordStore(data)
  const { context, versions } = decodeSiblings(Buffer.from(opened.store.read(...placeOf(0)) as Uint8Array))
  await writeAll({ length: pairs, at: placeOf }, place => {
    const record = encodeSiblings({ context, versions: [{ ...versions[0]!, value: value() }] })
    return new Promise<void>((resolve, reject) =>
      opened.store.write(...place, record, 'committed', { settled: why => (why ? reject(new Error(why.detail)) : resolve()) })
    )
  })
  await opened.end()
}
