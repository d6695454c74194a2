import { Crc64 } from '../../cli/dumps/redis/rdb-entries.ts'

type Part = Buffer | string

/** A length as Redis writes it. */
export function length(value: number): Buffer {
  if (value < 0x40) return Buffer.from([value])
  if (value < 0x4000) return Buffer.from([0x40 | (value >> 8), value & 0xff])
  const bytes = Buffer.alloc(5)
  bytes[0] = 0x80
  bytes.writeUInt32BE(value, 1)
  return bytes
}

export function string(content: Part): Buffer {
  const bytes = Buffer.from(content)
  return Buffer.concat([length(bytes.length), bytes])
}

/** A key with its value. @param type number of the value's type @param parts the value as it is in the file */
export function entry(type: number, key: Part, ...parts: readonly Part[]): Buffer {
  return Buffer.concat([Buffer.from([type]), string(key), ...parts.map(part => Buffer.from(part))])
}

/** A whole dump, with its checksum. */
export function rdbFile(version: string, ...parts: readonly Part[]): Buffer {
  const body = Buffer.concat([Buffer.from(version), ...parts.map(part => Buffer.from(part)), Buffer.from([0xff])])
  const sum = new Crc64()
  sum.add(body)
  const end = Buffer.alloc(8)
  end.writeBigUInt64LE(BigInt(`0x${sum.text}`))
  return Buffer.concat([body, end])
}

/** A ziplist, whose elements are up to 63 bytes, or integers that are given with their bytes. */
export function ziplist(...elements: readonly (string | readonly number[])[]): Buffer {
  let before = 0
  const entries = elements.map(element => {
    const bytes = typeof element === 'string' ? [element.length, ...Buffer.from(element)] : element
    const whole = Buffer.from([before, ...bytes])
    before = whole.length
    return whole
  })
  const header = Buffer.alloc(10)
  header.writeUInt32LE(11 + entries.reduce((sum, each) => sum + each.length, 0))
  header.writeUInt16LE(elements.length, 8)
  return Buffer.concat([header, ...entries, Buffer.from([0xff])])
}

/** A listpack, whose elements are up to 63 bytes, or integers that are given with their bytes. */
export function listpack(...elements: readonly (string | readonly number[])[]): Buffer {
  const entries = elements.map(element => {
    const bytes = typeof element === 'string' ? [0x80 | element.length, ...Buffer.from(element)] : element
    return Buffer.from([...bytes, bytes.length])
  })
  const header = Buffer.alloc(6)
  header.writeUInt32LE(7 + entries.reduce((sum, each) => sum + each.length, 0))
  header.writeUInt16LE(elements.length, 4)
  return Buffer.concat([header, ...entries, Buffer.from([0xff])])
}
