import { crc32c } from '../../cli/dumps/nats/s2-stream.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'

/** An S2 stream of blocks that are not compressed. */
export function s2(content: Buffer): Buffer {
  const parts: Buffer[] = [Buffer.from([0xff, 6, 0, 0]), Buffer.from('S2sTwO')]
  for (let at = 0; at < content.length; at += 50_000) {
    const block = content.subarray(at, at + 50_000)
    const head = Buffer.alloc(8)
    head[0] = 1
    head.writeUIntLE(block.length + 4, 1, 3)
    const sum = crc32c(block)
    head.writeUInt32LE((((sum >>> 15) | (sum << 17)) + 0xa282ead8) >>> 0, 4)
    parts.push(head, block)
  }
  return Buffer.concat(parts)
}

/** An archive of files. */
export function tar(files: Readonly<Record<string, Buffer | string>>): Buffer {
  const parts = Object.entries(files).flatMap(([name, content]) => {
    const bytes = Buffer.from(content)
    const head = Buffer.alloc(512)
    head.write(name)
    head.write(bytes.length.toString(8).padStart(11, '0'), 124)
    head.write('0', 156)
    head.write('ustar', 257)
    return [head, bytes, Buffer.alloc((512 - (bytes.length % 512)) % 512)]
  })
  return Buffer.concat([...parts, Buffer.alloc(1_024)])
}

/** A message as nats-server 2.10 and later keep it. @param mark bit 62: deletes the message with this number; bit 63: erased */
export function message(sequence: number, key: string, value: string, headers = '', ageSeconds = 0, mark = 0n): Buffer {
  const subject = Buffer.from(key === '' ? '' : `$KV.users.${key}`)
  const head = Buffer.alloc(22)
  const headerPart = headers === '' ? Buffer.alloc(0) : Buffer.from(`????NATS/1.0\r\n${headers}\r\n\r\n`)
  if (headers !== '') headerPart.writeUInt32LE(headerPart.length - 4)
  const rest = Buffer.concat([subject, headerPart, Buffer.from(value), Buffer.alloc(8)])
  head.writeUInt32LE((head.length + rest.length + (headers === '' ? 0 : 2 ** 31)) >>> 0)
  head.writeBigUInt64LE(BigInt(sequence) | mark, 4)
  head.writeBigInt64LE(BigInt(systemClock.wallMs() - ageSeconds * 1_000) * 1_000_000n, 12)
  head.writeUInt16LE(subject.length, 20)
  return Buffer.concat([head, rest])
}

function varints(...numbers: readonly (number | bigint)[]): Buffer {
  const bytes: number[] = []
  for (const number of numbers) {
    let left = BigInt(number)
    for (; left >= 0x80n; left >>= 7n) bytes.push(Number(left & 0x7fn) | 0x80)
    bytes.push(Number(left))
  }
  return Buffer.from(bytes)
}

/** `index.db` of 2.10 to 2.14, without its blocks. @param keys the number of messages of each key */
export function index(version: number, lastSequence: number, keys: Readonly<Record<string, number>>): Buffer {
  const subjects = Object.entries(keys).flatMap(([key, count]) => {
    const subject = Buffer.from(`$KV.users.${key}`)
    return [varints(subject.length), subject, varints(count, 1, ...(count > 1 || version >= 4 ? [2] : []))]
  })
  const count = Object.keys(keys).length
  const figures = varints(count, 900, 1, 2n ** 61n, lastSequence, 2n ** 61n, count)
  return Buffer.concat([Buffer.from([11, version]), figures, ...subjects, Buffer.alloc(18)])
}

/** An entry in a backup of 2.15. */
export function archived(sequence: number, name: string, value: string, header = '', timeMs = systemClock.wallMs()): Buffer {
  const headers = header === '' ? '' : `NATS/1.0\r\n${header}\r\n\r\n`
  const time = BigInt(timeMs) * 2_000_000n
  const [nameBytes = 0, ...sizes] = [name, headers, value].map(text => Buffer.byteLength(text))
  return Buffer.concat([varints(nameBytes, time, sequence, ...sizes), Buffer.from(name + headers + value)])
}

export function archive(...entries: readonly Buffer[]): Buffer {
  return Buffer.concat([Buffer.from('NATSARC1'), ...entries, Buffer.alloc(5)])
}
