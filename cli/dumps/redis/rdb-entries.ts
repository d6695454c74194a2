import { hexWord } from '../../../model/hex-word.ts'
import { UnreadableForm } from '../../pairs/first-bytes.ts'
import { keyText } from '../../text/pair-text.ts'
import { ByteReader, DamagedDump } from '../byte-reader.ts'
import { skipKeyExtras, skipModuleExtra } from './rdb-module.ts'
import { RdbReader } from './rdb-reader.ts'
import { valueReaderOf } from './rdb-value.ts'
import type { RedisValue } from './redis-value.ts'

/** Redis's CRC-64 (Jones, reflected). The table is split into upper and lower halves, since a number cannot hold 64 bits. */
const polynomial = 0x95ac9329ac4bc9b5n
const upper = new Uint32Array(256)
const lower = new Uint32Array(256)
for (let byte = 0; byte < 256; byte++) {
  let value = BigInt(byte)
  for (let bit = 0; bit < 8; bit++) value = (value & 1n) === 0n ? value >> 1n : (value >> 1n) ^ polynomial
  upper[byte] = Number(value >> 32n)
  lower[byte] = Number(value & 0xffffffffn)
}

/** Checksum at the end of a Redis dump, computed while the dump is read. */
export class Crc64 {
  #upper = 0
  #lower = 0

  add(bytes: Uint8Array): void {
    let high = this.#upper
    let low = this.#lower
    for (let at = 0; at < bytes.length; at++) {
      const index = (low ^ bytes[at]!) & 0xff
      low = ((low >>> 8) | (high << 24)) ^ lower[index]!
      high = (high >>> 8) ^ upper[index]!
    }
    this.#upper = high
    this.#lower = low
  }

  /** The checksum as 16 hexadecimal digits. */
  get text(): string {
    return hexWord(this.#upper) + hexWord(this.#lower)
  }
}

export interface RedisEntry {
  readonly database: number
  /** Undefined if the key is too long to hold in memory. */
  readonly key: Buffer | undefined
  /** Expiry time, in milliseconds since 1970; undefined if the key does not expire. */
  readonly expiresMs: number | undefined
  readonly value: RedisValue
}

const headerBytes = 9
const checksumBytes = 8
/** First RDB version with a checksum, introduced in Redis 2.6. */
const versionWithChecksum = 5
/** Codes from here on are not types of values. */
const firstMetadataCode = 0xf0
const knownVersions = 'only dumps of Redis 5 to 8.8 and of Valkey up to 9.1 are supported'
const noChecksum = '0'.repeat(16)

/**
 * Reads the keys of a Redis dump (`dump.rdb`), one at a time.
 * @throws {DamagedDump} the file cannot be read to its end, or is not what Redis wrote
 */
export async function* rdbEntries(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<RedisEntry> {
  const checksum = new Crc64()
  const bytes = new ByteReader(chunks, part => checksum.add(part))
  try {
    const { version, isValkey } = headerOf(await bytes.take(headerBytes))
    const reader = new RdbReader(bytes)
    yield* entries(reader, isValkey)
    const computed = checksum.text
    if (version >= versionWithChecksum) {
      const stored = (await bytes.take(checksumBytes)).readBigUInt64LE().toString(16).padStart(16, '0')
      // Redis writes zeros if its checksums are switched off.
      if (stored !== computed && stored !== noChecksum)
        throw new DamagedDump('its checksum does not match, so values may be damaged: make a new dump, and import it again')
    }
    if (!(await bytes.isAtEnd()))
      throw new DamagedDump(
        'it is an append-only file, and the writes after its snapshot were not imported: make a dump with “redis-cli --rdb dump.rdb”'
      )
  } finally {
    await bytes.close()
  }
}

function headerOf(header: Buffer): { version: number; isValkey: boolean } {
  const [, name, digits] = /^(REDIS|VALKEY)([0-9]{3,4})$/.exec(header.toString('latin1')) ?? []
  if (name === undefined) throw new UnreadableForm('it does not have the header of a Redis dump')
  return { version: Number(digits), isValkey: name === 'VALKEY' }
}

async function* entries(reader: RdbReader, isValkey: boolean): AsyncGenerator<RedisEntry> {
  let database = 0
  let expiresMs: number | undefined
  for (;;) {
    const code = await reader.bytes.byte()
    switch (code) {
      case 0xff:
        return
      case 0xfe:
        database = await reader.length()
        break
      case 0xfd:
        expiresMs = (await reader.bytes.take(4)).readInt32LE() * 1_000
        break
      case 0xfc:
        expiresMs = Number((await reader.bytes.take(8)).readBigInt64LE())
        break
      default: {
        if (code >= firstMetadataCode) {
          await skipMetadata(reader, code, isValkey)
          break
        }
        const readValue = valueReaderOf(code, isValkey)
        // What follows an unknown code need not be a key.
        if (readValue === undefined) throw unknownType(await reader.string().catch(() => undefined), code)
        const key = await reader.string()
        const value = await readValue(reader)
        yield { database, key, expiresMs, value }
        expiresMs = undefined
      }
    }
  }
}

function unknownType(key: Buffer | undefined, type: number): DamagedDump {
  const name = key === undefined ? 'a key' : `the key ${JSON.stringify(keyText(key.subarray(0, 200)))}`
  return new DamagedDump(
    `${name} has the unknown type ${type}, so no key after it was read (${knownVersions}): make a dump without the keys of that type`
  )
}

/** Skips anything that is not a key: settings, sizes, functions and key usage statistics. */
async function skipMetadata(reader: RdbReader, code: number, isValkey: boolean): Promise<void> {
  switch (code) {
    case 0xfa:
      await reader.string()
      await reader.string()
      return
    case 0xfb:
      await reader.length()
      await reader.length()
      return
    case 0xf9:
      await reader.bytes.skip(1)
      return
    case 0xf8:
      await reader.length()
      return
    case 0xf7:
      return skipModuleExtra(reader)
    case 0xf5:
      await reader.string()
      return
    case 0xf4:
      for (let left = 3; left > 0; left--) await reader.length()
      return
    case 0xf3:
      if (!isValkey) return skipKeyExtras(reader)
      throw new DamagedDump('it was made while slots were migrating to this server: make a new dump after the migration')
    default:
      throw new DamagedDump(
        `it has a section of unknown type ${code}, so no key after it was read (${knownVersions}): copy the keys to a server of a supported version, and make a dump there`
      )
  }
}
