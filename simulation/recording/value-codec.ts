import type { Reader, Writer } from '../../bus/codec.ts'

/*
 * Encodes plain values for a recording: a tag, then the content. A member name is written in full once, and by number after that.
 * Unlike msgpack, this format distinguishes a missing member from an undefined one, and preserves every number exactly.
 */
const tags = Object.freeze({
  undefined: 0,
  null: 1,
  false: 2,
  true: 3,
  whole: 4,
  number: 5,
  latin1: 6,
  utf8: 7,
  bytes: 8,
  array: 9,
  object: 10,
  map: 11,
  set: 12,
  opaque: 13
})

/** Stands for something that is not a plain value, and was not recorded. */
export const opaque = Symbol('not recorded')

/** Values nested deeper than this are not recorded, which also cuts off cycles. */
const depthMax = 64
/** Maximum number of names that are written by number. Further names are always written in full. */
const namesMax = 65_536

/** How the names of members are written. */
export interface Names {
  write(name: string, writer: Writer): void
}

/** Writes a name in full the first time, and by number after that. Names are numbered in order of first use. */
export class NameWriter implements Names {
  readonly #numbers = new Map<string, number>()

  write(name: string, writer: Writer): void {
    const number = this.#numbers.get(name)
    if (number !== undefined) return writer.varint(number + 1)
    writer.varint(0)
    writer.utf8(name)
    if (this.#numbers.size < namesMax) this.#numbers.set(name, this.#numbers.size)
  }
}

export class NameReader {
  readonly #names: string[] = []

  read(reader: Reader): string {
    const number = reader.varint()
    if (number > 0) return this.#names[number - 1] ?? reader.fail(`there is no name ${number}`)
    const name = reader.utf8()
    if (this.#names.length < namesMax) this.#names.push(name)
    return name
  }
}

/** Writes a plain value. Any part that is not plain, such as a function, becomes `opaque`. */
export function writeValue(value: unknown, writer: Writer, names: Names, depth = 0): void {
  switch (typeof value) {
    case 'undefined':
      return writer.u8(tags.undefined)
    case 'boolean':
      return writer.u8(value ? tags.true : tags.false)
    case 'number':
      return writeNumber(value, writer)
    case 'string':
      return writeText(value, writer)
    case 'object':
      return value === null ? writer.u8(tags.null) : writeObject(value, writer, names, depth + 1)
    default:
      return writer.u8(tags.opaque)
  }
}

function writeNumber(value: number, writer: Writer): void {
  if (Number.isSafeInteger(value) && value >= 0 && !Object.is(value, -0)) {
    writer.u8(tags.whole)
    writer.varint(value)
  } else {
    writer.u8(tags.number)
    writer.f64(value)
  }
}

const singleByteOnly = /^[\0-\xff]*$/

function writeText(text: string, writer: Writer): void {
  const isSingle = singleByteOnly.test(text)
  writer.u8(isSingle ? tags.latin1 : tags.utf8)
  if (isSingle) writer.latin1(text)
  else writer.utf8(text)
}

function writeObject(value: object, writer: Writer, names: Names, depth: number): void {
  if (value instanceof Uint8Array) {
    writer.u8(tags.bytes)
    return writer.bytes(value)
  }
  if (depth > depthMax) return writer.u8(tags.opaque)
  if (Array.isArray(value)) return writeItems(tags.array, value, value.length, writer, names, depth)
  if (value instanceof Set) return writeItems(tags.set, value, value.size, writer, names, depth)
  if (value instanceof Map) return writeItems(tags.map, [...value].flat(1), value.size * 2, writer, names, depth)
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype !== Object.prototype && prototype !== null) return writer.u8(tags.opaque)
  const members = Object.keys(value)
  writer.u8(tags.object)
  writer.varint(members.length)
  for (const name of members) {
    names.write(name, writer)
    writeValue((value as Record<string, unknown>)[name], writer, names, depth)
  }
}

function writeItems(tag: number, items: Iterable<unknown>, size: number, writer: Writer, names: Names, depth: number): void {
  writer.u8(tag)
  writer.varint(size)
  for (const item of items) writeValue(item, writer, names, depth)
}

/** Whether a value can be copied exactly: it contains no functions, class instances, maps, sets or cycles. */
export function isPlain(value: unknown, depth = 0): boolean {
  if (typeof value !== 'object' || value === null) return typeof value !== 'function' && typeof value !== 'symbol'
  if (value instanceof Uint8Array) return true
  if (depth > depthMax) return false
  if (Array.isArray(value)) return value.every(item => isPlain(item, depth + 1))
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype !== Object.prototype && prototype !== null) return false
  for (const name in value) if (!isPlain((value as Record<string, unknown>)[name], depth + 1)) return false
  return true
}

/** Reads what `writeValue` wrote. @throws {MalformedFrame} */
export function readValue(reader: Reader, names: NameReader, depth = 0): unknown {
  if (depth > depthMax) return reader.fail(`a value is nested deeper than ${depthMax}`)
  const tag = reader.u8()
  switch (tag) {
    case tags.undefined:
      return undefined
    case tags.null:
      return null
    case tags.false:
      return false
    case tags.true:
      return true
    case tags.whole:
      return reader.varint()
    case tags.number:
      return reader.f64()
    case tags.latin1:
      return reader.latin1()
    case tags.utf8:
      return reader.utf8()
    case tags.bytes:
      return reader.bytes()
    case tags.array:
      return readItems(reader, names, depth)
    case tags.set:
      return new Set(readItems(reader, names, depth))
    case tags.map: {
      const flat = readItems(reader, names, depth)
      return new Map(Array.from({ length: flat.length / 2 }, (_, at) => [flat[2 * at], flat[2 * at + 1]]))
    }
    case tags.object: {
      const value: Record<string, unknown> = {}
      for (let left = reader.count(2); left > 0; left--) {
        const name = names.read(reader)
        const member = readValue(reader, names, depth + 1)
        // A plain assignment to `__proto__` would change the prototype.
        if (name === '__proto__')
          Object.defineProperty(value, name, { value: member, enumerable: true, configurable: true, writable: true })
        else value[name] = member
      }
      return value
    }
    case tags.opaque:
      return opaque
    default:
      return reader.fail(`${tag} is not the tag of a value`)
  }
}

function readItems(reader: Reader, names: NameReader, depth: number): unknown[] {
  return Array.from({ length: reader.count() }, () => readValue(reader, names, depth + 1))
}
