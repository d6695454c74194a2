/*
 * The reply to an admin request, if it carries many bytes. In JSON they would be encoded, copied and decoded several times.
 *
 *     0  u8   0, with which no text begins
 *     1  u32  size of the JSON, little endian
 *     5  …    the JSON of all other members, and then the member `frame`
 */

const headBytes = 5

export interface Framed {
  readonly frame: Uint8Array
}

export function isFramed(result: unknown): result is Framed {
  return (result as Partial<Framed> | undefined)?.frame instanceof Uint8Array
}

export function framedReply({ frame, ...members }: Framed): Uint8Array {
  const json = Buffer.from(JSON.stringify(members))
  const head = Buffer.alloc(headBytes)
  head.writeUInt32LE(json.length, 1)
  return Buffer.concat([head, json, frame])
}

/** @returns undefined if the reply is not of this kind, or is malformed */
export function membersOfFramed(reply: Uint8Array): Framed | undefined {
  if (reply[0] !== 0 || reply.length < headBytes) return undefined
  const bytes = Buffer.from(reply.buffer, reply.byteOffset, reply.length)
  const end = headBytes + bytes.readUInt32LE(1)
  try {
    return { ...(JSON.parse(bytes.toString('utf8', headBytes, end)) as object), frame: bytes.subarray(end) }
  } catch {
    return undefined
  }
}
