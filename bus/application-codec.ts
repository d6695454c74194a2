import { limits } from '../model/limits.ts'
import type { Message } from './bus.ts'
import { type Codec, codecRegistry, type Reader } from './codec.ts'
import { formOf, typeNameOf, valueForms } from './encoding/value-forms.ts'

/*
 * A message of an application's own actors:
 *   tag, payload  as `codecRegistry` writes them, with each value that msgpack lacks replaced by its plain form
 *   count         varint, of those values; left out if there are none
 *   for each      its place (varint) among all values of the payload, depth first; the code of its form (u8)
 * Release 0.5.0 reads only the payload. V8's serializer would not allow that, and its format depends on the version of Node.
 */

/** Most warnings of one codec. Each is given once. */
const warningsMax = 64

/**
 * The codec for an application's own actors. It keeps the built-in types, as a structured clone between threads does.
 * @param warn called if a value arrives as something else, such as a function
 */
export function applicationCodec(warn?: (text: string) => void): Codec {
  const plain = codecRegistry()
  const warnings = new Set<string>()
  const warnOnce = (text: string): void => {
    if (warnings.has(text) || warnings.size >= warningsMax) return
    warnings.add(text)
    warn?.(text)
  }
  return {
    write(message, writer) {
      const packer = new Packer(message.kind, warnOnce)
      const payload = packer.pack(message, 0) as Message | undefined
      if (typeof payload?.kind !== 'string')
        throw new TypeError(`'${message.kind}' cannot be sent: use a plain object with a kind and without a __proto__ member`)
      plain.write(payload, writer)
      if (packer.replaced.length > 0) writer.varint(packer.replaced.length)
      for (const { place, code } of packer.replaced) {
        writer.varint(place)
        writer.u8(code)
      }
    },
    read(reader) {
      const message = plain.read(reader)
      return reader.remaining === 0 ? message : restored(message, reader)
    }
  }
}

/** Makes the payload of one message. */
class Packer {
  readonly replaced: { readonly place: number; readonly code: number }[] = []
  readonly #kind: string
  readonly #warn: (text: string) => void
  #places = 0

  constructor(kind: string, warn: (text: string) => void) {
    this.#kind = kind
    this.#warn = warn
  }

  pack(given: unknown, depth: number): unknown {
    if (depth > limits.decodeDepthMax)
      throw new TypeError(
        `message '${this.#kind}' is circular, or nested deeper than ${limits.decodeDepthMax}: send a flatter value`
      )
    const value = this.#plainForm(this.#sendable(given), this.#places++)
    if (!hasMembers(value)) return value
    if (Array.isArray(value)) return [...value].map(each => this.pack(each, depth + 1))
    if (typeNameOf(value) !== 'Object') this.#changed(typeNameOf(value), 'a plain object')
    const members: Record<string, unknown> = {}
    for (const name of Object.keys(value)) {
      // The envelope carries the message's own `replyTo`.
      if (depth > 0 || name !== 'replyTo') members[name] = this.pack(value[name], depth + 1)
    }
    return members
  }

  #plainForm(value: unknown, place: number): unknown {
    const form = formOf(value)
    if (form === undefined) return value
    try {
      const plain = form.pack(value as never)
      this.replaced.push({ place, code: valueForms.indexOf(form) })
      return plain
    } catch {
      // Its class only has the name of a built-in type. It is sent as a plain object, with a warning.
      return value
    }
  }

  /** Replaces a value that has no faithful copy in the way that msgpackr does, since programs may rely on that. */
  #sendable(value: unknown): unknown {
    if (typeof value === 'symbol') throw new TypeError(`message '${this.#kind}' contains a symbol: send a string instead`)
    if (typeof value === 'function') return this.#changed('function', 'undefined')
    if (!hasMembers(value) || typeof value.toJSON !== 'function') return value
    if (value.constructor === Object || Array.isArray(value) || typeNameOf(value) === 'Date') return value
    this.#changed(value.constructor?.name, 'the result of its toJSON')
    return value.toJSON()
  }

  #changed(type: string, result: string): undefined {
    this.#warn(`the message '${this.#kind}' contains a value of type ${type}, which arrives as ${result}: send only plain values`)
  }
}

/** Reads which values of the payload were replaced, and puts them back in place. */
function restored(payload: Message, reader: Reader): Message {
  const codes = new Map<number, number>()
  for (let left = reader.count(2); left > 0; left--) codes.set(reader.varint(), reader.u8())
  let places = 0
  const restore = (value: unknown): unknown => {
    const code = codes.get(places++)
    if (Array.isArray(value)) for (const [index, each] of value.entries()) value[index] = restore(each)
    else if (hasMembers(value)) for (const name of Object.keys(value)) value[name] = restore(value[name])
    if (code === undefined) return value
    const form = valueForms[code] ?? reader.fail(`there is no type with code ${code}`)
    try {
      return form.unpack(value as never)
    } catch {
      return reader.fail(`a value is not a valid ${form.name}`)
    }
  }
  return restore(payload) === payload && typeof payload.kind === 'string' ? payload : reader.fail('a message has no kind')
}

function hasMembers(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Buffer.isBuffer(value)
}
