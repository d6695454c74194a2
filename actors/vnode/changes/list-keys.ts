import type { Key } from '../../../model/key.ts'

/*
 * The system keys of a thread's lists. This is a stored format. A head is `\0y BUCKET`, and a note `\0z ID NUMBER`, both numbers in
 * seven bytes, big endian. They follow all other system keys, since floors take any key between hints and owed writes for a hint.
 */

export const headsStart = '\0y' as Key
export const headsEnd = '\0z' as Key
export const notesStart = '\0z' as Key
export const notesEnd = '\0{' as Key

const numberBytes = 7
const lowValues = 2 ** 32

export function headKeyOf(bucket: string): Key {
  return `${headsStart}${bucket}` as Key
}

export function noteKeyOf(id: number, number: number): Key {
  return `${notesStart}${bytesOf(id)}${bytesOf(number)}` as Key
}

/** The key after all notes of a list. */
export function notesEndOf(id: number): Key {
  return `${notesStart}${bytesOf(id)}\xff` as Key
}

export function listIdIn(noteKey: Key): number {
  return numberAt(noteKey, notesStart.length)
}

export function noteNumberIn(noteKey: Key): number {
  return numberAt(noteKey, notesStart.length + numberBytes)
}

function bytesOf(number: number): string {
  const [high, low] = [Math.floor(number / lowValues), number % lowValues]
  return String.fromCharCode(
    high >>> 16,
    (high >>> 8) & 255,
    high & 255,
    low >>> 24,
    (low >>> 16) & 255,
    (low >>> 8) & 255,
    low & 255
  )
}

function numberAt(key: Key, start: number): number {
  let number = 0
  for (let at = start; at < start + numberBytes; at++) number = number * 256 + key.charCodeAt(at)
  return number
}
