import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { TableStall } from '../../model/machine-facts.ts'
import type { HeldDirectory } from '../../storage/directory/held-directory.ts'
import { tableFlagFile } from '../../storage/directory/table-flags.ts'
import { stateFile } from '../../storage/directory/state-files.ts'
import { isSeedFile } from '../../storage/table/table-summaries.ts'
import { logDirectory } from '../../storage/table/table.ts'
import { nameFile } from '../configuration/configuration.ts'
import { keepFiles } from './kept-files.ts'
import { TableWatch, type TableWatchOptions } from './table-watch.ts'

/** The main thread's watch over the files of a host whose table is open. @see docs/storage.md#files-that-change-while-in-use */
export class HostFiles {
  readonly #watch: TableWatch
  readonly #stopKeeping: () => void

  constructor(data: string, held: HeldDirectory, options: TableWatchOptions) {
    const seedFiles = readdirSync(logDirectory(data)).filter(isSeedFile)
    const paths = [
      stateFile(data, 'identity'),
      stateFile(data, 'record-keys'),
      join(data, nameFile),
      tableFlagFile(data, 'packs'),
      tableFlagFile(data, 'packed'),
      tableFlagFile(data, 'divides'),
      ...seedFiles.map(file => join(logDirectory(data), file))
    ]
    held.pin(options.table)
    this.#stopKeeping = keepFiles(held, paths, options.log, options.metrics)
    this.#watch = new TableWatch(options)
  }

  get stall(): TableStall | undefined {
    return this.#watch.stall
  }

  close(): void {
    this.#watch.close()
    this.#stopKeeping()
  }
}
