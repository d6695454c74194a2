import type { Socket } from 'node:net'
import type { ThreadAddress } from '../../bus/bus.ts'
import { MalformedFrame, Reader, Writer } from '../../bus/codec.ts'
import { CollectedBytes } from '../../model/collected-bytes.ts'
import { isObject } from '../../model/value-checks.ts'
import type { LocalAct } from '../../ops/local-store.ts'
import type { ProcessName } from '../../storage/directory/directory-lock.ts'
import type { SharedTerms } from './shared-terms.ts'

/*
 * What travels on the socket of a shared store. A packet is the length of the rest (u32) and a tag (u8), followed by
 *   tag 0   a frame of the bus: flush (varint), thread (u8 length, text), then messages to the end, as in `bus/encoding/envelope.ts`
 *   tag 1   any other kind, as JSON
 *   tag 2   `sentMs` (f64), and then as tag 0
 */
const frameTag = 0
const jsonTag = 1
const timedFrameTag = 2
const lengthBytes = 4

/** A frame has all messages of one turn, such as a thousand values of the largest size. */
const packetBytesMax = 2 ** 30
/** Frames are dropped while this much waits for a receiver that does not read. */
export const backlogBytesMax = 2 ** 28

/** In both directions. */
export interface FramePacket {
  readonly kind: 'frame'
  /** The number of the guest's flush; 0 from the holder. */
  readonly flush: number
  /** The holder's thread that receives it, or has sent it. */
  readonly thread: ThreadAddress
  readonly bytes: Uint8Array
  /** When a guest has sent it, by `machineMs`. Only set if the holder's welcome has shown the same clock. */
  readonly sentMs?: number | undefined
}

/** A guest's first packet. */
export interface Hello {
  readonly kind: 'hello'
  /** The thread token of its address, which stays the same at every holder. */
  readonly guest: string
  readonly version: string
  /** Whether this store has started the host. */
  readonly isHolder: boolean
  /** Set until a holder has recorded the guest. */
  readonly process?: ProcessName | undefined
}

/** The holder's first packet, unless it refuses the guest. */
export interface Welcome {
  readonly kind: 'welcome'
  readonly host: string
  readonly pid: number
  readonly terms: SharedTerms
  /** By `machineMs`. Releases before 0.9.0 have none. */
  readonly sentMs?: number | undefined
  /** See `StoreSettings.opening`. Set if the holder has now recorded the guest. */
  readonly opening?: string | undefined
}

export type Packet =
  | FramePacket
  | Hello
  | Welcome
  /** From the holder, instead of a welcome. */
  | { readonly kind: 'refusal'; readonly why: string }
  /** From a guest: an admin request belongs in the audit. */
  | { readonly kind: 'note'; readonly act: LocalAct }
  /** From a holder that stops: it has ignored all frames after this flush. */
  | { readonly kind: 'goodbye'; readonly flush: number }

const areTexts = (...values: readonly unknown[]): boolean => values.every(value => typeof value === 'string')

function isPacket(value: unknown): value is Packet {
  if (!isObject(value)) return false
  const { kind, guest, version, host, terms, why, act, flush } = value
  if (kind === 'hello') return areTexts(guest, version)
  if (kind === 'welcome') return areTexts(host) && isObject(terms) && isObject(terms['values']) && isObject(terms['keys'])
  if (kind === 'note') return isObject(act) && areTexts(act['act'], act['outcome']) && isObject(act['arguments'])
  return kind === 'refusal' ? areTexts(why) : kind === 'goodbye' && typeof flush === 'number'
}

const head = new Writer(256)

export function packetBytes(packet: Packet): Buffer {
  head.clear()
  head.reserve(lengthBytes)
  if (packet.kind !== 'frame') head.u8(jsonTag)
  else {
    head.u8(packet.sentMs === undefined ? frameTag : timedFrameTag)
    if (packet.sentMs !== undefined) head.f64(packet.sentMs)
    head.varint(packet.flush)
    head.token(packet.thread, 0)
  }
  const bytes = Buffer.concat([head.view(), packet.kind === 'frame' ? packet.bytes : Buffer.from(JSON.stringify(packet))])
  bytes.writeUInt32LE(bytes.length - lengthBytes)
  return bytes
}

/** @returns false if the packet will certainly not arrive */
export function sendPacket(socket: Socket, packet: Packet): boolean {
  if (!socket.writable || socket.writableLength > backlogBytesMax) return false
  socket.write(packetBytes(packet))
  // A write to a process that has ended fails at once.
  return socket.errored === null
}

/** Cuts a stream into packets. */
export class PacketReader {
  readonly #reader = new Reader()
  readonly #unread = new CollectedBytes()
  /** How many bytes are needed before another packet can be complete. */
  #needed = lengthBytes

  /** @returns the packets that this chunk completes @throws {MalformedFrame} the stream cannot be read any further */
  read(chunk: Buffer): Packet[] {
    const packets: Packet[] = []
    this.#unread.add(chunk)
    if (this.#unread.length < this.#needed) return packets
    const bytes = this.#unread.take()!
    let at = 0
    for (; ; at += this.#needed) {
      const left = bytes.length - at
      this.#needed = lengthBytes + (left < lengthBytes ? 0 : bytes.readUInt32LE(at))
      if (this.#needed > packetBytesMax) throw new MalformedFrame(`a packet is over the limit of ${packetBytesMax} bytes`, at)
      if (left < this.#needed) break
      packets.push(packetOf(this.#reader.open(bytes, at + lengthBytes, at + this.#needed)))
    }
    this.#reader.close()
    if (at < bytes.length) this.#unread.add(bytes.subarray(at))
    return packets
  }
}

function frameOf(reader: Reader): FramePacket {
  return { kind: 'frame', flush: reader.varint(), thread: reader.token() as ThreadAddress, bytes: reader.raw(reader.remaining) }
}

function packetOf(reader: Reader): Packet {
  const tag = reader.u8()
  if (tag === frameTag) return frameOf(reader)
  if (tag === timedFrameTag) {
    const sentMs = reader.f64()
    return Number.isFinite(sentMs) ? { sentMs, ...frameOf(reader) } : reader.fail('a frame has an invalid timestamp')
  }
  let value: unknown
  try {
    if (tag === jsonTag) value = JSON.parse(reader.raw(reader.remaining).toString())
  } catch {
    reader.fail('a packet is not JSON')
  }
  return isPacket(value) ? value : reader.fail('a packet has an unknown type')
}

/** Calls `receive` for each packet. If a packet or one of its messages is malformed, the socket is destroyed with that error. */
export function receivePackets(socket: Socket, receive: (packet: Packet) => void): void {
  const reader = new PacketReader()
  socket.on('data', (chunk: Buffer) => {
    try {
      for (const packet of reader.read(chunk)) receive(packet)
    } catch (error) {
      if (!(error instanceof MalformedFrame)) throw error
      socket.destroy(error)
    }
  })
}
