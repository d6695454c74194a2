import type { MessageCodec, Reader, Writer } from '../../../bus/codec.ts'
import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import type { Peeked, PeekedList } from '../../vnode/peek-protocol.ts'
import type { PeekAsked, PeekListRequest, PeekRequest } from '../coordinator-protocol.ts'
import { at, noReplyTo, readOptions, strengths, writeOptions } from './options-wire.ts'

const flagDigest = 1
const noBytes = Buffer.alloc(0)

function writeAsked({ isDigest, slot }: Pick<PeekRequest, 'isDigest' | 'slot'>, writer: Writer): void {
  writer.u8((isDigest ? flagDigest : 0) | (slot << 1))
}

export const peek: MessageCodec<PeekRequest> = {
  tag: 14,
  kind: 'peek',
  write(message, writer) {
    writer.latin1(message.key)
    writeOptions(message.options, writer)
    writeAsked(message, writer)
    writer.latin1(message.epoch)
  },
  read(reader) {
    const key = reader.latin1() as Key
    const options = readOptions(reader)
    const flags = reader.u8()
    const epoch = reader.latin1()
    return { kind: 'peek', key, options, isDigest: (flags & flagDigest) !== 0, slot: flags >> 1, epoch, replyTo: noReplyTo }
  }
}

export const peekList: MessageCodec<PeekListRequest> = {
  tag: 28,
  kind: 'peek-list',
  write({ options, epoch, asked }, writer) {
    writeOptions(options, writer)
    writer.latin1(epoch)
    for (const each of asked) {
      writer.varint(each.number)
      writeAsked(each, writer)
      writer.latin1(each.key)
    }
  },
  read(reader) {
    const options = readOptions(reader)
    const epoch = reader.latin1()
    const asked: PeekAsked[] = []
    while (reader.remaining > 0) {
      if (asked.length >= limits.peekListMax) reader.fail(`more than ${limits.peekListMax} peeks in one message`)
      const number = reader.varint()
      const flags = reader.u8()
      asked.push({ number, isDigest: (flags & flagDigest) !== 0, slot: flags >> 1, key: reader.latin1() as Key })
    }
    return { kind: 'peek-list', options, epoch, asked, replyTo: noReplyTo }
  }
}

function writePeeked({ strength, slot, needed, digest, siblings }: Peeked, writer: Writer): void {
  writer.u8(strengths.indexOf(strength) | (slot << 2))
  writer.u8(needed)
  writer.f64(digest)
  writer.bytes(siblings)
}

/** @param isAlone whether the message holds only this reply; later versions may then append the `takesLists` flag */
function readPeeked(reader: Reader, isAlone: boolean): Peeked {
  const flags = reader.u8()
  const strength = at(strengths, flags & 3, reader)
  const needed = reader.u8()
  const digest = reader.f64()
  const length = reader.varint()
  const siblings = length === 0 ? noBytes : reader.raw(length)
  const takesLists = isAlone && reader.remaining > 0 && reader.u8() === 1
  return { kind: 'peeked', slot: flags >> 2, strength, needed, digest, siblings, takesLists }
}

export const peeked: MessageCodec<Peeked> = {
  tag: 15,
  kind: 'peeked',
  write(message, writer) {
    writePeeked(message, writer)
    if (message.takesLists === true) writer.u8(1)
  },
  read(reader) {
    return readPeeked(reader, true)
  }
}

export const peekedList: MessageCodec<PeekedList> = {
  tag: 29,
  kind: 'peeked-list',
  write({ answers }, writer) {
    for (const each of answers) {
      writer.varint(each.number)
      writePeeked(each.peeked, writer)
    }
  },
  read(reader) {
    const answers: PeekedList['answers'][number][] = []
    while (reader.remaining > 0) answers.push({ number: reader.varint(), peeked: readPeeked(reader, false) })
    return { kind: 'peeked-list', answers }
  }
}
