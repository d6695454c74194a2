import { exec } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { textOfFileBytes } from '../../api/file-text.ts'
import type { Cancellable, Clock } from '../../runtime/time/clock.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { replaceFile } from '../../storage/directory/durable-file.ts'
import { keyIdOf, RecordCipher, keyBytes, type KeyId, noKey } from '../../storage/records/record-cipher.ts'
import { stateFile } from '../../storage/directory/state-files.ts'
import { tableDirectory } from '../../storage/table/table.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import type { HostThreads } from '../host-threads.ts'
import type { HostTable } from './host-table.ts'
import { readTextOfFile } from '../security/host-secrets.ts'
import { patience } from '../../model/patience.ts'

const keyPattern = /^[A-Za-z0-9+/]{43}=$/
const keysMax = 16

/**
 * Reads the keys that encrypt records from the file, the command or the setting. Returns no keys if none of these is set.
 * @throws {Error} with a message that says what to correct and contains no secret
 */
export async function readRecordKeys(
  host: Pick<HostSettings, 'storageKeys' | 'storageKeysFile' | 'storageKeysCommand'>
): Promise<readonly Uint8Array[]> {
  const { storageKeys, storageKeysFile, storageKeysCommand } = host
  const [where, text] =
    storageKeysFile !== ''
      ? [`the file ${storageKeysFile}`, await readTextOfFile(storageKeysFile, 'storage.keysFile')]
      : storageKeysCommand !== ''
        ? ['the output of storage.keysCommand', await outputOf(storageKeysCommand)]
        : ['storage.keys', storageKeys]
  const words = text.split(/[\s,]+/).filter(word => word !== '')
  if (words.length === 0 && where === 'storage.keys') return []
  const wrong = words.findIndex(word => !keyPattern.test(word))
  if (words.length === 0 || words.length > keysMax || wrong >= 0)
    throw new Error(
      `${wrong >= 0 ? `key ${wrong + 1} in ${where} is invalid` : `${where} has ${words.length} keys`}: expected 1 to ${keysMax} keys, each of ${keyBytes} bytes in base64, as from "openssl rand -base64 ${keyBytes}"`
    )
  return words.map(word => Buffer.from(word, 'base64'))
}

function outputOf(command: string): Promise<string> {
  return new Promise((resolve, reject) => {
    exec(command, { timeout: patience.stepMs }, (error, stdout) => {
      // The error leaves out the command's output, which may contain a secret.
      if (error === null) resolve(stdout)
      else reject(new Error(`storage.keysCommand failed (${error.code ?? error.signal}): run it by hand to see why`))
    })
  })
}

/** Tracks which keys the records of a data directory need. Its file exists once any record has been encrypted. */
export class NeededKeys {
  readonly #path: string
  #ids: readonly KeyId[]

  /** @throws {Error} if the file is damaged */
  constructor(data: string) {
    this.#path = stateFile(data, 'record-keys')
    if (!existsSync(this.#path)) this.#ids = existsSync(join(tableDirectory(data), 'data.mdb')) ? [noKey] : []
    else this.#ids = idsInFile(this.#path)
  }

  /** The keys that records need, beginning with the one that was added last. */
  get newestFirst(): readonly KeyId[] {
    return this.#ids.filter(id => id !== noKey).reverse()
  }

  /** @throws {Error} if the directory has records that these keys cannot decrypt */
  check(keys: readonly Uint8Array[]): void {
    const given = new Set([noKey, ...keys.map(keyIdOf)])
    const missing = this.#ids.filter(id => !given.has(id))
    if (missing.length > 0)
      throw new Error(
        `its records are encrypted under ${missing.length === 1 ? 'the key' : 'the keys'} ${missing.join(', ')}, which storage.keys lacks: add the missing ones after the present one`
      )
  }

  /** Notes that records are about to be written under this key. Returns once the note is on disk. */
  add(id: KeyId): void {
    if (!this.#ids.includes(id)) this.#write([...this.#ids, id])
  }

  /** Notes that this is the only key that records still need. */
  keepOnly(id: KeyId): void {
    this.#write([id])
  }

  /** Whether some records need a different key or are not encrypted. */
  hasOthers(id: KeyId): boolean {
    return this.#ids.some(each => each !== id)
  }

  #write(needed: readonly KeyId[]): void {
    replaceFile(this.#path, `${JSON.stringify({ needed })}\n`)
    this.#ids = needed
  }
}

/** @throws {Error} if the file is damaged */
function idsInFile(path: string): readonly KeyId[] {
  const text = textOfFileBytes(readFileSync(path))
  try {
    const { needed } = JSON.parse(text) as { readonly needed?: unknown }
    if (Array.isArray(needed) && needed.every(id => typeof id === 'string')) return needed
  } catch {
    // Reported below, with the name of the file.
  }
  throw new Error(
    `${path} is damaged, so it is unknown which keys the records need: empty the data directory, and let the other hosts fill it`
  )
}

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
  #threads: Pick<HostThreads, 'useKeys'> | undefined
  #table: Pick<HostTable, 'renewDictionaries'> | undefined
  #timer: Cancellable | undefined
  #lastCheck: Promise<void> = Promise.resolve()
  #isStopped = false
  /** New keys were read, but have not reached the data threads. */
  #isChanging = false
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
  follow(threads: Pick<HostThreads, 'useKeys'>, table: Pick<HostTable, 'renewDictionaries'>): void {
    this.#table = table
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
    if (forcesRead || this.#isChanging || this.#host.storageKeysFile !== '') await this.#read()
    if (this.#isChanging) return
    const { current } = this.cipher
    if (!this.#needed.hasOthers(current)) return
    const areDictionariesDone = this.#table?.renewDictionaries() === true
    if ((await this.#threads?.useKeys(this.#keys)) !== true || !areDictionariesDone) return
    this.#needed.keepOnly(current)
    this.#log.info({ key: current }, 'all records are encrypted under the present key: earlier ones can be removed')
  }

  async #read(): Promise<void> {
    const keys = await readRecordKeys(this.#host)
    const areSame = keys.length === this.#keys.length && keys.every((key, at) => Buffer.from(key).equals(this.#keys[at]!))
    if (areSame && !this.#isChanging) return
    this.#needed.check(keys)
    this.#needed.add(keyIdOf(keys[0]!))
    // The data threads must know the key before the table writer uses it.
    this.#keys = [this.#keys[0]!, ...keys]
    this.#isChanging = true
    if ((await this.#threads?.useKeys(this.#keys)) === undefined) return
    this.#isChanging = false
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
