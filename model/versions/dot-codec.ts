/**
 * Binary format of numbers and of flat, ascending lists of dots. Varints are LEB128, at most 2^53 - 1, in their shortest form
 * only, so that equal values have equal bytes. In a list each entry is encoded relative to the one before it:
 * varint uid - previous uid; if that is 0, varint epoch - previous epoch, else varint epoch;
 * if both are the same, varint counter - previous counter, else varint counter. Every list that decodes is ascending.
 */
const epochs = 0x10_0000
const uidsMax = 0xffff_ffff
const twoTo28 = 0x1000_0000

const none: readonly number[] = Object.freeze([])

/** Bytes that this codec did not write, or that have been damaged since. */
export class MalformedBytes extends Error {
  /** Offset of the fault in the bytes. */
  readonly offset: number
  constructor(what: string, offset: number) {
    super(`${what} at byte ${offset}`)
    this.name = 'MalformedBytes'
    this.offset = offset
  }
}

/** Read position in a byte array. */
export interface Cursor {
  readonly bytes: Uint8Array
  at: number
}

export function varintLength(value: number): number {
  if (value < 0x80) return 1
  if (value < 0x4000) return 2
  if (value < 0x20_0000) return 3
  if (value < twoTo28) return 4
  return 4 + varintLength(Math.floor(value / twoTo28))
}

/** @returns the offset after the last byte written */
export function writeVarint(bytes: Uint8Array, offset: number, value: number): number {
  let at = offset
  let low = value
  if (value >= twoTo28) {
    let high = Math.floor(value / twoTo28)
    // The low 28 bits. Also correct for values above 32 bits.
    low = value & (twoTo28 - 1)
    bytes[at++] = (low & 0x7f) | 0x80
    bytes[at++] = ((low >>> 7) & 0x7f) | 0x80
    bytes[at++] = ((low >>> 14) & 0x7f) | 0x80
    bytes[at++] = (low >>> 21) | 0x80
    while (high >= 0x80) {
      bytes[at++] = (high & 0x7f) | 0x80
      high >>>= 7
    }
    bytes[at++] = high
    return at
  }
  while (low >= 0x80) {
    bytes[at++] = (low & 0x7f) | 0x80
    low >>>= 7
  }
  bytes[at++] = low
  return at
}

/** @throws {MalformedBytes} if it is truncated, not in its shortest form, or above 2^53 - 1 */
export function readVarint(cursor: Cursor): number {
  const first = cursor.bytes[cursor.at]
  if (first === undefined || first >= 0x80) return readLongVarint(cursor)
  cursor.at++
  return first
}

/** A function of its own, so that V8 can inline the common case. */
function readLongVarint(cursor: Cursor): number {
  const { bytes, at: start } = cursor
  let value = 0
  let scale = 1
  for (let at = start; at < start + 8; at++) {
    const byte = bytes[at]
    if (byte === undefined) throw new MalformedBytes('the data ends in the middle of a number', at)
    value += (byte & 0x7f) * scale
    if (byte < 0x80) {
      if (byte === 0) throw new MalformedBytes('a number is not in its shortest form', at)
      if (value > Number.MAX_SAFE_INTEGER) throw new MalformedBytes('a number exceeds 2^53 - 1', start)
      cursor.at = at + 1
      return value
    }
    scale *= 128
  }
  throw new MalformedBytes('a number exceeds 2^53 - 1', start)
}

/**
 * Number of bytes that `writeDots` needs. It runs in each put and get, and a loop shared with `writeDots` takes 2.7 times as
 * long.
 */
export function dotsLength(dots: readonly number[]): number {
  let length = varintLength(dots.length / 2)
  let uidBefore = 0
  let epochBefore = 0
  let counterBefore = 0
  for (let at = 0; at < dots.length; at += 2) {
    const vnode = dots[at]!
    const counter = dots[at + 1]!
    const uid = Math.floor(vnode / epochs)
    const epoch = vnode - uid * epochs
    if (uid !== uidBefore) {
      epochBefore = 0
      counterBefore = 0
    } else if (epoch !== epochBefore) {
      counterBefore = 0
    }
    length += varintLength(uid - uidBefore) + varintLength(epoch - epochBefore) + varintLength(counter - counterBefore)
    uidBefore = uid
    epochBefore = epoch
    counterBefore = counter
  }
  return length
}

/**
 * The loop repeats that of `dotsLength`, which says why. Change both together.
 * @param dots flat, ascending by vnode, then counter
 * @returns the offset after the last byte written
 */
export function writeDots(bytes: Uint8Array, offset: number, dots: readonly number[]): number {
  let at = writeVarint(bytes, offset, dots.length / 2)
  let uidBefore = 0
  let epochBefore = 0
  let counterBefore = 0
  for (let i = 0; i < dots.length; i += 2) {
    const vnode = dots[i]!
    const counter = dots[i + 1]!
    const uid = Math.floor(vnode / epochs)
    const epoch = vnode - uid * epochs
    if (uid !== uidBefore) {
      epochBefore = 0
      counterBefore = 0
    } else if (epoch !== epochBefore) {
      counterBefore = 0
    }
    at = writeVarint(bytes, at, uid - uidBefore)
    at = writeVarint(bytes, at, epoch - epochBefore)
    at = writeVarint(bytes, at, counter - counterBefore)
    uidBefore = uid
    epochBefore = epoch
    counterBefore = counter
  }
  return at
}

/**
 * @param oneCounterEach the list is a version vector, in which each vnode appears once
 * @throws {MalformedBytes} if it is truncated or out of range, repeats a dot, has a counter of 0 or has too many entries
 */
export function readDots(cursor: Cursor, oneCounterEach: boolean): readonly number[] {
  const start = cursor.at
  const count = readVarint(cursor)
  // An entry takes at least three bytes, so an impossible count is refused before anything is allocated for it.
  if (count * 3 > cursor.bytes.length - cursor.at) {
    throw new MalformedBytes(`${count} entries do not fit in the remaining data`, start)
  }
  if (count === 0) return none
  const dots: number[] = []
  let uid = 0
  let epoch = 0
  let counter = 0
  for (let i = 0; i < count; i++) {
    const entry = cursor.at
    const uidStep = readVarint(cursor)
    const epochStep = readVarint(cursor)
    const counterStep = readVarint(cursor)
    if (uidStep > 0) {
      uid += uidStep
      epoch = 0
      counter = 0
    }
    if (epochStep > 0) {
      epoch += epochStep
      counter = 0
    }
    if (uid > uidsMax || epoch >= epochs) throw new MalformedBytes('a vnode id is out of range', entry)
    if (oneCounterEach && i > 0 && uidStep === 0 && epochStep === 0) throw new MalformedBytes('a vnode is listed twice', entry)
    if (counterStep === 0) throw new MalformedBytes('a counter is 0, or a version is listed twice', entry)
    counter += counterStep
    if (counter > Number.MAX_SAFE_INTEGER) throw new MalformedBytes('a counter exceeds 2^53 - 1', entry)
    // An array that grows by a push allocates room for seventeen elements, but most lists have a single entry.
    if (count === 1) return [uid * epochs + epoch, counter]
    dots.push(uid * epochs + epoch, counter)
  }
  return dots
}
