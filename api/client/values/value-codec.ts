import { isUtf8 } from 'node:buffer'
import { markedText } from '../../file-text.ts'
import { changedNumberIn, mayRound, parseWithBigints, roundedNumbersOf, stringifyWithBigints } from '../../json-numbers.ts'
import { textOfBytes, jsonType, bytesType, jsonTypes, textTypes } from '../../json-value.ts'
import { badRequest } from '../../requests/errors.ts'
import { checkContent, warnOfLostMembers } from './lost-content.ts'

/** Converts a bucket's values to bytes and back. */
export interface ValueCodec<T> {
  /** @throws the value cannot be stored */
  encode(value: T): EncodedValue
  /** @param bytes owned by the reader @param contentType as stored; another client may have stored anything */
  decode(bytes: Uint8Array, contentType: string): T
}

export interface EncodedValue {
  readonly bytes: Uint8Array
  readonly contentType: string
}

const shownDigitsMax = 40

/**
 * Stores bytes unchanged, and everything else as JSON. Each kind of value is read back as it was written: `Uint8Array` as
 * `Uint8Array`, `null` as `null`.
 *
 * | stored as | read as |
 * |---|---|
 * | JSON | the result of `JSON.parse`; with `bigints`, integers beyond 2^53 are BigInt |
 * | `text/…` in UTF-8 | a string |
 * | anything else | `Uint8Array` |
 */
export class JsonCodec implements ValueCodec<unknown> {
  readonly bigints: boolean

  constructor(bigints: boolean) {
    this.bigints = bigints
  }

  encode(value: unknown): EncodedValue {
    if (typeof value === 'object' && value !== null) {
      if (value instanceof Uint8Array) return { bytes: value, contentType: bytesType }
      if (ArrayBuffer.isView(value))
        return { bytes: new Uint8Array(value.buffer, value.byteOffset, value.byteLength), contentType: bytesType }
      if (isArrayBuffer(value)) return { bytes: new Uint8Array(value), contentType: bytesType }
      if (value instanceof Map || value instanceof Set)
        throw badRequest('a Map or Set cannot be serialized as JSON: store an object or an array, or give the bucket a codec')
    } else if (typeof value === 'number' && !Number.isFinite(value)) {
      throw badRequest(`${value} cannot be serialized as JSON: store a finite number, or give the bucket a codec`)
    }
    checkContent('the value', value)
    const json = jsonOf(value, this.bigints)
    warnOfLostMembers(value, json)
    return { bytes: Buffer.from(json, 'utf8'), contentType: jsonType }
  }

  /** @param doubtful collects the text if a number in it may have been rounded */
  decode(bytes: Uint8Array, contentType: string, doubtful?: string[]): unknown {
    if (contentType === bytesType) return new Uint8Array(bytes)
    if (contentType === jsonType || jsonTypes.test(contentType)) {
      const text = markedText(bytes) ?? textOfBytes(bytes)
      try {
        const value: unknown = this.bigints ? parseWithBigints(text) : JSON.parse(text)
        if (doubtful !== undefined && mayRound(text)) doubtful.push(text)
        return value
      } catch {
        // Another door stored invalid data under this type. The bytes are better than nothing.
        return new Uint8Array(bytes)
      }
    }
    return textTypes.test(contentType) && isUtf8(bytes) ? textOfBytes(bytes) : new Uint8Array(bytes)
  }

  /**
   * Prevents a number that was rounded when it was read from being written back changed.
   * @param read JSON of the values that the new one replaces
   * @throws {BadRequest} names the number, and how to avoid this
   */
  checkNumbers({ bytes, contentType }: EncodedValue, read: readonly string[]): void {
    if (read.length === 0 || contentType !== jsonType) return
    const rounded = read.flatMap(text => roundedNumbersOf(text, this.bigints))
    const changed = rounded.length === 0 ? undefined : changedNumberIn(textOfBytes(bytes), rounded)
    if (changed === undefined) return
    const { path, text } = changed
    const what = path === '' ? 'the value' : `the member ${path}`
    const number = text.length > shownDigitsMax ? `${text.slice(0, shownDigitsMax)}…` : text
    const choice = /^-?\d+$/.test(text)
      ? 'open the bucket with { bigints: true } to get such integers as BigInt'
      : 'read it with getBytes and store it with putBytes, or give the bucket a codec'
    throw badRequest(
      `${what} is ${number}, which a JavaScript number cannot represent exactly, so this write would change it: ${choice}`
    )
  }
}

export const anyValue = new JsonCodec(false)
export const anyValueWithBigints = new JsonCodec(true)

/** Encodes a value into bytes that the caller cannot change while the write waits or is retried. */
export function ownBytesOf<T>(codec: ValueCodec<T>, value: T): EncodedValue {
  const encoded = codec.encode(value)
  const { bytes, contentType } = encoded
  return codec instanceof JsonCodec && contentType === jsonType ? encoded : { bytes: Buffer.from(bytes), contentType }
}

function jsonOf(value: unknown, bigints: boolean): string {
  let text: string | undefined
  try {
    text = bigints ? stringifyWithBigints(value) : JSON.stringify(value)
  } catch (error) {
    throw badRequest(`the value cannot be serialized as JSON: ${(error as Error).message}`)
  }
  if (text === undefined)
    throw badRequest(
      `${typeof value === 'undefined' ? 'undefined' : `a ${typeof value}`} cannot be serialized as JSON: store null, or delete the key`
    )
  return text
}

/** Also one of another realm, as under Jest. */
function isArrayBuffer(value: object): value is ArrayBuffer {
  return (value as ArrayBuffer)[Symbol.toStringTag] === 'ArrayBuffer'
}
