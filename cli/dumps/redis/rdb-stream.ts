import { DamagedDump } from '../byte-reader.ts'
import { listpackElements } from './packed-lists.ts'
import type { RdbReader } from './rdb-reader.ts'
import { Collected, type RedisValue, type StreamEntry, tooLarge } from './redis-value.ts'

const deletedFlag = 1
const sameFieldsFlag = 2

/**
 * Reads the entries of a stream. Its consumer groups are skipped.
 * @param type RDB type code: 15 before Redis 7.0, 19 in 7.0, 21 since 7.2, 26 in 8.6, 27 since 8.8
 */
export async function streamValue(reader: RdbReader, type: number): Promise<RedisValue> {
  const entries: StreamEntry[] = []
  const collected = new Collected()
  for (let left = await reader.length(); left > 0; left--) {
    const first = await reader.string()
    const node = await reader.string()
    if (first?.length !== 16) throw damaged()
    if (node === undefined) {
      collected.add(node)
      continue
    }
    for (const entry of entriesOf(first, listpackElements(node))) {
      collected.add(Buffer.from(entry.id))
      for (const part of entry.fields) collected.add(part)
      if (collected.parts === undefined) entries.length = 0
      else entries.push(entry)
    }
  }
  // Length and last id; since Redis 7.0 also the first id, the last deleted one, and how many were ever added.
  await skipLengths(reader, type >= 19 ? 8 : 3)
  await skipGroups(reader, type)
  if (type >= 26) await skipProducers(reader)
  return collected.parts === undefined ? tooLarge : { kind: 'stream', entries }
}

/**
 * A node starts with its counts of live and deleted entries, followed by the field names of its first entry. Each entry has
 * flags, its offset from the first id, its fields and values, and the number of these parts.
 */
function* entriesOf(first: Buffer, parts: readonly Buffer[]): Generator<StreamEntry> {
  let at = 2
  const next = (): Buffer => parts[at++] ?? fail()
  const integer = (): bigint => {
    const text = next().toString('latin1')
    return /^-?[0-9]{1,20}$/.test(text) ? BigInt(text) : fail()
  }
  /** Reads a count, capped at the number of parts in the node in case the stored count is wrong. */
  const count = (): number => Math.min(Number(integer()), parts.length)
  const fieldNames = Array.from({ length: count() }, next)
  if (integer() !== 0n) throw damaged()
  while (at < parts.length) {
    const flags = Number(integer())
    const milliseconds = first.readBigUInt64BE(0) + integer()
    const number = first.readBigUInt64BE(8) + integer()
    const fields: Buffer[] = []
    if ((flags & sameFieldsFlag) === 0) for (let left = count() * 2; left > 0; left--) fields.push(next())
    else for (const name of fieldNames) fields.push(name, next())
    integer()
    if ((flags & deletedFlag) === 0) yield { id: `${milliseconds}-${number}`, fields }
  }
}

async function skipGroups(reader: RdbReader, type: number): Promise<void> {
  for (let groups = await reader.length(); groups > 0; groups--) {
    await reader.string()
    // The last delivered id, and since Redis 7.0 its position.
    await skipLengths(reader, type >= 19 ? 3 : 2)
    for (let pending = await reader.length(); pending > 0; pending--) {
      // Entry id and delivery time.
      await reader.bytes.skip(16 + 8)
      await reader.length()
    }
    for (let consumers = await reader.length(); consumers > 0; consumers--) {
      await reader.string()
      // When the consumer was last seen, and since Redis 7.2 when it was last active.
      await reader.bytes.skip(type >= 21 ? 16 : 8)
      for (let pending = await reader.length(); pending > 0; pending--) await reader.bytes.skip(16)
    }
    // Ids of the entries that consumers gave back.
    if (type >= 27) await reader.bytes.skip(16 * (await reader.length()))
  }
}

/** Skips what a stream remembers in order to recognise repeated writes. */
async function skipProducers(reader: RdbReader): Promise<void> {
  // How long writes are remembered, and how many.
  await skipLengths(reader, 2)
  for (let producers = await reader.length(); producers > 0; producers--) {
    await reader.string()
    for (let writes = await reader.length(); writes > 0; writes--) {
      // The producer's id for the write, and the id of its entry.
      await reader.string()
      await skipLengths(reader, 2)
    }
  }
  // Counts of writes and of repetitions.
  await skipLengths(reader, 2)
}

async function skipLengths(reader: RdbReader, count: number): Promise<void> {
  for (let left = count; left > 0; left--) await reader.length()
}

function fail(): never {
  throw damaged()
}

function damaged(): DamagedDump {
  return new DamagedDump('a stream is damaged: make a new dump')
}
