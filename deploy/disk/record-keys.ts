import { execFile } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { textOfFileBytes } from '../../api/file-text.ts'
import { replaceFile } from '../../storage/durable-file.ts'
import { keyBytes, type KeyId, keyIdOf, noKey } from '../../storage/record-cipher.ts'
import { tableDirectory } from '../../storage/table.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import { readTextOfFile } from '../security/host-secrets.ts'

const fileName = 'record-keys.json'
const keyPattern = /^[A-Za-z0-9+/]{43}=$/
const keysMax = 16
const commandMsMax = 30_000

/**
 * Reads the keys that encrypt records from the file, the command or the setting. Returns no keys if none of these is set.
 * @throws {Error} with a message that says what to correct and contains no secret
 */
export async function readRecordKeys(host: HostSettings): Promise<readonly Uint8Array[]> {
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
    execFile('sh', ['-c', command], { timeout: commandMsMax }, (error, stdout) => {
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
    this.#path = join(data, fileName)
    if (!existsSync(this.#path)) this.#ids = existsSync(join(tableDirectory(data), 'data.mdb')) ? [noKey] : []
    else this.#ids = idsInFile(this.#path)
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
