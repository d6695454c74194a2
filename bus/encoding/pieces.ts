import { limits } from '../../model/limits.ts'
import type { ThreadAddress } from '../bus.ts'
import type { Reader } from './reader.ts'
import type { Writer } from './writer.ts'

/*
 * A message that is too large for one frame is sent in pieces. Each piece has a frame of its own, flagged `isPiece`:
 *   transfer   u32, the same for all pieces of a message
 *   index      u32, from 0
 *   count      u32, number of pieces
 *   bytes      to the end: a part of the message, without its length prefix
 * It has the form of a plain message to an actor `piece`, which does not exist. Earlier versions ignore the flag and skip it.
 */
const lengthBytes = 3
const pieceName = Buffer.from('piece')
const piecePrefix = Buffer.from([
  // Data lane, name of the actor, plain codec; then a map with `kind` and `n`, which is binary data with a 32-bit length.
  ...[0, pieceName.length, ...pieceName, 0, 0x82, 0xa4, ...Buffer.from('kind')],
  ...[0xa0 | pieceName.length, ...pieceName, 0xa1, 0x6e, 0xc6]
])
const headBytes = 12

/** Number of pieces for a message of this size. */
export function pieceCountOf(messageBytes: number): number {
  return Math.ceil(messageBytes / limits.pieceBytes)
}

/** Appends one piece of an encoded `message`, without its length prefix, to an otherwise empty frame. */
export function writePiece(writer: Writer, message: Uint8Array, transfer: number, index: number): void {
  const from = index * limits.pieceBytes
  const part = message.subarray(from, from + limits.pieceBytes)
  const start = writer.reserve(lengthBytes)
  writer.raw(piecePrefix)
  const size = headBytes + part.length
  for (const shift of [24, 16, 8, 0]) writer.u8(size >>> shift)
  writer.u32(transfer)
  writer.u32(index)
  writer.u32(pieceCountOf(message.length))
  writer.raw(part)
  writer.patchVarint3(start, writer.position - start - lengthBytes)
}

interface Transfer {
  readonly parts: (Uint8Array | undefined)[]
  missing: number
  bytes: number
}

/**
 * Reassembles messages. Pieces may arrive in any order. If a piece is lost, its message is eventually dropped to make room for
 * later ones.
 */
export class PieceCollector {
  /** Oldest first. */
  readonly #transfers = new Map<string, Transfer>()
  #bytes = 0

  /** Bytes of pieces whose messages are incomplete. */
  get waitingBytes(): number {
    return this.#bytes
  }

  /**
   * @param reader at the start of the piece
   * @returns the message without its length prefix, once it is complete
   * @throws {MalformedFrame} if it is not a piece
   */
  take(sender: ThreadAddress, reader: Reader): Buffer | undefined {
    reader.varint()
    if (!this.#isPrefix(reader)) reader.fail('a frame is marked as a piece of a message, but does not contain one')
    reader.position += piecePrefix.length + 4
    const id = `${sender} ${reader.u32()}`
    const index = reader.u32()
    const count = reader.u32()
    const countMax = pieceCountOf(limits.wholeMessageBytesMax)
    if (count === 0 || count > countMax || index >= count)
      reader.fail(`piece ${index} of ${count} is out of range: a message is limited to ${countMax} pieces`)
    const known = this.#transfers.get(id)
    if (known !== undefined && known.parts.length !== count) this.#forget(id, known)
    const transfer = this.#transfers.get(id) ?? this.#begin(id, count)
    if (transfer.parts[index] !== undefined) return undefined
    const part = reader.buffer.subarray(reader.position, reader.end)
    transfer.parts[index] = part
    transfer.bytes += part.length
    transfer.missing--
    this.#bytes += part.length
    if (transfer.missing === 0) {
      this.#forget(id, transfer)
      return Buffer.concat(transfer.parts as Uint8Array[])
    }
    this.#makeRoom(id)
    return undefined
  }

  #isPrefix({ buffer, position, end }: Reader): boolean {
    const to = position + piecePrefix.length
    return to + 4 + headBytes <= end && buffer.compare(piecePrefix, 0, piecePrefix.length, position, to) === 0
  }

  #begin(id: string, count: number): Transfer {
    const transfer = { parts: new Array<Uint8Array | undefined>(count).fill(undefined), missing: count, bytes: 0 }
    this.#transfers.set(id, transfer)
    return transfer
  }

  #makeRoom(current: string): void {
    for (const [id, transfer] of this.#transfers) {
      if (this.#bytes <= limits.piecesWaitingBytesMax && this.#transfers.size <= limits.piecedMessagesMax) return
      if (id !== current) this.#forget(id, transfer)
    }
  }

  #forget(id: string, transfer: Transfer): void {
    this.#transfers.delete(id)
    this.#bytes -= transfer.bytes
  }
}
