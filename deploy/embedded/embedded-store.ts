import { Store, type StorePorts, type StoreSettings } from '../../api/client/store.ts'
import { type Backup, type BackupOptions, backUp } from './store-backup.ts'

/** A store inside the program. Created by `openStore`. */
export class EmbeddedStore extends Store {
  readonly #ports: StorePorts
  readonly #closing = new AbortController()

  constructor(ports: StorePorts, settings: StoreSettings) {
    super(ports, settings)
    this.#ports = ports
  }

  /**
   * Adds a cut to the backup in a directory, as `carillon backup` does, while the store serves. The cut holds every write that was
   * acknowledged before this call. It is not encrypted. `carillon restore` reads it.
   * @param directory created if missing
   * @throws {BadRequest} an argument is not valid, or the directory holds a damaged cut
   * @throws {Unavailable} the store was closed, or a partition cannot be read
   * @throws {Error} of the file system, such as `ENOSPC`
   */
  async backup(directory: string, options: BackupOptions = {}): Promise<Backup> {
    return await backUp(this.#ports, this.#closing.signal, directory, options)
  }

  override close(): Promise<void> {
    this.#closing.abort()
    return super.close()
  }
}
