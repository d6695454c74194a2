import { type UndeliveredMessage, undeliveredKind } from '../../../runtime/scheduling/signal.ts'
import type { UndeliveredReason } from '../../../bus/bus.ts'
import type { MessageCodec, Reader, Writer } from '../../../bus/codec.ts'
import { type CausalContext, readContext } from '../../../model/causal-context.ts'
import { dotsLength, writeDots } from '../../../model/versions/dot-codec.ts'
import { isFault } from '../../../model/fault.ts'
import type { Key } from '../../../model/key.ts'
import type {
  DeleteRequest,
  GetRequest,
  Got,
  PutRequest,
  HostCheck,
  Receipt,
  Refused,
  StoreRequest,
  Strength,
  Written
} from '../coordinator-protocol.ts'
import { isWholeTtl } from '../option-table.ts'
import { at, noReplyTo, readOptions, strengths, writeOptions } from './options-wire.ts'
import { peek, peeked, peekedList, peekList } from './peek-wire.ts'

/**
 * Hand-written binary codecs for the messages between clients and coordinators. A tag must never change. New fields go at the
 * end, where earlier versions do not look.
 */

const flagContext = 1
const flagCreate = 2
const flagConditions = 4
// Earlier clients may set the flag 8, which has no effect.
/** Earlier releases do not set it. Their sessions add contexts by themselves, and always ask for a receipt. */
const flagGivenContext = 16
/** These three wait for wire version 10. With the last, the time to live is a double. */
const flagSet = 32
const flagTouch = 64
const flagFineTtl = 128
const modeFlags = Object.freeze({ put: 0, create: flagCreate, set: flagSet, touch: flagTouch })
const noValue = new Uint8Array(0)

function modeOf(flags: number): PutRequest['mode'] {
  return (flags & flagCreate) !== 0 ? 'create' : (flags & flagSet) !== 0 ? 'set' : (flags & flagTouch) !== 0 ? 'touch' : 'put'
}

function writeContext(context: CausalContext, writer: Writer): void {
  const bytes = dotsLength(context.vector) + dotsLength(context.cloud)
  const start = writer.reserve(bytes)
  writeDots(writer.buffer, writeDots(writer.buffer, start, context.vector), context.cloud)
}

function readContextFrom(reader: Reader): CausalContext {
  const cursor = { bytes: reader.buffer.subarray(0, reader.end), at: reader.position }
  const context = readContext(cursor)
  reader.position = cursor.at
  return context
}

function writeReply(
  reply: { strength: Strength; answered: number; epoch: string; receipt: Receipt | undefined },
  writer: Writer
): void {
  writer.u8(strengths.indexOf(reply.strength) | (reply.receipt === undefined ? 0 : 4))
  writer.u8(reply.answered)
  writer.latin1(reply.epoch)
  if (reply.receipt !== undefined) writer.utf8(JSON.stringify(reply.receipt))
}

function readReply(reader: Reader): { strength: Strength; answered: number; epoch: string; receipt: Receipt | undefined } {
  const flags = reader.u8()
  const strength = at(strengths, flags & 3, reader)
  const answered = reader.u8()
  const epoch = reader.latin1()
  return { strength, answered, epoch, receipt: (flags & 4) === 0 ? undefined : (JSON.parse(reader.utf8()) as Receipt) }
}

const flagForHost = 1
const flagBookkeeping = 2
const flagRestore = 3

/** The timeout and the flag are appended fields, which earlier releases neither write nor read. */
function writeTail(request: StoreRequest, writer: Writer): void {
  if (request.timeoutMs === undefined) return
  writer.varint(request.timeoutMs)
  if (request.kind === 'get' && request.isForHost) writer.varint(flagForHost)
  else if (request.isBookkeeping) writer.varint(flagBookkeeping)
  else if (request.kind === 'put' && request.isRestore) writer.varint(flagRestore)
}

/** Adds the flag that follows the request's other fields. */
function withFlag<R extends StoreRequest>(reader: Reader, request: R): R {
  const flag = readLastNumber(reader)
  if (flag === flagBookkeeping) return { isBookkeeping: true, ...request }
  if (flag === flagRestore && request.kind === 'put') return { isRestore: true, ...request }
  return flag === flagForHost && request.kind === 'get' ? { isForHost: true, ...request } : request
}

/** Reads a number at the end of a message, which earlier releases do not write. */
function readLastNumber(reader: Reader): number | undefined {
  return reader.remaining === 0 ? undefined : reader.varint()
}

const get: MessageCodec<GetRequest> = {
  tag: 1,
  kind: 'get',
  write(message, writer) {
    writer.latin1(message.key)
    writeOptions(message.options, writer)
    writer.u8(message.hops)
    writeTail(message, writer)
  },
  read(reader) {
    const key = reader.latin1() as Key
    const options = readOptions(reader)
    const hops = reader.u8()
    const request: GetRequest = { kind: 'get', key, options, hops, timeoutMs: readLastNumber(reader), replyTo: noReplyTo }
    return withFlag(reader, request)
  }
}

