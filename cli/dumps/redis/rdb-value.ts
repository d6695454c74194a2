import { DamagedDump } from '../byte-reader.ts'
import { intsetElements, listpackElements, ziplistElements } from './packed-lists.ts'
import { moduleValue } from './rdb-module.ts'
import type { RdbReader } from './rdb-reader.ts'
import { streamValue } from './rdb-stream.ts'
import { Collected, type RedisValue, tooLarge } from './redis-value.ts'

type ListKind = 'list' | 'set' | 'hash' | 'sorted set'

/** Types that are stored as one packed string, keyed by type code. */
const packedTypes: Readonly<Record<number, readonly [kind: ListKind, unpack: (bytes: Buffer) => Buffer[]]>> = {
  10: ['list', ziplistElements],
  11: ['set', intsetElements],
  12: ['sorted set', ziplistElements],
  13: ['hash', ziplistElements],
  16: ['hash', listpackElements],
  17: ['sorted set', listpackElements],
  20: ['set', listpackElements]
}

/** Types that are stored as a sequence of strings, with the number of strings per element. */
const plainTypes: Readonly<Record<number, readonly [kind: ListKind, strings: number]>> = {
  1: ['list', 1],
  2: ['set', 1],
  4: ['hash', 2]
}

const expiringFields: RedisValue = {
  kind: 'refused',
  why: 'the hash has fields that expire, which is not supported: store those fields as separate keys'
}

/** @throws {DamagedDump} the value is damaged */
type ValueReader = (reader: RdbReader) => Promise<RedisValue>

/**
 * How to read a value. Type codes never change, but from 22 on Redis and Valkey each have their own.
 * @returns undefined if the type is unknown, so there is no way to find the end of the value
 */
export function valueReaderOf(type: number, isValkey: boolean): ValueReader | undefined {
  if (isValkey && type >= 22) return type === 22 ? valkeyHash : undefined
  const packed = packedTypes[type]
  if (packed !== undefined) return async reader => packedValue(await reader.string(), ...packed)
  const plain = plainTypes[type]
  if (plain !== undefined) return reader => plainValue(reader, ...plain)
  switch (type) {
    case 0:
      return async reader => {
        const bytes = await reader.string()
        return bytes === undefined ? tooLarge : { kind: 'string', bytes }
      }
    case 3:
    case 5:
      return reader => sortedSet(reader, type === 5)
    case 7:
      return moduleValue
    case 9:
      return async reader => {
        await reader.string()
        return {
          kind: 'refused',
          why: 'the hash is stored in the format of Redis 2.4: load the dump into a newer Redis, and make a new dump'
        }
      }
    case 14:
    case 18:
      return reader => quicklist(reader, type === 18)
    case 15:
    case 19:
    case 21:
    case 26:
    case 27:
      return reader => streamValue(reader, type)
    case 22:
    case 23:
    case 24:
    case 25:
      return reader => hashWithExpiry(reader, type)
    case 28:
      return async reader => {
        await skipArray(reader)
        return {
          kind: 'refused',
          why: 'the value is a Redis array, which is not supported: store its elements in a list or a hash'
        }
      }
    default:
      return undefined
  }
}

function packedValue(bytes: Buffer | undefined, kind: ListKind, unpack: (bytes: Buffer) => Buffer[]): RedisValue {
  if (bytes === undefined) return tooLarge
  const collected = new Collected()
  for (const element of unpack(bytes)) collected.add(element)
  return valueOf(kind, collected)
}

async function plainValue(reader: RdbReader, kind: ListKind, strings: number): Promise<RedisValue> {
  const collected = new Collected()
  for (let left = (await reader.length()) * strings; left > 0; left--) collected.add(await reader.string())
  return valueOf(kind, collected)
}

/** @param isBinary whether scores are 8-byte doubles (Redis 4 and later) rather than text */
async function sortedSet(reader: RdbReader, isBinary: boolean): Promise<RedisValue> {
  const collected = new Collected()
  for (let left = await reader.length(); left > 0; left--) {
    collected.add(await reader.string())
    collected.add(isBinary ? scoreText((await reader.bytes.take(8)).readDoubleLE()) : await textScore(reader))
  }
  return valueOf('sorted set', collected)
}

async function textScore(reader: RdbReader): Promise<Buffer> {
  const length = await reader.bytes.byte()
  if (length < 253) return reader.bytes.take(length)
  return scoreText([Number.NaN, Infinity, -Infinity][length - 253]!)
}

function scoreText(score: number): Buffer {
  return Buffer.from(score === Infinity ? 'inf' : score === -Infinity ? '-inf' : String(score), 'latin1')
}

/** A list of packed lists. Since Redis 7, a large element is a node of its own. */
async function quicklist(reader: RdbReader, hasPlainNodes: boolean): Promise<RedisValue> {
  const collected = new Collected()
  for (let left = await reader.length(); left > 0; left--) {
    const isPlain = hasPlainNodes && (await reader.length()) === 1
    const node = await reader.string()
    if (node === undefined || isPlain) collected.add(node)
    else for (const element of hasPlainNodes ? listpackElements(node) : ziplistElements(node)) collected.add(element)
  }
  return valueOf('list', collected)
}

/** A hash of Redis 7.4 or later, whose fields can expire individually. */
async function hashWithExpiry(reader: RdbReader, type: number): Promise<RedisValue> {
  // The earliest expiry time of any field.
  if (type >= 24) await reader.bytes.skip(8)
  const collected = new Collected()
  let hasExpiry = false
  const add = (field: Buffer | undefined, value: Buffer | undefined, expires: boolean): void => {
    hasExpiry ||= expires
    collected.add(field)
    collected.add(value)
  }
  if (type === 23 || type === 25) {
    const packed = await reader.string()
    if (packed === undefined) return tooLarge
    const elements = listpackElements(packed)
    for (let at = 0; at < elements.length; at += 3) add(elements[at], elements[at + 1], elements[at + 2]?.toString() !== '0')
  } else {
    for (let left = await reader.length(); left > 0; left--) {
      const expires = (await reader.length()) !== 0
      add(await reader.string(), await reader.string(), expires)
    }
  }
  return hasExpiry ? expiringFields : valueOf('hash', collected)
}

/** A hash of Valkey 9 or later. Each field has a time of expiry, which is -1 if it has none. */
async function valkeyHash(reader: RdbReader): Promise<RedisValue> {
  const collected = new Collected()
  let hasExpiry = false
  for (let left = await reader.length(); left > 0; left--) {
    collected.add(await reader.string())
    collected.add(await reader.string())
    if ((await reader.bytes.take(8)).readBigInt64LE() !== -1n) hasExpiry = true
  }
  return hasExpiry ? expiringFields : valueOf('hash', collected)
}

/** Skips an array of Redis 8.8 or later. Each element has its index, its form, and a string or a number of 8 bytes. */
async function skipArray(reader: RdbReader): Promise<void> {
  const count = await reader.length()
  // Whether the index of the last insert follows.
  if ((await reader.length()) !== 0) await reader.length()
  for (let left = count; left > 0; left--) {
    await reader.length()
    const form = await reader.length()
    if (form === 1 || form === 2) await reader.bytes.skip(8)
    else if (form === 0 || form === 3) await reader.string()
    else throw new DamagedDump('an array is damaged: make a new dump')
  }
}

function valueOf(kind: ListKind, { parts: elements }: Collected): RedisValue {
  if (elements === undefined) return tooLarge
  if ((kind === 'hash' || kind === 'sorted set') && elements.length % 2 !== 0)
    throw new DamagedDump(`a ${kind} has an odd number of elements: make a new dump`)
  return { kind, elements }
}
