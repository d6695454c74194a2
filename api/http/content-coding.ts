import { promisify } from 'node:util'
import { brotliDecompress, gunzip, inflate, inflateRaw, type Zlib } from 'node:zlib'
import type { FastifyRequest } from 'fastify'
import { type Fault, fault, isFault } from '../../model/fault.ts'

/** Value of `Accept-Encoding` in a refusal. */
export const codingsTaken = 'gzip, deflate, br'
/** Most nested codings; each costs a pass over the body. */
const codingsMax = 4

export type Coding = 'gzip' | 'deflate' | 'br'
const codings: ReadonlyMap<string, Coding | 'identity'> = new Map([
  ['gzip', 'gzip'],
  ['x-gzip', 'gzip'],
  ['deflate', 'deflate'],
  ['br', 'br'],
  ['identity', 'identity']
])

const none: readonly Coding[] = Object.freeze([])

/** Codings named in `Content-Encoding`, in the order in which they were applied. */
export function codingsOf(request: FastifyRequest): readonly Coding[] | Fault {
  const header = request.headers['content-encoding']
  if (header === undefined) return none
  const found: Coding[] = []
  for (const part of header.split(',')) {
    const name = part.trim().toLowerCase()
    if (name === '') continue
    const coding = codings.get(name)
    if (coding === undefined) {
      const shown = JSON.stringify(name.slice(0, 64))
      return fault('unsupported_media_type', `the Content-Encoding ${shown} is unknown: send ${codingsTaken} or identity`)
    }
    if (coding !== 'identity') found.push(coding)
  }
  if (found.length <= codingsMax) return found
  return fault(
    'unsupported_media_type',
    `the body has ${found.length} content codings, over the limit of ${codingsMax}: use only one`,
    {
      limit: codingsMax,
      size: found.length
    }
  )
}

/** Size limit of an encoded body, in bytes. Incompressible data grows slightly, by headers and per block. */
export function encodedBytesMax(bytesMax: number): number {
  return bytesMax + Math.ceil(bytesMax / 1024) + 1024
}

/** @returns the decoded body; a fault if it is damaged; undefined if it exceeds `bytesMax` */
export async function decoded(body: Buffer, applied: readonly Coding[], bytesMax: number): Promise<Buffer | Fault | undefined> {
  let bytes = body
  for (let index = applied.length - 1; index >= 0; index--) {
    const undone = await undo(bytes, applied[index]!, index === 0 ? bytesMax : encodedBytesMax(bytesMax))
    if (undone === undefined || isFault(undone)) return undone
    bytes = undone
  }
  return bytes
}

const decoders = { gzip: promisify(gunzip), deflate: promisify(inflate), br: promisify(brotliDecompress) }
const decodeRaw = promisify(inflateRaw)

async function undo(bytes: Buffer, coding: Coding, maxOutputLength: number): Promise<Buffer | Fault | undefined> {
  const decode = coding === 'deflate' && !hasZlibHeader(bytes) ? decodeRaw : decoders[coding]
  try {
    // With `info` set, the result is an object instead of the declared Buffer.
    const { buffer, engine } = (await decode(bytes, { maxOutputLength, info: true })) as unknown as {
      buffer: Buffer
      engine: Zlib
    }
    return engine.bytesWritten === bytes.length
      ? buffer
      : damaged(coding, 'there is extra data after the end of the compressed stream')
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    return code === 'ERR_BUFFER_TOO_LARGE' ? undefined : damaged(coding, message)
  }
}

/** `deflate` means the zlib format, but some clients send the raw stream. @see RFC 1950, section 2.2 */
function hasZlibHeader(bytes: Buffer): boolean {
  return bytes.length >= 2 && (bytes[0]! & 0x0f) === 8 && bytes.readUInt16BE(0) % 31 === 0
}

function damaged(coding: Coding, why: string): Fault {
  return fault(
    'bad_request',
    `the body is not valid ${coding}, although its Content-Encoding says so (${why}): send it again, or send it uncompressed`
  )
}
