import { DamagedDump } from '../byte-reader.ts'
import type { RdbReader } from './rdb-reader.ts'
import { type RedisValue, tooLarge } from './redis-value.ts'

const nameCharacters = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'
const nameLength = 9
/** Versions of the RedisJSON format that store JSON as text. */
const jsonVersions: readonly number[] = [2, 3]

/** Reads a value written by a Redis module. Only RedisJSON values are supported; all others are skipped. */
export async function moduleValue(reader: RdbReader): Promise<RedisValue> {
  const { name, version } = await moduleOf(reader)
  const { text, isTooLarge } = await skipModuleData(reader)
  if (name !== 'ReJSON-RL' || !jsonVersions.includes(version))
    return {
      kind: 'refused',
      why: `the value has the Redis module type ${name}, version ${version}, which Carillon cannot read`
    }
  return isTooLarge || text === undefined ? tooLarge : { kind: 'json', bytes: text }
}

/** Skips the data that a module stores outside of keys. */
export async function skipModuleExtra(reader: RdbReader): Promise<void> {
  await reader.length()
  // The field that says when the module loads this data: an opcode, then the value.
  await reader.length()
  await reader.length()
  await skipModuleData(reader)
}

/** Skips the data that modules attach to the next key, since Redis 8.6. */
export async function skipKeyExtras(reader: RdbReader): Promise<void> {
  for (let left = await reader.length(); left > 0; left--) {
    // The kind of data.
    await reader.bytes.skip(4)
    await skipModuleData(reader)
  }
}

/** Reads a module type id, which encodes the name at 6 bits per character and the version in the last 10 bits. */
async function moduleOf(reader: RdbReader): Promise<{ name: string; version: number }> {
  if ((await reader.bytes.byte()) !== 0x81) throw new DamagedDump('a module ID is not valid: make a new dump')
  const id = (await reader.bytes.take(8)).readBigUInt64BE()
  const characters = Array.from({ length: nameLength }, (_, index) => {
    const shift = BigInt(10 + 6 * (nameLength - 1 - index))
    return nameCharacters[Number((id >> shift) & 63n)]!
  })
  return { name: characters.join(''), version: Number(id & 1023n) }
}

/** Skips a module's data, in which each item starts with an opcode. @returns the first string in the data */
async function skipModuleData(reader: RdbReader): Promise<{ text: Buffer | undefined; isTooLarge: boolean }> {
  let text: Buffer | undefined
  let isTooLarge = false
  for (;;) {
    switch (await reader.length()) {
      case 0:
        return { text, isTooLarge }
      case 1:
      case 2:
        await reader.length()
        break
      case 3:
        await reader.bytes.skip(4)
        break
      case 4:
        await reader.bytes.skip(8)
        break
      case 5: {
        const next = await reader.string()
        isTooLarge ||= next === undefined
        text ??= next
        break
      }
      default:
        throw new DamagedDump('the data of a module is damaged: make a new dump')
    }
  }
}
