import { isUtf8 } from 'node:buffer'
import { textOfBytes } from '../../../api/json-value.ts'
import type { RedisValue } from './redis-value.ts'

/** Part of a value cannot be represented in JSON. The message says why. */
export class NoJsonForm extends Error {}

const wholeNumber = /^(?:0|-?[1-9][0-9]{0,15})$/

/** Parses a Redis string as an integer, as `INCR` does. Returns undefined for other text and for numbers beyond 2^53. */
export function wholeNumberOf(bytes: Uint8Array): number | undefined {
  if (bytes.length > 17) return undefined
  const text = textOfBytes(bytes)
  const value = wholeNumber.test(text) ? Number(text) : Number.NaN
  return Number.isSafeInteger(value) ? value : undefined
}

/**
 * Converts a list, set, hash, sorted set or stream to JSON.
 * @param withNumbers write whole numbers as numbers, rather than as text
 * @throws {NoJsonForm}
 */
export function jsonOfRedis(value: Exclude<RedisValue, { kind: 'string' | 'json' | 'refused' }>, withNumbers: boolean): string {
  const part = (bytes: Buffer): string | number => (withNumbers ? wholeNumberOf(bytes) : undefined) ?? textOf(bytes)
  switch (value.kind) {
    case 'list':
    case 'set':
      return JSON.stringify(value.elements.map(part))
    case 'hash':
      return JSON.stringify(objectOf(value.elements, part))
    case 'sorted set':
      return JSON.stringify(byScore(value.elements).map(([member, score]) => [part(member), shownScore(score)]))
    default:
      return JSON.stringify(value.entries.map(({ id, fields }) => ({ id, fields: objectOf(fields, part) })))
  }
}

function objectOf(parts: readonly Buffer[], part: (bytes: Buffer) => string | number): Record<string, string | number> {
  const fields = new Map<string, string | number>()
  for (let at = 0; at < parts.length; at += 2) {
    const name = textOf(parts[at]!)
    if (fields.has(name))
      throw new NoJsonForm(
        `an entry has the field ${JSON.stringify(name.slice(0, 64))} twice, which a JSON object does not allow`
      )
    fields.set(name, part(parts[at + 1]!))
  }
  return Object.fromEntries(fields)
}

/** Sorts members as Redis does: by score, then by the bytes of the member. */
function byScore(parts: readonly Buffer[]): (readonly [member: Buffer, score: number])[] {
  const pairs: (readonly [Buffer, number])[] = []
  for (let at = 0; at < parts.length; at += 2) pairs.push([parts[at]!, scoreOf(parts[at + 1]!)])
  return pairs.sort(([a, first], [b, second]) => (first === second ? Buffer.compare(a, b) : first < second ? -1 : 1))
}

function scoreOf(bytes: Buffer): number {
  const text = bytes.toString('latin1')
  if (text === 'inf') return Infinity
  if (text === '-inf') return -Infinity
  const score = Number(text)
  if (text === '' || Number.isNaN(score)) throw new NoJsonForm(`the score ${JSON.stringify(text.slice(0, 64))} is not a number`)
  return score
}

/** JSON has no infinite numbers. */
function shownScore(score: number): number | string {
  return Number.isFinite(score) ? score : score > 0 ? 'inf' : '-inf'
}

function textOf(bytes: Buffer): string {
  if (!isUtf8(bytes))
    throw new NoJsonForm(
      'a part of it is not UTF-8 text, and JSON cannot hold binary data: encode it in Redis, for example as base64'
    )
  return textOfBytes(bytes)
}
