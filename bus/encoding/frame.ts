import type { ThreadAddress } from '../bus.ts'
import { Writer } from '../codec.ts'
import { noteBytes } from '../delivery/credit.ts'

/*
 * A frame: magic u8, version u8, flags u8 (below), the sender's thread (u8 length, text), the credit note if flagged, then
 * messages to the end. A release ignores flags that it does not know, so it must be able to skip what they announce.
 */
export const magic = 0xca
export const version = 1
export const hasNote = 1
/** The sender asks for an acknowledgement of what has arrived. */
export const isAsking = 2
/** The frame contains one piece of a message, see `pieces.ts`. */
export const isPiece = 4
/** The note has times. */
export const hasTimes = 8
/** The frame is the first since its receiver has asked for an acknowledgement. */
export const isAnswer = 16
export const flagsAt = 2
/** Offset of the sender's name. */
export const senderAt = 3

/** The sender's name, as encoded in its frames. */
export function senderBytes(sender: ThreadAddress): Buffer {
  const name = new Writer(256)
  name.token(sender, 0)
  return Buffer.from(name.view())
}

/** Whether a frame contains only a credit note, whose loss needs no report. */
export function isNoteAlone(frame: Buffer): boolean {
  return frame.length === senderAt + 1 + (frame[senderAt] ?? 0) + noteBytes && ((frame[flagsAt] ?? 0) & hasNote) !== 0
}