const put: MessageCodec<PutRequest> = {
  tag: 2,
  kind: 'put',
  isPerishable: true,
  write(message, writer) {
    const hasConditions = message.ifMatch !== '' || message.ttlSeconds !== 0
    const hasWholeTtl = isWholeTtl(message.ttlSeconds)
    writer.latin1(message.key)
    writeOptions(message.options, writer)
    writer.u8(message.hops)
    writer.u8(
      (message.context === undefined ? 0 : message.isContextImplied === true ? flagContext : flagContext | flagGivenContext) |
        modeFlags[message.mode] |
        (hasWholeTtl ? 0 : flagFineTtl) |
        (hasConditions ? flagConditions : 0)
    )
    if (message.context !== undefined) writeContext(message.context, writer)
    if (hasConditions) {
      writer.latin1(message.ifMatch)
      if (hasWholeTtl) writer.varint(message.ttlSeconds)
      else writer.f64(message.ttlSeconds)
    }
    writer.utf8(message.contentType)
    writer.bytes(message.value)
    writeTail(message, writer)
  },
  read(reader) {
    const key = reader.latin1() as Key
    const options = readOptions(reader)
    const hops = reader.u8()
    const flags = reader.u8()
    const context = (flags & flagContext) === 0 ? undefined : readContextFrom(reader)
    const hasConditions = (flags & flagConditions) !== 0
    return withFlag<PutRequest>(reader, {
      kind: 'put',
      key,
      options,
      hops,
      context,
      isContextImplied: context !== undefined && (flags & flagGivenContext) === 0 && options.receipt === true,
      mode: modeOf(flags),
      ifMatch: hasConditions ? reader.latin1() : '',
      ttlSeconds: hasConditions ? ((flags & flagFineTtl) === 0 ? reader.varint() : reader.f64()) : 0,
      contentType: reader.utf8(),
      value: reader.bytes(),
      timeoutMs: readLastNumber(reader),
      replyTo: noReplyTo
    })
  }
}

const del: MessageCodec<DeleteRequest> = {
  tag: 3,
  kind: 'delete',
  isPerishable: true,
  write(message, writer) {
    writer.latin1(message.key)
    writeOptions(message.options, writer)
    writer.u8(message.hops)
    writer.latin1(message.ifMatch)
    writer.u8(message.context === undefined ? 0 : flagContext)
    if (message.context !== undefined) writeContext(message.context, writer)
    writeTail(message, writer)
  },
  read(reader) {
    const key = reader.latin1() as Key
    const options = readOptions(reader)
    const hops = reader.u8()
    const ifMatch = reader.latin1()
    const context = (reader.u8() & flagContext) === 0 ? undefined : readContextFrom(reader)
    return withFlag<DeleteRequest>(reader, {
      kind: 'delete',
      key,
      options,
      hops,
      ifMatch,
      context,
      timeoutMs: readLastNumber(reader),
      replyTo: noReplyTo
    })
  }
}

/** The last byte of a `got`, if it has one. */
const remarks = { differed: 1, live: 2, expired: 3 } as const

const got: MessageCodec<Got> = {
  tag: 4,
  kind: 'got',
  write(message, writer) {
    writeReply(message, writer)
    writer.bytes(message.siblings)
    if (message.differed === true) writer.u8(remarks.differed)
    else if (message.isExpired !== undefined) writer.u8(message.isExpired ? remarks.expired : remarks.live)
  },
  read(reader) {
    const { strength, answered, epoch, receipt } = readReply(reader)
    const siblings = reader.bytes()
    if (reader.remaining === 0) return { kind: 'got', strength, answered, epoch, receipt, siblings }
    const remark = reader.u8()
    return remark === remarks.live || remark === remarks.expired
      ? { kind: 'got', strength, answered, epoch, receipt, siblings, isExpired: remark === remarks.expired }
      : { kind: 'got', strength, answered, epoch, receipt, siblings, differed: remark === remarks.differed }
  }
}

const written: MessageCodec<Written> = {
  tag: 5,
  kind: 'written',
  write(message, writer) {
    writeReply(message, writer)
    writeContext(message.context, writer)
    if (message.value !== undefined || message.digest !== undefined) writer.bytes(message.value ?? noValue)
    if (message.digest !== undefined) writer.varint(message.digest)
    if (message.digest !== undefined && message.expiresMs !== undefined) writer.f64(message.expiresMs)
  },
  read(reader) {
    const { strength, answered, epoch, receipt } = readReply(reader)
    const context = readContextFrom(reader)
    const bytes = reader.remaining === 0 ? noValue : reader.bytes()
    const value = bytes.length === 0 ? undefined : bytes
    const digest = readLastNumber(reader)
    if (reader.remaining === 0) return { kind: 'written', strength, answered, epoch, receipt, context, value, digest }
    return { kind: 'written', strength, answered, epoch, receipt, context, value, digest, expiresMs: reader.f64() }
  }
}

const refused: MessageCodec<Refused> = {
  tag: 11,
  kind: 'refused',
  write(message, writer) {
    writer.latin1(message.epoch)
    writer.utf8(JSON.stringify(message.fault))
  },
  read(reader) {
    const epoch = reader.latin1()
    const why: unknown = JSON.parse(reader.utf8())
    return isFault(why) ? { kind: 'refused', epoch, fault: why } : reader.fail('the refusal contains no valid fault')
  }
}

const hostCheck: MessageCodec<HostCheck> = {
  tag: 24,
  kind: 'host-check',
  write(message, writer) {
    writer.varint(message.put)
  },
  read(reader) {
    return { kind: 'host-check', put: reader.varint(), replyTo: noReplyTo }
  }
}

const undelivered: MessageCodec<UndeliveredMessage> = {
  tag: 12,
  kind: undeliveredKind,
  write(message, writer) {
    writer.latin1(message.reason)
  },
  read(reader) {
    return { kind: undeliveredKind, reason: reader.latin1() as UndeliveredReason }
  }
}

/**
 * Codecs for all messages between clients and coordinators. They go to `codecRegistry` without msgpack, so that other messages
 * cannot even be decoded.
 */
export const clientCodecs = [
  get,
  put,
  del,
  peek,
  peekList,
  got,
  written,
  peeked,
  peekedList,
  refused,
  hostCheck,
  undelivered
] as unknown as readonly MessageCodec<never>[]
