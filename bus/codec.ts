import type { Envelope, Message } from './bus.ts'
import { readPlain, writePlain } from './encoding/plain-value.ts'
import { MalformedFrame, type Reader } from './encoding/reader.ts'
import type { Writer } from './encoding/writer.ts'

export { MalformedFrame, Reader } from './encoding/reader.ts'
export { Writer } from './encoding/writer.ts'

/**
 * A custom binary format for one kind of message. The envelope handles `replyTo`, so codecs must neither write nor read it. Later
 * versions may append fields: each message has its length, so earlier versions skip them without an error.
 */
export interface MessageCodec<M extends Message = Message> {
  /** 1 to 254, and never changed. 0 is for kinds without a codec. */
  readonly tag: number
  readonly kind: M['kind']
  /** Whether the message does harm after its deadline. Its time in transit then counts: see `Envelope.ageMs`. */
  readonly isPerishable?: true
  /** Whether the message has a member that this format lacks. It is then sent as msgpack. */
  lacks?(message: M): boolean
  write(message: M, writer: Writer): void
  /** @throws {MalformedFrame} if the payload is not such a message; errors of the reader count as well */
  read(reader: Reader): M
}

/** Converts messages to bytes and back. */
export interface Codec {
  /** Writes the tag, then the payload. @throws programmer errors: the message is not a plain value */
  write(message: Message, writer: Writer): void
  /** @throws {MalformedFrame} if the tag is unknown or the payload malformed */
  read(reader: Reader): Message
  isPerishable?(message: Message): boolean
}

/** Whether the receiver has to know the age of this message. */
export function needsAge({ budgetMs, message }: Envelope, codec: Codec): boolean {
  return budgetMs > 0 && codec.isPerishable?.(message) === true
}

/**
 * The codecs of a cluster. Messages of a kind without a codec are sent as msgpack.
 * @param options.plain false: kinds without a codec are refused in both directions; for doors open to untrusted clients
 * @param options.orders kinds without a codec that are perishable
 * @throws {RangeError} if a tag is out of range, or a tag or kind is used twice
 */
export function codecRegistry(
  list: readonly MessageCodec[] = [],
  { plain = true, orders = [] }: { readonly plain?: boolean; readonly orders?: readonly string[] } = {}
): Codec {
  const byKind = new Map<string, MessageCodec>()
  const byTag: (MessageCodec | undefined)[] = new Array(256).fill(undefined)
  for (const codec of list) {
    if (!Number.isInteger(codec.tag) || codec.tag < 1 || codec.tag > 254) {
      throw new RangeError(`the codec of ${codec.kind} has tag ${codec.tag}: use 1 to 254`)
    }
    const other = byTag[codec.tag]
    if (other !== undefined) throw new RangeError(`tag ${codec.tag} is assigned to both ${other.kind} and ${codec.kind}`)
    if (byKind.has(codec.kind)) throw new RangeError(`${codec.kind} has two codecs`)
    byTag[codec.tag] = codec
    byKind.set(codec.kind, codec)
  }
  const perishable = new Set([...list.filter(codec => codec.isPerishable).map(codec => codec.kind), ...orders])
  return {
    isPerishable: ({ kind }) => perishable.has(kind),
    write(message, writer) {
      const codec = byKind.get(message.kind)
      if (codec !== undefined && codec.lacks?.(message) !== true) {
        writer.u8(codec.tag)
        codec.write(message, writer)
        return
      }
      if (!plain) throw new RangeError(`${message.kind} has no codec, but this bus requires one`)
      writer.u8(0)
      writePlain(message.replyTo === undefined ? message : withoutReplyTo(message), writer)
    },
    read(reader) {
      const tag = reader.u8()
      const codec = byTag[tag]
      try {
        if (tag === 0 && plain) return plainMessage(reader)
        if (codec === undefined) return reader.fail(`there is no codec with tag ${tag}`)
        return codec.read(reader)
      } catch (error) {
        // Parsers of vectors or msgpack throw errors of their own for malformed input.
        if (error instanceof MalformedFrame) throw error
        return reader.fail(String(error))
      }
    }
  }
}

function withoutReplyTo(message: Message): Omit<Message, 'replyTo'> {
  const { replyTo: _, ...rest } = message
  return rest
}

function plainMessage(reader: Reader): Message {
  const value = readPlain(reader)
  if (
    typeof value !== 'object' ||
    value === null ||
    Array.isArray(value) ||
    typeof (value as Partial<Message>).kind !== 'string'
  ) {
    return reader.fail('a message has no kind')
  }
  if (Object.hasOwn(value, 'replyTo')) return reader.fail('the payload of a message contains replyTo')
  return value as Message
}
