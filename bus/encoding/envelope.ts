import type { AddressCache } from './address-cache.ts'
import type { Address, Envelope, Ref, ThreadAddress } from '../bus.ts'
import type { Codec } from '../codec.ts'
import type { Reader } from './reader.ts'
import type { Writer } from './writer.ts'

/*
 * One message of a frame, wire version 1:
 *   length        varint (written in three bytes), of the rest
 *   flags         u8, below
 *   to            u8 length, name of the actor; its thread is the one whose inbox receives the frame
 *   incarnation   varint, if flagged
 *   correlation   varint, if flagged
 *   budgetMs      varint, if flagged
 *   traceparent   u8 length, text; if flagged
 *   replyTo       if flagged: u8 length, name of the actor; u8 length, thread (if flagged; else the frame's sender);
 *                 correlation varint; incarnation varint (if flagged)
 *   tag, payload  written by the codec; to the end
 */
const control = 1
const hasIncarnation = 2
const hasCorrelation = 4
const hasBudget = 8
const hasTraceparent = 16
const hasReplyTo = 32
const replyToOtherThread = 64
const hasReplyIncarnation = 128

const traceparentCharactersMax = 64
/** Longest budget that is sent. More than a day is as good as no deadline, and the limit keeps the field short. */
const budgetMsMax = 86_400_000

/**
 * Appends a message to a frame. If it throws, the writer is unchanged.
 * @param toThreadLength length of the receiving thread's address, with which `to.address` begins
 * @param self the sending thread
 * @throws errors of the codec, if the message cannot be encoded
 */
export function writeEnvelope(
  envelope: Envelope,
  toThreadLength: number,
  self: ThreadAddress,
  codec: Codec,
  writer: Writer
): void {
  const start = writer.position
  try {
    writer.reserve(3)
    writeBody(envelope, toThreadLength, self, codec, writer)
    writer.patchVarint3(start, writer.position - start - 3)
  } catch (error) {
    writer.position = start
    throw error
  }
}

function writeBody(envelope: Envelope, toThreadLength: number, self: ThreadAddress, codec: Codec, writer: Writer): void {
  const { to, message, traceparent } = envelope
  const { replyTo } = message
  const foreign = replyTo !== undefined && !isOf(replyTo.address, self)
  const traced = traceparent !== undefined && traceparent.length <= traceparentCharactersMax
  let flags = envelope.lane === 'control' ? control : 0
  if (to.incarnation !== 0) flags |= hasIncarnation
  if (to.correlation !== 0) flags |= hasCorrelation
  if (envelope.budgetMs > 0) flags |= hasBudget
  if (traced) flags |= hasTraceparent
  if (replyTo !== undefined) {
    flags |= hasReplyTo
    if (foreign) flags |= replyToOtherThread
    if (replyTo.incarnation !== 0) flags |= hasReplyIncarnation
  }
  writer.u8(flags)
  writer.token(to.address, toThreadLength + 1)
  if (to.incarnation !== 0) writer.varint(to.incarnation)
  if (to.correlation !== 0) writer.varint(to.correlation)
  if (envelope.budgetMs > 0) writer.varint(Math.min(Math.ceil(envelope.budgetMs), budgetMsMax))
  if (traced) writer.token(traceparent, 0)
  if (replyTo !== undefined) {
    const { address } = replyTo
    const dot = foreign ? address.lastIndexOf('.') : self.length
    writer.token(address, dot + 1)
    if (foreign) writer.token(address.slice(0, dot), 0)
    writer.varint(replyTo.correlation)
    if (replyTo.incarnation !== 0) writer.varint(replyTo.incarnation)
  }
  codec.write(message, writer)
}

/** An address has three tokens and a thread two, so an address that starts with the thread and a dot belongs to it. */
function isOf(address: Address, thread: ThreadAddress): boolean {
  return address.charCodeAt(thread.length) === 46 && address.startsWith(thread)
}

/**
 * Reads a message. The reader starts after the length prefix and ends at the end of the message.
 * @param self the receiving thread
 * @param sender the thread that the frame names as its sender
 * @param senderSeed see `AddressCache.actor`
 * @param answersSenderOnly refuses a `replyTo` on a third thread, so that an application cannot make this host send messages to
 * others
 * @throws {MalformedFrame}
 */
export function readEnvelope(
  reader: Reader,
  self: ThreadAddress,
  sender: ThreadAddress,
  senderSeed: number,
  answersSenderOnly: boolean,
  codec: Codec,
  addresses: AddressCache
): Envelope {
  const flags = reader.u8()
  if (answersSenderOnly && (flags & replyToOtherThread) !== 0) reader.fail('the reply address does not belong to the sender')
  const address = addresses.actor(reader, self, 0)
  const incarnation = (flags & hasIncarnation) === 0 ? 0 : reader.varint()
  const correlation = (flags & hasCorrelation) === 0 ? 0 : reader.varint()
  const budgetMs = (flags & hasBudget) === 0 ? 0 : reader.varint()
  const traceparent = (flags & hasTraceparent) === 0 ? undefined : reader.token()
  let replyTo: Ref<never> | undefined
  if ((flags & hasReplyTo) !== 0) replyTo = readReplyTo(reader, flags, sender, senderSeed, addresses)
  const message = codec.read(reader)
  // The codec has just created the message, so nothing else refers to it yet.
  if (replyTo !== undefined) (message as { replyTo?: Ref<never> }).replyTo = replyTo
  return {
    to: { address, correlation, incarnation },
    lane: (flags & control) === 0 ? 'data' : 'control',
    budgetMs,
    traceparent,
    message
  }
}

function readReplyTo(
  reader: Reader,
  flags: number,
  sender: ThreadAddress,
  senderSeed: number,
  addresses: AddressCache
): Ref<never> {
  let address: Address
  if ((flags & replyToOtherThread) === 0) {
    address = addresses.actor(reader, sender, senderSeed)
  } else {
    // The name comes first, but looking it up requires the thread.
    const name = reader.position
    reader.raw(reader.u8())
    const thread = addresses.thread(reader)
    const afterThread = reader.position
    reader.position = name
    address = addresses.actor(reader, thread, addresses.seed)
    reader.position = afterThread
  }
  const correlation = reader.varint()
  const incarnation = (flags & hasReplyIncarnation) === 0 ? 0 : reader.varint()
  return { address, correlation, incarnation }
}
