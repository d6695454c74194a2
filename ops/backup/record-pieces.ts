import { crc32 } from 'node:zlib'
import { errorOf } from '../../api/requests/errors.ts'
import { fault } from '../../model/fault.ts'
import { limits } from '../../model/limits.ts'
import { isObject } from '../../model/value-checks.ts'

/*
 * How a record travels between a host and the command, in either direction. Merges of replicas are never refused, so a record can
 * be larger than any message. Its pieces then wait at the piece keepers of hosts, and the message says where.
 */

export type PiecePlace = readonly [host: string, id: number]

/** The record as base64, or the places of its pieces. */
export type SentRecord = string | { readonly pieces: readonly PiecePlace[]; readonly checksum: number }

export const pieceBytesMax = 512 * 1024
/** More than any record that a store accepts. */
export const recordBytesMax = limits.wholeMessageBytesMax
export const lostPiece = fault('unavailable', 'a host has lost a piece of a large record: try again with a lower --in-flight')

export async function sendRecord(record: Uint8Array, keep: (piece: Uint8Array) => Promise<PiecePlace>): Promise<SentRecord> {
  if (record.length <= limits.backupRecordBytesMax) return Buffer.from(record).toString('base64')
  const pieces: PiecePlace[] = []
  for (let at = 0; at < record.length; at += pieceBytesMax) pieces.push(await keep(record.subarray(at, at + pieceBytesMax)))
  return { pieces, checksum: crc32(record) }
}

/** @throws {StoreError} unavailable: the record has to be sent again */
export async function receiveRecord(sent: SentRecord, take: (place: PiecePlace) => Promise<Uint8Array>): Promise<Uint8Array> {
  if (typeof sent === 'string') return Buffer.from(sent, 'base64')
  const pieces: Uint8Array[] = []
  for (const place of sent.pieces) pieces.push(await take(place))
  const record = Buffer.concat(pieces)
  if (crc32(record) !== sent.checksum) throw errorOf(lostPiece)
  return record
}

export function isSentRecord(value: unknown): value is SentRecord {
  if (!isObject(value)) return typeof value === 'string'
  const { pieces, checksum } = value
  const hasPlaces = Array.isArray(pieces) && pieces.length * pieceBytesMax <= recordBytesMax && pieces.every(isPiecePlace)
  return hasPlaces && Number.isInteger(checksum)
}

export function isPiecePlace(value: unknown): value is PiecePlace {
  return Array.isArray(value) && typeof value[0] === 'string' && Number.isInteger(value[1])
}
