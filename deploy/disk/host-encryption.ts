import type { Cancellable, Clock } from '../../runtime/clock.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics.ts'
import { keyIdOf, RecordCipher } from '../../storage/record-cipher.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import type { HostThreads } from '../host-threads.ts'
import { NeededKeys, readRecordKeys } from './record-keys.ts'

/** How often to read the key file, and to ask the data threads whether they have finished re-encrypting. */
const checkIntervalMs = 10_000

/** Encrypts a host's records, and changes the key while the host runs. */
export class HostEncryption {
  readonly #host: HostSettings
  readonly #needed: NeededKeys
  readonly #clock: Clock
  readonly #log: Log
  #keys: readonly Uint8Array[]
  /** The cipher for the table writer, which runs on the main thread. */
  readonly cipher: RecordCipher
  #threads: HostThreads | undefined
  #timer: Cancellable | undefined
  #lastCheck: Promise<void> = Promise.resolve()
  #isStopped = false
  #lastWarning = ''

  /**
   * @returns undefined if the host has no keys
   * @throws {Error} the keys are not valid, or the data directory needs other keys
   */
  static async open(host: HostSettings, clock: Clock, log: Log, metrics: Metrics): Promise<HostEncryption | undefined> {
    const keys = await readRecordKeys(host)
    const needed = new NeededKeys(host.data)
    needed.check(keys)
    return keys.length === 0 ? undefined : new HostEncryption(host, keys, needed, clock, log, metrics)
  }

  private constructor(
    host: HostSettings,
    keys: readonly Uint8Array[],
    needed: NeededKeys,
    clock: Clock,
    log: Log,
    metrics: Metrics
  ) {
    this.#host = host
    this.#keys = keys
    this.#needed = needed
    this.#clock = clock
    this.#log = log
    this.cipher = new RecordCipher(keys)
    needed.add(this.cipher.current)
    const help = 'Whether records are left that are not encrypted under the present key'
    metrics.observe('records_under_other_keys', help, () => (needed.hasOthers(this.cipher.current) ? 1 : 0))
  }

  /** The current key, followed by the keys that are only used to decrypt. */
  get keys(): readonly Uint8Array[] {
    return this.#keys
  }

  /** Starts watching the keys. Call it once the data threads are running. */
  follow(threads: HostThreads): void {
    this.#threads = threads
    void this.#queueCheck(false)
  }

  /** Reads the keys immediately, even if they come from `storage.keysCommand`. */
  readNow(): Promise<void> {
    this.#lastWarning = ''
    return this.#queueCheck(true)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    await this.#lastCheck
  }

  #queueCheck(forcesRead: boolean): Promise<void> {
    this.#lastCheck = this.#lastCheck.then(async () => {
      if (this.#isStopped) return
      this.#timer?.cancel()
      await this.#check(forcesRead).catch((error: Error) => this.#warnOnce(error.message))
      if (!this.#isStopped) this.#timer = this.#clock.after(checkIntervalMs, () => void this.#queueCheck(false))
    })
    return this.#lastCheck
  }

  async #check(forcesRead: boolean): Promise<void> {
    if (forcesRead || this.#host.storageKeysFile !== '') await this.#read()
    const { current } = this.cipher
    if (!this.#needed.hasOthers(current) || (await this.#threads?.useKeys(this.#keys)) !== true) return
    this.#needed.keepOnly(current)
    this.#log.info({ key: current }, 'all records are encrypted under the present key: earlier ones can be removed')
  }

  async #read(): Promise<void> {
    const keys = await readRecordKeys(this.#host)
    if (keys.length === this.#keys.length && keys.every((key, at) => Buffer.from(key).equals(this.#keys[at]!))) return
    this.#needed.check(keys)
    this.#needed.add(keyIdOf(keys[0]!))
    this.#keys = keys
    this.cipher.renew(keys)
    this.#lastWarning = ''
    this.#log.info({ key: this.cipher.current }, 'records are encrypted under another key from now on')
    await this.#threads?.useKeys(keys)
  }

  #warnOnce(reason: string): void {
    if (reason === this.#lastWarning) return
    this.#lastWarning = reason
    this.#log.warn({ error: reason }, 'the keys for records cannot be used, so the previous ones stay in use: correct them')
  }
}
